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
