package node

import (
	"fmt"
	"testing"
	"time"
)

// wantPaused wants STATE and LIST to say whether group g is paused, and returns the end of the pause.
func (c *talker) wantPaused(want bool) int64 {
	c.t.Helper()
	state, listed := c.do("EGROUP", "STATE", "g"), c.do("EGROUP", "LIST").Elems[0]
	inState, _ := state.Get("paused")
	inList, _ := listed.Get("paused")
	if isPaused, _ := inState.Bool(); isPaused != want || inList.String() != inState.String() {
		c.t.Fatalf("STATE says %s and LIST %s, expected %t", &inState, &inList, want)
	}
	end, _ := state.Get("paused_until")
	return end.Int
}

func TestGroup_Pause(t *testing.T) {
	c := openFiltered(t, 2)
	c.want("", "EGROUP CREATE g FROM 0")
	c.want("", "EAPPEND a Made")
	receipt := c.take("a@0 Made")[0]
	began := time.Now().UnixMilli()
	c.want("", "EGROUP PAUSE g FOR 3600000")
	c.want("", "EGRELEASE g "+receipt)
	end := c.wantPaused(true)
	if end < began+3600000 || end > time.Now().UnixMilli()+3600001 {
		t.Errorf("a pause of an hour from %d on ends at %d", began, end)
	}
	c.want("", fmt.Sprint("EGROUP PAUSE g UNTIL ", began+1))
	c.want("", "EGROUP CREATE g FROM 0")
	c.want("", "EGROUP UPDATE g TRIES 1")
	if got := c.wantPaused(true); got != end {
		t.Errorf("the end of the pause has changed from %d to %d", end, got)
	}
	c.take("")
	waiting := connect(t, c.db)
	waiting.send("EGREAD", "g", "w", "BLOCK", "0")
	c.want("", "EGROUP RESUME g")
	if _, got := dealtIn(waiting.next()); got != "a@0 Made" {
		t.Errorf("the waiting worker gets %q", got)
	}
	c.wantPaused(false)
	c.want("NOTFOUND", "EGROUP PAUSE none")
}

func TestGroup_PauseEndsByItself(t *testing.T) {
	c := openFiltered(t, 2)
	c.want("", "EGROUP CREATE g FROM 0")
	began := time.Now()
	c.want("", "EGROUP PAUSE g FOR 50")
	c.want("", "EAPPEND a Made")
	c.take("a@0 Made")
	if lasted := time.Since(began); lasted < 50*time.Millisecond {
		t.Errorf("the pause has lasted %s", lasted)
	}
}

func TestGroup_PauseNeedsFormat8(t *testing.T) {
	c, _ := openUpgraded(t, 2, 10)
	c.want("", "EGROUP CREATE g PREFIX k")
	for _, line := range []string{"EGROUP PAUSE g", "EGROUP PAUSE g FOR 5", "EGROUP RESUME g"} {
		c.want("UNAVAILABLE bucket is unavailable: the pause of a group needs format 8", line)
	}
	c.wantPaused(false)
	c.want("", "ECLUSTER UPGRADE")
	c.want("", "EGROUP PAUSE g")
	if end := c.wantPaused(true); end != 0 {
		t.Errorf("a pause without an end has the end %d", end)
	}
}
