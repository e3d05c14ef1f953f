package node

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// wantJob wants the state of an event in group g, as "state", or as "state/why" with the run after a blank.
func (c *talker) wantJob(id, want string) {
	c.t.Helper()
	reply := c.want("", "EGROUP STATE g EVENT "+id)
	got := strings.TrimSuffix(textOf(reply, "state")+"/"+textOf(reply, "why"), "/") + " " + textOf(reply, "run")
	if strings.TrimSpace(got) != want {
		c.t.Errorf("the event is %q, expected %q", got, want)
	}
}

func (c *talker) add(line string) (id string) { return textOf(c.want("", "EAPPEND "+line), "event_id") }

func (c *talker) wantPreview(move, want string) {
	c.t.Helper()
	reply := c.want("", "EGROUP MOVE g DRYRUN "+move)
	repeated, _ := reply.Get("repeated")
	skipped, _ := reply.Get("skipped")
	if got := fmt.Sprint(repeated.Int, " repeated, ", skipped.Int, " skipped"); got != want {
		c.t.Errorf("the dry run of %s says %s, expected %s", move, got, want)
	}
}

func TestGroup_MoveBesideAHeldStream(t *testing.T) {
	c := openFiltered(t, 1)
	c.want("", "EGROUP CREATE g FROM 0")
	done, parked, held := c.add("a Made"), c.add("a Paid"), c.add("a Sent")
	receipts := c.take("a@0 Made, a@1 Paid, a@2 Sent")
	c.want("", "EGACK g "+receipts[0])
	c.want("", "EGFAIL g "+receipts[1]+" PARK")
	c.wantJob(done, "done")
	c.want("", "EGROUP PAUSE g")
	c.wantPreview("FROM 0", "1 repeated, 0 skipped")
	c.wantPreview("FROM LATEST DISCARD", "0 repeated, 1 skipped")
	c.want("", "EGROUP MOVE g FROM 0 AGAIN fix")
	c.wantJob(done, "waiting/paused fix")
	c.wantJob(parked, "parked fix")
	c.wantJob(held, "waiting/parked fix")
	c.want("", "EGROUP RESUME g")
	again := c.take("a@0 Made")
	if n := c.do("EGACK", "g", receipts[0], receipts[1]).Int; n != 0 {
		t.Errorf("the receipts from before the move count for %d events", n)
	}
	c.want("", "EGACK g "+again[0])
	c.want("", "EGROUP DISCARD g ALL")
	c.want("", "EGACK g "+c.take("a@2 Sent")[0])
	c.wantJob(held, "done fix")
	c.wantJob(parked, "unknown fix")
}

func TestGroup_MoveLeavesOutParkedEvents(t *testing.T) {
	c := openFiltered(t, 2)
	c.want("", "EGROUP CREATE g FROM 0 ONPARK OVERTAKE")
	parked := c.add("a Made")
	c.want("", "EGFAIL g "+c.take("a@0 Made")[0]+" PARK")
	skipped := c.add("a Paid")
	c.want("", "EGROUP MOVE g FROM LATEST")
	c.wantJob(skipped, "unknown")
	c.want("", "EGROUP MOVE g FROM 0")
	c.want("", "EGACK g "+c.take("a@1 Paid")[0])
	c.wantJob(skipped, "done")
	c.want("", "EGROUP REPLAY g")
	c.want("", "EGFAIL g "+c.take("a@0 Made")[0]+" PARK")
	c.want("", "EGROUP DISCARD g ALL")
	c.wantJob(parked, "discarded")
}

func TestGroup_MoveWithDueTimes(t *testing.T) {
	c := openFiltered(t, 1)
	c.want("", "EGROUP CREATE g FROM 0 AFTER DUE")
	overdue, future := c.add("a Made DUE 1000000000000"), c.add("b Made DUE 9000000000000")
	c.want("", "EGACK g "+c.take("a@0 Made")[0])
	c.wantJob(overdue, "done")
	c.want("", "EGROUP MOVE g FROM TIME 900000000000 AGAIN fix")
	c.take("a@0 Made")
	c.wantJob(overdue, "leased fix")
	c.want("", "EGROUP MOVE g FROM LATEST")
	c.wantJob(overdue, "unknown fix")
	c.wantJob(future, "waiting/due")
	c.want("INVALIDARG", "EGROUP UPDATE g AFTER 5")
}

// TestGroup_DryRunGoesByDueTimes has a job that was stored before the target, unless the append is slow.
func TestGroup_DryRunGoesByDueTimes(t *testing.T) {
	c := openFiltered(t, 1)
	c.want("", "EGROUP CREATE g FROM 0 AFTER DUE")
	due := fmt.Sprint(time.Now().UnixMilli() + 200)
	c.add("a Made DUE " + due)
	c.want("", "EGACK g", c.take("a@0 Made")...)
	c.wantPreview("FROM TIME "+due, "1 repeated, 0 skipped")
}

// TestGroup_RepeatedMoveKeepsTheKeys: a job that was handled since the first move must not get the key of the run.
func TestGroup_RepeatedMoveKeepsTheKeys(t *testing.T) {
	c := openFiltered(t, 1)
	c.want("", "EGROUP CREATE g FROM 0")
	before := c.add("a Made")
	c.want("", "EGACK g", c.take("a@0 Made")...)
	c.want("", "EGROUP MOVE g FROM 0 AGAIN fix")
	since := c.add("a Paid")
	c.want("", "EGACK g", c.take("a@0 Made, a@1 Paid")...)
	c.want("", "EGROUP MOVE g FROM 0 AGAIN fix")
	c.take("a@0 Made, a@1 Paid")
	c.wantJob(before, "leased fix")
	c.wantJob(since, "leased")
}

// TestGroup_ReplayedJobKeepsItsRun has a job that is in the run only by its due time, unless the append is slow.
func TestGroup_ReplayedJobKeepsItsRun(t *testing.T) {
	c := openFiltered(t, 1)
	c.want("", "EGROUP CREATE g FROM 0 AFTER DUE")
	due := fmt.Sprint(time.Now().UnixMilli() + 200)
	c.add("a Made DUE " + due)
	c.want("", "EGFAIL g "+c.take("a@0 Made")[0]+" PARK")
	c.want("", "EGROUP MOVE g AGAIN fix FROM TIME "+due)
	parked, _ := dealtIn(c.want("", "EGROUP PARKED g"))
	c.want("", "EGROUP REPLAY g", parked...)
	jobs, _ := c.want("", "EGREAD g w BLOCK 60000").Get("events")
	if len(jobs.Elems) != 1 || textOf(jobs.Elems[0], "run") != "fix" {
		t.Errorf("the replay brings %s, expected one job of the run", &jobs)
	}
}

// TestGroup_MoveKeepsPendingTimeouts: an event whose delay has not ended is no backlog.
func TestGroup_MoveKeepsPendingTimeouts(t *testing.T) {
	c := openFiltered(t, 2)
	c.want("", "EGROUP CREATE g FROM 0")
	c.add("held Made")
	c.want("", "EGFAIL g "+c.take("held@0 Made")[0]+" PARK")
	c.want("", "EGROUP UPDATE g AFTER 3600000")
	pending := c.add("a Made")
	end := textOf(c.do("EPREAD", "*", "FROM", "LATEST"), "position")
	for _, target := range []string{"LATEST", "TIME 9000000000000", end} {
		c.wantPreview("FROM "+target, "0 repeated, 0 skipped")
		c.want("", "EGROUP MOVE g FROM "+target)
		c.wantJob(pending, "waiting/due")
	}
}

func TestGroup_MoveRefusals(t *testing.T) {
	c, _ := openUpgraded(t, 2, 10)
	c.want("", "EGROUP CREATE g PREFIX k")
	id := c.add("other Made")
	for _, words := range []string{"MOVE g FROM 0", "STATE g EVENT " + id, "UPDATE g PREFIX l", "UPDATE g AFTER 5"} {
		c.want("UNAVAILABLE", "EGROUP "+words)
	}
	c.want("", "ECLUSTER UPGRADE")
	c.want("SYNTAX", "EGROUP MOVE g DISCARD")
	c.want("INVALIDARG", "EGROUP MOVE g FROM TIME 1800000000")
	c.want("INVALIDARG", "EGROUP MOVE g FROM TIME 3600000")
	c.want("INVALIDARG", "EGROUP MOVE g FROM 0 AGAIN "+strings.Repeat("r", 65))
	c.want("INVALIDARG", "EGROUP UPDATE g AFTER DUE")
	foreign := textOf(openFiltered(t, 2).do("EPREAD", "*", "FROM", "0"), "position")
	if reply := c.want("WRONGPOS", "EGROUP MOVE g FROM "+foreign); !strings.Contains(reply.Text(), "give a position") {
		t.Errorf("%s has no remedy", &reply)
	}
	c.wantJob(id, "unselected")
	c.want("NOTFOUND", "EGROUP STATE g EVENT 550e8400-e29b-41d4-a716-446655440000")
	c.want("", "EGROUP UPDATE g PREFIX other AFTER 3600000")
	c.wantJob(c.add("other Paid"), "waiting/due")
}

// TestGroup_RightsAfterNewPrefixes: the worker's session knows the prefixes from before the update.
func TestGroup_RightsAfterNewPrefixes(t *testing.T) {
	admin, users := openWithUsers(t, "worker read=a-* groups=g")
	worker := users[0]
	admin.want("", "EGROUP CREATE g PREFIX a- FROM 0")
	worker.take("")
	worker.want("NOPERM", "EGROUP MOVE g FROM 0")
	worker.want("NOPERM", "EGROUP UPDATE g PREFIX b-")
	admin.want("", "EGROUP UPDATE g PREFIX a- PREFIX b-")
	secret := admin.add("b-1 Made")
	worker.want("NOPERM", "EGREAD g w BLOCK 60000")
	admin.want("", "EGFAIL g "+admin.take("b-1@0 Made")[0]+" PARK REASON secret")
	admin.want("", "EGROUP UPDATE g PREFIX a- FORCE")
	admin.wantJob(secret, "parked")
	worker.want("NOTFOUND", "EGROUP STATE g EVENT "+secret)
	if _, listed := dealtIn(worker.want("", "EGROUP PARKED g")); listed != "" {
		t.Errorf("the worker sees the parked event %s", listed)
	}
}
