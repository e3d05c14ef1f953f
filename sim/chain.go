package sim

import (
	"slices"
	"strconv"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

// A chain is a series of appends of which each is sent after the reply to the one before, through any node and to any
// bucket. So each is a cause of all later ones. One subscriber follows the chain with a filter. In half of the
// clusters the writers carry ticks, so that the order must hold whatever the clocks of their nodes show.

// writeChain starts the writers of the chain, and its subscriber.
func (w *runner) writeChain() {
	if w.Knobs.Chain == 0 || w.Plan.Script != nil || w.HasScenario {
		return
	}
	w.ChainLeft = w.Knobs.Chain
	reader := w.AddClient(len(w.Members) - 1)
	reader.Queue = []*world.Request{reader.Gen.Understood("EPSUB", "*", "FROM", "0", "PREFIX", "chain-")}
	var writers []*world.Client
	for node := range min(len(w.Members), 3) {
		writers = append(writers, w.AddClient(node))
	}
	if len(w.Members) > 1 && reader.Rand.Chance(1, 2) {
		carryTicks(writers)
	}
	c := writers[0]
	var next func()
	next = func() {
		if w.Healed || w.ChainLeft == 0 {
			return
		}
		w.Sched.After(w.Knobs.SyncMax/4+200*actor.Microsecond+w.Sched.Now()/1000, next)
		if !c.Done() {
			return
		}
		w.ChainLeft--
		if c.Rand.Chance(1, 2) {
			c = world.Choose(c.Rand, writers...)
		}
		c.Queue = []*world.Request{appendLink(&c.Gen, c.Rand.Intn(w.Knobs.Buckets))}
		if c.Gen.Carrier != nil && c.Rand.Chance(1, 4) { // all that its node has shown becomes a cause
			c.Queue = []*world.Request{c.Gen.AskTick()}
		}
		c.Wake(0)
	}
	w.Sched.After(0, next)
}

// carryTicks makes some clients the connections of one program, which names the tick of each reply in its next request.
func carryTicks(clients []*world.Client) {
	carrier := new(world.TickCarrier)
	for _, c := range clients {
		c.Gen.Carrier = carrier
	}
}

// chainBesideSlowLink writes a short chain when all nodes are well, since faults leave few links of the other one. The
// subscriber gets one bucket later than the others, and its read indexes too. Some links are a crowd of appends to one
// bucket, which the leader takes in another order than that of their ticks. It returns false when the run is over.
func (w *runner) chainBesideSlowLink() bool {
	lag := w.Knobs.ChainLag
	if lag == 0 || w.Plan.Script != nil || w.HasScenario || w.BeyondRepair {
		return true
	}
	slow := w.LeaderOf(0)
	reader := w.AddClient(w.NextMember(slow, 1).Index)
	reader.Queue = []*world.Request{reader.Gen.Understood("EPSUB", "*", "FROM", "LATEST", "PREFIX", "chain-")}
	writers := []*world.Client{w.AddClient(w.NextMember(slow, 2).Index)}
	for len(writers) < 4 {
		writers = append(writers, w.AddClient(writers[0].At))
	}
	if !w.RunClient(reader, "D8 liveness", "EPSUB is not answered") {
		return false
	}
	for link := 0; link < 8 && !w.Over(); link++ {
		if reader.At != slow.Index {
			w.Net.Slow(slow.Index, reader.At, w.Sched.Now()+lag, lag)
		}
		bucket, crowd := (1+w.Rand.Intn(w.Knobs.Buckets-1))*(1-link%2), writers[:world.Choose(w.Rand, 1, 1, len(writers))]
		for _, c := range crowd {
			for i := range min(len(crowd), w.Knobs.Depth) { // a pipeline that is overtaken gets ticks ahead of the clock
				req := appendLink(&c.Gen, bucket)
				req.Pipelined = i > 0
				c.Queue = append(c.Queue, req)
			}
			c.Wake(0)
		}
		for _, c := range crowd {
			w.RunClient(c, "D8 liveness", "an append of a chain is not answered")
		}
	}
	w.Pass(4 * lag)
	if reader.At != slow.Index {
		w.chainBesideEarlierCheck(slow, reader.At, writers[0])
		w.chainBehindFastClock(reader.At, w.chainWithTicks)
		w.chainBehindFastClock(reader.At, w.chainAfterRoutedRead)
	}
	reader.Disconnect()
	return !w.Over()
}

// chainBesideEarlierCheck lets a second subscriber on the node of the first one wait for a read index of bucket 0,
// which is idle. Then the chain goes from that bucket to another one. The read index is too old for that effect.
func (w *runner) chainBesideEarlierCheck(slow *world.Machine, node int, writer *world.Client) {
	lag, g := w.Knobs.ChainLag, &writer.Gen
	other := w.AddClient(node)
	other.Queue = []*world.Request{other.Gen.Understood("EPSUB", "*", "FROM", "LATEST", "PREFIX", "other-")}
	w.RunClient(other, "D8 liveness", "EPSUB is not answered")
	for round := 0; round < 2 && !w.Over(); round++ {
		bucket := 1 + w.Rand.Intn(w.Knobs.Buckets-1)
		w.Net.Slow(slow.Index, node, w.Sched.Now()+2*lag, lag)
		writer.Queue = []*world.Request{
			g.AppendTo(g.StreamIn(bucket, "other-"), event.Expected{}), appendLink(g, 0), appendLink(g, bucket),
		}
		w.RunClient(writer, "D8 liveness", "an append of a chain is not answered")
		w.Pass(4 * lag)
	}
	other.Disconnect()
}

// A skew is a moment at which the clock of one node is far behind that of a leader.
type skew struct {
	fast, late    int // the nodes
	cause, effect int // buckets; the fast node leads that of the cause
}

// chainBehindFastClock lets the clock of a bucket's leader run fast, while another node hears all others late. write
// then appends a cause and its effect. Only a later reader can get the two events in the wrong order.
func (w *runner) chainBehindFastClock(late int, write func(skew)) {
	var ledByOthers []int
	for bucket := range w.Knobs.Buckets {
		if w.LeaderOf(bucket).Index != late {
			ledByOthers = append(ledByOthers, bucket)
		}
	}
	if len(ledByOthers) == 0 || w.Over() {
		return
	}
	cause := world.Choose(w.Rand, ledByOthers...)
	effect := (cause + 1 + w.Rand.Intn(w.Knobs.Buckets-1)) % w.Knobs.Buckets
	fast, lag := w.LeaderOf(cause), w.Knobs.ChainLag
	for _, m := range w.Machines {
		if m.Index != late {
			w.Net.Slow(m.Index, late, w.Sched.Now()+3*lag, lag)
		}
	}
	fast.Process.DriftTicks(3000)
	w.Pass(lag)
	write(skew{fast: fast.Index, late: late, cause: cause, effect: effect})
	fast.Process.DriftTicks(1000)
	w.Pass(4 * lag)
	reader := w.AddClient(fast.Index)
	w.ask(reader, reader.Gen.Understood("EPREAD", "*", "FROM", "0", "PREFIX", "fast-"))
}

// ask lets a client make a request, and waits for the reply.
func (w *runner) ask(c *world.Client, req *world.Request) *world.Request {
	c.Queue = append(c.Queue, req)
	w.RunClient(c, "D8 liveness", "a request of a chain is not answered")
	return req
}

// appendIn lets a client append to a stream of a bucket, and waits for the reply.
func (w *runner) appendIn(c *world.Client, bucket int, prefix string) {
	w.ask(c, c.Gen.AppendTo(c.Gen.StreamIn(bucket, prefix), event.Expected{}))
}

// chainWithTicks lets a program that carries ticks append at the fast node, and then at the late one.
func (w *runner) chainWithTicks(s skew) {
	writers := []*world.Client{w.AddClient(s.fast), w.AddClient(s.late)}
	carryTicks(writers)
	w.appendIn(writers[0], s.cause, "fast-")
	w.appendIn(writers[1], s.effect, "fast-")
}

// chainAfterRoutedRead lets one program read a cause at the fast node, and another one append the effect through the
// late node, which is the usual node of both. If the cause has come through the late node, too, the leader has raised
// its tick, and the reply is still on its way.
func (w *runner) chainAfterRoutedRead(s skew) {
	reader, other := w.AddClient(s.fast), w.AddClient(s.late)
	writer := w.AddClient(world.Choose(w.Rand, s.late, s.late, s.fast))
	g := &reader.Gen
	w.appendIn(reader, s.cause, "aside-")
	w.ask(reader, &world.Request{
		Workload: g.WorkloadOf("CLIENT"), Args: world.Argv("CLIENT", "ROUTED", strconv.Itoa(s.late)),
	})
	stream := g.StreamIn(s.cause, "fast-routed-")
	cause := writer.Gen.AppendTo(stream, event.Expected{})
	writer.Queue = []*world.Request{cause}
	writer.Wake(0)
	w.RunUntil(w.Sched.Now()+w.Knobs.ChainLag, func() bool { return cause.Append.Landed != nil })

	// Each kind of read finds its tick in its own way, so the reader tries them all before it turns to its usual node.
	reads := [][]string{{"ESVER", stream}, {"EREAD", stream, "FROM", "0"}, {"ESCAN", stream, "-", "+"}}
	isAnswered := func(words []string) bool {
		return w.ask(reader, g.Understood(words[0], words[1:]...)).Code() != "TOONEW"
	}
	if !slices.ContainsFunc(reads, isAnswered) {
		words := world.Choose(w.Rand, reads...)
		w.ask(other, other.Gen.Understood(words[0], words[1:]...))
	}
	w.appendIn(other, s.effect, "fast-")
	w.RunClient(writer, "D8 liveness", "an append of a chain is not answered")

	// Nodes report to each other every second, so the event does not stay too new.
	giveUpAt := w.Sched.Now() + 5*actor.Second
	for !w.Over() && w.ask(reader, g.Understood("EREAD", stream, "FROM", "0")).Code() == "TOONEW" {
		if w.Sched.Now() > giveUpAt {
			w.Violate(model.Violated("D13 routed", "node %d keeps refusing routed reads of %s", s.fast, stream))
		}
		w.Pass(w.Knobs.ChainLag)
	}
}

// appendLink makes an append of the chain. Some begin with an event that its subscriber passes over.
func appendLink(g *world.Gen, bucket int) *world.Request {
	tag := "{" + g.StreamIn(bucket, "link-") + "}"
	streams := world.Choose(g.Rand, []string{"chain-"}, []string{"chain-", "chain-"}, []string{"aside-", "chain-"})
	ap := &model.Append{Key: model.HomeOf(tag), Multi: len(streams) > 1}
	for _, prefix := range streams {
		ap.Events = append(ap.Events, event.NewEvent{Stream: prefix + tag})
	}
	ap = g.World.Model.Register(ap)
	for i := range ap.Events {
		ap.Events[i].Name = plan.EventName(ap.N, i)
	}
	return g.Attempt(ap)
}
