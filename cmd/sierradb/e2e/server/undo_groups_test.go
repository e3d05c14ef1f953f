package server

import (
	"testing"

	"sierradb/internal/testkit/slowtest"
)

// A group has passed a trimmed event without a job, so it must not call that event done once it is back.
func TestUndo_MissedJobIsNotDone(t *testing.T) {
	slowtest.Skip(t)
	original, c := serveDir(t, "")
	missed, _ := c.Must(t, "EAPPEND", "order-1", "Placed").Get("event_id")
	c.Must(t, "EAPPEND", "order-1", "Paid")
	other, _ := c.Must(t, "EAPPEND", "user-1", "Joined").Get("event_id")
	since := momentNow(t)
	c.Must(t, "ETRIM", "order-1", "MAXLEN", "1")
	for _, prefix := range []string{"order-", "user-"} {
		c.Must(t, "EGROUP", "CREATE", prefix, "PREFIX", prefix, "FROM", "0")
		jobs, _ := c.Must(t, "EGREAD", prefix, "worker", "BLOCK", "60000").Get("events")
		receipt, _ := jobs.Elems[0].Get("receipt")
		c.Must(t, "EGACK", prefix, receipt.Text())
	}
	c.Close()
	original.Stop(t)

	_, c = serveRestored(t, original, "--undo-since", since, "--undo-prefix", "order-")
	f := func(group, id, want string) {
		t.Helper()
		if state, _ := c.Must(t, "EGROUP", "STATE", group, "EVENT", id).Get("state"); state.Text() != want {
			t.Errorf("in the group %s, the event is %s, want %s", group, state.Text(), want)
		}
	}
	f("order-", missed.Text(), "unknown")
	f("user-", other.Text(), "done")
}
