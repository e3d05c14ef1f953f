package node

import (
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/core/event"
)

// dueIn returns the option for an event that is due so long from now.
func dueIn(d time.Duration) string {
	return " DUE " + strconv.FormatInt(time.Now().Add(d).UnixMilli(), 10)
}

func TestDue_IsContentOfItsEvent(t *testing.T) {
	c, id, due := openFiltered(t, 2), uuid.NewString(), dueIn(time.Hour)
	c.want("", "EAPPEND job-1 Run TAG a EVENT_ID "+id+due+" TAG b")
	c.want("", "ETAPPEND {job-1} job-1 Run"+due+" TAG b TAG a EVENT_ID "+id)
	c.want("IDCONFLICT", "EAPPEND job-1 Run TAG a TAG b EVENT_ID "+id)
	c.want("IDCONFLICT", "EAPPEND job-1 Run TAG a TAG b EVENT_ID "+id+dueIn(2*time.Hour))
	if got, _ := c.do("EGET", id).Get("due"); " DUE "+strconv.FormatInt(got.Int, 10) != due {
		t.Errorf("the event is due at %d, and was appended with%s", got.Int, due)
	}
	c.do("EERASE", id)
	if _, has := c.do("EGET", id).Get("due"); has {
		t.Error("the erased event has a due time")
	}
}

func TestDue_DeletionCancelsAJob(t *testing.T) {
	c := openFiltered(t, 2)
	erased := textOf(c.want("", "EAPPEND job-1 Run"+dueIn(-time.Hour)), "event_id")
	c.want("", "EAPPEND job-2 Run"+dueIn(-time.Hour))
	c.want("", "EAPPEND job-3 Run"+dueIn(-time.Hour))
	c.want("", "EAPPEND job-4 Run"+dueIn(time.Hour))
	c.do("EERASE", erased)
	c.want("", "ETRIM job-2 MAXLEN 0")
	c.want("", "ETRIM job-4 MAXLEN 0")
	for _, group := range []string{"before", "g"} {
		c.want("", "EGROUP CREATE "+group+" PREFIX job- FROM 0 AFTER DUE")
		c.wantDrained(group, "job-3")
		c.compact()
	}
	c.wantState("missed", 0)
	c.wantState("due_ms", 0)
}

func TestDue_GroupSettings(t *testing.T) {
	c := openFiltered(t, 2)
	c.want("", "EAPPEND job-1 Past"+dueIn(-2*time.Hour))
	c.want("", "EAPPEND job-2 Undated")
	c.want("", "EAPPEND job-3 Pending"+dueIn(time.Hour))
	c.want("", "EGROUP CREATE g PREFIX job- FROM LATEST AFTER DUE")
	c.want("", "EAPPEND job-4 Overdue"+dueIn(-2*time.Hour))
	c.wantDrained("g", "job-4")
	state := c.do("EGROUP", "STATE", "g")
	if due, _ := state.Get("due_ms"); due.Int <= 0 || due.Int > time.Hour.Milliseconds() {
		t.Errorf("the state does not announce the pending job: %s", &state)
	}
	c.want("", "EGROUP CREATE g PREFIX job- FROM 0 AFTER DUE")
	c.want("INVALIDARG", "EGROUP CREATE g PREFIX job- FROM 0")
	c.want("INVALIDARG a group with AFTER DUE", "EGROUP UPDATE g ONPARK HOLD")
	c.want("INVALIDARG a group with AFTER DUE", "EGROUP CREATE h PREFIX job- FROM 0 AFTER DUE ONPARK HOLD")
	c.want("INVALIDARG a position says nothing", "EGROUP CREATE h PREFIX job- AFTER DUE FROM", textOf(state, "position"))
	c.want("", "EGROUP CREATE plain PREFIX job- FROM 0")
	c.wantDrained("plain", "job-1", "job-2", "job-3", "job-4")
	c.want("INVALIDARG", "EGROUP CREATE plain PREFIX job- FROM 0 AFTER DUE")
}

func TestDue_NoPolicyCancelsAJobUnlessForced(t *testing.T) {
	const cancels = "INVALIDARG STRICT: the policy could delete events before they are due"
	c := openFiltered(t, 2)
	c.want("", "EGROUP CREATE g PREFIX job- FROM 0 AFTER DUE")
	c.want(cancels, "EKEEP PREFIX job- MAXLEN 5")
	c.want(cancels, "EKEEP STREAM job-1 MAXAGE 86400000")
	c.want(cancels, "EKEEP PREFIX j MAXAGE 86400000")
	if missed := textsOf(c.want("", "EKEEP PREFIX job- MAXLEN 5 DRYRUN"), "missed_by"); len(missed) != 1 {
		t.Errorf("the dry run names the groups %q", missed)
	}
	c.want("", "EKEEP PREFIX log- MAXLEN 5")
	c.want("", "EKEEP PREFIX job- MAXAGE 3600000 FORCE")
	c.want("", "EKEEP PREFIX job- MAXAGE 7200000")
	c.want(cancels, "EKEEP PREFIX job- MAXAGE 3600000")
	c.want(cancels, "EKEEP PREFIX job- MAXAGE 7200000 MAXLEN 9")

	c.want("", "EGROUP CREATE g PREFIX job- FROM 0 AFTER DUE")
	c.want("INVALIDARG STRICT: a retention policy could delete", "EGROUP CREATE h PREFIX log- FROM 0 AFTER DUE")
	c.want("", "EGROUP CREATE h PREFIX log- FROM 0 AFTER DUE FORCE")

	c.want("", "EAPPEND job-1 Run"+dueIn(time.Hour))
	c.want("INVALIDARG a retention policy would delete", "EMAPPEND {job-1} job-1 Run job-1 Run"+dueIn(3*time.Hour))
	c.want("", "EAPPEND job-1 Run EXPECTED_VERSION 0")
	c.want("", "EAPPEND other-1 Run"+dueIn(3*time.Hour))
}

func TestDue_NeedsFormat8(t *testing.T) {
	c, _ := openUpgraded(t, 2, 1)
	job := event.Transaction{Events: []event.NewEvent{{Stream: "job-1", Name: "Run", Due: event.DueMin}}}
	commands := []string{"EAPPEND job-1 Run" + dueIn(0), "EGROUP CREATE g FROM 0 AFTER DUE"}
	for _, command := range commands {
		c.want("INVALIDARG due times need store format 8", command)
	}
	if _, err := c.db.Append(t.Context(), job); err == nil || !strings.Contains(err.Error(), "ECLUSTER UPGRADE") {
		t.Errorf("an embedded append: %v", err)
	}
	c.want("", "ECLUSTER UPGRADE")
	for _, command := range commands {
		c.want("", command)
	}
	appended, err := c.db.Append(t.Context(), job)
	if err != nil {
		t.Fatal(err)
	}
	if stored, _, err := c.db.Get(t.Context(), appended.Events[0].ID); stored.Due != event.DueMin {
		t.Errorf("stored is %+v, %v", stored, err)
	}
	for _, due := range []int64{-1, time.Now().Unix(), time.Now().UnixMicro()} {
		job.Events[0].Due = due
		if _, err := c.db.Append(t.Context(), job); !errors.Is(err, event.ErrInvalid) {
			t.Errorf("the due time %d: %v", due, err)
		}
	}
}
