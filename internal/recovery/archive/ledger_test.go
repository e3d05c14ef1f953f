package archive_test

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/testkit/storetest"
)

const (
	rigUndo = 32 * actor.Second
	// rigSoon is enough for a round, and for the jobs of a purge after it.
	rigSoon = 8 * actor.Second
)

// A ledger is a rig that appends and deletes events, and knows which content the archive must have, and must not have.
type ledger struct {
	*rig
	source  *storetest.Store
	events  []*tracked
	asked   deletion.Archival // by the records so far
	last    deletion.Mark     // of the last record
	content map[string][]byte // the frames of the pieces that were read, by name
	written []archive.Piece   // in the order in which they have appeared

	lacksMemory bool // another bucket holds that for a purge
	isClockOff  bool
	clockJump   actor.Instant
	wrap        func(archive.Log) archive.Log
}

// tracked is an event, and what has become of it.
type tracked struct {
	storetest.Written
	payload             []byte
	entry               uint64
	deletedBy, erasedBy deletion.Mark // deletion.Never while it is not
	deletedAt           actor.Instant
	recordEntry         uint64 // of the record that has deleted it
}

func newLedger(t *testing.T) *ledger {
	source, err := storetest.New(1, 1, 2)
	must(t, err)
	t.Cleanup(func() { must(t, source.Close()) })
	id, _, err := core.ReadIdentity(source.FS)
	must(t, err)
	l := &ledger{rig: newRigOf(t, nil, id), source: source, content: map[string][]byte{}}
	l.wall = source.Now()
	l.o.Undo, l.o.Memory = rigUndo, 1<<20
	l.adjust = func(v *archive.Visit) {
		v.MayPurge = !l.lacksMemory
		if !l.isClockOff {
			v.Time = l.wall + int64((l.now+l.clockJump)/actor.Millisecond)
		}
		if l.wrap != nil {
			v.Log = l.wrap(v.Log)
		}
	}
	return l
}

func (l *ledger) setClock() {
	l.source.MoveClock(max(0, l.wall+int64(l.now/actor.Millisecond)-l.source.Now()))
}

// publish gives the shipper the log as it is now.
func (l *ledger) publish() {
	must(l.T, l.source.SaveCommits())
	store, err := core.Open(l.source.FS.Clone(), core.Options{ReadOnly: true, Owner: "a test"})
	must(l.T, err)
	l.Cleanup(func() { must(l.T, store.Close()) })
	log, err := store.Bucket(0)
	must(l.T, err)
	l.logs = []archive.Log{log}
}

// add appends an event to each stream. About six fill a segment.
func (l *ledger) add(streams ...string) {
	l.setClock()
	for _, stream := range streams {
		payload := fmt.Appendf(nil, "%-500s", fmt.Sprintf("content of event %d.", len(l.events)))
		w, err := l.source.AppendEvent(event.NewEvent{Stream: stream, Name: "Noted", Payload: payload})
		must(l.T, err)
		l.events = append(l.events, &tracked{
			Written: w, payload: payload, entry: l.source.Commits()[0], deletedBy: deletion.Never, erasedBy: deletion.Never,
		})
	}
	l.publish()
}

// record appends a record. covers says which events it names.
func (l *ledger) record(r deletion.Record, covers func(*tracked) bool) {
	l.setClock()
	at, err := l.source.Delete(0, r)
	must(l.T, err)
	l.last = deletion.MarkOf(at)
	for _, e := range l.events {
		if covers(e) && e.deletedBy == deletion.Never {
			e.deletedBy, e.deletedAt, e.recordEntry = l.last, l.now, l.source.Commits()[0]
		}
		if covers(e) && r.Kind.Erases() {
			e.erasedBy = min(e.erasedBy, l.last)
		}
	}
	l.publish()
}

func (l *ledger) erase(i int) {
	e := l.events[i]
	r := deletion.Record{Kind: deletion.Erase, Event: deletion.Numbered{Partition: e.Partition, Sequence: e.Sequence}}
	l.record(r, func(other *tracked) bool { return other == e })
}

// trim deletes an event, and those before it in its stream.
func (l *ledger) trim(kind deletion.Kind, i int) {
	e := l.events[i]
	stream := event.StreamKey{Key: e.Key, ID: e.Stream}
	first := deletion.First{Partition: e.Partition, Stream: stream, Version: e.Version + 1}
	r := deletion.Record{Kind: kind, Firsts: []deletion.First{first}}
	l.record(r, func(other *tracked) bool { return other.Stream == e.Stream && other.Version <= e.Version })
}

// askFor appends a purge record of a kind, for all records so far.
func (l *ledger) askFor(kind deletion.Kind) {
	r := deletion.Record{Kind: kind}
	if kind == deletion.Purge {
		l.asked.Purged, r.Archival.Purged = l.last, l.last
	} else {
		l.asked.Erased, r.Archival.Erased = l.last, l.last
	}
	l.record(r, func(*tracked) bool { return false })
}

// run lets time pass, and checks the archive after each visit.
func (l *ledger) run(d actor.Instant) {
	l.Helper()
	for end := l.now + d; l.now < end; {
		l.pass(1)
		l.check()
	}
}

// stored returns the pieces without a request that could fail.
func (l *ledger) stored() (pieces []archive.Piece) {
	for _, name := range l.objects("log/") {
		p, _ := archive.ParsePiece(path.Base(name))
		if l.content[p.Name()] == nil {
			seed := segment.Seed(l.o.Salt, 0, p.Segment)
			c, err := archive.FetchPiece(&l.store.Memory, path.Dir(name)+"/", p, seed)
			must(l.T, err)
			l.content[p.Name()] = c.Frames
			l.written = append(l.written, p)
			l.checkNew(p)
		}
		pieces = append(pieces, p)
	}
	return pieces
}

func (l *ledger) has(p archive.Piece, e *tracked) bool {
	return p.First <= e.entry && e.entry <= p.Last && bytes.Contains(l.content[p.Name()], e.payload)
}

// checkNew checks that a piece is as clean as its name says, and has all that an undo may need.
func (l *ledger) checkNew(p archive.Piece) {
	parts := slices.DeleteFunc(slices.Clone(l.written), func(o archive.Piece) bool {
		return o == p || o.First < p.First || o.Last > p.Last
	})
	if len(parts) > 0 && !slices.ContainsFunc(parts, func(o archive.Piece) bool { return o.Clean <= p.Clean }) {
		l.Fatalf("the piece %s owes more than all of %v, which it replaces", p.Name(), parts)
	}
	for i, e := range l.events {
		if e.entry < p.First || e.entry > p.Last {
			continue
		}
		has := l.has(p, e)
		if has && (e.deletedBy <= p.Clean || e.erasedBy <= p.CleanOfErasures()) {
			l.Fatalf("the piece %s has the content of event %d, which %x has deleted", p.Name(), i, e.deletedBy)
		}
		isOld := e.deletedBy != deletion.Never && l.now >= e.deletedAt+rigUndo
		isFinal := isOld || e.deletedBy <= l.asked.Purged || e.erasedBy <= l.asked.Erased
		if !has && (!isFinal || l.ask.Saved[0].Index < e.recordEntry) {
			l.Fatalf("at %d, the piece %s lacks event %d, which %x has deleted at %d", l.now, p.Name(), i, e.deletedBy,
				e.deletedAt)
		}
	}
}

// check checks the proof (contract D15).
func (l *ledger) check() {
	l.Helper()
	proof := l.progress.Proof
	for _, p := range l.stored() {
		for i, e := range l.events {
			if (uint64(e.deletedBy) <= proof.Clean || uint64(e.erasedBy) <= proof.Erased) && l.has(p, e) {
				l.Fatalf("the shipper proves %+v, but %s has the content of event %d", proof, p.Name(), i)
			}
		}
	}
}

// wantGone checks of which events no object has the content.
func (l *ledger) wantGone(want ...int) {
	l.Helper()
	var gone []int
	pieces := l.stored()
	for i, e := range l.events {
		if !slices.ContainsFunc(pieces, func(p archive.Piece) bool { return l.has(p, e) }) {
			gone = append(gone, i)
		}
	}
	if !slices.Equal(gone, want) {
		l.Fatalf("at %d, the archive lacks the events %v, expected %v", l.now, gone, want)
	}
}

// wantWait checks why the proofs of all deletions and of the erasures go no further, and whether a purge needs memory.
func (l *ledger) wantWait(all, erased status.ArchiveWait, wantsPurge bool) {
	l.Helper()
	p, end := l.progress.Proof, uint64(deletion.MarkOf(l.logs[0].End()))
	if p.Why != all || p.ErasedWhy != erased || l.shipper.WantsPurge() != wantsPurge ||
		(p.Clean == end) != (all == status.ArchiveBehind) || (p.Erased == end) != (erased == status.ArchiveBehind) {
		l.Fatalf("at %d, the proof for a log up to %d is %+v, and a purge wants memory: %t; expected %d, %d and %t",
			l.now, end, p, l.shipper.WantsPurge(), all, erased, wantsPurge)
	}
}

// shippedLedger returns a ledger whose archive has some events, each of its own stream, and is settled.
func shippedLedger(t *testing.T, events int) *ledger {
	l := newLedger(t)
	l.add(strings.Split("abcdefghijklmnop"[:events], "")...)
	l.run(rigCheckEvery)
	l.wantWait(status.ArchiveBehind, status.ArchiveBehind, false)
	return l
}
