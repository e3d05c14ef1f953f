// Package clientotel connects the Go client of SierraDB with OpenTelemetry. It imports only the API, so the program
// sets up an SDK. It is a module of its own, so that other programs do not depend on OpenTelemetry.
//
//	db, err := client.New(client.Options{Addr: addr, Strict: true, Tracing: clientotel.Tracing{}})
package clientotel

import (
	"context"
	"errors"
	"fmt"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"sierradb/client"
)

// Tracing writes the current span into the events of [client.Once], and runs each handler in a span named
// "process GROUP". That span is a child of the one in its event, however old the event is. The form is always W3C Trace
// Context, whatever propagator the program has.
type Tracing struct {
	Provider trace.TracerProvider // nil: the global one
}

var _ client.Tracing = Tracing{}

// Current returns the span of a context.
func (Tracing) Current(ctx context.Context) client.TraceContext {
	fields := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, fields)
	return client.TraceContext{Parent: fields["traceparent"], State: fields["tracestate"]}
}

// Start begins the span of a handler. An event without a valid span begins a trace, and does not join the one in which
// the worker was started.
func (t Tracing) Start(
	ctx context.Context, group string, job client.Job, parent client.TraceContext,
) (_ context.Context, end func(error)) {
	provider := t.Provider
	if provider == nil {
		provider = otel.GetTracerProvider()
	}
	ctx = trace.ContextWithSpanContext(ctx, trace.SpanContext{})
	fields := propagation.MapCarrier{"traceparent": parent.Parent, "tracestate": parent.State}
	ctx = propagation.TraceContext{}.Extract(ctx, fields)
	ctx, span := provider.Tracer("sierradb").Start(ctx, "process "+group,
		trace.WithSpanKind(trace.SpanKindConsumer),
		trace.WithAttributes(
			attribute.String("messaging.system", "sierradb"),
			attribute.String("messaging.operation.type", "process"),
			attribute.String("messaging.consumer.group.name", group),
			attribute.String("messaging.destination.name", job.Stream),
			attribute.String("messaging.message.id", job.ID.String()),
		))
	return ctx, func(err error) {
		if _, isLater := errors.AsType[*client.LaterError](err); err != nil && !isLater {
			span.SetStatus(codes.Error, fmt.Sprint(err)) // Error would panic on a nil pointer
		}
		span.End()
	}
}
