package world

import (
	"fmt"
	"slices"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
	"sierradb/sim/sched"
	"sierradb/sim/timeline"
	"sierradb/vfs"
)

// connected notes a new connection.
func (r *recorder) connected(cn *Conn) {
	if r == nil {
		return
	}
	r.connections[cn] = &connSpan{span: r.begin(timeline.Lane{Role: timeline.Session, N: cn.client.N}, timeline.Connection,
		fmt.Sprintf("connection of client %d, %s", cn.client.N, cn.ID), lifeTag(cn.life))}
}

// dropped notes the end of a connection.
func (r *recorder) dropped(cn *Conn) {
	if r == nil || r.connections[cn] == nil {
		return
	}
	r.end(r.connections[cn].span)
	delete(r.connections, cn)
}

// requestMade notes a request that a client sends.
func (r *recorder) requestMade(req *Request) {
	if r == nil {
		return
	}
	s := r.begin(timeline.Lane{Role: timeline.Client, N: req.Client}, timeline.Request,
		shortenText(req.String()), req.Name())
	r.requests[req] = s
	s.Outcome = timeline.Pending
	s.Detail("request", "%s", shortenText(req.String()))
	if req.Bad {
		s.Detail("malformed", "on purpose: only an error is right")
	}
	s.Detail("connection", "%s in life %d", req.Conn.ID, req.Conn.life)
	if ap := req.Append; ap != nil {
		s.Tags = append(s.Tags, ap.Label(), partitionTag(ap.Partition))
		if len(ap.Attempts) > 1 {
			s.Detail("retry", "attempt %d of %s", len(ap.Attempts), ap.Label())
		}
		s.Detail("goes to", "partition %d in bucket %d", ap.Partition, r.w.Model.BucketOf(ap.Partition))
		for i := range ap.Events {
			ev := &ap.Events[i]
			s.Detail("event", "%s in stream %q, which must be at %s, %d bytes",
				ev.Name, shortenText(ev.Stream), ev.Expected, len(ev.Payload))
		}
	} else if req.Sub != nil {
		s.Detail("reads", "%d streams and partitions", len(req.Sub.Sources))
		for _, src := range req.Sub.Sources {
			if tag := partitionTag(src.Partition); !slices.Contains(s.Tags, tag) {
				s.Tags = append(s.Tags, tag)
			}
		}
	} else if req.Selection.Kind != 0 && req.Selection.Kind != event.GetEvent {
		s.Tags = append(s.Tags, partitionTag(req.Selection.Partition))
		s.Detail("reads", "partition %d in bucket %d", req.Selection.Partition, r.w.Model.BucketOf(req.Selection.Partition))
	}
}

// pushed notes an event that a subscription gets.
func (r *recorder) pushed(sub *Subscription, src *source, position, cursor uint64) {
	if r == nil {
		return
	}
	s := r.add(timeline.Lane{Role: timeline.Client, N: sub.Request.Client}, timeline.Push,
		fmt.Sprintf("%s: push of %q event %d, cursor %d", sub.Request.Name(), src.name, position, cursor))
	s.Tags = append(s.Tags, sub.Request.Name(), partitionTag(src.Partition))
}

// requestAnswered notes a reply that was checked.
func (r *recorder) requestAnswered(req *Request) {
	if r == nil {
		return
	}
	s := r.requests[req]
	r.end(s)
	reply := shortenText(req.Reply.String())
	s.Detail("reply", "%s", reply)
	switch req.Outcome {
	case model.Done:
		s.Outcome = timeline.Done
	case model.NotDone:
		s.Outcome = timeline.Refused
	default:
		s.Outcome = timeline.Unknown
	}
	if req.Append != nil && req.Outcome == model.Unknown {
		s.Detail("so", "the client can't know whether it happened")
	}
	s.Text += " -> " + shortReply(&req.Reply)
}

// shortenText is shorten for text: it does not end within a character.
func shortenText(s string) string { return strings.ToValidUTF8(Shorten(s), "") }

// shortReply shows a reply in few characters.
func shortReply(v *resp3.Value) string {
	if v.IsError() {
		return strings.ToValidUTF8(string(v.Str), "?")
	}
	if v.IsNull() {
		return "nothing (null)"
	}
	if events, ok := v.Get("events"); ok {
		return fmt.Sprintf("%d events", len(events.Elems))
	}
	if seq, ok := v.Get("partition_sequence"); ok {
		return "OK, sequence " + strings.TrimPrefix(seq.String(), ":")
	}
	if s := v.String(); len(s) <= 60 {
		return s
	}
	return fmt.Sprintf("%.60s...", v.String())
}

// requestLost notes that the connection of a request was lost before the reply came.
func (r *recorder) requestLost(req *Request) {
	if r == nil {
		return
	}
	s := r.requests[req]
	r.end(s)
	s.Outcome = timeline.Unknown
	s.Text += " -> no reply: the connection is lost"
	s.Detail("reply", "none: the connection is lost, and the client can't know whether it happened")
}

// sessionOutput notes the time at which a session wrote output.
func (r *recorder) sessionOutput(cn *Conn) {
	if r != nil && r.connections[cn] != nil {
		r.connections[cn].left = r.w.Sched.Now()
	}
}

// delivered notes output that reaches the client.
func (r *recorder) delivered(cn *Conn, piece []byte) {
	if r == nil || r.connections[cn] == nil {
		return
	}
	s := r.add(timeline.Lane{Role: timeline.Client, N: cn.client.N}, timeline.Bytes,
		fmt.Sprintf("%d bytes of replies: %.80q", len(piece), piece))
	if len(cn.Waiting) > 0 {
		s.Tags = append(s.Tags, cn.Waiting[0].Name())
	}
	s.From, s.Sent = timeline.Lane{Role: timeline.Session, N: cn.client.N}, min(r.connections[cn].left, s.At)
}

// laneOf is the lane of an actor. A session has that of its client.
func (r *recorder) laneOf(node int, id actor.ID) (timeline.Lane, bool) {
	switch id.Role {
	case actor.Replica:
		return r.nodes[node].lane(timeline.Bucket, int(id.N)), true
	case actor.Session:
		if cn := r.w.Machines[node].Conns[id]; cn != nil {
			return timeline.Lane{Role: timeline.Session, N: cn.client.N}, true
		}
	}
	return timeline.Lane{}, false
}

// Handled implements [sched.Watcher].
func (r *recorder) Handled(p *sched.Process, to actor.ID, ev *actor.Event, sent actor.Instant) {
	lane, ok := r.laneOf(p.Node(), to)
	if !ok {
		return
	}
	kind, text := timeline.Message, ""
	from, known := r.laneOf(p.Node(), ev.From)
	switch ev.Kind {
	case actor.Start, actor.Tick, actor.Sent, actor.BarrierDone:
		return // they say little, and a sync has a span of its own
	case actor.Input:
		kind = timeline.Bytes
		from = timeline.Lane{Role: timeline.Client, N: lane.N}
		known = true
		piece, _ := ev.Body.([]byte)
		text = fmt.Sprintf("%d bytes of requests: %.80q", len(piece), piece)
	case actor.Closed:
		text = "the connection is gone"
		from = timeline.Lane{Role: timeline.Client, N: lane.N}
		known = true
	case actor.Stop:
		text = "stop: finish what is in flight"
		from = r.node(p).lane(timeline.Node, 0)
		known = true
	case actor.Received:
		from, known = r.laneOf(int(ev.Token), ev.From)
		body, _ := ev.Body.([]byte)
		text = fmt.Sprintf("%d bytes from node %d", len(body), ev.Token)
	case event.AppendRequest:
		text = "please append: " + describe(ev)
	case event.AppendReply:
		text = "answer: " + describe(ev)
	case replica.LookupRequest:
		text = "please read: " + describe(ev)
	case replica.LookupReply:
		text = "positions: " + describe(ev)
	default:
		text = strings.TrimSpace(fmt.Sprintf("kind %d %s", ev.Kind, describe(ev)))
	}
	if !known {
		from = lane
	}
	s := r.add(lane, kind, text)
	s.From, s.Sent = from, sent
	r.tag(p, s, to, ev)
	if ev.Err != nil {
		s.Detail("failed", "%v", ev.Err)
	}
}

// tag ties a message to the request that it serves.
func (r *recorder) tag(p *sched.Process, s *timeline.Span, to actor.ID, ev *actor.Event) {
	session := to
	if ev.From.Role == actor.Session {
		session = ev.From
	}
	switch body := ev.Body.(type) {
	case *event.Append:
		if n, _, ok := plan.ParseEventName(body.Transaction.Events[0].Name); ok && n < len(r.w.Model.Appends) {
			ap := r.w.Model.Appends[n]
			s.Tags = append(s.Tags, ap.Label(), partitionTag(ap.Partition))
			for v := range ap.WithVariants {
				for _, req := range requestsOf(v.Attempts) {
					if req.Conn != nil && req.Conn.ID == session && req.Conn.Machine.Process == p && req.Conn.life == p.Life {
						s.Tags = append(s.Tags, req.Name())
					}
				}
			}
		}
	case *replica.Lookup:
		req := r.reads[body]
		if cn := r.w.Machines[p.Node()].Conns[session]; req == nil && cn != nil {
			req = r.requestOf(cn, body)
			r.reads[body] = req
		}
		if req != nil {
			s.Tags = append(s.Tags, req.Name(), partitionTag(body.Partition))
		}
		if ev.Kind == replica.LookupReply {
			delete(r.reads, body)
		}
	}
}

// requestOf is the oldest request of a connection that a read of a replica can belong
// to, or nil.
func (r *recorder) requestOf(cn *Conn, ask *replica.Lookup) *Request {
	for _, req := range cn.Waiting {
		if req.Selection.Kind == ask.Kind &&
			(req.Selection.Kind == event.GetEvent && req.Selection.ID == ask.ID || req.Selection.Partition == ask.Partition) {
			return req
		}
	}
	return nil
}

// injector makes spans of file operations, on which the machine decides.
func (r *recorder) injector(m *Machine) vfs.Injector {
	if r == nil {
		return &m.Faults
	}
	return &fileWatch{m: m, r: r}
}

// fileWatch makes spans of file operations.
type fileWatch struct {
	m    *Machine
	r    *recorder
	last *timeline.Span
}

// Before implements [vfs.Injector].
func (f *fileWatch) Before(op vfs.Op) vfs.Verdict {
	m := f.m
	if m.inspected || m.Faults.looksForJournal(op) {
		return vfs.Verdict{}
	}
	s := f.r.add(f.r.nodes[m.Index].lane(timeline.Disk, diskOf(op.Name)), timeline.File, op.String(),
		lifeTag(m.Process.Life))
	if m.Booting {
		s.Detail("during", "recovery")
	}
	f.last = s
	s.Outcome = timeline.Died
	v := m.Faults.Before(op)
	s.Outcome = ""
	switch {
	case v.Crash:
		s.Outcome = timeline.Died
		s.Text += fmt.Sprintf(": the process dies after %d bytes of it", v.Short)
	case v.Err != nil:
		s.Outcome = timeline.Failed
		s.Text += fmt.Sprintf(" fails after %d bytes: %v", v.Short, v.Err)
	case v.Shift != 0:
		s.Outcome = timeline.Failed
		s.Text += fmt.Sprintf(": returns what stands %d bytes further", v.Shift)
	case len(v.Flip) > 0:
		s.Outcome = timeline.Failed
		s.Text += fmt.Sprintf(": %d bits flip on the way", len(v.Flip))
	}
	if s.Outcome != "" {
		f.r.tagFault(s)
	}
	s.Detail("operation", "number %d of life %d", m.Faults.fileOps, m.Process.Life)
	return v
}

// After implements [vfs.Injector].
func (f *fileWatch) After(op vfs.Op) {
	before := f.last.Outcome
	f.last.Outcome = timeline.Died
	f.m.Faults.After(op)
	f.last.Outcome = before
}

// diskOf is the bucket that a file or directory belongs to, or -1.
func diskOf(name string) int {
	rest, ok := strings.CutPrefix(name, "buckets/")
	var n int
	if _, err := fmt.Sscanf(rest, "%d", &n); !ok || err != nil {
		return -1
	}
	return n
}
