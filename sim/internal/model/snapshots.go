package model

import (
	"encoding/json"
	"math"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
)

// Snapshots go with the events of their stream: all of them at an erasure, and one by one under a MAXAGE. Nothing else
// deletes them unasked ("D11 snapshots").

// SnapshotsOf returns the stream in which the clients store the snapshots of another.
func SnapshotsOf(stream event.StreamKey) event.StreamKey {
	if TagPattern.MatchString(stream.ID) {
		return event.StreamKey{Key: stream.Key, ID: "snapshot-" + stream.ID}
	}
	return event.StreamKey{Key: stream.Key, ID: "snapshot-{" + stream.ID + "}"}
}

// MaySpare says whether a stream of snapshots has an event that is no snapshot, so that the server may leave it alone.
func (m *Model) MaySpare(snapshots event.StreamKey) bool {
	return slices.ContainsFunc(m.recordsOfStream(snapshots), func(r *Record) bool {
		var fields map[string]json.RawMessage // a retry with other content may have broken the JSON
		hasRevision := json.Unmarshal(r.Metadata, &fields) == nil && fields["revision"] != nil
		return r.Name != "Reset" && !hasRevision
	})
}

// recordsOfStream returns the events of a stream, which need not exist.
func (m *Model) recordsOfStream(stream event.StreamKey) []*Record {
	if s := m.Streams[stream]; s != nil {
		return s.Records
	}
	return nil
}

// erasesIn says whether a request erases an event of a stream that fits.
func (m *Model) erasesIn(d *Deletion, fits func(event.StreamKey) bool) bool {
	if d.ID != nil {
		return slices.ContainsFunc(m.ByID[*d.ID], func(r *Record) bool { return fits(r.StreamKey()) })
	}
	return d.Erases && fits(d.Stream) && d.FirstOf(uint64(len(m.recordsOfStream(d.Stream)))) > 0
}

// eraseSnapshots takes a part of a record that erases snapshots. It returns false if no erasure of events asks for it.
func (m *Model) eraseSnapshots(by *Record, f deletion.First) bool {
	isSource := func(stream event.StreamKey) bool { return SnapshotsOf(stream) == f.Stream }
	records := m.recordsOfStream(f.Stream)
	if int(f.Version) > len(records) || !m.isAsked(func(d *Deletion) bool { return m.erasesIn(d, isSource) }) {
		return false
	}
	for _, r := range records[:f.Version] {
		r.Trimmed.note(by)
		r.TrimErased.note(by)
	}
	return true
}

// checkSnapshotsWentFirst takes a record that erases events of a stream. The snapshots from before the request must be
// erased already, since the command may break off at any time.
func (m *Model) checkSnapshotsWentFirst(by *Record, stream event.StreamKey) *Violation {
	askedAt := actor.Instant(math.MaxInt64)
	for _, req := range m.Deletions {
		if facts := req.Facts(); m.erasesIn(facts.Deletion, func(s event.StreamKey) bool { return s == stream }) {
			askedAt = min(askedAt, facts.CallAt)
		}
	}
	if askedAt == math.MaxInt64 { // the stream has snapshots itself, and goes with another one
		return nil
	}
	if r := m.UnerasedSnapshot(stream, func(r *Record) bool { return r.At < askedAt }); r != nil {
		return Violated("D11 snapshots", "entry %d erases events of %q, and leaves %s", by.Index, stream.ID, r)
	}
	return nil
}

// UnerasedSnapshot returns a snapshot of a stream that is not erased although it should be, or nil.
func (m *Model) UnerasedSnapshot(stream event.StreamKey, shouldBeErased func(*Record) bool) *Record {
	if m.MaySpare(SnapshotsOf(stream)) {
		return nil
	}
	for _, r := range m.recordsOfStream(SnapshotsOf(stream)) {
		m.Checked("D11 snapshots")
		if shouldBeErased(r) && !r.TrimErased.Happened() {
			return r
		}
	}
	return nil
}

// SourceOf returns the events of the stream whose snapshot an event is, or nil.
func (m *Model) SourceOf(snapshot *Record) []*Record {
	if !strings.HasPrefix(snapshot.Stream, "snapshot-") {
		return nil
	}
	for _, r := range m.Partitions[snapshot.Partition].Records {
		if r.Version == 0 && r.Key == snapshot.Key && SnapshotsOf(r.StreamKey()) == snapshot.StreamKey() {
			return m.recordsOfStream(r.StreamKey())
		}
	}
	return nil
}

// ExpiresSnapshots says whether a bucket has a policy under which the snapshots of a stream expire in the
// newest format.
func (b *BucketLog) ExpiresSnapshots(stream string, fits func(event.Rule) bool) bool {
	for i, r := range b.Rules {
		isReplaced := slices.ContainsFunc(b.Rules[i+1:], func(o Rule) bool { return SameScope(o.Rule, r.Rule) })
		if r.MaxAge > 0 && !isReplaced && LimitsStream(r.Rule, stream) && fits(r.Rule) {
			return true
		}
	}
	return false
}

// SnapshotUnderAge returns a snapshot that only the MAXAGE of its events would let expire, or nil. Both the snapshot
// and the policy are from before a step.
func (m *Model) SnapshotUnderAge(step uint64) *Record {
	for _, b := range m.Buckets {
		for r := range b.Events {
			source := m.SourceOf(r)
			if r.Step >= step || len(source) == 0 || r.Trimmed.Happened() {
				continue
			}
			hasOwnPolicy := slices.ContainsFunc(b.Rules, func(rule Rule) bool { return LimitsStream(rule.Rule, r.Stream) })
			hasChanged := slices.ContainsFunc(b.Rules, func(rule Rule) bool { return rule.By.Step >= step })
			if !hasOwnPolicy && !hasChanged && b.ExpiresSnapshots(source[0].Stream, func(event.Rule) bool { return true }) {
				return r
			}
		}
	}
	return nil
}

// expireSnapshots takes a part of a record that lets snapshots expire. The last event that each of them may cover must
// have expired before.
func (m *Model) expireSnapshots(bucket int, by *Record, prefix string, f deletion.First) *Violation {
	records := m.recordsOfStream(f.Stream)
	if f.Version == 0 || int(f.Version) > len(records) {
		return Violated("D11 snapshots", "entry %d trims %q below version %d", by.Index, f.Stream.ID, f.Version)
	}
	m.Checked("D11 snapshots")
	last := records[f.Version-1]
	if m.Formats != nil {
		if wasOld, mayBeNew := m.Formats(); wasOld && !mayBeNew {
			return Violated("D11 snapshots", "entry %d lets %s expire in the old format", by.Index, last)
		}
	}
	if covered := RecordsUpTo(m.SourceOf(last), last.Index); len(covered) > 0 {
		r := covered[len(covered)-1]
		isNamed := func(rule event.Rule) bool { return rule.Prefix == prefix }
		if !r.Trimmed.Happened() || !m.Buckets[bucket].ExpiresSnapshots(r.Stream, isNamed) {
			return Violated("D11 snapshots", "entry %d lets %s expire, and no policy for %q has let %s expire with it",
				by.Index, last, prefix, r)
		}
		if v := m.checkExpired(bucket, by, r); v != nil {
			return v
		}
	}
	for _, r := range records[:f.Version] {
		r.Trimmed.note(by)
	}
	return nil
}
