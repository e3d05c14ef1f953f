package sim

import (
	"slices"

	"sierradb/commands"
	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

// Scenario runs the commands of another Go module in a simulation. Clients of its own send them while the faults
// strike, beside the ordinary clients. They pipeline commands, and some disconnect before the reply. Package simtest
// runs a scenario from a test.
//
// The commands may read and append. They must not delete or use consumer groups, which the model would not expect.
type Scenario struct {
	// Commands are those of the nodes: [commands.Builtin], and the modules that were added.
	Commands *commands.Set
	// Next returns the words of the next command that some client sends. It must take all randomness from r.
	Next func(r *actor.Rand) []string
	// Check judges the run, after the faults have ended and all nodes have been restarted.
	Check func(h *History) error

	// Retries lets the clients send a command again, on any node, if its outcome is unknown or it has failed with an error
	// that clients retry. They also repeat some commands that are done, as if the reply had been lost. Each try is a Call.
	Retries bool
	// FailOnWarnings fails the run if a node would log that a request probably has a mistake.
	FailOnWarnings bool
}

// History is what the commands of a [Scenario] were answered, and what they have stored.
type History struct {
	Calls  []Call        // in the order in which they were sent
	Events []event.Event // by partition and sequence, so the events of each stream are in order
}

// Call is one command of a [Scenario].
type Call struct {
	Conn    int // number of its connection
	Words   []string
	Outcome Outcome     // Done, NotDone or Unknown
	Reply   resp3.Value // zero if the connection was lost first
}

// Outcome is what a client knows about a request.
type Outcome = model.Outcome

// The outcomes.
const (
	Pending = model.Pending // no answer yet
	Done    = model.Done    // answered without an error
	NotDone = model.NotDone // answered with an error that says that nothing changed
	Unknown = model.Unknown // it may have happened: the connection was lost, or an error says so
)

// NewScenarioPlan draws a plan for a [Scenario], like [NewClusterPlan]. No event is deleted in it, and no fault may
// cost an acknowledged one, so a check can expect all of them.
func NewScenarioPlan(seed uint64, nodes int) *plan.Plan {
	for r := actor.NewRand(seed); ; {
		if p := NewClusterPlan(r.Uint64(), nodes); p.Strict() && !p.Knobs.Deletes() {
			p.Knobs.Drills, p.Knobs.Workers = false, 0
			return p
		}
	}
}

// A scenario has so many clients, each of which sends so many pipelines of at most so many commands.
const scenarioClients, scenarioPipelines, scenarioDepth = 4, 25, 3

// scenarioRun is a scenario under way. It is nil in an ordinary run, where its methods do nothing.
type scenarioRun struct {
	*Scenario
	w       *world.World
	rand    *actor.Rand
	calls   []Call
	conns   int // opened so far
	working int // clients that have commands left or wait for replies
	ended   bool
}

func newScenarioRun(w *world.World, s *Scenario) *scenarioRun {
	if s == nil {
		return nil
	}
	w.HasScenario = true
	w.HeedsWarnings = s.FailOnWarnings
	w.Commands = s.Commands
	w.Model.TakesAny = true
	w.Model.Largest.LargestAppend = w.Knobs.SegmentSize // the model sees these appends only once they are visible
	return &scenarioRun{Scenario: s, w: w, rand: actor.NewRand(actor.Mix(w.Plan.Seed) + 0x5ce)}
}

func (s *scenarioRun) begin() {
	for ; s != nil && s.working < scenarioClients; s.working++ {
		c := &scenarioClient{scenarioRun: s, left: scenarioPipelines}
		c.wait()
	}
}

func (s *scenarioRun) done() bool { return s == nil || s.working == 0 }

func (s *scenarioRun) end() {
	if s != nil {
		s.ended = true
		s.w.Lines.Close()
	}
}

// check gives the scenario its history. It returns false when the run is over.
func (s *scenarioRun) check() bool {
	if s == nil {
		return true
	}
	h := &History{Calls: s.calls}
	for _, p := range s.w.Model.Partitions {
		for _, r := range p.Records {
			if r.Append.IsAdopted() {
				h.Events = append(h.Events, r.Clone())
			}
		}
	}
	if err := s.Check(h); err != nil {
		s.w.Violate(model.Violated(world.ScenarioCheck, "%v", err))
	}
	return !s.w.Over()
}

// scenarioClient is one client of a scenario.
type scenarioClient struct {
	*scenarioRun
	line *world.Line
	conn int
	left int   // pipelines
	sent []int // the calls of the last one
}

func (c *scenarioClient) wait() {
	c.w.Sched.After(world.Choose(c.rand, 100*actor.Microsecond, actor.Millisecond, 30*actor.Millisecond,
		200*actor.Millisecond), c.act)
}

// act sends the next pipeline, if the last one is answered or lost.
func (c *scenarioClient) act() {
	busy := !c.line.Lost() && len(c.line.Waiting) > 0
	switch {
	case c.ended || c.left == 0 && !busy:
		c.working--
		return
	case c.line.Lost():
		c.line, c.conn = c.w.Lines.Dial(c.rand), c.conns
		c.conns++
	case !busy:
		c.left--
		repeated := c.retry()
		for range c.rand.Range(1, scenarioDepth) - repeated {
			c.send(c.Next(c.rand))
		}
		if c.rand.Chance(1, 8) {
			c.w.Sched.After(actor.Instant(c.rand.Uint64n(uint64(2*actor.Millisecond))), c.line.Close)
		}
	}
	c.wait()
}

// retry begins a pipeline with commands of the last one, and returns how many those are.
func (c *scenarioClient) retry() int {
	last := c.sent
	c.sent = nil
	for _, n := range last {
		if c.Retries && c.repeats(&c.calls[n]) {
			c.send(c.calls[n].Words)
		}
	}
	return len(c.sent)
}

func (c *scenarioClient) repeats(call *Call) bool {
	switch commands.Code(world.ErrorCode(call.Reply)) {
	case commands.Busy, commands.Unavailable, commands.NotLeader:
		return true
	}
	return call.Outcome == Unknown || call.Outcome == Done && c.rand.Chance(1, 8)
}

func (c *scenarioClient) send(words []string) {
	n := len(c.calls)
	c.sent = append(c.sent, n)
	c.calls = append(c.calls, Call{Conn: c.conn, Words: slices.Clone(words), Outcome: Unknown})
	c.line.Send(func(reply resp3.Value) {
		call := &c.calls[n]
		switch code := world.ErrorCode(reply); {
		case code == "":
			call.Outcome = Done
		case world.OutcomeOf(code) != commands.Unknown:
			call.Outcome = NotDone
		}
		call.Reply = reply
	}, words...).OfScenario = true
}
