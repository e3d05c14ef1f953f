package sim

import (
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/route"
	"sierradb/sim/plan"
)

// Scripted returns the plan with the requests that this run made instead of the
// settings to draw them. Such a plan still means the same when workloads change.
func (r *Result) Scripted() *plan.Plan {
	p := *r.world.plan
	p.Faults = slices.Concat(p.Faults, r.world.disconnects)
	p.Skip, p.Script = nil, []plan.Request{}
	p.Knobs.Requests, p.Knobs.Weights, p.Knobs.MalformedOneIn, p.Knobs.Retries = 0, nil, 0, 0
	for _, req := range r.world.history {
		if req.Client >= p.Knobs.Clients || req.AfterHealing {
			continue
		}
		line := plan.Request{Client: req.Client, At: min(req.CallAt, plan.WorkPhase), Bad: req.Bad, Args: req.Args}
		if req.Args == nil {
			line.Raw, line.Args = true, [][]byte{req.Raw}
		} else if name := strings.ToUpper(string(req.Args[0])); req.Workload != nil && req.Workload.Name != name {
			line.Workload = req.Workload.Name
		}
		if req.Sub != nil {
			line.Sub = req.SubNumber
			line.Args = req.Sub.argsWithoutPosition(req.Args)
		}
		if req.Workload == r.world.workloadOf("EDELETED") && !req.Bad {
			line.Args = slices.Concat(req.Args[:1], argv(lastProof), req.Args[2:])
		}
		if req.Blocks && req.BlockFor == 0 { // it ends by itself if a smaller script lacks the loss of the connection
			line.Args = slices.Clone(req.Args)
			for i := 3; i < len(line.Args); i++ {
				if isOption(line.Args[i-1], "BLOCK") {
					line.Args[i] = []byte("500")
				}
			}
		}
		if req.AcksSub != nil && !req.Bad { // its id differs from run to run
			line.Args = slices.Clone(req.Args)
			line.Args[1] = []byte(subPrefix + strconv.Itoa(req.AcksSub.request.SubNumber))
		}
		p.Script = append(p.Script, line)
	}
	return &p
}

// Requests returns the requests that clients drew, in order. Those that make no sense
// without each other are in one group.
func (r *Result) Requests() (units [][]plan.RequestID) {
	open := make(map[int]int) // by client: its last group
	for _, req := range r.world.history {
		if req.AfterHealing || req.Client >= r.world.knobs.Clients {
			continue
		}
		one := plan.RequestID{Client: req.Client, N: req.N}
		if u, ok := open[req.Client]; ok && req.Workload != nil && req.Args != nil && r.world.belongsToPrevious(req) {
			units[u] = append(units[u], one)
			continue
		}
		open[req.Client] = len(units)
		units = append(units, []plan.RequestID{one})
	}
	return units
}

// belongsToPrevious says whether the request makes sense only after the one before it.
func (w *World) belongsToPrevious(req *Request) bool {
	return !slices.Contains(w.traffic.Workloads, req.Workload)
}

// scheduleScript hands a client its scripted requests when their time has come.
func (c *Client) scheduleScript() {
	if len(c.scheduled) == 0 {
		return
	}
	w := c.w
	w.sched.At(c.scheduled[0].At, func() {
		for len(c.scheduled) > 0 && c.scheduled[0].At <= w.sched.Now() {
			c.queue = append(c.queue, w.requestOf(c.scheduled[0]))
			c.scheduled = c.scheduled[1:]
		}
		c.wake(0)
		c.scheduleScript()
	})
}

// requestOf makes the request of a script's line.
func (w *World) requestOf(r *plan.Request) *Request {
	if r.Raw {
		return &Request{Raw: r.Args[0], Bad: true}
	}
	name := r.Workload
	if name == "" {
		name = strings.ToUpper(string(r.Args[0]))
	}
	req := &Request{Workload: w.traffic.find(name), Args: r.Args, Bad: r.Bad, Pipelined: r.Workload != "", SubNumber: r.Sub}
	if req.Workload == nil {
		req.Bad = true // there is no such command: it must be refused
	}
	if req.Bad || r.Workload != "" || req.Workload.Read == nil {
		return req
	}
	if err := req.Workload.Read(req, w.knobs); err != nil {
		panic("sim: CheckPlan let a request pass: " + err.Error())
	}
	if req.Workload == w.workloadOf("EDELETED") {
		return w.askLastProof(len(req.Args) > 2)
	}
	if req.Append != nil {
		req.Append = w.model.registerScripted(req.Append)
	}
	return req
}

// subPrefix begins the word that stands in a script for the id of a subscription:
// "sub:2".
const subPrefix = "sub:"

// resolveSubscription puts the real id into a scripted EACK or EUNSUB, or an id that
// nobody has when the client does not know the subscription.
func (c *Client) resolveSubscription(req *Request) {
	if req.Raw != nil || req.Bad || req.Workload == nil || req.Workload.Name != "EACK" && req.Workload.Name != "EUNSUB" {
		return
	}
	number, symbolic := strings.CutPrefix(string(req.Args[1]), subPrefix)
	if !symbolic {
		return
	}
	req.Args = slices.Clone(req.Args)
	req.Args[1] = []byte(uuid.Max.String())
	n, _ := strconv.Atoi(number)
	if sub := c.subsByNumber[n]; sub != nil && sub.known {
		req.Args[1] = []byte(sub.id)
		if sub.conn == c.conn {
			req.AcksSub = sub
		}
	}
}

// registerScripted registers an append under the number in the name of its first event,
// and returns the one that it repeats if there is one.
func (m *Model) registerScripted(ap *Append) *Append {
	n, _, ok := plan.ParseEventName(ap.Events[0].Name)
	if !ok {
		return nil
	}
	for len(m.appends) <= n {
		m.appends = append(m.appends, &Append{N: len(m.appends)})
	}
	if of := m.appends[n]; len(of.Events) > 0 {
		return m.registerVariant(of, ap)
	}
	ap.N, ap.Partition = n, route.PartitionOf(ap.Key, m.partitionCount)
	m.appends[n] = ap
	m.noteNames(ap)
	return ap
}
