package archive

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// A store may take until half of the put limit after a Put's deadline to list the object. A shipper that forgot the
// piece before that would prove deletions without it.
func TestShipper_KeepsAPieceUntilListingsMustShowIt(t *testing.T) {
	o := &Options{Interval: actor.Second}
	s := NewShipper(o, 0, "", 0)
	s.notePut(Piece{Segment: 1, First: 1, Last: 3}, 0, nil)
	s.pieces.replace(newPieces(nil, Limits{}), o.PutLimit()*3/2-1)
	if len(s.pieces.segments) != 1 {
		t.Errorf("the shipper knows the pieces %v", s.pieces)
	}
}

// If that waited for a listing, a busy bucket would keep the pieces of an hour twice.
func TestShipper_DropsRecentPiecesWithoutAListing(t *testing.T) {
	s, v := shipperWith(0, 1)
	s.notePut(Piece{Segment: 1, First: 1, Last: 3}, 0, nil)
	v.Now, s.listedAt = s.o.settleTime(), s.settledAt
	s.Visit(v, new(Progress))
	if len(s.pieces.recent) > 0 {
		t.Errorf("the pieces %v count as recent", s.pieces.recent)
	}
}

// The Put would store the piece again behind its deletion, and the shipper would not know that it exists.
func TestShipper_DeletesNoPieceThatIsUnderWay(t *testing.T) {
	s, _ := shipperWith(1, 1)
	s.pieces.add(Piece{Segment: 1, First: 1, Last: 2})
	for sending, deletes := range map[uint64]bool{0: true, 1: false, 3: true} {
		s.sending = sending
		if job := s.deleteJob(); (job != nil) != deletes {
			t.Errorf("while a piece from entry %d on is under way, the job is %+v", sending, job)
		}
	}
}

// A job runs beside its actor, which goes on changing its pieces.
func TestShipper_JoinKeepsItsParts(t *testing.T) {
	s, v := shipperWith(2, 2)
	parts, store := s.pieces.segments[0].list, newTracedStore()
	first := parts[0].Piece
	job := s.rewriteJob(v, s.builderAt(first), parts, true)
	s.pieces.remove(first)
	job.Run(store)
	if store.count("get "+s.dir+first.Name()) != 1 {
		t.Errorf("the requests are %q", store.requests)
	}
}

// unlistingStore lists no object, and answers each probe with the same error.
type unlistingStore struct {
	Store
	Inspector
	probeErr error
}

func (unlistingStore) ListCold(string) (names, cold []string, err error) { return nil, nil, nil }
func (s unlistingStore) Probe(string) error                              { return s.probeErr }

func TestListing_TellsALostPieceFromALateOne(t *testing.T) {
	for probeErr, want := range map[error]int{nil: 0, vfs.ErrIO: 0, vfs.ErrNotExist: 1} {
		l := &listing{recent: []written{{Piece: Piece{Segment: 1, First: 1, Last: 3}}}}
		if err := l.run(unlistingStore{probeErr: probeErr}); err != nil || len(l.gone) != want {
			t.Errorf("after a probe with the error %v, the pieces %v count as lost; %v", probeErr, l.gone, err)
		}
	}
}

func TestListing_FindsNoFlawInObjectsThatNoRestoreNeeds(t *testing.T) {
	joined, obsolete := Piece{Segment: 1, First: 1, Last: 3}, Piece{Segment: 1, First: 1, Last: 1}
	l := &listing{listed: newPieces([]Piece{joined, obsolete}, Limits{})}
	if err := l.probe(unlistingStore{probeErr: vfs.ErrNotExist}, []string{obsolete.Name(), "notes"}); err != nil {
		t.Error(err)
	}
}

// Each end is a read of the log, which holds up the appends of the bucket.
func TestListing_ComparesOnlyTheEndsOfChains(t *testing.T) {
	first := Piece{First: 1, Last: 2, CRC: 20}
	second := Piece{First: 3, Last: 4, Prev: 20, CRC: 40}
	foreign := Piece{First: 5, Last: 6, Prev: 41, CRC: 60}
	if got := heads([]Piece{first, second, foreign}); !slices.Equal(got, []End{second.End(), foreign.End()}) {
		t.Errorf("the ends are %v", got)
	}
}

// probingStore answers the probes with some errors, one after another.
type probingStore struct {
	Inspector
	answers []error
}

func (s *probingStore) Probe(string) error {
	err := s.answers[0]
	s.answers = s.answers[1:]
	return err
}

// During an outage, each probe may take until its deadline.
func TestListing_ProbesRecentPiecesUntilAnOutage(t *testing.T) {
	l := &listing{recent: make([]written, 4)}
	store := &probingStore{answers: []error{nil, vfs.ErrNotExist, vfs.ErrIO, nil}}
	l.findGone(store, nil)
	if len(l.gone) != 1 || len(store.answers) != 1 {
		t.Errorf("%d pieces count as lost, and %d were not probed", len(l.gone), len(store.answers))
	}
}

// logWithoutRecords has the methods that a shipper calls when it has nothing to ship or to purge.
type logWithoutRecords struct{ Log }

func (logWithoutRecords) CorruptRanges() []event.CorruptRange { return nil }
func (logWithoutRecords) Divergence() segment.Divergence      { return segment.Divergence{} }
func (logWithoutRecords) LastErasure(uint64) deletion.Mark    { return 0 }
func (logWithoutRecords) Archival() deletion.Archival         { return deletion.Archival{} }

// A new point writer refuses to write a point while a piece is lost, so that loss can't wait for the hourly listing.
func TestShipper_ListsAgainWhileTheArchiveFails(t *testing.T) {
	o := &Options{Interval: actor.Second}
	for _, c := range []struct {
		isFailing bool
		after     actor.Instant
		lists     bool
	}{{true, o.PutLimit(), true}, {true, o.PutLimit() - 1, false}, {false, o.PutLimit(), false}} {
		s := NewShipper(o, 0, "", 0)
		s.isListed = true
		s.listedAt = o.settleTime()
		s.listAt = s.listedAt + o.listEvery()
		job := s.nextJobs(&Visit{Log: logWithoutRecords{}, Now: s.listedAt + c.after, IsFailing: c.isFailing})[Upkeep]
		if (job != nil) != c.lists {
			t.Errorf("%+v: the next job is %v", c, job)
		}
	}
}

// An operator who has deleted another directory of the store must not wait an hour for the proof of a deletion.
func TestPointWriter_ListsAgainOnRequest(t *testing.T) {
	o := &Options{Interval: actor.Second}
	for _, others := range [][]string{nil, {"another"}} {
		w := NewPointWriter(o, 0, 0, 0)
		w.isListed = true
		w.histories = histories{isOriginOK: true, surveyAt: o.checkEvery()}
		w.listAt, w.checkAt = o.listEvery(), o.checkEvery()
		w.others = others
		w.Take(&Report{WantsListing: true}, 0)
		if job := w.Step(&actor.Env{Now: o.Interval - 1}, 0, [Lanes]bool{})[Upkeep]; job != nil {
			t.Error("each report can cause a listing")
		}
		if job := w.Step(&actor.Env{Now: o.Interval}, 0, [Lanes]bool{})[Upkeep]; (job != nil) != (others != nil) {
			t.Errorf("with the other directories %q, the next job is %v", others, job)
		}
	}
}

// An upgrade may have reached only the node of another bucket, and a later report of an older format undoes nothing.
func TestPointWriter_TakesTheNewestFormat(t *testing.T) {
	var identity segment.StoreFormat
	o := &Options{Interval: actor.Second, Buckets: 2, Identity: func(format segment.StoreFormat) []byte {
		identity = format
		return nil
	}}
	for _, c := range []struct{ first, second, want segment.StoreFormat }{
		{0, 0, segment.FormatMin},
		{segment.Format7, segment.Format7 + 1, segment.Format7 + 1},
		{segment.Format7 + 1, segment.Format7, segment.Format7 + 1},
	} {
		w := NewPointWriter(o, 0, 0, 0)
		w.round.tick = 1
		w.Take(&Report{Format: c.first, Buckets: []Progress{{Bucket: 0, Tick: 1}}}, 0)
		w.Take(&Report{Format: c.second, Buckets: []Progress{{Bucket: 1, Tick: 1}}}, 0)
		if job := w.endRound(new(actor.Env)); job == nil || identity != c.want {
			t.Errorf("%+v: the job %v writes an identity of format %d", c, job, identity)
		}
	}
}

func TestPointWriter_RemembersFewAbandonedPoints(t *testing.T) {
	var w PointWriter
	for tick := range int64(2 * abandonedMax) {
		w.abandon(PointName{Tick: tick})
	}
	if len(w.abandoned) != abandonedMax || w.abandoned[0].Tick != abandonedMax {
		t.Errorf("the writer remembers %d points, from %v on", len(w.abandoned), w.abandoned[0])
	}
}
