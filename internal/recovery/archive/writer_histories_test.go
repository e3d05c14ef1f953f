package archive

import (
	"errors"
	"strings"
	"testing"

	"sierradb/core/status"
)

func TestWarnOfHistories_AnUndecidedOriginHidesNoOtherCause(t *testing.T) {
	var w PointWriter
	w.o = new(Options)
	w.histories.undecided = "the origin is unreadable"
	for want, err := range map[string]error{"the origin": nil, "timed out": errors.New("timed out")} {
		w.histories.deleteErr = err
		var ws warnings
		w.warnOfHistories(&ws)
		if got := ws[status.ArchiveUpkeep]; !strings.Contains(got, want) {
			t.Errorf("the warning is %q, and lacks %q", got, want)
		}
	}
}

// A directory that its successor does not name would count as a rival, or as the side of another server.
func TestNewOrigin_NamesTheDirectoryThatAForkLeaves(t *testing.T) {
	o := new(Options)
	left := Directory(o.Cluster, 1)
	s := survey{o: o, dir: Directory(o.Cluster, 2), neighbors: []neighbor{{dir: left, hasOrigin: true}}}
	if got := s.newOrigin(); got.Cause != CauseFork || len(got.Found) != 1 || got.Found[0].Directory != left {
		t.Errorf("the origin is %+v, want a fork from %s", got, left)
	}
}

// A directory that gets its origin late may be that of an old site, whose successor must not count as replaced.
func TestNewOrigin_OfAnOldDirectoryNamesNoLaterOne(t *testing.T) {
	s := survey{o: new(Options), last: &Point{PointName: PointName{Time: 5}}, neighbors: []neighbor{
		{dir: "as old/", Activity: Activity{Point: PointName{Time: 5}}},
		{dir: "later/", Activity: Activity{Beat: 6}},
		{dir: "with an origin/", hasOrigin: true},
	}}
	if got := s.newOrigin().Found; len(got) != 1 || got[0].Directory != "as old/" {
		t.Errorf("the origin names %+v", got)
	}
}
