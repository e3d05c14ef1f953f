package archive

import (
	"errors"
	"strings"
	"testing"

	"sierradb/core/event"
)

func TestWarnOfHistories_AnUndecidedOriginHidesNoOtherCause(t *testing.T) {
	var w PointWriter
	w.o = new(Options)
	w.histories.undecided = "the origin is unreadable"
	for want, err := range map[string]error{"the origin": nil, "timed out": errors.New("timed out")} {
		w.histories.deleteErr = err
		var ws warnings
		w.warnOfHistories(&ws)
		if got := ws[event.ArchiveUpkeep]; !strings.Contains(got, want) {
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
