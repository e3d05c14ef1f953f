package client

import "context"

// A TraceContext names a span in the form of W3C Trace Context. Its zero value stands for no span.
type TraceContext struct {
	Parent string // traceparent
	State  string // tracestate
}

// Tracing connects a client with a tracer. The module sierradb/client/clientotel implements it for OpenTelemetry.
type Tracing interface {
	// Current returns the span of a context. [Once] writes it into the metadata of its events.
	Current(ctx context.Context) TraceContext
	// Start begins the span of a handler, and returns the context for that handler, which must derive from ctx. parent
	// is the span in which the job's event was appended. The worker calls end with the handler's result.
	Start(ctx context.Context, group string, job Job, parent TraceContext) (_ context.Context, end func(error))
}
