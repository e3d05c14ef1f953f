package replica

import (
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/status"
)

func (c *cluster) survey(i int) status.BucketState {
	return c.nodes[i].replica.State(c.nodes[i].env.Now)
}

// TestSurvey_Waits: a survey says since when clients wait, also when they were refused, until one is served or nobody
// has asked for long.
func TestSurvey_Waits(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	want := func(what string, appends, reads actor.Instant) {
		t.Helper()
		if s := c.survey(0); s.AppendsWait != appends || s.ReadsWait != reads {
			t.Errorf("%s: appends wait for %d and reads for %d, expected %d and %d",
				what, s.AppendsWait, s.ReadsWait, appends, reads)
		}
	}
	want("at first", 0, 0)
	c.append(0, "s", event.Expected{}, false)
	c.nodes[0].env.Now += 2 * actor.Second
	want("an append waits", 2*actor.Second, 0)
	c.read(0)
	c.nodes[0].env.Now += actor.Second
	want("both wait", 3*actor.Second, actor.Second)
	c.settle(-1)
	want("both are served", 0, 0)
	r := c.nodes[0].replica
	r.unservedReads.Fail(c.nodes[0].env.Now-actor.Second, c.nodes[0].env.Now)
	c.nodes[0].env.Now += actor.Second
	want("a read was given up", 0, 2*actor.Second)
	c.nodes[0].env.Now += failureExpiry
	want("nobody has asked since", 0, 0)
}

// A follower takes over only if the time of appends that were given up adds up.
func TestUnserved_CountsTheTimeoutOfARewindButNotItsRefusal(t *testing.T) {
	o := &Options{Partitions: 4, Timeout: 10 * actor.Second}
	rewind := deletion.Record{Kind: deletion.Rewind}
	q := request{append: &event.Append{Transaction: rewind.Transaction(4)}, deadline: 11 * actor.Second}
	f := func(err error, now, want actor.Instant) {
		t.Helper()
		var u Unserved
		u.noteAppend(o, q, err, now)
		if got := u.Waits(now, now); got != want {
			t.Errorf("after %q, appends have waited for %d, expected %d", err, got, want)
		}
	}
	f(event.ErrUnavailable, 2*actor.Second, 0)
	f(event.ErrUnavailable, q.deadline, o.Timeout)
	f(event.ErrTimeout, q.deadline, o.Timeout)
}

// TestSurvey_LostMajority replaces one node, and then another one before the first has a vote.
func TestSurvey_LostMajority(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.loseDisk(1)
	c.settle(-1)
	c.tick(1, joinTicks)
	c.settle(-1)
	if s := c.survey(0); strings.Contains(s.Reason, "replaced") {
		t.Errorf("one node was replaced, and the reason is %q", s.Reason)
	}
	c.ids[2], c.livesOf[2] = 200, 0
	c.nodes[2].log = newFakeLog()
	c.start(2, diskImage{})
	for range 3 * electTicks {
		for i := range c.nodes {
			c.tick(i, 1)
		}
		for i := range c.nodes { // lost votes are asked for again and again
			for j := range c.nodes {
				for _, s := range c.links[i][j] {
					c.deliver(i, j, s)
				}
				c.links[i][j] = nil
			}
		}
	}
	for i := range c.nodes {
		if s := c.survey(i); !strings.Contains(s.Reason, "nodes 1 and 2 were replaced at the same time") {
			t.Errorf("node %d gives the reason %q", i, s.Reason)
		}
	}
}
