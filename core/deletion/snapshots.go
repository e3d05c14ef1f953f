package deletion

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/route"
)

// A snapshot of an aggregate is a copy of the data of a stream's events, so it is deleted with them (decision 0360).
// The server knows the streams of snapshots by their ids. The clients use route.SnapshotsOf, and the adapter for the
// library eventsourcing stores the snapshots of {App}events-ID in {App}snapshots-ID.

const adapterEvents, adapterSnapshots = "events-", "snapshots-"

// SnapshotsOf returns the ids of the streams that may have snapshots of a stream, under its partition key.
func SnapshotsOf(stream string) []string {
	ids := []string{route.SnapshotsOf(stream)}
	if app, rest := cutApplication(stream); strings.HasPrefix(rest, adapterEvents) {
		ids = append(ids, app+adapterSnapshots+rest[len(adapterEvents):])
	}
	return slices.DeleteFunc(ids, func(id string) bool { return len(id) > event.StreamMax })
}

// SourcesOf is the reverse of [SnapshotsOf]. There may be two: snapshot-{a} serves both a and {a}.
func SourcesOf(snapshots string) []string {
	var ids []string
	if rest, ok := strings.CutPrefix(snapshots, route.SnapshotPrefix); ok {
		ids = slices.Compact([]string{rest, strings.TrimSuffix(strings.TrimPrefix(rest, "{"), "}")})
	} else if IsAdapterSnapshots(snapshots) {
		app, rest := cutApplication(snapshots)
		ids = []string{app + adapterEvents + rest[len(adapterSnapshots):]}
	}
	return slices.DeleteFunc(ids, func(id string) bool { return !slices.Contains(SnapshotsOf(id), snapshots) })
}

// IsSnapshots says whether an id is that of a stream with snapshots. For a prefix, it says whether all ids with it are.
func IsSnapshots(stream string) bool {
	return strings.HasPrefix(stream, route.SnapshotPrefix) || IsAdapterSnapshots(stream)
}

// IsAdapterSnapshots says whether an id is that of a stream with snapshots of the library eventsourcing.
func IsAdapterSnapshots(stream string) bool {
	_, rest := cutApplication(stream)
	return strings.HasPrefix(rest, adapterSnapshots)
}

// IsForeign says whether an event shows that its stream has no snapshots, although [IsSnapshots] holds for the id. Any
// program may have chosen such an id. A snapshot of the clients has a fixed name, and a revision in its metadata. One
// of the two is enough, because a spared snapshot would keep erased data. The adapter stores a number as the metadata.
func IsForeign(stream, name string, metadata, payload []byte) bool {
	if !IsSnapshots(stream) || IsNotice(stream, name, payload) || name == event.ErasedName {
		return false
	}
	if strings.HasPrefix(stream, route.SnapshotPrefix) {
		return name != "Snapshot" && fieldOf(metadata, "revision") == nil
	}
	_, err := strconv.ParseUint(string(metadata), 10, 64)
	return err != nil
}

// IsSnapshotOf says whether the metadata of one of the clients' snapshots names a stream.
func IsSnapshotOf(metadata []byte, stream string) bool {
	var named string
	return json.Unmarshal(fieldOf(metadata, "stream"), &named) == nil && named == stream
}

// fieldOf returns a field of an object in JSON, or nil if the metadata is no object with that field.
func fieldOf(metadata []byte, name string) json.RawMessage {
	var fields map[string]json.RawMessage
	if json.Unmarshal(metadata, &fields) != nil {
		return nil
	}
	return fields[name]
}

// cutApplication cuts the key, with its braces, from the beginning of an id. Without one, both parts are empty.
func cutApplication(id string) (app, rest string) {
	if !strings.HasPrefix(id, "{") {
		return "", ""
	}
	end := strings.IndexByte(id, '}')
	if end < 2 {
		return "", ""
	}
	return id[:end+1], id[end+1:]
}

// SnapshotPrefixes returns the prefixes under which the snapshots of the streams of a retention policy are found. Other
// streams have these prefixes, too, so [SourcesOf] has to tell them apart. The result leaves out the snapshots to which
// the policy applies itself.
func SnapshotPrefixes(rule event.Rule) []string {
	if rule.Exact {
		return SnapshotsOf(rule.Prefix)
	}
	prefixes := []string{route.SnapshotPrefix + "{" + rule.Prefix, route.SnapshotPrefix + rule.Prefix}
	app, rest := cutApplication(rule.Prefix)
	if id, ok := strings.CutPrefix(rest, adapterEvents); ok {
		prefixes = append(prefixes, app+adapterSnapshots+id)
	} else if app != "" && strings.HasPrefix(adapterEvents, rest) {
		prefixes = append(prefixes, app+adapterSnapshots)
	}
	return slices.DeleteFunc(prefixes, rule.AppliesTo)
}

// NoticeName returns the name of the empty event that makes the writers of a stream of snapshots give up a snapshot
// that is under way. It returns "" for any other stream.
func NoticeName(stream string) string {
	switch {
	case strings.HasPrefix(stream, route.SnapshotPrefix):
		return "Reset"
	case IsAdapterSnapshots(stream):
		return "Forgotten" // the adapter would repeat its append after any other event
	}
	return ""
}

// IsNotice says whether an event in a stream of snapshots is such an empty event.
func IsNotice(stream, name string, payload []byte) bool {
	// The manual of 0.11.0 has its readers append Forgotten to the clients' snapshots, too.
	return len(payload) == 0 && (name == NoticeName(stream) || name == "Forgotten")
}

// ErasuresOf returns the stream of the own partition that has an empty event for each erasure of some snapshots. These
// events are in the transactions of the records, so the key in braces gives them the key of [Stream].
func ErasuresOf(snapshots event.StreamKey) event.StreamKey {
	hash := uuid.NewSHA1(snapshots.Key, []byte(snapshots.ID))
	return event.StreamKey{Key: Stream.Key, ID: "{" + streamID + "}erased/" + hash.String()}
}
