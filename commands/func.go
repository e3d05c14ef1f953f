package commands

import (
	"errors"
	"math"

	"sierradb/core/event"
	"sierradb/internal/base/guard"
)

// Func returns a [Sequential] module that is written as one function. parse reads the arguments, and returns that
// function, which runs only if all arguments are valid. The function builds its reply, or returns an error that
// replaces the reply.
func Func(spec Spec, parse func(*Args) func(*Steps) error) Module {
	spec.Flags |= Sequential
	return Module{Spec: spec, New: func() Command { return &funcCommand{parse: parse} }}
}

// Steps is a [Call] whose requests return their results. The node does other work meanwhile. If the command ends
// during a request, as it does with its connection, the request does not return, and only deferred calls still run.
type Steps struct {
	*Call
	failure     error // of the last request that has failed
	hasAppended bool
	read        keysRead
}

// Append appends a transaction, and returns the id, version and timestamp of each event. Without a Key, the
// transaction gets the default partition key of its streams. The command then fails with [InvalidArg] if they don't
// share one, or if it has read one of them under another key.
func (s *Steps) Append(t event.Transaction) ([]event.Assigned, error) {
	s.state.Keyless = s.deriveKey(&t)
	if s.read.strands(&t) {
		s.Env().Hooks.Observe(&guard.Warning{Caller: s.spec().Name, Cause: guard.StrandsStream})
	}
	a := &event.Append{Transaction: t}
	s.Call.Append(a)
	s.wait(&a.Err)
	s.hasAppended = s.hasAppended || a.Err == nil
	return a.Assigned, a.Err
}

// Query runs a query, and returns its Err. each, if not nil, becomes its Sink: it gets the events until it returns
// false. It gets copies, which it may keep.
func (s *Steps) Query(q *event.Query, each func(*event.Event) bool) error {
	if each != nil {
		q.Sink = sinkFunc(each)
	}
	if own := q.Sink; own != nil {
		_, onlyEncodes := own.(*Page)
		q.Sink = sinkFunc(func(ev *event.Event) bool {
			s.noteEvent(ev)
			if !onlyEncodes {
				ev = new(ev.Clone())
			}
			return own.Event(ev)
		})
		defer func() { q.Sink = own }()
	}
	s.Call.Query(q)
	s.wait(&q.Err)
	s.read.noteQuery(q)
	return q.Err
}

// Fold passes the events of a stream to each, from the version stream.From to the end, and returns what an append has
// to expect. It advances stream.From, so that another call passes only newer events. If any of the events is trimmed or
// erased, Fold still passes on all that it finds, but fails with [NotFound].
func (s *Steps) Fold(stream *event.Selection, each func(*event.Event)) (event.Expected, error) {
	q := &event.Query{More: true}
	isWhole := true
	for q.More {
		q.Selection = event.Selection{
			Kind: event.ScanStream, Stream: stream.Stream, Home: stream.Home, From: stream.From, To: event.NoVersion,
			Limit: math.MaxInt,
		}
		err := s.Query(q, func(ev *event.Event) bool {
			isWhole = isWhole && ev.Fate == event.Kept && uint64(ev.Version) == stream.From
			stream.From = uint64(ev.Version) + 1
			if each != nil {
				each(ev)
			}
			return true
		})
		if err != nil {
			return event.Expected{}, err
		}
	}
	switch {
	case !isWhole || q.First > stream.From:
		return event.Expected{}, Errorf(NotFound, "events of stream %q are deleted, so its state is unknown", q.Stream.ID)
	case stream.From == 0:
		return event.Expected{Kind: event.Empty}, nil
	}
	return event.At(event.Version(stream.From - 1)), nil
}

// wait returns when the request is complete.
func (s *Steps) wait(err *error) {
	if why := s.session.Await(); why != nil {
		*err = why
		return
	}
	if *err != nil {
		s.failure = *err
	}
}

// end takes what the function has returned. Clients retry by the code of an error, so the code must be true.
func (s *Steps) end(err error) {
	switch {
	case err == nil || s.session.HasFault():
	case s.hasAppended:
		s.session.Misuse("failed after its append: %v", err)
	case Coded(err).Code == DBOpFailed && !errors.Is(err, s.failure):
		s.session.Misuse("failed: %v", err)
	default:
		s.Fail(err)
	}
}

type sinkFunc func(*event.Event) bool

func (f sinkFunc) Event(ev *event.Event) bool { return f(ev) }

// funcCommand runs the function of a [Func] as a task of its call.
type funcCommand struct {
	parse func(*Args) func(*Steps) error
	run   func(*Steps) error
}

func (f *funcCommand) Parse(a *Args) error {
	f.run = f.parse(a)
	return a.End()
}

func (f *funcCommand) Run(c *Call) {
	run := f.run
	f.run = nil // it refers to the client's input
	c.session.Go(func() {
		steps := &Steps{Call: c}
		steps.end(run(steps))
	})
}

func (f *funcCommand) Done(c *Call) { c.session.Resume() }

// immediate is like [Func] for a built-in command that asks nothing of the store, and so needs no task.
func immediate(parse func(*Args) func(*Call)) func() Command {
	return func() Command { return &immediateCommand{parse: parse} }
}

type immediateCommand struct {
	parse func(*Args) func(*Call)
	reply func(*Call)
}

func (f *immediateCommand) Parse(a *Args) error {
	f.reply = f.parse(a)
	return a.End()
}

func (f *immediateCommand) Run(c *Call) {
	f.reply(c)
	f.reply = nil // it refers to the client's input
}

func (*immediateCommand) Done(*Call) {}
