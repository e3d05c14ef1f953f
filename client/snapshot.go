package client

import (
	"bytes"
	"context"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"sierradb/client/internal/jsondata"
	"sierradb/core/route"
)

// Snapshots are the settings for the snapshots of an [Aggregate]. Its state must come back from JSON as it is, so its
// fields are exported and its times are in UTC. A state in which two pointers, maps or slices lead to the same memory
// gets no snapshot.
type Snapshots struct {
	// Revision has the aggregate's name and a number, such as "balance-1". Only snapshots with the same revision are
	// used, so raise the number whenever the type of the state, Initial, Evolve or an upcaster changes.
	Revision string
	// Every is the number of events that a decision must have read since the last snapshot to write a new one.
	Every int
}

// A snapshot is a state and the last event in it. clients/cases/README.md specifies its bytes, which all clients share.
type snapshot[S any] struct {
	state S
	last  *anchor // nil: there is no snapshot
	flaw  string  // why a load prefers the events, as in "is inexact"
}

// lastSnapshot is the end of a stream of snapshots.
type lastSnapshot[S any] struct {
	snapshot[S]
	isRead   bool
	expected Expected // for the next snapshot
	other    string   // the revision of a recent snapshot, if none has the wanted one
}

const snapshotName = "Snapshot"

// recentSnapshots is among how many a load looks for its revision, since two revisions take turns during a deployment.
const recentSnapshots = 4

const snapshotUnreadable = "a snapshot can't be read, so the whole stream is read"

var (
	errSharedState = withCause(errors.New("the state holds one object twice, and JSON would make two of it: in place of "+
		"the second pointer, map or slice, keep an id or a copy, and change the revision"), nil)
	errChangedState = withCause(errors.New("the state does not come back from JSON as it is: avoid fields of an "+
		"interface type, fields that JSON leaves out, and times that are not in UTC"), nil)
)

// snapshotsOf returns the stream for the snapshots of another. With one key, no restore leaves a snapshot ahead of its
// events.
func snapshotsOf(s StreamID) StreamID {
	return StreamID{ID: route.SnapshotsOf(s.ID), PartitionKey: s.source().key}
}

// mayHaveSnapshots is false if the id of the stream for the snapshots would be too long.
func mayHaveSnapshots(s StreamID) bool {
	const streamMax = 255 // bytes
	return len(snapshotsOf(s).ID) <= streamMax
}

// EraseSnapshots erases the snapshots of a stream, if it has any, and keeps its events. That is for snapshots with a
// wrong state: an erasure of events takes the snapshots by itself. It first appends an empty event to the snapshots, so
// that a decision that is under way can't store that state again. The count includes that event.
func (c *Client) EraseSnapshots(ctx context.Context, stream StreamID) (Trimmed, error) {
	// This deletes nothing, but fails for a wrong stream or key, which would leave the real snapshots.
	if nothing, err := c.TrimBefore(ctx, stream, 0); err != nil || !mayHaveSnapshots(stream) {
		return Trimmed{Position: nothing.Position}, err
	}
	of := snapshotsOf(stream)
	reset := NewEvent{Stream: of.ID, PartitionKey: of.PartitionKey, Name: "Reset"}
	if _, err := c.appendNotice(ctx, reset); err != nil {
		return Trimmed{}, err
	}
	return c.KeepLastAndErase(ctx, of, 0)
}

// readSnapshot only warns if the snapshots can't be read, because they only save time.
func readSnapshot[S any](
	ctx context.Context, c *Client, s StreamID, revision string, ignored []string, isTrusted bool,
) (lastSnapshot[S], error) {
	var stored lastSnapshot[S]
	from := snapshotsOf(s)
	one := ScanOptions{PartitionKey: from.PartitionKey, Backwards: true, Limit: 1} // a snapshot may be large
	for range recentSnapshots {
		page, err := c.WithStrict(false).StreamPage(ctx, from.ID, one)
		if code := codeOf(err); code == "NOPERM" || code == "INVALIDARG" || code == "READERR" { // INVALIDARG: a long id
			c.logOnce(snapshotUnreadable, fmt.Sprintf("the node refuses to read a snapshot; %q: %v", from.ID, err))
			break
		}
		if !stored.isRead {
			stored.isRead = true
			stored.expected = expectedBefore(page.FirstVersion)
			if len(page.Events) > 0 {
				stored.expected = Exactly(page.Events[0].Version)
			}
		}
		if len(page.Events) == 0 || page.Events[0].Name != snapshotName { // Reset and $erased hide older snapshots
			return stored, err
		}
		e := &page.Events[0]
		stored.other = objectOf(e.Metadata).text("revision")
		if stored.other == revision {
			stored.other = ""
			stored.snapshot = decodeSnapshot[S](c, e, s.ID, ignored, isTrusted)
		}
		if stored.other == "" || e.Version == 0 {
			break
		}
		one.Before = &e.Version
	}
	return stored, nil
}

// decodeSnapshot returns the zero value if the event does not fit, or if its writer has ignored a type that the reader
// does not ignore.
func decodeSnapshot[S any](c *Client, e *Event, stream string, ignored []string, isTrusted bool) snapshot[S] {
	about := objectOf(e.Metadata)
	revision := about.text("revision") // it stands before the semicolon of a warning, so each aggregate gets its own
	version, err := strconv.ParseUint(string(about["version"]), 10, 53)
	if err != nil || about.text("stream") != stream || !json.Valid(e.Payload) {
		return snapshot[S]{}
	}
	var lacking []string
	_ = json.Unmarshal(about["ignored"], &lacking) // most snapshots have no such list
	lacking = slices.DeleteFunc(lacking, func(name string) bool { return slices.Contains(ignored, name) })
	if len(lacking) > 0 {
		c.logOnce(snapshotUnreadable, fmt.Sprintf("the writer of a snapshot of %q has ignored %s; change the revision",
			revision, strings.Join(lacking, ", ")))
		return snapshot[S]{}
	}
	flaw := ""
	if part := about.text("inexact"); part != "" && !isTrusted {
		c.logOnce(snapshotUnreadable, fmt.Sprintf("the writer of a snapshot of %q has marked it as inexact; correct %s in "+
			"that program, and change the revision. Or set the aggregate's TrustSnapshots, which makes loads wrong if that "+
			"part affects a result", revision, part))
		flaw = "is inexact"
	}
	state, err := decodeState[S](e.Payload)
	if err == nil {
		err = jsondata.CheckCustom[S](e.Payload)
	}
	if err != nil {
		c.logOnce(snapshotUnreadable, fmt.Sprintf("a snapshot does not fit the type of the state of %q; change the "+
			"revision: %s", revision, c.textForLog(err)))
		return snapshot[S]{}
	}
	if encoded, err := json.Marshal(&state); err == nil && !jsondata.HasAllFields(e.Payload, encoded) {
		c.logOnce(snapshotUnreadable, fmt.Sprintf("a snapshot lacks a field of the state of %q; change the revision",
			revision))
		flaw = "lacks a field"
	}
	return snapshot[S]{state, &anchor{version, about.text("id")}, flaw}
}

// write only warns of a failure. A wrong version is none: another client has just written a snapshot.
func (p *snapshot[S]) write(
	ctx context.Context, c *Client, s StreamID, revision string, ignored []string, stored *lastSnapshot[S],
) {
	to := snapshotsOf(s)
	payload, decoded, err := encodeState(p.state)
	if err == nil && sharedParts(p.state) > sharedParts(decoded) {
		err = errSharedState
	}
	if err == nil {
		metadata := fmt.Appendf(nil, `{"stream":%s,"revision":%s,"version":%d,"id":"%s"%s}`,
			jsondata.Quote(s.ID), jsondata.Quote(revision), p.last.version, p.last.id, ignoredField(ignored))
		_, err = c.WithStrict(false).Append(ctx, NewEvent{
			Stream: to.ID, PartitionKey: to.PartitionKey, Name: snapshotName, Expected: stored.expected,
			Payload: payload, Metadata: metadata,
		})
	}
	if err == nil && stored.other != "" {
		c.logOnce("loads get slower without snapshots", fmt.Sprintf("the last snapshots were of another revision; that "+
			"is expected once for each stream after a new revision, and otherwise let retention keep %d snapshots: "+
			"%q had %q, and now has %q", recentSnapshots, to.ID, stored.other, revision))
	}
	if err != nil && ctx.Err() == nil && !errors.Is(err, ErrWrongVersion) && !errors.Is(err, ErrClosed) {
		c.logOnce("loads get slower without snapshots", fmt.Sprintf("a snapshot can't be written for the revision %q; "+
			"%q: %s", revision, to.ID, c.textForLog(err)))
	}
}

// ignoredField returns the end of a snapshot's metadata.
func ignoredField(names []string) string {
	if len(names) == 0 {
		return ""
	}
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = string(jsondata.Quote(name))
	}
	return `,"ignored":[` + strings.Join(quoted, ",") + "]"
}

// encodeState also returns what a load would decode, and fails if that has other values than the state.
func encodeState[S any](state S) (payload []byte, decoded S, err error) {
	payload, err = json.Marshal(&state)
	if err != nil {
		return nil, decoded, err
	}
	if decoded, err = decodeState[S](payload); err != nil || !reflect.DeepEqual(state, decoded) {
		return nil, decoded, errChangedState
	}
	return payload, decoded, nil
}

// decodeState refuses unknown fields, because a field with another name would silently stay zero.
func decodeState[S any](payload []byte) (state S, _ error) {
	dec := json.NewDecoder(bytes.NewReader(payload))
	dec.DisallowUnknownFields()
	err := dec.Decode(&state)
	return state, err
}

// checkSnapshots lets a state that can't be stored fail in the first test, and not when the first snapshot is due.
func checkSnapshots[S any](settings Snapshots, initial S) error {
	if settings.Revision == "" || settings.Every < 1 {
		return invalidArg(`Snapshots needs a Revision, such as "balance-1", and a number of events as Every, such as 100`)
	}
	if field := unexportedField(reflect.TypeFor[S](), make(map[reflect.Type]bool)); field != "" {
		return invalidArg("a snapshot would lose the field %s of the state, because JSON leaves it out: export it", field)
	}
	if _, _, err := encodeState(initial); err != nil {
		return invalidArg("the initial state can't be stored in a snapshot: %v", err)
	}
	return nil
}

// unexportedField returns the name of such a field in a type or its parts, or "". It trusts types that encode
// themselves.
func unexportedField(t reflect.Type, seen map[reflect.Type]bool) string {
	pointer := reflect.PointerTo(t)
	if seen[t] || pointer.Implements(reflect.TypeFor[json.Marshaler]()) ||
		pointer.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return ""
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return unexportedField(t.Elem(), seen)
	case reflect.Struct:
		for field := range t.Fields() {
			if !field.IsExported() && !field.Anonymous {
				return field.Name
			}
			if name := unexportedField(field.Type, seen); name != "" {
				return field.Name + "." + name
			}
		}
	}
	return ""
}
