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
	"sierradb/internal/archive"
	"sierradb/internal/storetest"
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
	source, err := storetest.NewOfFormat(1, 1, 2, segment.Format7)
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
func (l *ledger) wantWait(all, erased event.ArchiveWait, wantsPurge bool) {
	l.Helper()
	p, end := l.progress.Proof, uint64(deletion.MarkOf(l.logs[0].End()))
	if p.Why != all || p.ErasedWhy != erased || l.shipper.WantsPurge() != wantsPurge ||
		(p.Clean == end) != (all == event.ArchiveBehind) || (p.Erased == end) != (erased == event.ArchiveBehind) {
		l.Fatalf("at %d, the proof for a log up to %d is %+v, and a purge wants memory: %t; expected %d, %d and %t",
			l.now, end, p, l.shipper.WantsPurge(), all, erased, wantsPurge)
	}
}

// shippedLedger returns a ledger whose archive has some events, each of its own stream, and is settled.
func shippedLedger(t *testing.T, events int) *ledger {
	l := newLedger(t)
	l.add(strings.Split("abcdefghijklmnop"[:events], "")...)
	l.run(rigCheckEvery)
	l.wantWait(event.ArchiveBehind, event.ArchiveBehind, false)
	return l
}

// The ledger checks each piece and each proof, while requests fail and leaders change. In the end, no deleted content
// is left.
func TestPurge_AgainstALedger(t *testing.T) {
	for seed := range uint64(10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			l, rand := shippedLedger(t, 3), actor.NewRand(seed)
			l.o.Memory = []int64{1, 400, 1 << 20}[seed%3]
			l.store.onRequest = func(string, string) error {
				if seed%2 == 1 && rand.Intn(12) == 0 {
					return errOutage
				}
				return nil
			}
			for range 24 {
				l.doAnything(rand)
				for l.ask.Saved[0].Index < l.logs[0].Applied() && l.now < 100*rigUndo {
					l.run(l.o.Interval)
				}
			}
			l.store.onRequest = nil
			l.run(2*rigUndo + 2*rigSoon)
			var deleted []int
			for i, e := range l.events {
				if e.deletedBy != deletion.Never {
					deleted = append(deleted, i)
				}
			}
			l.wantGone(deleted...)
			l.wantWait(event.ArchiveBehind, event.ArchiveBehind, false)
			l.want(event.ArchiveOK, "")
		})
	}
}

func (l *ledger) doAnything(rand *actor.Rand) {
	switch i := rand.Intn(len(l.events)); rand.Intn(12) {
	case 0, 1:
		l.erase(i)
	case 2, 3:
		l.trim(deletion.Trim, i)
	case 4:
		l.trim(deletion.TrimErase, i)
	case 5:
		l.askFor(deletion.Purge)
	case 6:
		l.askFor(deletion.PurgeErased)
	case 7:
		l.shipper = archive.NewShipper(l.o, 0, l.dir(), l.now)
	case 8:
		l.run(rigUndo * 3 / 4)
	default:
		l.add(l.events[i].Stream, "a", fmt.Sprint("s", len(l.events)))
	}
}

// A deletion stays for almost twice the time of an undo. It then takes those along that are older than that time.
func TestPurge_ByAge(t *testing.T) {
	l := shippedLedger(t, 4)
	l.trim(deletion.Trim, 0)
	l.run(rigUndo * 3 / 4)
	l.trim(deletion.Trim, 1)
	l.run(rigUndo / 4)
	l.erase(2)
	l.run(rigUndo * 14 / 16)
	l.wantGone()
	l.wantWait(event.ArchiveKeeps, event.ArchiveKeeps, false)
	l.run(rigUndo*2/16 + l.o.Interval)
	l.wantGone(0, 1)
	l.run(rigUndo + l.o.Interval)
	l.wantGone(0, 1, 2)
	l.wantWait(event.ArchiveBehind, event.ArchiveBehind, false)
}

func TestPurge_DistrustsTheClock(t *testing.T) {
	for _, isOff := range []bool{false, true} {
		l := shippedLedger(t, 2)
		l.trim(deletion.Trim, 0)
		l.clockJump, l.isClockOff = 100*rigUndo, isOff
		l.run(rigUndo * 3 / 2)
		l.wantGone()
		l.run(rigUndo / 2)
		if isOff {
			l.wantGone()
		} else {
			l.wantGone(0)
		}
	}
}

func TestPurge_OfErasuresEndsNoUndo(t *testing.T) {
	l := shippedLedger(t, 8)
	l.trim(deletion.Trim, 0)
	l.trim(deletion.Trim, 1)
	l.erase(1)
	l.trim(deletion.TrimErase, 7)
	l.askFor(deletion.PurgeErased)
	l.run(rigSoon)
	l.wantGone(1, 7)
	l.wantWait(event.ArchiveKeeps, event.ArchiveBehind, false)
	l.askFor(deletion.Purge)
	l.run(rigSoon)
	l.wantGone(0, 1, 7)
	l.wantWait(event.ArchiveBehind, event.ArchiveBehind, false)
	if got := l.progress.Proof.Purged; got != uint64(l.asked.Purged) {
		t.Errorf("the purge records reach %x, expected %x", got, l.asked.Purged)
	}
}

// stalledLog is a log that awaits a repair, or can't read its records.
type stalledLog struct {
	archive.Log
	corrupt []event.CorruptRange
	err     error
}

func (l stalledLog) CorruptRanges() []event.CorruptRange { return l.corrupt }

func (l stalledLog) Records(behind deletion.Mark, limit int) ([]segment.Position, error) {
	if l.err != nil {
		return nil, l.err
	}
	return l.Log.Records(behind, limit)
}

// askedLedger returns a ledger whose purge of the first event waits for memory.
func askedLedger(t *testing.T) *ledger {
	l := shippedLedger(t, 2)
	l.erase(0)
	l.askFor(deletion.Purge)
	l.lacksMemory = true
	l.run(rigSoon)
	l.wantGone()
	l.wantWait(event.ArchivePurging, event.ArchiveKeeps, true)
	l.lacksMemory = false
	return l
}

// A purge that can't go on leaves the memory to the other buckets, and is done once its obstacle is gone.
func TestPurge_GivesUpItsMemory(t *testing.T) {
	for name, c := range map[string]struct {
		visits  int // before the obstacle
		log     stalledLog
		refused string
	}{
		"corrupt range":     {visits: 1, log: stalledLog{corrupt: make([]event.CorruptRange, 1)}},
		"unreadable record": {log: stalledLog{err: errOutage}},
		"refused get":       {visits: 1, refused: "get log"},
		"refused put":       {visits: 1, refused: "put log"},
	} {
		t.Run(name, func(t *testing.T) {
			l := askedLedger(t)
			for range c.visits {
				l.run(1)
			}
			l.store.refused = []string{c.refused}
			l.wrap = func(log archive.Log) archive.Log { return stalledLog{log, c.log.corrupt, c.log.err} }
			l.run(1)
			l.run(1)
			l.wantGone()
			if l.shipper.WantsPurge() {
				t.Error("the purge keeps its memory")
			}
			if warning := l.progress.Warnings[event.ArchiveUpkeep]; c.log.err != nil && warning == "" {
				t.Error("no warning names the error of the log")
			}
			l.store.refused, l.wrap = nil, nil
			l.run(2 * rigSoon)
			l.wantGone(0)
			l.wantWait(event.ArchiveBehind, event.ArchiveBehind, false)
			l.want(event.ArchiveOK, "")
		})
	}
}

// pagedLog counts the reads of its records. If isCrowded is set, its first record fills each page.
type pagedLog struct {
	archive.Log
	reads     *int
	isCrowded bool
}

func (l pagedLog) Records(behind deletion.Mark, limit int) ([]segment.Position, error) {
	*l.reads++
	positions, err := l.Log.Records(behind, limit)
	if l.isCrowded && len(positions) > 0 {
		positions = slices.Repeat(positions[:1], limit)
	}
	return positions, err
}

// A purge reads records until they exceed a quarter of the memory. It then applies those, and another one follows.
func TestPurge_InParts(t *testing.T) {
	for _, c := range []struct {
		fitting   int64 // erasures
		isCrowded bool
		through   []int // the last event that each purge covers
		reads     int
	}{
		{fitting: 100, through: []int{4}, reads: 1},
		{fitting: 100, isCrowded: true, through: []int{4}, reads: 5},
		{fitting: 2, through: []int{2, 4}, reads: 2},
		{fitting: 1, through: []int{1, 3, 4}, reads: 3},
	} {
		l := shippedLedger(t, 5)
		l.o.Memory = 4 * c.fitting * deletion.EraseBytes
		for i := range l.events {
			l.erase(i)
		}
		l.askFor(deletion.Purge)
		reads := 0
		l.wrap = func(log archive.Log) archive.Log { return pagedLog{log, &reads, c.isCrowded} }
		l.run(rigSoon)
		l.wantGone(0, 1, 2, 3, 4)
		var through []int
		for _, p := range l.written {
			i := slices.IndexFunc(l.events, func(e *tracked) bool { return e.deletedBy == p.Clean })
			if p.First == 1 && i >= 0 {
				through = append(through, i)
			}
		}
		through = slices.Compact(through)
		if !slices.Equal(through, c.through) || reads != c.reads {
			t.Errorf("%+v: the purges go through the events %v, with %d reads", c, through, reads)
		}
	}
}

// A restore to an earlier moment needs the progress that groups had then.
func TestPurge_SparesTheOwnPartition(t *testing.T) {
	l := newLedger(t)
	progress := []byte("the progress of a group")
	must(t, l.source.AppendOwn(0, "group", progress))
	l.add("a")
	l.run(rigCheckEvery)
	expiry := deletion.Expiry{Through: deletion.MarkOf(l.logs[0].End())}
	l.record(deletion.Record{Kind: deletion.Expire, Expiry: expiry}, func(*tracked) bool { return true })
	l.askFor(deletion.Purge)
	l.run(rigSoon)
	l.wantGone(0)
	if first := l.stored()[0]; !bytes.Contains(l.content[first.Name()], progress) {
		t.Errorf("the piece %s lacks the progress", first.Name())
	}
}

// The file of the segment still has the content. The piece that replaces a lost one must not bring it back.
func TestPurge_OutlastsALostPiece(t *testing.T) {
	l := askedLedger(t)
	l.run(rigSoon)
	l.wantGone(0)
	for _, name := range l.objects("log/") {
		must(t, l.store.Delete(name))
	}
	clear(l.content)
	l.run(rigListEvery)
	l.wantGone(0)
	l.want(event.ArchiveOK, "", event.ArchiveLost)
	if got, want := l.progress.Least, l.logs[0].Applied(); got != want {
		t.Errorf("a point may end with entry %d, although the tombstones need entry %d", got, want)
	}
}

// A deletion in a lost point may have been proved, so a new piece lacks its content. A later deletion can be undone.
func TestPurge_OutlastsALostPoint(t *testing.T) {
	for lost, isGone := range map[uint64]bool{0: false, 1: false, 2: true, 3: true, 4: true} {
		l := newLedger(t)
		l.add("a")
		l.erase(0)
		l.add("b")
		l.adjust = func(v *archive.Visit) { v.Lost = lost }
		l.pass(rigSoon)
		p := l.pieces()[0]
		c, err := archive.FetchPiece(l.store, archive.LogDirectory(l.dir(), 0), p, segment.Seed(l.o.Salt, 0, p.Segment))
		must(t, err)
		if bytes.Contains(c.Frames, l.events[0].payload) == isGone {
			t.Errorf("after a lost point with %d entries, the content is gone: %t", lost, !isGone)
		}
	}
}
