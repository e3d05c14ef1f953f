package world

import (
	"sierradb/commands"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// Workload is what the simulator knows of one command: how to ask and how to
// judge the answer. Each command module has one; a test compares the lists.
type Workload struct {
	Name     string // the command's
	Weight   int    // how often it is drawn, against the others
	Optional bool   // some seeds leave it out
	Deletes  bool   // only runs with deletions have it
	Tags     bool   // only runs with tags have it

	// Gen makes a well-formed request; nil when the state of the run allows none.
	Gen func(g *Gen) *Request
	// Bad makes a request that every node must refuse as malformed.
	Bad func(g *Gen) [][]byte
	// Read notes in a request of a script what its words ask for, as Gen does in its own, so
	// that the reply can be checked. The error says why the request is not well-formed. nil:
	// the words need no understanding.
	Read func(req *Request, k *plan.Knobs) error
	// Check judges a successful reply to a well-formed request. All checks of one command's replies belong here. Error
	// replies go to [ErrorChecker].
	Check func(w *World, req *Request) *model.Violation
	// Sent is called when the request goes out; nil for most.
	Sent func(cn *Conn, req *Request)
	// Fails says whether the request is well-formed and yet always refused.
	Fails func(req *Request) bool
}

// Traffic is what the clients of a run send. Package workload provides it.
type Traffic struct {
	// Workloads has one for each command. The order is part of what a seed means.
	Workloads []*Workload
	// AfterMulti has the workloads of requests that follow MULTI, which only a script names.
	AfterMulti []*Workload
	// InDialogues has the workloads that only dialogues send.
	InDialogues []*Workload

	// Request draws the next request of a client.
	Request func(*Gen) *Request
	// BesideEvents draws a request for a connection that receives events in RESP2.
	BesideEvents func(*Gen) *Request
	// Dialogue starts a series of requests that depend on each other.
	Dialogue func(*Gen) Dialogue
	// FirstSubscriptions draws the words of the subscriptions with which a client begins.
	FirstSubscriptions func(*Gen) [][][]byte
}

// Shares tells package plan how often each workload is drawn.
func (t *Traffic) Shares() (all []plan.Share) {
	for _, wl := range t.Workloads {
		all = append(all, plan.Share{
			Command: wl.Name, Weight: wl.Weight, Optional: wl.Optional, Deletes: wl.Deletes, Tags: wl.Tags,
		})
	}
	return all
}

// Find returns the workload with a name, or nil.
func (t *Traffic) Find(name string) *Workload {
	for _, list := range [][]*Workload{t.Workloads, t.AfterMulti, t.InDialogues} {
		for _, wl := range list {
			if wl.Name == name {
				return wl
			}
		}
	}
	return nil
}

// WorkloadOf returns the workload of a command.
func (w *World) WorkloadOf(name string) *Workload {
	wl := w.Traffic.Find(name)
	if wl == nil {
		panic("sim: no workload of " + name)
	}
	return wl
}

// WorkloadOf returns the workload of a command.
func (g *Gen) WorkloadOf(name string) *Workload { return g.World.WorkloadOf(name) }

// OutcomeOf is what the table of codes says about an error.
func OutcomeOf(code string) commands.Outcome {
	for _, c := range commands.Codes {
		if string(c.Code) == code {
			return c.Outcome
		}
	}
	return ""
}

// NewRead makes a read.
func (g *Gen) NewRead(name string, selection event.Selection, args ...[]byte) *Request {
	wl := g.WorkloadOf(name)
	if wl.Read == nil {
		panic("sim: the workload of " + name +
			" needs a Read, which finds the same selection in the words of a script; see readStream")
	}
	return &Request{Workload: wl, Selection: selection, Args: args}
}

// Argv makes arguments of strings.
func Argv(words ...string) [][]byte {
	var out [][]byte
	for _, s := range words {
		out = append(out, []byte(s))
	}
	return out
}
