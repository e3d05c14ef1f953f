package world

import (
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/sim/plan"
)

// scheduleScript hands a client its scripted requests when their time has come.
func (c *Client) scheduleScript() {
	if len(c.Scheduled) == 0 {
		return
	}
	w := c.World
	w.Sched.At(c.Scheduled[0].At, func() {
		for len(c.Scheduled) > 0 && c.Scheduled[0].At <= w.Sched.Now() {
			c.Queue = append(c.Queue, w.requestOf(c.Scheduled[0]))
			c.Scheduled = c.Scheduled[1:]
		}
		c.Wake(0)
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
	req := &Request{
		Workload: w.Traffic.Find(name), Args: r.Args, Bad: r.Bad, Pipelined: r.Workload != "", SubNumber: r.Sub,
	}
	if req.Workload == nil {
		req.Bad = true // there is no such command: it must be refused
	}
	if req.Bad || r.Workload != "" || req.Workload.Read == nil {
		return req
	}
	if err := req.Workload.Read(req, w.Knobs); err != nil {
		panic("sim: CheckPlan let a request pass: " + err.Error())
	}
	if req.Workload == w.WorkloadOf("EDELETED") {
		return w.askLastProof(req.Args[2:])
	}
	if req.Append != nil {
		req.Append = w.Model.RegisterScripted(req.Append)
	}
	return req
}

// SubPrefix begins the word that stands in a script for the id of a subscription:
// "sub:2".
const SubPrefix = "sub:"

// resolveSubscription puts the real id into a scripted EACK or EUNSUB, or an id that
// nobody has when the client does not know the subscription.
func (c *Client) resolveSubscription(req *Request) {
	if req.Raw != nil || req.Bad || req.Workload == nil || req.Workload.Name != "EACK" && req.Workload.Name != "EUNSUB" {
		return
	}
	number, symbolic := strings.CutPrefix(string(req.Args[1]), SubPrefix)
	if !symbolic {
		return
	}
	req.Args = slices.Clone(req.Args)
	req.Args[1] = []byte(uuid.Max.String())
	n, _ := strconv.Atoi(number)
	if sub := c.subsByNumber[n]; sub != nil && sub.Known {
		req.Args[1] = []byte(sub.ID)
		if sub.Conn == c.Conn {
			req.AcksSub = sub
		}
	}
}

// IDIn parses a UUID in any form that generated requests use.
func IDIn(s string) (id uuid.UUID) {
	s = strings.ReplaceAll(strings.Trim(s, "{}"), "-", "")
	if b, err := hex.DecodeString(s); err == nil {
		copy(id[:], b)
	}
	return id
}
