package archive_test

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
)

func TestCondition_OKNeedsAPoint(t *testing.T) {
	r := newRig(t, 1)
	r.want(status.ArchiveUnknown, "")
	r.store.refused = []string{"put log"}
	r.grow()
	r.want(status.ArchiveFilling, "bucket 0: node 2: ")
	r.store.refused = nil
	r.grow()
	r.want(status.ArchiveOK, "")
}

func TestCondition_UnreadableObjects(t *testing.T) {
	for name, spoil := range map[string]func(*refusingStore){
		"cold in the listing": func(s *refusingStore) { s.isCold = true },
		"pieces refused":      func(s *refusingStore) { s.refused = []string{"get log"} },
		"points refused":      func(s *refusingStore) { s.refused = []string{"get points"} },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 2)
			r.grow()
			spoil(r.store)
			r.pass(rigListEvery)
			r.want(status.ArchiveBroken, "node 2: the object")
			if r.ask.IsFailing() {
				t.Error("a stop would not wait for its point")
			}
			r.store.isCold, r.store.refused = false, nil
			r.pass(rigCheckEvery + r.o.Interval)
			r.want(status.ArchiveOK, "")
		})
	}
}

// The loss is noticed long before the next periodic listing.
func TestCondition_AllObjectsAreLost(t *testing.T) {
	r := newRig(t, 2)
	r.grow()
	for _, name := range r.store.Names() {
		must(t, r.store.Delete(name))
	}
	r.store.refused = []string{"put log"}
	r.pass(rigCheckEvery + r.o.Interval)
	r.want(status.ArchiveBroken, "is missing", status.ArchiveLost)
	r.store.refused = nil
	r.pass(rigCheckEvery)
	r.want(status.ArchiveOK, "", status.ArchiveLost)
	if len(r.objects(archive.OriginName)) != 1 {
		t.Error("the origin was not written again")
	}
	if names := append(r.objects("log/"), r.objects("points/")...); r.lost != len(names) {
		t.Errorf("%d objects are counted as lost, and %q were written again", r.lost, names)
	}
}

// A rule of the store that deletes old objects takes pieces, too, while the last point is still there.
func TestCondition_LostPointHasThePiecesListed(t *testing.T) {
	r := newRig(t, 2)
	r.grow()
	r.pass(3 * rigCheckEvery) // a new shipper lists once more, when the Puts of earlier leaders have ended
	points := r.objects("points/")
	if len(points) < 2 {
		t.Fatalf("there are the points %q, and none is older than the last one", points)
	}
	for _, name := range append(r.objects("log/"), points[0]) {
		must(t, r.store.Delete(name))
	}
	r.pass(rigCheckEvery + r.o.Interval)
	if len(r.objects("log/")) == 0 {
		t.Error("the pieces were not written again")
	}
}

// A new leader of a bucket finds the loss long before the next check of the points.
func TestCondition_LostPieceHasThePointsChecked(t *testing.T) {
	r := newRig(t, 1)
	r.o.CheckEvery = rigListEvery
	r.grow()
	for _, name := range r.store.Names() {
		must(t, r.store.Delete(name))
	}
	r.shipper = archive.NewShipper(r.o, 0, archive.Directory(r.o.Cluster, 0), r.now)
	r.store.refused = []string{"put points"}
	r.pass(2 * r.o.PutMax)
	r.want(status.ArchiveBroken, "the last point is missing", status.ArchiveLost)
	r.store.refused = nil
	r.pass(2 * r.o.PutMax)
	r.want(status.ArchiveOK, "", status.ArchiveLost)
}

func TestCondition_FlawMakesAllBucketsList(t *testing.T) {
	ok, broken := archive.Verdict{Condition: status.ArchiveOK}, archive.Verdict{Condition: status.ArchiveBroken}
	for name, flawed := range map[string]archive.Progress{
		"verdict":      {Verdict: broken},
		"only warning": {Verdict: ok, Warnings: map[status.ArchiveWarning]string{status.ArchiveLost: "lost"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 1)
			r.grow()
			doubts := make(map[uint64]bool)
			report := func(p archive.Progress) {
				p.Term, p.Doubt = 1, r.ask.Doubt
				r.writer.Take(&archive.Report{Buckets: []archive.Progress{p}}, r.now)
			}
			for end := r.now + 3*rigCheckEvery; r.now < end; r.now += r.o.Interval / 8 { // the flaw comes and goes
				report(archive.Progress{Verdict: ok})
				report(flawed)
				report(archive.Progress{Verdict: ok})
				r.stepWriter()
				r.want(status.ArchiveUnknown, "")
				doubts[r.ask.Doubt] = true
			}
			delete(doubts, 0)
			if len(doubts) != 3 {
				t.Errorf("the buckets had to list %d times in the time of 3 checks", len(doubts))
			}
			r.pass(rigCheckEvery + r.o.Interval)
			r.want(status.ArchiveOK, "")
		})
	}
}

func TestCondition_OutlastsAChangeOfLeader(t *testing.T) {
	r := newRig(t, 1)
	r.grow()
	r.changeLeader()
	for range 16 {
		r.want(status.ArchiveOK, "")
		r.pass(1)
	}
}

func TestCondition_IsEmptyBesideAnOlderLeader(t *testing.T) {
	r := newRig(t, 1)
	r.grow()
	r.writer.Take(&archive.Report{Buckets: []archive.Progress{{Term: 2}}}, r.now)
	r.stepWriter()
	r.want("", "")
}

func TestWarnings_AreNoErrors(t *testing.T) {
	for _, refused := range []string{"delete log", "delete points"} {
		r := newRig(t, 5)
		r.store.refused, r.store.hasVersions = []string{refused}, true
		r.grow()
		r.want(status.ArchiveOK, "", status.ArchiveLocked, status.ArchiveVersions)
		r.store.refused = nil
		r.grow()
		r.want(status.ArchiveOK, "", status.ArchiveVersions)
	}
}

func TestWarnings_Expiry(t *testing.T) {
	r := newRig(t, 5)
	r.store.expiry = "a rule"
	r.grow()
	r.want(status.ArchiveOK, "", status.ArchiveExpiry)
	r.store.expiry = ""
	r.grow()
	r.want(status.ArchiveOK, "")
}

// One piece of several is unreadable. The listings that have found it stay with it, also through an outage.
func TestCondition_OneUnreadablePiece(t *testing.T) {
	r, _ := longRig(t)
	r.o.ListEvery = 2 * rigCheckEvery
	r.pass(rigCheckEvery)
	name := r.pieces()[1].Name()
	probes := r.store.fail("get", name, archive.ErrRefused)
	for end := r.now + 30*r.o.ListEvery; *probes == 0 && r.now < end; {
		r.pass(1)
	}
	r.pass(r.o.Interval)
	for _, err := range []error{archive.ErrRefused, errOutage} {
		probes = r.store.fail("get", name, err)
		for range 3 {
			r.pass(rigCheckEvery)
			r.want(status.ArchiveBroken, archive.ErrRefused.Error())
		}
		if *probes < 2 || *probes > 4 {
			t.Errorf("the piece was probed %d times in the time of 3 checks", *probes)
		}
	}
	r.store.onRequest = nil
	r.pass(rigCheckEvery + r.o.Interval)
	r.want(status.ArchiveOK, "")
}

// A bucket that is not listed yet can't make an archive without a point any better, or worse.
func TestCondition_FillingBeforeTheListings(t *testing.T) {
	r := newRig(t, 1)
	r.store.refused = []string{"list log"}
	r.pass(2 * r.o.Interval)
	r.want(status.ArchiveFilling, "bucket 0: node 2: ")
}

func TestCondition_NamesTheFirstFlawOnce(t *testing.T) {
	s := newScripted(t)
	s.buckets[0].Verdict = archive.Verdict{Condition: status.ArchiveBroken, Flaw: "cold"}
	s.buckets[1].Verdict = archive.Verdict{Condition: status.ArchiveBroken, Flaw: "lost"}
	for failure, want := range map[string]string{"": "bucket 0: cold", "full": "bucket 0: cold; bucket 1: full"} {
		s.buckets[1].Err = failure
		s.play(s.o.Interval)
		if got := s.ask.State.Err; got != want {
			t.Errorf("the error is %q, expected %q", got, want)
		}
	}
}

// A lifecycle rule strikes once a day.
func TestWarnings_LossIsShownForADay(t *testing.T) {
	for _, kind := range []string{"log/", "points/"} {
		r := newRig(t, 1)
		r.grow()
		must(t, r.store.Delete(r.objects(kind)[0]))
		r.writer.Suspect()
		r.pass(rigCheckEvery)
		for _, warnings := range [][]status.ArchiveWarning{{status.ArchiveLost}, nil} {
			r.now += 23 * 3600 * actor.Second
			r.pass(2 * r.o.Interval)
			r.want(status.ArchiveOK, "", warnings...)
		}
	}
}

// A warning goes when there is no more need for the request that has failed.
func TestWarnings_EndWithTheirWork(t *testing.T) {
	for kind, folder := range map[string]string{"log": archive.LogDirectory("", 0), "points": archive.PointDirectory("")} {
		r := newRig(t, 1)
		dir := r.dir() + folder
		must(t, r.store.Put(dir+"a.tmp", nil))
		r.store.refused = []string{"delete " + kind}
		r.grow()
		r.want(status.ArchiveOK, "", status.ArchiveLocked)
		must(t, r.store.Memory.Delete(dir+"a.tmp"))
		r.pass(rigListEvery + rigCheckEvery)
		r.want(status.ArchiveOK, "")
	}
	r := newRig(t, 1)
	r.grow()
	r.store.refused = []string{"list log"}
	r.adjust = func(v *archive.Visit) { v.IsFailing = true }
	r.pass(rigCheckEvery)
	r.want(status.ArchiveOK, "", status.ArchiveUpkeep)
	r.adjust = nil
	r.pass(r.o.Interval)
	r.want(status.ArchiveOK, "")
}
