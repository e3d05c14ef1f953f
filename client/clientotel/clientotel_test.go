package clientotel_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"sierradb/client"
	"sierradb/client/clientotel"
)

func TestStart_ContinuesOnlyTheTraceOfItsEvent(t *testing.T) {
	provider := sdktrace.NewTracerProvider()
	tracing := clientotel.Tracing{Provider: provider}
	ofWorker, _ := provider.Tracer("test").Start(t.Context(), "main")
	f := func(parent client.TraceContext, result error, wantParent string, wantStatus codes.Code) {
		t.Helper()
		ctx, end := tracing.Start(ofWorker, "billing", client.Job{}, parent)
		end(result)
		span := trace.SpanFromContext(ctx).(sdktrace.ReadOnlySpan)
		if got := span.Parent().SpanID().String(); got != wantParent || span.Status().Code != wantStatus {
			t.Errorf("the span has the parent %s and the status %v", got, span.Status())
		}
		if span.Name() != "process billing" || span.SpanKind() != trace.SpanKindConsumer || span.EndTime().IsZero() {
			t.Errorf("the span is %q, of the kind %v, and has ended at %v", span.Name(), span.SpanKind(), span.EndTime())
		}
		ids := span.SpanContext()
		want := client.TraceContext{Parent: "00-" + ids.TraceID().String() + "-" + ids.SpanID().String() + "-01"}
		want.State = parent.State
		if got := tracing.Current(ctx); got != want {
			t.Errorf("Current = %+v, want %+v", got, want)
		}
	}
	root, id := strings.Repeat("0", 16), "b7ad6b7169203331"
	stored := client.TraceContext{Parent: "00-0af7651916cd43dd8448eb211c80319c-" + id + "-01", State: "k=v"}
	f(stored, nil, id, codes.Unset)
	f(client.TraceContext{}, errors.New("no such customer"), root, codes.Error)
	f(client.TraceContext{Parent: "invalid"}, client.Later(time.Now()), root, codes.Unset)

	if got := tracing.Current(t.Context()); got != (client.TraceContext{}) {
		t.Errorf("Current = %+v without a span", got)
	}
}

func TestFailedSpansHaveTheRequiredAttributes(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	tracing := clientotel.Tracing{Provider: sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))}
	ctx, end := tracing.Start(t.Context(), "billing", client.Job{}, client.TraceContext{})
	tracing.StartCall(ctx, client.TracedCall{Operation: "append", Host: "db1"})(client.ErrIDConflict)
	end(errors.New("no address"))
	for i, want := range []map[attribute.Key]string{
		{"db.system.name": "sierradb", "db.operation.name": "append", "server.address": "db1", "error.type": "IDCONFLICT"},
		{"messaging.system": "sierradb", "messaging.operation.name": "process", "error.type": "*errors.errorString"},
	} {
		have := attribute.NewSet(spans.Ended()[i].Attributes()...)
		for key, value := range want {
			if got, _ := have.Value(key); got.AsString() != value {
				t.Errorf("span %d has %s = %q, want %q", i, key, got.AsString(), value)
			}
		}
	}
}
