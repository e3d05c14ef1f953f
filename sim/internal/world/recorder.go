package world

import (
	"fmt"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/fact"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
	"sierradb/sim/sched"
	"sierradb/sim/timeline"
)

// recorder makes the spans of a timeline. It changes nothing in the run. All methods of
// a nil recorder do nothing.
type recorder struct {
	w    *World
	emit func(*timeline.Span)

	requests    map[*Request]*timeline.Span
	connections map[*Conn]*connSpan
	reads       map[*replica.Lookup]*Request // reads in flight, by the request to the replica

	nodes []*nodeRecord

	lastFault     *plan.Fault // the last fault that struck
	lastFaultStep uint64      // the step in which that fault struck
	faultSpan     *timeline.Span
	unexplained   bool // no message has described the effect of that fault yet
	wasDown       bool // the process was down when that fault struck
}

// nodeRecord is what the recorder knows of one node.
type nodeRecord struct {
	number        int // in lanes: 0 in a run with one node, else one more than its index
	life          *timeline.Span
	states        []*timeline.Span // by bucket
	visibleBefore []uint64         // by bucket: entries that were visible before this life
	barriers      []*timeline.Span // of this life, not completed

	endStep    uint64 // the step in which the last life ended
	reason     string // the last message about an end
	reasonStep uint64 // the step of that message
}

// lane is a lane of the node.
func (n *nodeRecord) lane(role timeline.LaneRole, number int) timeline.Lane {
	return timeline.Lane{Node: n.number, Role: role, N: number}
}

func (r *recorder) node(p *sched.Process) *nodeRecord { return r.nodes[p.Node()] }

// connSpan is a connection in the timeline.
type connSpan struct {
	span *timeline.Span
	left actor.Instant // when the session last wrote output
}

func newRecorder(w *World, take func(*timeline.Span)) *recorder {
	if take == nil {
		return nil
	}
	r := &recorder{w: w, emit: take, requests: make(map[*Request]*timeline.Span), connections: make(map[*Conn]*connSpan),
		reads: make(map[*replica.Lookup]*Request)}
	for i := range w.Knobs.NodeCount() {
		n := &nodeRecord{states: make([]*timeline.Span, w.Knobs.Buckets), visibleBefore: make([]uint64, w.Knobs.Buckets)}
		if w.Knobs.NodeCount() > 1 {
			n.number = i + 1
		}
		r.nodes = append(r.nodes, n)
	}
	return r
}

// add emits a span that begins and ends now.
func (r *recorder) add(lane timeline.Lane, kind timeline.Kind, text string, tags ...string) *timeline.Span {
	now := r.w.Sched.Now()
	s := &timeline.Span{At: now, End: now, Lane: lane, Kind: kind, Text: text, Tags: tags}
	r.emit(s)
	return s
}

// begin emits a span that lasts until end is called.
func (r *recorder) begin(lane timeline.Lane, kind timeline.Kind, text string, tags ...string) *timeline.Span {
	s := r.add(lane, kind, text, tags...)
	s.Open = true
	return s
}

func (r *recorder) end(s *timeline.Span) {
	s.End = r.w.Sched.Now()
	s.Open = false
}

func lifeTag(n int) string { return fmt.Sprintf("life %d", n) }

func partitionTag[N ~uint16](n N) string { return fmt.Sprintf("partition %d", n) }

func entryTag[N ~int | ~uint16 | ~uint32](bucket N, index uint64) string {
	return fmt.Sprintf("bucket %d entry %d", bucket, index)
}

// faultStruck notes that a fault of the plan strikes now. What the world logs in the
// same step describes its effect.
func (r *recorder) faultStruck(f *plan.Fault) {
	if r == nil || f == r.lastFault && r.lastFaultStep == r.w.Sched.Steps() {
		return
	}
	r.closeFault()
	var tags []string
	what := "of the last phase"
	for i := range r.w.Plan.Faults {
		if f == &r.w.Plan.Faults[i] {
			tags = []string{fmt.Sprintf("fault %d", i)}
			what = tags[0]
		}
	}
	s := r.add(timeline.Lane{Role: timeline.World}, timeline.Fault, f.String(), tags...)
	s.Detail("of the plan", "%s: %s", what, f)
	switch f.Kind {
	case plan.KillThenPower, plan.KillInRoll, plan.SyncStall, plan.SyncHang:
		// For is a delay, or the sync has a span of its own.
	case plan.LostWrite, plan.MisdirectedWrite:
		if s.At == f.At {
			s.Text += ": waits for the next sync"
		}
	case plan.ConnectionLoss:
		s.Text += fmt.Sprintf(": client %d loses its connection", int(f.Arg)%r.w.Knobs.Clients)
	case plan.SlowReader:
		s.Text += fmt.Sprintf(": client %d reads nothing", int(f.Arg)%r.w.Knobs.Clients)
		s.End += f.For
	default:
		s.End += f.For
	}
	r.wasDown = !r.w.Machines[f.Node].Process.Alive()
	r.lastFault = f
	r.lastFaultStep = r.w.Sched.Steps()
	r.faultSpan = s
	r.unexplained = true
}

// strikeInSync returns the end of a sync in which a fault strikes.
func (r *recorder) strikeInSync(f *plan.Fault, done func() error) func() error {
	if r == nil {
		return done
	}
	return func() error {
		r.faultStruck(f)
		return done()
	}
}

// closeFault completes the span of the last fault, and says there if the fault had no effect.
func (r *recorder) closeFault() {
	isMomentary := r.faultSpan != nil && r.faultSpan.End == r.faultSpan.At
	if isMomentary && r.unexplained && r.wasDown {
		r.faultSpan.Text += ", but the process is down: nothing happens"
	}
	r.faultSpan = nil
}

// faultNow returns the fault that struck in this step, or nil.
func (r *recorder) faultNow() *timeline.Span {
	if r.faultSpan != nil && r.lastFaultStep == r.w.Sched.Steps() {
		return r.faultSpan
	}
	return nil
}

// logged takes a message of the world, or of one machine.
func (r *recorder) logged(m *Machine, format string, args ...any) {
	if r == nil || r.w.Violation != nil {
		return
	}
	var n *nodeRecord
	place := func(role timeline.LaneRole) timeline.Lane { return timeline.Lane{Role: role} }
	if m != nil {
		n = r.nodes[m.Index]
		place = func(role timeline.LaneRole) timeline.Lane { return n.lane(role, 0) }
	}
	text := fmt.Sprintf(format, args...)
	s := r.faultNow()
	if s != nil && r.unexplained {
		s.Text = text
		r.unexplained = false
	} else {
		lane, kind := timeline.Lane{Role: timeline.World}, timeline.Note
		switch {
		case strings.HasPrefix(format, "bucket %d"):
			lane = place(timeline.Bucket)
			if _, err := fmt.Sscanf(text, "bucket %d", &lane.N); err != nil {
				lane = timeline.Lane{Role: timeline.World}
			}
		case strings.HasPrefix(text, "the process dies") || strings.HasPrefix(text, "power is lost"):
			lane, kind = place(timeline.Node), timeline.Death
		case strings.HasPrefix(text, "the node refuses"):
			lane, kind = place(timeline.Node), timeline.Death
		case text == "orderly stop":
			lane = place(timeline.Node)
		}
		own := r.add(lane, kind, text)
		if s != nil {
			own.Tags = slices.Clone(s.Tags)
		}
		s = own
	}
	if n != nil && (s.Kind == timeline.Death || s.Kind == timeline.Fault) {
		n.noteReason(text, r.w.Sched.Steps())
		n.explainEnd()
	}
}

func (n *nodeRecord) noteReason(reason string, step uint64) {
	n.reason = reason
	n.reasonStep = step
}

// explainEnd adds the reason to the span of a life that has ended. The end and the reason may be noted in either order.
func (n *nodeRecord) explainEnd() {
	if n.life != nil && !n.life.Open && n.endStep == n.reasonStep {
		n.life.Detail("ended by", "%s", n.reason)
		n.life = nil
	}
}

// ProcessStarted implements [sched.Watcher].
func (r *recorder) ProcessStarted(p *sched.Process) {
	tag, n := lifeTag(p.Life), r.node(p)
	n.life = r.begin(n.lane(timeline.Node, 0), timeline.Life, tag+" of the process", tag)
	for i, b := range r.w.Model.Buckets {
		n.visibleBefore[i] = b.Nodes[p.Node()].Shown()
		r.state(p, i, timeline.Recovers, fmt.Sprintf("recovers; %d entries were visible before", n.visibleBefore[i]))
	}
}

// ProcessEnded implements [sched.Watcher].
func (r *recorder) ProcessEnded(p *sched.Process) {
	n := r.node(p)
	r.end(n.life)
	n.endStep = r.w.Sched.Steps()
	if r.w.Machines[p.Node()].Stopping {
		n.noteReason("the orderly stop", n.endStep)
	}
	n.explainEnd()
	for i := range n.states {
		r.state(p, i, "", "")
	}
	for _, s := range n.barriers {
		r.end(s)
		s.Outcome = timeline.Lost
		s.Text += ": the process dies before it is done"
	}
	n.barriers = nil
	if len(r.nodes) == 1 {
		clear(r.reads)
	}
}

// state ends a bucket's state and begins another one, unless state is "".
func (r *recorder) state(p *sched.Process, bucket int, state, text string) {
	n := r.node(p)
	if s := n.states[bucket]; s != nil {
		r.end(s)
	}
	n.states[bucket] = nil
	if state != "" {
		s := r.begin(n.lane(timeline.Bucket, bucket), timeline.State, text, lifeTag(p.Life))
		s.Outcome = state
		n.states[bucket] = s
	}
}

// corrupt notes that a start found a bucket that can't be served.
func (r *recorder) corrupt(m *Machine, bucket int, err error) {
	if r != nil {
		r.state(m.Process, bucket, timeline.Corrupt, "is not served: "+err.Error())
	}
}

// applied notes that an entry became visible, and what the model found.
func (r *recorder) applied(p *sched.Process, f *fact.Applied, v *model.Violation) {
	if r == nil {
		return
	}
	bucket := int(f.Bucket)
	b, node := r.w.Model.Buckets[bucket], r.node(p)
	kind, verb := timeline.Entry, "becomes visible"
	if n := int(f.Index); len(r.nodes) > 1 && n <= len(b.Entries) && b.Entries[n-1].Step != r.w.Model.Step {
		kind, verb = timeline.EntryAgain, "is visible here, too"
	} else if f.Index <= node.visibleBefore[bucket] {
		kind, verb = timeline.EntryAgain, "is visible again"
	}
	if v != nil {
		kind, verb = timeline.Entry, verb+" and breaks "+v.Property
	}
	what := r.w.Model.Describe(f.Index, f.Data)
	if len(f.Data) == 0 {
		what = "no data: the entry with which a term begins"
	}
	m := r.add(node.lane(timeline.Bucket, bucket), kind, fmt.Sprintf("entry %d %s: %s", f.Index, verb, what),
		entryTag(f.Bucket, f.Index))
	m.Index = f.Index
	m.Detail("term", "%d", f.Term)
	m.Detail("data", "%s", what)
	if n := int(f.Index); n > 0 && n <= len(b.Entries) {
		if ap := b.Entries[n-1].Append; ap != nil {
			m.Tags = append(m.Tags, ap.Label(), partitionTag(ap.Partition))
			m.Detail("asked for by", "%s", ap)
		}
	}
	if s := node.states[bucket]; s != nil && s.Outcome == timeline.Recovers && f.Index >= node.visibleBefore[bucket] {
		r.state(p, bucket, timeline.Serves, fmt.Sprintf("serves; its log is visible up to entry %d or more", f.Index))
	}
}

// halted notes that a bucket has halted.
func (r *recorder) halted(p *sched.Process, bucket int, reason string) {
	if r != nil {
		r.state(p, bucket, timeline.Halted, "is halted until the process starts anew: "+reason)
	}
}

// barrier makes a span of a sync.
func (r *recorder) barrier(p *sched.Process, id actor.ID, b *actor.Barrier, s sched.Sync) sched.Sync {
	if r == nil {
		return s
	}
	n := r.node(p)
	m := r.begin(n.lane(timeline.Disk, int(id.N)), timeline.Barrier, fmt.Sprintf("sync of %s", id))
	for _, f := range b.Files {
		name := "a file"
		if n, ok := f.(interface{ Name() string }); ok {
			name = n.Name()
		}
		m.Detail("covers", "what was written before to %s", name)
	}
	for _, d := range b.Dirs {
		m.Detail("covers", "the names in %s", d)
	}
	m.Detail("takes", "%s", model.Seconds(s.After))
	m.Outcome = timeline.Pending
	r.tagFault(m)
	n.barriers = append(n.barriers, m)
	done := s.Done
	s.Done = func() error {
		err := done()
		r.end(m)
		n.barriers = slices.DeleteFunc(n.barriers, func(o *timeline.Span) bool { return o == m })
		m.Outcome = timeline.Done
		if err != nil {
			m.Outcome = timeline.Failed
			m.Text += " fails: " + err.Error()
			r.tagFault(m)
		}
		return err
	}
	return s
}

// tagFault ties a span to the fault that struck in this step.
func (r *recorder) tagFault(s *timeline.Span) {
	if f := r.faultNow(); f != nil {
		s.Tags = append(s.Tags, f.Tags...)
		s.Details = append(s.Details, f.Details[0])
		if s.Kind == timeline.Barrier {
			s.Text += " (" + r.lastFault.String() + ")"
		}
	}
}

// violated notes the violation, which ends the run.
func (r *recorder) violated(v *model.Violation) {
	if r == nil {
		return
	}
	for _, n := range r.nodes {
		n.noteReason("the violation", r.w.Sched.Steps())
		n.explainEnd()
	}
	s := r.add(timeline.Lane{Role: timeline.World}, timeline.Broken, v.Property+": "+v.Text, timeline.TagsIn(v.Text)...)
	s.Detail("property", "%s", v.Property)
	s.Detail("text", "%s", v.Text)
}

// finish ends what is still open when the run ends.
func (r *recorder) finish() {
	if r == nil {
		return
	}
	r.closeFault()
	now := r.w.Sched.Now()
	for _, n := range r.nodes {
		for _, s := range slices.Concat([]*timeline.Span{n.life}, n.states, n.barriers) {
			if s != nil && s.Open {
				s.End = now
			}
		}
	}
	for _, c := range r.w.Clients {
		if c.Conn != nil && r.connections[c.Conn] != nil {
			r.connections[c.Conn].span.End = now
		}
	}
	for _, req := range r.w.History {
		s := r.requests[req]
		if req.Outcome == model.Pending {
			s.End = now
		}
		if ap := req.Append; ap != nil {
			switch {
			case ap.Landed != nil:
				bucket := r.w.Model.BucketOf(ap.Partition)
				s.Tags = append(s.Tags, entryTag(bucket, ap.Index))
				s.Detail("in the log", "bucket %d entry %d, from sequence %d of partition %d",
					bucket, ap.Index, ap.Landed[0].Sequence, ap.Partition)
			case ap.LostToCorruption:
				s.Detail("in the log", "it was there and was lost to damage that may cost it")
			default:
				s.Detail("in the log", "not when the run ended")
			}
		}
	}
}
