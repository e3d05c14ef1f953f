package archive_test

import (
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
	"sierradb/vfs"
)

func (r *rig) pointObject(name archive.PointName) string {
	return archive.PointDirectory(r.dir()) + name.String()
}

func (s *scripted) lastPoint() string {
	points := s.points()
	return s.pointObject(points[len(points)-1])
}

// wait lets some time pass without a report, and returns how many doubts the writer has raised in it.
func (s *scripted) wait(d actor.Instant) (doubts int) {
	for end := s.now + d; s.now < end; {
		before := s.ask.Doubt
		s.step()
		if s.ask.Doubt != before {
			doubts++
		}
	}
	return doubts
}

// A listing may show a point whose Put has not returned. Its unfinished object is no leftover.
func TestPointWriter_KnowsThePointThatIsUnderWay(t *testing.T) {
	s := newScripted(t)
	s.tell(s.answer(0), s.answer(1))
	s.isHeld[archive.Shipping] = true
	s.step()
	temp := s.lastPoint() + vfs.TempSuffix
	must(t, s.store.Put(temp, nil))
	s.play(rigListEvery + rigCheckEvery)
	if s.ask.Doubt != 0 || !slices.Contains(s.store.Names(), temp) {
		t.Errorf("the writer asks %+v, beside the objects %q", s.ask, s.store.Names())
	}
}

// After a failed Put, the writer takes a later cut. What the Put has left is no sign of another server, and goes.
func TestPointWriter_KnowsThePointsThatHaveFailed(t *testing.T) {
	s := newScripted(t)
	var tried []string
	s.store.onRequest = func(method, name string) error {
		if method != "put" || !strings.Contains(name, "/points/") {
			return nil
		}
		if slices.Contains(tried, name) {
			t.Errorf("%s is tried again", name)
		}
		tried = append(tried, name)
		must(t, s.store.Memory.Put(name+vfs.TempSuffix, nil))
		must(t, s.store.Memory.Put(name, nil))
		return errOutage
	}
	s.play(2 * rigCheckEvery)
	s.tell(s.answer(0), s.answer(1))
	s.step()
	s.wait(rigListEvery)
	isUnfinished := func(name string) bool { return strings.HasSuffix(name, vfs.TempSuffix) }
	if names := s.store.Names(); s.ask.Doubt != 0 || slices.ContainsFunc(names, isUnfinished) {
		t.Errorf("the writer asks %+v, beside the objects %q", s.ask, names)
	}
}

// A listing may still show a point that the writer has deleted.
func TestPointWriter_KnowsThePointsThatItHasDeleted(t *testing.T) {
	s := newScripted(t)
	var deleted []string
	s.store.onRequest = func(method, name string) error {
		if method == "delete" {
			deleted = append(deleted, name)
		}
		return nil
	}
	s.play(5 * s.o.Interval)
	must(t, s.store.Put(deleted[0], nil))
	s.play(2 * rigCheckEvery)
	if s.ask.Doubt != 0 {
		t.Error("the buckets had to list")
	}
}

// An idle store deletes its surplus points, too, with few requests in each job.
func TestPointWriter_ThinsThePointsOfItsPredecessor(t *testing.T) {
	const minute = 60 * actor.Second
	for _, c := range []struct {
		gap, undo actor.Instant
		want      []int64 // of 40 points before the last one
	}{
		{minute, 3 * minute, []int64{35, 36, 37, 38, 39}},
		{minute / 4, 20 * minute, []int64{0, 4, 8, 12, 16, 20, 24, 28, 32, 36, 39}},
	} {
		r, gap := newRig(t, 1), int64(c.gap)
		r.o.Undo = c.undo
		r.pass(rigCheckEvery)
		for i := range int64(40) {
			must(t, r.store.Put(r.pointObject(archive.PointName{Tick: i * gap}), nil))
		}
		deletions := r.store.fail("delete", "", nil)
		r.onJob = func(*archive.Job) {
			if *deletions > 16 {
				t.Errorf("a job has deleted %d points", *deletions)
			}
			*deletions = 0
		}
		r.restartAt(r.now)
		r.pass(rigCheckEvery)
		points, _, err := archive.ListPoints(r.store, r.dir())
		must(t, err)
		var got []int64
		for _, p := range points[:len(points)-1] {
			got = append(got, p.Tick/gap)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: the points %v stay", c, got)
		}
	}
}

func TestPointWriter_KnowsThePointsThatOvertakeAListing(t *testing.T) {
	s := newScripted(t)
	s.now = rigListEvery + s.o.Interval
	s.step() // the survey comes first
	s.step()
	s.isHeld[archive.Upkeep] = true
	s.play(3 * s.o.Interval)
	s.isHeld[archive.Upkeep] = false
	if doubts := s.wait(2 * rigCheckEvery); doubts > 0 {
		t.Error("the buckets had to list")
	}
}

// Each doubt makes all buckets list their pieces.
func TestPointWriter_OneLossRaisesOneDoubt(t *testing.T) {
	for name, lose := range map[string]func(*scripted){
		"the first point": func(s *scripted) { must(t, s.store.Delete(s.objects("points/")[0])) },
		"all points": func(s *scripted) {
			for _, name := range s.objects("points/") {
				must(t, s.store.Delete(name))
			}
		},
		"all points during a listing": func(s *scripted) {
			s.now += rigListEvery
			s.step() // the survey comes first
			s.store.onRequest = func(method, _ string) error {
				for _, name := range s.objects("points/") {
					if method == "list" {
						must(t, s.store.Memory.Delete(name))
					}
				}
				return nil
			}
		},
	} {
		s := newScripted(t)
		lose(s)
		if doubts := s.wait(4 * rigCheckEvery); doubts != 1 {
			t.Errorf("the loss of %s has raised %d doubts", name, doubts)
		}
	}
}

func TestPointWriter_AnswerToADoubtRaisesNoOther(t *testing.T) {
	s := newScripted(t)
	s.writer.Suspect()
	s.wait(s.o.Interval)
	s.buckets[1].Condition = status.ArchiveBroken
	s.tell(s.answer(0), s.answer(1))
	if doubts := s.wait(2 * rigCheckEvery); doubts > 0 {
		t.Error("the buckets had to list again")
	}
}

// The point may be that of a server on a snapshot, which the buckets find out only in the next round.
func TestPointWriter_DeletesNothingBesideAnUnexpectedPoint(t *testing.T) {
	s := newScripted(t)
	unexpected := s.pointObject(archive.PointName{Entries: 3, Tick: 1})
	must(t, s.store.Put(unexpected, nil))
	listings := s.store.fail("list", "/points/", nil)
	for range 8 * rigCheckEvery / s.o.Interval {
		s.step()
		if *listings > 1 && s.ask.State.Condition == status.ArchiveOK {
			t.Fatalf("the writer has found the point, and asks %+v", s.ask)
		}
	}
	s.wait(rigCheckEvery)
	if !slices.Contains(s.store.Names(), unexpected) {
		t.Error("the point is deleted before a round has ended")
	}
	s.play(3 * s.o.Interval)
	if slices.Contains(s.store.Names(), unexpected) {
		t.Error("the point stays")
	}
}

// A deposed leader may not know yet that its successor has written later points, and has thinned the others.
func TestPointWriter_ReplacedPointIsNotLost(t *testing.T) {
	s := newScripted(t)
	deposed, ask, last := s.writer, s.ask, s.lastPoint()
	s.restartAt(s.now)
	s.play(5 * s.o.Interval)
	s.writer, s.ask, s.writerJobs = deposed, ask, archive.Jobs{}
	s.wait(rigCheckEvery)
	if s.lost > 0 || slices.Contains(s.store.Names(), last) {
		t.Errorf("%d points count as lost, and the objects are %q", s.lost, s.store.Names())
	}
}

// A release that can't read the logs refuses the last point by its format, also if no node reports that any more.
func TestPointWriter_KeepsTheFormatOfTheLastPoint(t *testing.T) {
	s := newScripted(t)
	s.writer.Take(&archive.Report{Format: segment.Format7}, s.now)
	s.play(2 * s.o.Interval)
	s.restartAt(s.now)
	s.play(2 * s.o.Interval)
	points := s.points()
	if p, err := archive.FetchPoint(s.store, s.dir(), points[len(points)-1]); err != nil || p.Format != segment.Format7 {
		t.Errorf("the last point is %+v: %v", p, err)
	}
}
