// Command saga runs the package client/examples/saga. The programs of all four languages take the same arguments, and
// can share a store.
//
//	saga pay REQUEST_UUID CENTS    request one payment
//	saga work [GROUP...]           work on charge, expire and refund, or on the named groups, until it is killed
//
// SIERRADB has the addresses of the nodes, and BANK the base URL of the bank. A payment expires after EXPIRE_MS,
// 600000, and a lease after LEASE_MS, 30000. With SPANS=1, each finished span is printed as a line of JSON.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"
	"go.opentelemetry.io/otel"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"sierradb/client"
	"sierradb/client/clientotel"
	"sierradb/client/examples/saga"
)

var errUsage = errors.New("usage: saga pay REQUEST_UUID CENTS, or with BANK set: saga work [charge|expire|refund]")

func main() {
	log.SetFlags(0)
	if err := run(context.Background(), os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, args []string) error {
	if os.Getenv("SPANS") == "1" {
		otel.SetTracerProvider(sdktrace.NewTracerProvider(sdktrace.WithSyncer(spanPrinter{})))
	}
	addr := cmp.Or(os.Getenv("SIERRADB"), "localhost:9090")
	db, err := client.New(client.Options{Addr: addr, CorrelationTag: true, Tracing: clientotel.Tracing{}})
	if err != nil {
		return err
	}
	defer db.Close()
	switch {
	case len(args) == 3 && args[0] == "pay":
		return pay(ctx, db, args[1], args[2])
	case len(args) > 0 && args[0] == "work" && os.Getenv("BANK") != "":
		return work(ctx, db, args[1:])
	}
	return errUsage
}

func pay(ctx context.Context, db *client.Client, requestText, centsText string) error {
	request, badRequest := uuid.Parse(requestText)
	cents, badCents := strconv.Atoi(centsText)
	if badRequest != nil || badCents != nil || cents < 0 {
		return errUsage
	}
	if err := awaitCluster(ctx, db); err != nil {
		return err
	}
	ctx, span := otel.Tracer("saga").Start(ctx, "pay")
	defer span.End()
	return saga.Pay(ctx, db, request, cents)
}

// work returns the first error of a worker.
func work(ctx context.Context, db *client.Client, groups []string) error {
	handlers := saga.Handlers(db, httpBank(os.Getenv("BANK")))
	if len(groups) == 0 {
		groups = slices.Collect(maps.Keys(handlers))
	}
	if slices.ContainsFunc(groups, func(group string) bool { return handlers[group] == nil }) {
		return errUsage
	}
	after, badAfter := millisecondsIn("EXPIRE_MS", "600000")
	timeout, badTimeout := millisecondsIn("LEASE_MS", "30000")
	if err := errors.Join(badAfter, badTimeout); err != nil {
		return err
	}
	if err := awaitCluster(ctx, db); err != nil {
		return err
	}
	for _, g := range saga.Groups(after, timeout) {
		if err := db.CreateGroup(ctx, g); err != nil {
			return err
		}
	}
	ended := make(chan error, len(groups))
	for _, group := range groups {
		go func() { ended <- db.Work(ctx, client.Worker{Group: group, Handle: handlers[group]}) }()
	}
	return <-ended
}

func millisecondsIn(variable, byDefault string) (time.Duration, error) {
	n, err := strconv.Atoi(cmp.Or(os.Getenv(variable), byDefault))
	if err != nil || n < 1 {
		return 0, fmt.Errorf("%s must be a positive number of milliseconds", variable)
	}
	return time.Duration(n) * time.Millisecond, nil
}

func awaitCluster(ctx context.Context, db *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return db.WaitForCluster(ctx)
}

// A spanPrinter writes each span to the standard output.
type spanPrinter struct{}

func (spanPrinter) Shutdown(context.Context) error { return nil }

func (spanPrinter) ExportSpans(_ context.Context, spans []sdktrace.ReadOnlySpan) error {
	for _, span := range spans {
		if span.SpanKind() == trace.SpanKindClient { // only the steps of the saga are printed
			continue
		}
		ids, parent := span.SpanContext(), ""
		if span.Parent().IsValid() {
			parent = span.Parent().SpanID().String()
		}
		line := map[string]any{"trace": ids.TraceID(), "span": ids.SpanID(), "parent": parent, "name": span.Name()}
		if err := json.NewEncoder(os.Stdout).Encode(line); err != nil {
			return err
		}
	}
	return nil
}
