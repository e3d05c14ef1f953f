// Package sessiontest runs a session over a store in memory, for the tests of the commands and of the session.
package sessiontest

import (
	"fmt"
	"strings"
	"testing"

	"sierradb/commands"
	"sierradb/commands/resp3"
	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/internal/base/lending"
)

// Harness runs one session over a Store, as a runner would.
type Harness struct {
	T       testing.TB
	session actor.Actor
	Store   *Store
	Env     actor.Env

	Out      []byte // what the client got
	Consumed int
	Stuck    bool // the client reads nothing: output stays in the runner
	Closed   bool // the session hung up
	Aborted  bool
	Timers   []actor.Timer   // with After counted from 0, but for that of idleAt
	IdleAt   actor.Instant   // when the session looks whether it is idle
	Loans    []*lending.Loan // that the session asks for

	idleToken   uint64
	Withdrawals int // of loans
	Faults      []*fact.ModuleFault
}

// faultHooks collects the faults of modules.
type faultHooks struct {
	actor.NoHooks
	faults *[]*fact.ModuleFault
}

func (h faultHooks) Observe(observed any) {
	if f, is := observed.(*fact.ModuleFault); is {
		*h.faults = append(*h.faults, f)
	}
}

// New starts a session that uses the store. idleToken is that of the timer by which the session looks whether it is
// idle.
func New(t testing.TB, session actor.Actor, store *Store, idleToken uint64) *Harness {
	h := &Harness{T: t, Store: store, session: session, idleToken: idleToken}
	h.Env = actor.Env{
		Self:  actor.ID{Role: actor.Session, N: 7},
		Wall:  1760745600000,
		Rand:  actor.NewRand(1),
		Hooks: faultHooks{faults: &h.Faults},
	}
	h.Step(actor.Event{Kind: actor.Start})
	return h
}

// Step gives the session an event and takes its effects.
func (h *Harness) Step(ev actor.Event) {
	h.T.Helper()
	h.session.Step(&h.Env, &ev)
	h.session.Flush(&h.Env)
	out := h.Env.Out
	sent := len(out.Output)
	if h.Closed && sent > 0 {
		h.T.Errorf("output after the hang-up: %q", out.Output)
	}
	h.Out = append(h.Out, out.Output...)
	h.Consumed += out.Consumed
	h.Closed = h.Closed || out.Hangup
	h.Aborted = h.Aborted || out.Abort
	for _, timer := range out.Timers {
		if timer.Token == h.idleToken {
			h.IdleAt = timer.After + h.Env.Now
			continue
		}
		timer.After += h.Env.Now
		h.Timers = append(h.Timers, timer)
	}
	for _, tell := range out.Tells {
		if loan, ok := tell.Ev.Body.(*lending.Loan); ok {
			h.Loans = append(h.Loans, loan)
		}
		if tell.Ev.Kind == lending.LoanWithdrawal {
			h.Withdrawals++
		}
	}
	h.Env.Out.Reset()
	if sent > 0 && !h.Stuck {
		h.Step(actor.Event{Kind: actor.Sent, Token: uint64(sent)})
	}
	if !h.Store.HoldsCredits {
		h.ReturnCredits()
	}
}

// ReturnCredits gives the session the credits that the store owes it.
func (h *Harness) ReturnCredits() {
	h.T.Helper()
	for _, tell := range h.Store.TakeCredits() {
		h.Step(tell.Ev)
	}
}

// Input sends bytes.
func (h *Harness) Input(p string) {
	h.T.Helper()
	h.Step(actor.Event{Kind: actor.Input, Body: []byte(p)})
}

// Answer delivers the i-th pending answer of the store.
func (h *Harness) Answer(i int) {
	h.T.Helper()
	ev := h.Store.Pending[i]
	h.Store.Pending = append(h.Store.Pending[:i:i], h.Store.Pending[i+1:]...)
	h.Step(ev)
}

// Settle delivers all pending answers, oldest first.
func (h *Harness) Settle() {
	h.T.Helper()
	for len(h.Store.Pending) > 0 {
		h.Answer(0)
	}
}

// Take returns what the client got since the last call.
func (h *Harness) Take() string {
	out := string(h.Out)
	h.Out = nil
	return out
}

// Do sends one command and returns its reply.
func (h *Harness) Do(words ...string) string {
	h.T.Helper()
	h.Input(OnWire(words...))
	h.Settle()
	return h.Take()
}

// Elsewhere sends one command on another connection to the same store, which connect opens, and returns its reply. Then
// this connection gets what it has subscribed to.
func (h *Harness) Elsewhere(connect func() *Harness, words ...string) string {
	h.T.Helper()
	follows := h.Store.Follows
	h.Store.Follows = nil
	reply := connect().Do(words...)
	h.Store.Follows = follows
	h.Step(actor.Event{Kind: Commit})
	return reply
}

// Frames cuts what the client got since the last call into replies.
func (h *Harness) Frames() []string {
	h.T.Helper()
	var list []string
	for p := h.Take(); p != ""; {
		_, n, err := resp3.Parse([]byte(p))
		if err != nil {
			h.T.Fatalf("reply is no frame: %v: %q", err, p)
		}
		list = append(list, p[:n])
		p = p[n:]
	}
	return list
}

// OneReply says what is wrong with output that should be one reply, and pushes
// before and after it.
func OneReply(out string) error {
	replies := 0
	for p := []byte(out); len(p) > 0; {
		v, n, err := resp3.Parse(p)
		if err != nil || n == 0 {
			return fmt.Errorf("%q is not made of frames: %w", out, err)
		}
		if !IsPush(v) {
			replies++
		}
		p = p[n:]
	}
	if replies != 1 {
		return fmt.Errorf("%q holds %d replies", out, replies)
	}
	return nil
}

// IsPush says whether a frame is a push, in the form of either protocol.
func IsPush(v resp3.Value) bool {
	if v.Kind == resp3.KindPush {
		return true
	}
	if v.Kind != resp3.KindArray || len(v.Elems) < 3 || v.Elems[0].Kind != resp3.KindSimple {
		return false
	}
	kind := v.Elems[0].Text()
	return kind == "message" || kind == "subscribe" || kind == "closed"
}

// OnWire is a command on the wire.
func OnWire(words ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(words))
	for _, w := range words {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(w), w)
	}
	return b.String()
}

// Lines is a pipeline of commands, one a line, words between blanks.
func Lines(text string) string {
	var b strings.Builder
	for _, line := range strings.Split(strings.TrimSpace(text), "\n") {
		b.WriteString(OnWire(strings.Fields(line)...))
	}
	return b.String()
}

// Scripted returns a module without arguments that any user may run. Its Run and Done are the given functions.
func Scripted(name string, flags commands.Flags, run, done func(*commands.Call)) commands.Module {
	return commands.Module{
		Spec: commands.Spec{Name: name, Flags: flags, Right: commands.NeedsLogin},
		New:  func() commands.Command { return &script{run, done} },
	}
}

type script struct{ run, done func(*commands.Call) }

func (c *script) Parse(a *commands.Args) error { return a.End() }
func (c *script) Run(call *commands.Call)      { c.run(call) }
func (c *script) Done(call *commands.Call)     { c.done(call) }

// Discard is a sink that takes all events.
type Discard struct{}

func (Discard) Event(*event.Event) bool { return true }

// UsersOf makes users whose password is pw.
func UsersOf(t testing.TB, text string) access.Policy {
	t.Helper()
	users, err := access.Parse(strings.ReplaceAll(text, "#", access.HashOf("pw").String()) + "\n")
	if err != nil {
		t.Fatal(err)
	}
	return access.Policy{Users: users}
}

// WantBegin sends a command, and demands how its reply begins.
func (h *Harness) WantBegin(line, want string) {
	h.T.Helper()
	if got := h.Do(strings.Fields(line)...); !strings.HasPrefix(got, want) {
		h.T.Errorf("%.50s: %q, want %q", line, got, want)
	}
}

// Lend answers the last request for a loan.
func (h *Harness) Lend(n int64, recalled bool) {
	loan := h.Loans[len(h.Loans)-1]
	loan.Granted, loan.Recalled = n, recalled
	h.Step(actor.Event{Kind: lending.LoanReply, Body: loan})
}

// WithPolicy returns the options of a session whose node has an access policy.
func WithPolicy(p access.Policy) commands.Options {
	o := commands.Options{Policy: new(access.Current)}
	o.Policy.Set(p)
	return o
}
