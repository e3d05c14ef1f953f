package archive_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
)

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
			l.wantWait(status.ArchiveBehind, status.ArchiveBehind, false)
			l.want(status.ArchiveOK, "")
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
	l.wantWait(status.ArchiveKeeps, status.ArchiveKeeps, false)
	l.run(rigUndo*2/16 + l.o.Interval)
	l.wantGone(0, 1)
	l.run(rigUndo + l.o.Interval)
	l.wantGone(0, 1, 2)
	l.wantWait(status.ArchiveBehind, status.ArchiveBehind, false)
}

func TestPurge_DistrustsTheClock(t *testing.T) {
	for _, isOff := range []bool{false, true} {
		l := shippedLedger(t, 2)
		l.restartAt(10 * rigUndo) // a leader begins at any time of the monotonic clock
		l.run(rigSoon)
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
	l.wantWait(status.ArchiveKeeps, status.ArchiveBehind, false)
	l.askFor(deletion.Purge)
	l.run(rigSoon)
	l.wantGone(0, 1, 7)
	l.wantWait(status.ArchiveBehind, status.ArchiveBehind, false)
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
	l.wantWait(status.ArchivePurging, status.ArchiveKeeps, true)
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
		"corrupt range":        {visits: 1, log: stalledLog{corrupt: make([]event.CorruptRange, 1)}},
		"corrupt range before": {log: stalledLog{corrupt: make([]event.CorruptRange, 1)}},
		"unreadable record":    {log: stalledLog{err: errOutage}},
		"refused get":          {visits: 1, refused: "get log"},
		"refused put":          {visits: 1, refused: "put log"},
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
			if warning := l.progress.Warnings[status.ArchiveUpkeep]; c.log.err != nil && warning == "" {
				t.Error("no warning names the error of the log")
			}
			l.store.refused, l.wrap = nil, nil
			l.run(2 * rigSoon)
			l.wantGone(0)
			l.wantWait(status.ArchiveBehind, status.ArchiveBehind, false)
			l.want(status.ArchiveOK, "")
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
	l.want(status.ArchiveOK, "", status.ArchiveLost)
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

// agingLog counts its searches by time. If fails is set, each second one fails, with a place that must not count.
type agingLog struct {
	archive.Log
	searches *int
	fails    bool
}

func (l agingLog) StoredBefore(millis int64) (event.Place, error) {
	*l.searches++
	if l.fails && *l.searches%2 == 0 {
		return l.End(), errOutage
	}
	return l.Log.StoredBefore(millis)
}

// Each read of the log holds up appends. A deletion that may still be undone costs few, and no memory.
func TestPurge_RestsWhileNothingIsDue(t *testing.T) {
	l := shippedLedger(t, 2)
	var reads, searches int
	l.wrap = func(log archive.Log) archive.Log { return agingLog{pagedLog{log, &reads, false}, &searches, false} }
	rest := func(searchesMax int, why status.ArchiveWait) {
		t.Helper()
		l.run(2 * l.o.Interval)
		reads, searches = 0, 0
		l.run(rigUndo / 4)
		l.lacksMemory = true
		l.run(1)
		l.lacksMemory = false
		if reads > 0 || searches > searchesMax || l.shipper.WantsPurge() || l.progress.Proof.Why != why {
			t.Errorf("after %d reads and %d searches, the proof is %+v", reads, searches, l.progress.Proof)
		}
	}
	rest(0, status.ArchiveBehind)
	l.now += 2 * rigUndo
	l.store.refused = []string{"put points"}
	l.trim(deletion.Trim, 0)
	rest(10, status.ArchiveBehind)
	l.store.refused = nil
	rest(10, status.ArchiveKeeps)
	l.askFor(deletion.Purge)
	l.trim(deletion.Trim, 1)
	l.run(rigSoon)
	rest(10, status.ArchiveKeeps)
	l.wantGone(0)
}

func TestPurge_NeedsTheAgesOfTheDeletions(t *testing.T) {
	l := shippedLedger(t, 2)
	l.trim(deletion.Trim, 0)
	searches := 0
	l.wrap = func(log archive.Log) archive.Log { return agingLog{log, &searches, true} }
	l.run(rigUndo * 3 / 2)
	l.wantGone()
}

// misplacingLog says that its first record is at another offset.
type misplacingLog struct {
	archive.Log
	offset int64
}

func (l misplacingLog) Records(behind deletion.Mark, limit int) ([]segment.Position, error) {
	positions, err := l.Log.Records(behind, limit)
	positions[0].Offset = l.offset
	return positions, err
}

// A purge that passed over a record would prove a deletion whose content is still there.
func TestPurge_StopsAtAMisplacedRecord(t *testing.T) {
	l := newLedger(t)
	must(t, l.source.AppendOwn(0, "group", nil))
	l.add("a")
	l.run(rigCheckEvery)
	l.erase(0)
	l.askFor(deletion.Purge)
	own, err := l.logs[0].PlaceOf(1)
	must(t, err)
	for _, offset := range []int64{own.Offset, own.Offset + segment.FrameAlign} {
		l.wrap = func(log archive.Log) archive.Log { return misplacingLog{log, offset} }
		l.run(rigSoon)
		l.want(status.ArchiveOK, "", status.ArchiveUpkeep)
	}
	l.wrap = nil
	l.run(rigSoon)
	l.wantGone(0)
}

// The trims of the groups' progress are many, and concern no content of a client.
func TestPurge_KeepsNoTrimsOfTheOwnPartition(t *testing.T) {
	l := shippedLedger(t, 2)
	l.o.Memory = 4 * 2 * deletion.EraseBytes
	must(t, l.source.AppendOwn(0, "group", nil))
	l.erase(0)
	own := deletion.First{Partition: event.PartitionID(l.o.Partitions), Stream: event.StreamKey{ID: "group"}, Version: 1}
	l.record(deletion.Record{Kind: deletion.Trim, Firsts: []deletion.First{own}}, func(*tracked) bool { return false })
	l.erase(1)
	l.askFor(deletion.Purge)
	puts := l.store.fail("put", "/log/0", nil)
	l.run(rigSoon)
	l.wantGone(0, 1)
	if *puts != 2 {
		t.Errorf("%d pieces are written, expected the new one and the purged one", *puts)
	}
}

// An expiry names an offset in the file of a segment, which the frames of a piece don't have.
func TestPurge_OfAnExpiryEndsAtItsFrame(t *testing.T) {
	l := shippedLedger(t, 1)
	l.add("b", "c", "d")
	kept, err := l.logs[0].PlaceOf(l.events[3].entry)
	must(t, err)
	expiry := deletion.Expiry{Through: deletion.MarkOf(kept) - 1}
	l.run(rigSoon)
	l.record(deletion.Record{Kind: deletion.Expire, Expiry: expiry}, func(e *tracked) bool { return e.Stream != "d" })
	l.askFor(deletion.Purge)
	l.run(rigSoon)
	l.wantGone(0, 1, 2)
}

func TestPurge_SlowOnesAreNoSlowJoins(t *testing.T) {
	l := shippedLedger(t, 2)
	var clock actor.Instant
	l.o.Now = func() actor.Instant {
		clock += 2 * l.o.Interval
		return clock
	}
	for i := range l.events {
		l.erase(i)
		l.askFor(deletion.Purge)
		l.run(rigSoon)
	}
	l.wantGone(0, 1)
	l.want(status.ArchiveOK, "")
}
