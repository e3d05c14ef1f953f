package archive_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
)

// scripted is a rig whose point writer hears two buckets that the test plays. Their pieces have only names.
type scripted struct {
	*rig
	buckets [2]archive.Progress
}

func newScripted(t *testing.T) *scripted {
	s := &scripted{rig: newRig(t, 0)}
	s.o.Buckets = len(s.buckets)
	s.changeLeader()
	for b := range s.buckets {
		s.buckets[b] = archive.Progress{Bucket: event.BucketID(b), Term: uint64(3 - b)}
		s.buckets[b].Condition = status.ArchiveOK
		must(t, s.store.Put(s.pieceOf(b), nil))
	}
	s.play(2 * s.o.Interval)
	s.awaitRound()
	return s
}

func (s *scripted) pieceOf(b int) string {
	return archive.LogDirectory(s.dir(), event.BucketID(b)) + archive.Piece{Segment: 1, First: 1, Last: 1 << 30}.Name()
}

// step lets an eighth of an interval pass, without a report.
func (s *scripted) step() {
	s.now += s.o.Interval / 8
	s.stepWriter()
}

func (s *scripted) awaitRound() {
	for range 16 {
		s.step()
		if s.ask.Tick != 0 {
			return
		}
	}
	s.Fatalf("no round begins: %+v", s.ask)
}

// answer returns the progress of a bucket that has a new entry, and has shipped it.
func (s *scripted) answer(b int) archive.Progress {
	p := &s.buckets[b]
	p.Tick, p.Doubt = s.ask.Tick, s.ask.Doubt
	if p.Tick != 0 {
		p.Cut = archive.End{Index: p.Cut.Index + 1, CRC: uint32(b)}
	}
	p.Shipped, p.Least = p.Cut.Index, p.Cut.Index
	return *p
}

func (s *scripted) tell(buckets ...archive.Progress) {
	s.writer.Take(&archive.Report{Buckets: buckets}, s.now)
}

// play lets some time pass, in which both buckets answer at once.
func (s *scripted) play(d actor.Instant) {
	for end := s.now + d; s.now < end; {
		s.step()
		s.tell(s.answer(0), s.answer(1))
	}
}

func (s *scripted) points() []archive.PointName {
	points, _, err := archive.ListPoints(&s.store.Memory, s.dir())
	must(s.T, err)
	return points
}

// Each way in which the second bucket may answer a round either ends it with a point, keeps it waiting, or replaces it.
func TestPointWriter_EachAnswer(t *testing.T) {
	const saves, waits, beginsAgain = "saves", "waits", "begins again"
	for name, c := range map[string]struct {
		change func(*archive.Progress)
		want   string
	}{
		"whole":           {func(*archive.Progress) {}, saves},
		"new leader":      {func(p *archive.Progress) { p.Term += 5 }, saves},
		"deposed leader":  {func(p *archive.Progress) { p.Term-- }, waits},
		"other history":   {func(p *archive.Progress) { p.History++ }, waits},
		"earlier round":   {func(p *archive.Progress) { p.Tick-- }, waits},
		"not shipped":     {func(p *archive.Progress) { p.Shipped-- }, waits},
		"foreign":         {func(p *archive.Progress) { p.Foreign = true }, waits},
		"too late":        {func(p *archive.Progress) { p.TooLate = true }, beginsAgain},
		"later tombstone": {func(p *archive.Progress) { p.Least++ }, beginsAgain},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScripted(t)
			tick := s.ask.Tick
			first, second := s.answer(0), s.answer(1)
			c.change(&second)
			s.tell(first, first, second) // a node repeats its report
			s.step()
			s.step()
			got := waits
			if s.ask.SavedTick == tick {
				got = saves
			} else if s.ask.Tick > tick {
				got = beginsAgain
			}
			added := slices.DeleteFunc(s.points(), func(p archive.PointName) bool { return p.Tick < tick })
			if got != c.want || s.writer.IsWaiting() == (got == saves) || (len(added) == 1) != (got == saves) {
				t.Fatalf("the writer %s, has added %v, and asks %+v", got, added, s.ask)
			}
			for _, name := range added {
				p, err := archive.FetchPoint(s.store, s.dir(), name)
				must(t, err)
				want := archive.PointName{
					Entries: first.Cut.Index + second.Cut.Index, Tick: tick, Time: tick / int64(actor.Millisecond),
				}
				if name != want || p.Term != max(first.Term, second.Term) || !slices.Equal(p.Ends, s.ask.Saved) ||
					!slices.Equal(p.Ends, []archive.End{first.Cut, second.Cut}) {
					t.Errorf("the point is %+v, expected %+v", p, want)
				}
			}
		})
	}
}

// After ECLUSTER RECOVER, the new leader may lack the entry that the previous one has named.
func TestPointWriter_NewLeaderVoidsTheCut(t *testing.T) {
	s := newScripted(t)
	tick := s.ask.Tick
	p := s.answer(0)
	s.tell(p)
	p.Term++
	s.tell(p, s.answer(1))
	s.step()
	s.step()
	if s.ask.SavedTick >= tick || s.ask.Tick <= tick {
		t.Errorf("after the round %d, the writer asks %+v", tick, s.ask)
	}
}

// The first bucket has answered before it committed a cause, and the second after it committed the effect.
func TestPointWriter_ClusterAsksUntilTheEndsStay(t *testing.T) {
	s := newScripted(t)
	s.writer.HasPeers = true
	tell := func(buckets ...archive.Progress) {
		for b := range buckets {
			buckets[b].Tick = s.ask.Tick
		}
		s.tell(buckets...)
		s.now += actor.Millisecond
		s.stepWriter()
		s.stepWriter()
	}
	began := s.ask.Tick
	withoutCause, withCause, withEffect := s.answer(0), s.answer(0), s.answer(1)
	for _, first := range []archive.Progress{withoutCause, withCause} {
		tell(first, withEffect)
		if s.ask.SavedTick >= began {
			t.Fatalf("the ends %v are saved after one answer", s.ask.Saved)
		}
	}
	tell(withCause, withEffect)
	if want := []archive.End{withCause.Cut, withEffect.Cut}; !slices.Equal(s.ask.Saved, want) {
		t.Fatalf("the ends %v are saved, want %v", s.ask.Saved, want)
	}

	saved := s.ask.SavedTick
	s.play(3*actor.Second + 2*s.o.Interval) // each answer has a further entry
	if s.ask.SavedTick == saved {
		t.Error("a round does not end while the logs grow below its cut")
	}
}

// The first bucket answers at once, without a cause. The second stalls, and then answers with the effect.
func TestPointWriter_ClusterAsksAgainAfterASlowAnswer(t *testing.T) {
	s := newScripted(t)
	s.writer.HasPeers = true
	began := s.ask.Tick
	withoutCause, withEffect := s.answer(0), s.answer(1)
	s.tell(withoutCause)
	s.now += 2100 * actor.Millisecond
	s.stepWriter()
	s.tell(withEffect)
	for range 3 {
		s.now += actor.Millisecond
		s.stepWriter()
	}
	if s.ask.SavedTick >= began {
		t.Errorf("the ends %v are saved after one answer", s.ask.Saved)
	}
}

func TestPointWriter_RoundsKeepTheirRhythm(t *testing.T) {
	s := newScripted(t)
	rounds := map[int64]bool{}
	for range 80 { // the timer does not divide the interval
		s.tell(s.answer(0), s.answer(1))
		s.stepWriter()
		s.stepWriter()
		rounds[s.ask.SavedTick] = true
		s.now += 3 * s.o.Interval / 8
		s.stepWriter()
	}
	if len(rounds) != 30 {
		t.Errorf("30 intervals have had %d rounds", len(rounds))
	}
}

// Rounds that follow each other at once would flood the nodes with asks.
func TestPointWriter_PausesBetweenRounds(t *testing.T) {
	s := newScripted(t)
	p := s.answer(0)
	p.TooLate = true
	s.tell(p)
	s.stepWriter()
	if s.writer.IsWaiting() {
		t.Error("a round that has failed is repeated at once")
	}
	s.now += 3 * s.o.Interval
	s.awaitRound()
	late := s.ask.Tick
	s.tell(s.answer(0), s.answer(1))
	s.step()
	s.awaitRound()
	if gap := actor.Instant(s.ask.Tick - late); gap < s.o.Interval/2 {
		t.Errorf("a round follows a late one after %d", gap)
	}
}

func TestPointWriter_NewOneGivesTheBucketsTimeToReport(t *testing.T) {
	s := newScripted(t)
	s.restartAt(rigListEvery)
	for range 8 {
		s.step()
		s.want(status.ArchiveUnknown, "")
	}
}

func TestPointWriter_VerdictStandsUntilANewLeaderHasListed(t *testing.T) {
	s := newScripted(t)
	s.buckets[1].Verdict = archive.Verdict{Condition: status.ArchiveBroken, Flaw: "cold"}
	s.play(s.o.Interval)
	s.buckets[1].Term++
	s.buckets[1].Verdict = archive.Verdict{Condition: status.ArchiveUnknown}
	s.play(s.o.Interval)
	s.want(status.ArchiveBroken, "bucket 1: cold")
}

func TestPointWriter_IgnoresALateReport(t *testing.T) {
	s := newScripted(t)
	tell := func(sentAt int64, p archive.Progress) {
		t.Helper()
		sent := archive.Report{Buckets: []archive.Progress{p}, SentAt: sentAt}
		received, err := archive.Decode(sent.Encode(), len(s.buckets))
		must(t, err)
		s.writer.Take(received.(*archive.Report), s.now)
		s.step()
	}
	broken := s.answer(1)
	broken.Verdict = archive.Verdict{Condition: status.ArchiveBroken, Flaw: "cold"}
	tell(8, s.answer(1))
	tell(7, broken)
	s.want(status.ArchiveOK, "")
	broken.Term++ // the next leader has a clock of its own
	tell(7, broken)
	s.want(status.ArchiveBroken, "bucket 1: cold")
}

// A node that stops waits for one more point, which must not wait for the interval.
func TestPointWriter_BeginsAWantedRoundAtOnce(t *testing.T) {
	s := newScripted(t)
	s.tell(s.answer(0), s.answer(1))
	s.step()
	s.step()
	for _, wanted := range []int64{s.ask.SavedTick, s.ask.SavedTick + 1} {
		s.writer.Take(&archive.Report{Wanted: wanted}, s.now)
		s.step()
		if s.writer.IsWaiting() != (wanted > s.ask.SavedTick) {
			t.Errorf("a node wants the tick %d, and the writer asks %+v", wanted, s.ask)
		}
	}
}

// The writer looks for the pieces of each leader once, since that may have another target.
func TestPointWriter_LooksForThePiecesOfANewLeader(t *testing.T) {
	s := newScripted(t)
	s.tell(s.answer(0), s.answer(1))
	must(t, s.store.Delete(s.pieceOf(1)))
	s.play(3 * s.o.Interval)
	s.want(status.ArchiveOK, "")

	s.buckets[1].Term++
	s.play(s.o.Interval)
	saved := s.ask.SavedTick
	s.play(3 * s.o.Interval)
	s.want(status.ArchiveOK, "bucket 1: its leader has stored entry 1,")
	if s.ask.SavedTick != saved || !s.ask.IsFailing() {
		t.Errorf("without the pieces, the writer asks %+v", s.ask)
	}
	must(t, s.store.Put(s.pieceOf(1), nil))
	s.play(3 * s.o.Interval)
	s.want(status.ArchiveOK, "")
}

func TestPointWriter_NamesASilentBucket(t *testing.T) {
	s := newScripted(t)
	s.tell(s.answer(0), s.answer(1))
	for range 8 * (s.o.Interval + archive.SilenceMax) / s.o.Interval {
		s.step()
		s.tell(s.answer(0))
		s.want(status.ArchiveOK, "")
	}
	s.step()
	s.want(status.ArchiveOK, "bucket 1 has no leader")
	s.buckets[1].Err, s.buckets[1].Entries = "its disk fails", 1000
	s.tell(s.answer(1))
	s.step()
	s.want(status.ArchiveOK, "bucket 1: its disk fails")
	if got, first := s.ask.State, s.buckets[0].Shipped; got.Shipped != first+s.buckets[1].Shipped ||
		got.Entries != first+1000 || len(got.Proofs) != 2 {
		t.Errorf("the state of the buckets %+v is %+v", s.buckets, got)
	}
}

// The last two points stay, and before them one for each minute of the time of an undo.
func TestPointWriter_ThinsItsPoints(t *testing.T) {
	const minute = 60 * actor.Second
	s := newScripted(t)
	s.o.Interval, s.o.Undo = 16*actor.Second, 5*minute
	s.tell(s.answer(0), s.answer(1))
	for range 15 {
		s.play(minute)
		points := s.points()
		older := points[:len(points)-2]
		oldest := actor.Instant(older[0].Tick)
		if len(older) > 7 || oldest > max(s.now-s.o.Undo, 2*actor.Second) {
			t.Fatalf("at %d, the points are %v", s.now, points)
		}
		for i := 2; i < len(older); i++ { // the newest one may be about to go
			if gap := actor.Instant(older[i-1].Tick - older[i-2].Tick); gap < minute || gap > minute+s.o.Interval {
				t.Fatalf("at %d, the points are %v", s.now, points)
			}
		}
	}
	s.want(status.ArchiveOK, "")
}

func TestPointWriter_SuspicionLastsUntilAllBucketsHaveListed(t *testing.T) {
	s := newScripted(t)
	s.writer.Suspect()
	if !s.writer.HasNews() {
		t.Error("the nodes are not told")
	}
	for range 4 {
		s.step()
		s.tell(s.answer(0))
		s.want(status.ArchiveUnknown, "")
		if s.writer.HasNews() {
			t.Fatal("each report causes an ask")
		}
	}
	s.tell(s.answer(1))
	hasNews := s.writer.HasNews()
	s.step()
	s.want(status.ArchiveOK, "")
	if s.ask.Doubt == 0 || !hasNews {
		t.Errorf("the writer asks %+v, at once: %t", s.ask, hasNews)
	}
}

// A new writer goes on from the last intact point, and deletes the corrupt ones behind it.
func TestPointWriter_BeginsBehindACorruptPoint(t *testing.T) {
	s := newScripted(t)
	saved := s.ask.Saved
	corrupt := archive.PointDirectory(s.dir()) + archive.PointName{Entries: 1000, Tick: 1}.String()
	must(t, s.store.Put(corrupt, []byte("corrupt")))
	s.store.refused = []string{"delete points"}
	s.restartAt(s.now)
	s.play(2 * s.o.Interval)
	s.want(status.ArchiveBroken, "is corrupt, and can't be deleted")
	s.store.refused = nil
	for i := 0; i < 16 && !s.ask.Ready; i++ {
		s.step()
	}
	if !slices.Equal(s.ask.Saved, saved) || slices.Contains(s.store.Names(), corrupt) {
		t.Errorf("the writer asks %+v, beside the objects %q", s.ask, s.store.Names())
	}
}

func TestAsk_NoteLostKeepsTheFurthestPoint(t *testing.T) {
	ends := [][]archive.End{nil, {{Index: 2}, {Index: 1}}, {{Index: 1}, {Index: 3}}, {{Index: 3}, {Index: 3}}}
	for n := range 128 {
		saved, earlierSaved, earlierLost, history := n%4, n/4%4, n/16%4, uint64(n/64)
		a := archive.Ask{Saved: ends[saved], History: history}
		a.NoteLost(&archive.Ask{Saved: ends[earlierSaved], Lost: ends[earlierLost]})
		var want []archive.End
		if furthest := max(earlierSaved, earlierLost); furthest > saved && history == 0 {
			want = ends[furthest]
		}
		if !reflect.DeepEqual(a.Lost, want) {
			t.Errorf("case %d: the lost point is %v, expected %v", n, a.Lost, want)
		}
	}
}

// A target may have other files, and the archives of other stores beside that of this one, but not only those.
func TestCheckTarget(t *testing.T) {
	r := newRig(t, 1)
	stranger := uuid.Max
	for _, name := range []string{"notes.txt", "photos/a", strings.Repeat("x", 53) + "/a"} {
		must(t, r.store.Put(name, nil))
	}
	must(t, archive.CheckTarget(r.store, r.o.Cluster))
	must(t, r.store.Put(archive.Directory(stranger, 0)+archive.OriginName, nil))
	for range 3 {
		r.stepWriter()
	}
	if err := archive.CheckTarget(r.store, r.o.Cluster); err == nil || r.ask.Ready || len(r.objects("")) > 0 ||
		!strings.Contains(r.ask.State.Err, archive.Directory(stranger, 0)) {
		t.Fatalf("beside another store, the check returns %v, and the writer asks %+v", err, r.ask)
	}
	for _, history := range []uint64{0, 1} {
		own := archive.Directory(r.o.Cluster, history) + "notes.txt"
		must(t, r.store.Put(own, nil))
		must(t, archive.CheckTarget(r.store, r.o.Cluster))
		r.restartAt(r.now)
		r.pass(rigCheckEvery)
		if !r.ask.Ready || r.ask.IsFailing() {
			t.Errorf("beside %s, the writer asks %+v", own, r.ask)
		}
		for _, name := range append(r.objects(""), own) {
			must(t, r.store.Delete(name))
		}
	}
}
