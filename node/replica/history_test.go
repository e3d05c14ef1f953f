package replica

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/vfs"
)

// A history is a list of steps of the cluster. The same list always gives the same run.

type action uint8

const (
	deliver    action = iota // the oldest message of the link a>b arrives
	overtake                 // a later message of the link a>b arrives first
	repeat                   // the oldest message of the link a>b arrives, and will once more
	drop                     // the oldest message of the link a>b is lost
	dropAll                  // the link a>b loses everything on its way
	synced                   // the barrier of node a ends
	tick                     // the clock of node a ticks, n times
	appends                  // client a appends; n chooses the stream and the expectation
	reads                    // client a reads
	cutLink                  // the links between a and b are cut
	isolate                  // node a is cut off
	repairFrom               // all links work
	kill                     // the process of node a ends and starts again
	powerOff                 // the same, and what was not synced is lost; odd n: it leaves traces
	settleAll                // everything under way arrives and is synced
	settle                   // the same without node a, which is slow
	elect                    // the leader counts as dead, and node a stands for election
	reconnect                // client a goes to node b
	transfer                 // the leader hands over to node a
	retry                    // client a sends an earlier append again
	syncFails                // the barrier of node a fails, with even n since there is no space
	campaign                 // node a alone takes the leader for dead, and stands for election
	peerLost                 // node a hears that the connection to node b broke
	handOver                 // node a lets another lead, since it will stop
	loseDisk                 // node a starts with an empty disk and another Raft id
	// The disk of node a corrupts its last entries, up to n+1, and the node starts again; with b = a it knows.
	loseEnd
	// The disk of node a is full for appends (n%3 = 1), or for all that is written (2), or has space again (0).
	fillDisk
	// As loseEnd, and both slots of raft.state have lost the last term. It is never drawn: the node is safe only if it
	// hears its leader before it is asked for a vote (decision 0065).
	loseTerm
	actionCount
)

var actionNames = [actionCount]string{
	"deliver", "overtake", "repeat", "drop", "dropAll", "synced", "tick", "appends", "reads", "cutLink", "isolate",
	"heal", "kill", "powerOff", "settleAll", "settle", "elect", "reconnect", "transfer", "retry", "syncFails",
	"campaign", "peerLost", "handOver", "loseDisk", "forgetEnd", "fillDisk", "forgetTerm",
}

// actionWeights say how often a step is drawn. Those that let the cluster make progress are frequent.
var actionWeights = [actionCount]int{
	30, 4, 4, 4, 3, 14, 8, 16, 6, 1, 3, 4, 2, 2, 10, 6, 6, 1, 3, 3, 2, 2, 3, 1, 1, 2, 3, 0,
}

type step struct {
	do      action
	a, b, n int
}

// String returns the step as Go code.
func (s step) String() string {
	return fmt.Sprintf("{%s, %d, %d, %d}", actionNames[s.do], s.a, s.b, s.n)
}

// expectations are what the n-th kind of append expects of its stream.
var expectations = []event.Expected{{}, {}, {}, {}, {Kind: event.Empty}, {Kind: event.Exists}, event.At(0), event.At(1)}

// do carries out a step.
func (c *cluster) do(s step) {
	link := &c.links[s.a][s.b]
	switch s.do {
	case deliver, overtake, repeat, drop:
		if len(*link) == 0 {
			return
		}
		at := 0
		if s.do == overtake {
			at = s.n % len(*link)
		}
		m := (*link)[at]
		if s.do != repeat {
			*link = slices.Delete(slices.Clone(*link), at, at+1)
		}
		if s.do != drop {
			c.deliver(s.a, s.b, m)
		}
	case dropAll:
		*link = nil
	case synced:
		c.sync(s.a, nil)
	case syncFails:
		if s.n%2 == 0 {
			c.sync(s.a, vfs.ErrNoSpace)
		} else {
			c.sync(s.a, errors.New("i/o error"))
		}
	case tick:
		c.tick(s.a, s.n%8+1)
	case appends:
		c.append(s.a, []string{"s", "t"}[s.n%2], expectations[s.n/2%8], s.b == (s.a+1)%nodeCount)
	case reads:
		c.read(s.a)
	case retry:
		c.retry(s.a)
	case reconnect:
		c.reconnect(s.a, s.b)
	case cutLink:
		c.cut[s.a][s.b], c.cut[s.b][s.a] = true, true
	case isolate:
		for j := range c.nodes {
			c.cut[s.a][j], c.cut[j][s.a] = true, true
		}
	case repairFrom:
		c.cut = [nodeCount][nodeCount]bool{}
	case kill, powerOff:
		c.crash(s.a, s.do == powerOff, s.n%2 == 1)
	case settleAll:
		c.settle(-1)
	case settle:
		c.settle(s.a)
	case elect:
		c.elect(s.a)
	case transfer:
		c.transfer(s.a)
	case peerLost:
		c.turn(s.a, actor.Event{Kind: actor.PeerLost, Token: uint64(s.b)})
		c.turn(s.a, actor.Event{Kind: actor.Tick, Token: campaignToken})
	case handOver:
		c.turn(s.a, actor.Event{Kind: HandOver})
	case loseDisk:
		c.loseDisk(s.a)
	case loseEnd:
		c.causeAmnesia(s.a, s.n+1, s.b == s.a)
	case loseTerm:
		st := &c.nodes[s.a].durable.state
		st.Term, st.Vote = st.Term-1, 0
		c.causeAmnesia(s.a, s.n+1, s.b == s.a)
	case fillDisk:
		if c.limits.grows {
			// elect lets a node lead that may have lost the change that added a voter, and another one must not know more
			// than it
			return
		}
		log := c.nodes[s.a].log
		log.reserveErr, log.appendErr = nil, nil
		if s.n%3 > 0 {
			log.reserveErr = vfs.ErrNoSpace
		}
		if s.n%3 > 1 {
			log.appendErr = vfs.ErrNoSpace
		}
	case campaign:
		if r := c.nodes[s.a].replica; !r.isLeader && !r.Halted() {
			_ = r.raft.ForgetLeader()
			_ = r.raft.Campaign()
			c.turn(s.a)
		}
	}
}

// limits are settings that a history runs with.
type limits struct {
	queueBytes int64
	timeout    actor.Instant
	grows      bool // node 0 was alone, and the others join
	later      bool // all messages have fields that came with a later version
}

var roomy = limits{queueBytes: 1 << 20, timeout: 1000 * actor.Second}

// play carries out a history and returns what was wrong, "" for nothing.
func play(l limits, history []step, trace func(string, ...any)) (wrong string) {
	reader := rand.Reader
	defer func() {
		rand.Reader = reader
		if p := recover(); p != nil {
			found, ok := p.(faultFound)
			if !ok {
				panic(p)
			}
			wrong = string(found)
		}
	}()
	c := newCluster(l, trace)
	for i, s := range history {
		c.steps = i
		trace("%3d %s", i, s)
		c.do(s)
	}
	trace("    the end")
	c.finish()
	return ""
}

func silent(string, ...any) {}

// steps draws histories. Each has a mixture of steps of its own, so that one kind of fault does
// not hide another.
func steps(t *rapid.T) []step {
	weights := actionWeights
	for i, n := range rapid.SliceOfN(rapid.IntRange(0, 5), len(weights), len(weights)).Draw(t, "mixture") {
		switch n {
		case 1:
			weights[i] = 0
		case 2:
			weights[i] *= 5
		}
	}
	var bag []action
	for do, n := range weights {
		for range n {
			bag = append(bag, action(do))
		}
	}
	if len(bag) == 0 {
		bag = []action{appends}
	}
	one := rapid.Custom(func(t *rapid.T) step {
		a := rapid.IntRange(0, nodeCount-1).Draw(t, "a")
		b := (a + rapid.IntRange(1, nodeCount-1).Draw(t, "b")) % nodeCount
		return step{do: rapid.SampledFrom(bag).Draw(t, "do"), a: a, b: b, n: rapid.IntRange(0, 15).Draw(t, "n")}
	})
	first := []step{{do: elect, a: rapid.IntRange(0, nodeCount-1).Draw(t, "leader")}, {do: settleAll}}
	length := rapid.IntRange(1, 100).Draw(t, "length")
	return append(first, rapid.SliceOfN(one, length, length).Draw(t, "steps")...)
}

func TestCluster_Histories(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := rapid.SampledFrom([]limits{roomy, {queueBytes: 500, timeout: roomy.timeout},
			{queueBytes: 1 << 20, timeout: actor.Second}, {queueBytes: 1 << 20, timeout: roomy.timeout, grows: true},
			{queueBytes: 1 << 20, timeout: roomy.timeout, later: true}}).Draw(t, "limits")
		history := steps(t)
		if wrong := play(l, history, silent); wrong != "" {
			play(l, history, t.Logf)
			t.Fatalf("%s\nhistory: %v", wrong, history)
		}
	})
}
