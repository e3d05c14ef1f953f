package client

import (
	"context"
	"net"
	"strconv"
)

// A TraceContext names a span in the form of W3C Trace Context. Its zero value stands for no span.
type TraceContext struct {
	Parent string // traceparent
	State  string // tracestate
}

// Tracing connects a client with a tracer. The module sierradb/client/clientotel implements it for OpenTelemetry.
//
// An error of the program reaches it wrapped in one whose text quotes no data, unless [Options.LogErrorTexts] is set.
// That wrapper has a method ErrorType, which returns the name of the original type.
type Tracing interface {
	// Current returns the span of a context. [Once] writes it into the metadata of its events.
	Current(ctx context.Context) TraceContext
	// Start begins the span of a handler, and returns the context for that handler, which must derive from ctx. parent
	// is the span in which the job's event was appended. The worker calls end with the handler's result.
	Start(ctx context.Context, group string, job Job, parent TraceContext) (_ context.Context, end func(error))
}

// CallTracing is a [Tracing] that also gives appends, loads and decisions a span.
type CallTracing interface {
	Tracing
	// StartCall begins the span of a call, which includes all its tries. The client calls end with the result. The span
	// never becomes the current one, so it changes no event.
	StartCall(ctx context.Context, call TracedCall) (end func(error))
}

// A TracedCall describes a call for its span.
type TracedCall struct {
	Operation string // "append", "load" or "decide"
	Target    string // the stream, that of the first event, or the key of a decision by a query
	Host      string // of the client's first address, as is Port
	Port      int
}

// inCallKey marks the context of a call that has a span, so that its parts get none.
type inCallKey struct{}

// A callSpan is nil if the call has no span.
type callSpan func(error)

// end is deferred with the address of the call's error.
func (s callSpan) end(err *error) {
	if s != nil {
		s(*err)
	}
}

func (c *Client) startCall(ctx context.Context, operation, target string) (context.Context, callSpan) {
	tracing, ok := c.o.Tracing.(CallTracing)
	if !ok || ctx.Value(inCallKey{}) != nil {
		return ctx, nil
	}
	host, port, _ := net.SplitHostPort(c.nodes.addrs[0]) // New has checked it
	call := TracedCall{Operation: operation, Target: target, Host: host}
	call.Port, _ = strconv.Atoi(port)
	end := tracing.StartCall(ctx, call)
	return context.WithValue(ctx, inCallKey{}, true), func(err error) { end(c.errorForSpan(err)) }
}

func firstStreamOf(events []NewEvent) string {
	if len(events) == 0 {
		return ""
	}
	return events[0].Stream
}
