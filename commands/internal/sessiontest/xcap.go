package sessiontest

import (
	"errors"

	"sierradb/commands"
	"sierradb/core/event"
	"sierradb/core/route"
)

// XCap appends an event to a stream unless that has max events. It reads again after a conflict.
type XCap struct {
	max       uint64
	Read      event.Query
	Write     event.Append
	appending bool
}

func WithXCap() *commands.Set {
	set := commands.Builtin()
	set.Add(commands.Module{
		Spec: commands.Spec{Name: "XCAP", Flags: commands.Read | commands.Write | commands.Sequential,
			Right: commands.NeedsLogin, Errors: commands.StoreErrors("FULL")},
		New: func() commands.Command { return new(XCap) },
	})
	return set
}

func (c *XCap) Parse(a *commands.Args) error {
	id := a.Str("stream id")
	*c = XCap{max: a.Uint("max")}
	c.Read.Kind, c.Read.Stream = event.LastVersion, event.StreamKey{Key: route.HomeOf(id), ID: id}
	return a.End()
}

func (c *XCap) Run(call *commands.Call) {
	c.appending = false
	call.Query(&c.Read)
}

func (c *XCap) Done(call *commands.Call) {
	switch {
	case c.appending && errors.Is(c.Write.Err, event.ErrWrongVersion):
		c.Run(call)
	case c.appending:
		if !call.Failed(c.Write.Err) {
			call.Uint(uint64(c.Write.Assigned[0].Version))
		}
	case call.Failed(c.Read.Err):
	case c.Read.Found && c.Read.Last+1 >= c.max:
		call.Fail(commands.Errorf("FULL", "the stream has %d events", c.Read.Last+1))
	default:
		ev := event.NewEvent{Stream: c.Read.Stream.ID, Name: "Taken", Expected: event.Expected{Kind: event.Empty}}
		if c.Read.Found {
			ev.Expected = event.At(event.Version(c.Read.Last))
		}
		c.appending, c.Write.Transaction = true, event.Transaction{Key: c.Read.Stream.Key, Events: []event.NewEvent{ev}}
		call.Append(&c.Write)
	}
}
