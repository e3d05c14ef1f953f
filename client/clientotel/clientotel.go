// Package clientotel connects the Go client of SierraDB with OpenTelemetry. It imports only the API, so the program
// sets up an SDK. It is a module of its own, so that other programs do not depend on OpenTelemetry.
//
//	db, err := client.New(client.Options{Addr: addr, Tracing: clientotel.Tracing{}})
package clientotel

import (
	"cmp"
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
// Context, whatever propagator the program has. Each append, load and decision gets a span, too.
type Tracing struct {
	Provider trace.TracerProvider // nil: the global one
}

var _ client.CallTracing = Tracing{}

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
	ctx = trace.ContextWithSpanContext(ctx, trace.SpanContext{})
	fields := propagation.MapCarrier{"traceparent": parent.Parent, "tracestate": parent.State}
	ctx = propagation.TraceContext{}.Extract(ctx, fields)
	ctx, span := t.tracer().Start(ctx, "process "+group,
		trace.WithSpanKind(trace.SpanKindConsumer),
		trace.WithLinks(trace.LinkFromContext(ctx)),
		trace.WithAttributes(
			attribute.String("messaging.system", "sierradb"),
			attribute.String("messaging.operation.name", "process"),
			attribute.String("messaging.operation.type", "process"),
			attribute.String("messaging.consumer.group.name", group),
			attribute.String("messaging.destination.name", job.Stream),
			attribute.String("messaging.message.id", job.ID.String()),
		))
	return ctx, func(err error) {
		if _, isLater := errors.AsType[*client.LaterError](err); isLater {
			err = nil
		}
		endSpan(span, err)
	}
}

// StartCall begins the span of an append, a load or a decision.
func (t Tracing) StartCall(ctx context.Context, call client.TracedCall) (end func(error)) {
	_, span := t.tracer().Start(ctx, call.Operation,
		trace.WithSpanKind(trace.SpanKindClient),
		trace.WithAttributes(
			attribute.String("db.system.name", "sierradb"),
			attribute.String("db.operation.name", call.Operation),
			attribute.String("server.address", call.Host),
			attribute.Int("server.port", call.Port),
			attribute.String("sierradb.target", call.Target),
		))
	return func(err error) {
		if code := codeOf(err); code != "" {
			span.SetAttributes(attribute.String("db.response.status_code", code))
		}
		endSpan(span, err)
	}
}

func (t Tracing) tracer() trace.Tracer {
	if t.Provider == nil {
		return otel.Tracer("sierradb")
	}
	return t.Provider.Tracer("sierradb")
}

func endSpan(span trace.Span, err error) {
	if err != nil {
		kind, text := fmt.Sprintf("%T", err), fmt.Sprint(err) // Error, and so RecordError, would panic on a nil pointer
		if wrapper, ok := err.(interface{ ErrorType() string }); ok {
			kind = wrapper.ErrorType()
		}
		span.SetStatus(codes.Error, text)
		span.SetAttributes(attribute.String("error.type", cmp.Or(codeOf(err), kind)))
		span.AddEvent("exception",
			trace.WithAttributes(attribute.String("exception.type", kind), attribute.String("exception.message", text)))
	}
	span.End()
}

func codeOf(err error) string {
	if e, _ := errors.AsType[*client.Error](err); e != nil {
		return e.Code
	}
	return ""
}
