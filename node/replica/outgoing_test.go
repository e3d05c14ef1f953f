package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/wire"
	"sierradb/sim/mutants"
)

// describe names the type and the index of a message, and what else it has of entries, commit index and rejection.
func describe(m *pb.Message) string {
	text := fmt.Sprintf("%s %d", strings.TrimPrefix(m.GetType().String(), "Msg"), m.GetIndex())
	if n := len(m.GetEntries()); n > 0 {
		text += fmt.Sprintf("+%d", n)
	}
	if m.GetType() == pb.MsgApp {
		text += fmt.Sprintf(" commit %d", m.GetCommit())
	}
	if m.GetReject() {
		text += " rejected"
	}
	return text
}

// onLink describes Raft's messages that are on their way from one node to another.
func (c *cluster) onLink(from, to int) string {
	var all []string
	for _, s := range c.links[from][to] {
		if m, err := decodeRaft(s.Body[1:]); s.Body[0] == wire.KindRaft && err == nil {
			all = append(all, describe(m))
		}
	}
	return strings.Join(all, ", ")
}

// deliverAtOnce gives a node all messages of another one in a single turn, behind some other events.
func (c *cluster) deliverAtOnce(from, to int, events ...actor.Event) {
	for _, s := range c.links[from][to] {
		events = append(events, actor.Event{Kind: actor.Received, Token: uint64(from), Body: s.Body})
	}
	c.links[from][to] = nil
	c.turn(to, events...)
}

func (c *cluster) appendAt(node int) {
	c.steps++
	c.append(node, "s", event.Expected{}, false)
}

// commitWithout1 commits entry 2 by nodes 0 and 2. The messages between nodes 0 and 1 stay on their links.
func (c *cluster) commitWithout1() {
	c.appendAt(0)
	c.settle(1)
}

func TestOutgoing_MessagesOfARound(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	before := c.sent
	c.appendAt(0)
	c.settle(-1)
	// Each follower gets the entry, confirms it, and gets the commit index.
	if got := c.sent - before; got != 6 || !c.converged() {
		t.Errorf("an append takes %d messages, want 6; all nodes have applied it: %t", got, c.converged())
	}

	before = c.sent
	for range 10 {
		c.appendAt(0)
	}
	c.settle(-1)
	// Nine appends wait for the sync of the first one, and share a round.
	if got := c.sent - before; got > 12 || !c.converged() {
		t.Errorf("ten appends take %d messages, want at most 12; all nodes have applied them: %t", got, c.converged())
	}
}

func appMessage(term, index uint64, entries int, commit uint64) *pb.Message {
	list := slices.Repeat([]*pb.Entry{{}}, entries)
	return &pb.Message{Type: pb.MsgApp.Enum(), Term: &term, Index: &index, Commit: &commit, Entries: list}
}

func appAnswer(term, index uint64, reject bool) *pb.Message {
	return &pb.Message{Type: pb.MsgAppResp.Enum(), Term: &term, Index: &index, Reject: &reject}
}

// combined returns a script that sends messages in one turn, and describes those that leave.
func combined(messages ...*pb.Message) func(*cluster) string {
	return func(*cluster) string {
		var o outgoing
		var all []string
		for _, m := range messages {
			own, _ := decodeRaft(encodeRaft(m)[1:])
			o.sendLater(own)
		}
		for _, m := range o.unsent {
			all = append(all, describe(m))
		}
		return strings.Join(all, ", ")
	}
}

func addressed(to uint64, m *pb.Message) *pb.Message {
	m.To = &to
	return m
}

// messageScript is played in a cluster that node 0 leads, and in which entry 1 is committed.
type messageScript struct {
	name, bug string // the planted bug changes the result; "" if there is none
	want      string
	play      func(c *cluster) string
}

var outgoingScripts = []messageScript{
	{"a later answer covers an earlier one", "", "AppResp 7", combined(appAnswer(1, 5, false), appAnswer(1, 7, false))},
	{"the higher answer stays", "lower-answer-kept", "AppResp 7",
		combined(appAnswer(1, 7, false), appAnswer(1, 5, false))},
	{"a rejection stays", "rejection-combined", "AppResp 5, AppResp 9 rejected",
		combined(appAnswer(1, 5, false), appAnswer(1, 9, true))},
	{"terms stay apart", "terms-combined", "AppResp 7, AppResp 5",
		combined(appAnswer(1, 7, false), appAnswer(2, 5, false))},
	{"members stay apart", "members-combined", "App 5 commit 5, App 5 commit 5",
		combined(addressed(12, appMessage(1, 5, 0, 5)), addressed(13, appMessage(1, 5, 0, 5)))},
	{"entries cover a commit index", "", "App 5+2 commit 5", combined(appMessage(1, 5, 0, 5), appMessage(1, 5, 2, 5))},
	{"entries take a later commit index", "commit-not-combined", "App 5+2 commit 5",
		combined(appMessage(1, 5, 2, 4), appMessage(1, 7, 0, 5))},
	{"a probe stays", "probe-combined", "App 5+2 commit 4, App 3 commit 4",
		combined(appMessage(1, 5, 2, 4), appMessage(1, 3, 0, 4))},
	{"entries stay", "entries-combined", "App 5+2 commit 4, App 7+1 commit 4",
		combined(appMessage(1, 5, 2, 4), appMessage(1, 7, 1, 4))},
	{"waiting entries are not overwritten", "unsent-entries-shared", "1", func(*cluster) string {
		var o outgoing
		log := []*pb.Entry{{Term: ptr(uint64(1))}}
		o.sendLater(&pb.Message{Entries: log})
		log[0] = &pb.Entry{Term: ptr(uint64(2))}
		return fmt.Sprint(o.unsent[0].Entries[0].GetTerm())
	}},
	{"a commit index gets no answer", "", "AppResp 2", func(c *cluster) string {
		c.commitWithout1()
		c.do(step{do: deliver, a: 0, b: 1})
		c.do(step{do: deliver, a: 0, b: 1})
		c.sync(1, nil)
		return c.onLink(1, 0)
	}},
	{"the probe after a lost answer gets one", "probe-unanswered", "AppResp 2", func(c *cluster) string {
		c.commitWithout1()
		c.deliverAtOnce(0, 1)
		c.sync(1, nil)
		c.links[1][0] = nil
		c.tick(0, 1)
		c.deliverAtOnce(0, 1)
		c.deliverAtOnce(1, 0)
		c.deliverAtOnce(0, 1)
		return c.onLink(1, 0)
	}},
	{"a commit index behind a lost entry is rejected", "rejection-unsent", "AppResp 2 rejected", func(c *cluster) string {
		c.commitWithout1()
		c.do(step{do: drop, a: 0, b: 1})
		c.deliverAtOnce(0, 1)
		return c.onLink(1, 0)
	}},
	{"an entry of an earlier life is confirmed", "unconfirmed-unanswered", "AppResp 2", func(c *cluster) string {
		c.commitWithout1()
		c.do(step{do: deliver, a: 0, b: 1})
		c.sync(1, nil)
		c.links[1][0] = nil
		c.crash(1, false, false)
		c.deliverAtOnce(0, 1)
		return c.onLink(1, 0)
	}},
	{"a deposed leader hears of the term", "deposed-not-told", "AppResp 0", func(c *cluster) string {
		c.do(step{do: isolate, a: 0})
		c.elect(2)
		c.do(step{do: repairFrom})
		c.tick(0, 1)
		c.deliverAtOnce(0, 1)
		return c.onLink(1, 0)
	}},
	{"appends wait for the leader's sync", "", "App 1+1 commit 1, App 2+2 commit 1", func(c *cluster) string {
		for range 3 {
			c.appendAt(0)
		}
		c.sync(0, nil)
		return c.onLink(0, 1)
	}},
	{"appends wait for one tick at most", "held-while-sync-hangs", "true", func(c *cluster) string {
		c.appendAt(0)
		c.appendAt(0)
		c.tick(0, 1)
		return fmt.Sprint(strings.Contains(c.onLink(0, 1), "App 2+1"))
	}},
	{"appends follow a batch that is in time", "held-for-distance", "App 2+1 commit 2, App 3+1 commit 2, App 4+1 commit 2",
		func(c *cluster) string {
			c.commitIn(10 * ms)
			c.appendEach(0, 10*ms, 10*ms)
			return c.onLink(0, 1)
		}},
	{"appends wait for a late batch", "", "App 2+1 commit 2, App 3+2 commit 3", func(c *cluster) string {
		c.commitIn(10 * ms)
		c.appendEach(0, 21*ms, 10*ms)
		c.deliverAtOnce(0, 2)
		c.sync(2, nil)
		c.deliverAtOnce(2, 0)
		return c.onLink(0, 1)
	}},
	{"appends don't wait for followers that are gone", "held-without-followers", "App 2+1 commit 2, App 3+2 commit 2",
		func(c *cluster) string {
			c.commitIn(10 * ms)
			c.appendEach(0, 21*ms, tickEvery)
			return c.onLink(0, 1)
		}},
	{"a longer distance becomes usual", "distance-never-grows", "App 3+1 commit 3, App 4+1 commit 3",
		func(c *cluster) string {
			c.commitIn(ms)
			c.nodes[0].env.Now += quickestFor
			c.commitIn(20 * ms)
			c.appendEach(0, 10*ms)
			return c.onLink(0, 1)
		}},
}

// commitIn lets node 0 commit an append in a round that takes some time.
func (c *cluster) commitIn(round actor.Instant) {
	c.appendAt(0)
	c.nodes[0].env.Now += round
	c.settle(-1)
}

// appendEach gives node 0 an append after each pause. Its own syncs take no time.
func (c *cluster) appendEach(pauses ...actor.Instant) {
	for _, pause := range pauses {
		c.nodes[0].env.Now += pause
		c.appendAt(0)
		c.sync(0, nil)
	}
}

func (s *messageScript) result(t *testing.T) string {
	c := newTestCluster(t)
	c.elect(0)
	return s.play(c)
}

func TestMessageScripts(t *testing.T) {
	for _, s := range slices.Concat(outgoingScripts, readIndexScripts, rowScripts) {
		if got := s.result(t); got != s.want {
			t.Errorf("%s: got %q, want %q", s.name, got, s.want)
		}
	}
}

func TestMessageScripts_ShowBugs(t *testing.T) {
	for _, s := range slices.Concat(outgoingScripts, readIndexScripts, rowScripts) {
		if s.bug == "" {
			continue
		}
		t.Run(s.bug, func(t *testing.T) {
			mutants.Plant(t, s.bug)
			if got := s.result(t); got == s.want {
				t.Errorf("%s: got %q with the bug, too", s.name, got)
			}
		})
	}
}
