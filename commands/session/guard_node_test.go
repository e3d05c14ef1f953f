package session_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/client/clienttest"
	"sierradb/commands"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/route"
	"sierradb/core/status"
	"sierradb/internal/testkit/slowtest"
	"sierradb/node"
)

// careless is CARELESS <seed>: it makes a request whose fields are drawn without regard to each other.
type careless struct {
	r     *actor.Rand
	query event.Query
	write event.Append
}

func (c *careless) Parse(a *commands.Args) error {
	*c = careless{r: actor.NewRand(a.Uint("seed"))}
	return a.End()
}

func oneOf[T any](r *actor.Rand, values ...T) T { return values[r.Intn(len(values))] }

func (c *careless) Run(call *commands.Call) {
	r := c.r
	id := oneOf(r, "a", "a", "a", "b", "", strings.Repeat("x", 300))
	if r.Chance(1, 8) {
		c.write.Transaction = event.Transaction{Key: route.HomeOf(oneOf(r, id, "c")), Home: r.Chance(1, 2)}
		for range r.Intn(3) {
			c.write.Transaction.Events = append(c.write.Transaction.Events, event.NewEvent{
				Stream: id, Name: oneOf(r, "Made", "Made", ""), GivenID: r.Chance(1, 8), GivenTime: r.Chance(1, 4),
				Timestamp: oneOf[int64](r, -1, 7, math.MaxInt64), Expected: event.Expected{Kind: event.ExpectedKind(r.Intn(5))},
			})
		}
		call.Append(&c.write)
		return
	}
	number := func() uint64 { return oneOf[uint64](r, 0, 0, 1, event.NoVersion, math.MaxUint64) }
	partition := func() event.PartitionID {
		return oneOf(r, 0, route.PartitionOf(route.HomeOf(id), call.Partitions()), event.PartitionID(call.Partitions()))
	}
	position := func() event.Position {
		places := slices.Repeat([]event.Place{oneOf(r, event.Place{}, event.Place{Segment: 1, Offset: 7})}, r.Intn(6))
		return oneOf(r, event.Position{}, event.Position{
			Cluster: call.Info().Cluster, Places: places, Turn: event.BucketID(r.Intn(6)),
		})
	}
	q := &c.query
	q.Selection = event.Selection{
		Kind: oneOf(r, event.QueryKind(r.Intn(20)), event.QueryKind(r.Intn(20)), event.UseGroup), Partition: partition(),
		Stream: event.StreamKey{Key: route.HomeOf(id), ID: id}, Home: r.Chance(1, 2), Prefix: id, From: number(),
		To: number(), Limit: oneOf(r, -1, 0, 1, 1, 5, math.MaxInt), Reverse: r.Chance(1, 4),
	}
	q.Wait, q.Timeout = r.Chance(1, 5), actor.Millisecond
	given := func(usual bool) bool { return usual != r.Chance(1, 12) }
	if given(true) {
		q.Sink = c
	}
	if r.Chance(1, 6) {
		q.Filter = &event.Filter{Prefix: id}
	}
	if given(q.Kind == event.UseGroup) {
		var receipt event.Receipt
		receipt.Partition = partition()
		q.Group = &event.GroupRequest{
			Op: event.GroupOp(r.Intn(16)), Consumer: oneOf(r, "w", "w", ""), Bytes: oneOf(r, -1, 0, 1<<20),
			Group:    event.Group{Name: id, Timeout: oneOf(r, 0, 1, actor.Second), Tries: r.Intn(3)},
			Receipts: oneOf(r, nil, []event.Receipt{receipt}),
		}
	}
	if given(q.Kind == event.PullEvents || q.Group != nil) {
		q.Pull = &event.Pull{Latest: r.Chance(1, 4), Since: oneOf[int64](r, 0, 0, -1, 1)}
		q.Pull.At = position()
		for range r.Intn(3) {
			source := event.Source{Partition: partition(), Home: r.Chance(1, 2), Stream: oneOf(r, nil, &q.Stream)}
			q.Pull.Sources = append(q.Pull.Sources, source)
		}
	}
	if given(q.Kind == event.Delete) {
		q.Deletion = &event.Deletion{Kind: event.DeletionKind(r.Intn(11)), Number: number(), Position: position()}
	}
	requests := []event.StatusRequest{
		new(status.Survey), new(status.ClientsRequest), &status.ChangeRequest{Change: new(placement.Change)},
		new(status.ChangeRequest), (*status.Survey)(nil),
	}
	for _, request := range requests {
		if q.Status == nil && given(request.Fits(q.Kind)) {
			q.Status = request
		}
	}
	if given(q.Kind == event.Subscribe) {
		q.Subscription = new(event.Subscription)
	}
	call.Query(q)
}

func (c *careless) Event(*event.Event) bool { return c.r.Chance(3, 4) }

func (c *careless) Done(call *commands.Call) {
	if !call.Failed(c.query.Err) && !call.Failed(c.write.Err) {
		call.OK()
	}
}

// TestGuard_AnyRequestIsAnswered runs a real node, whose panic would end the test.
func TestGuard_AnyRequestIsAnswered(t *testing.T) {
	set := commands.Builtin()
	set.Add(commands.Module{Spec: commands.Spec{Name: "CARELESS"}, New: func() commands.Command { return new(careless) }})
	c := clienttest.NewWith(t, node.Options{Commands: set})
	done := 0
	for seed := range slowtest.Size(20_000, 2000) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		_, err := c.Do(ctx, "CARELESS", seed)
		cancel()
		if refusal := new(client.Error); err == nil {
			done++
		} else if !errors.As(err, &refusal) || strings.Contains(refusal.Text, "panicked") {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
	if done < 100 {
		t.Errorf("only %d requests succeeded", done)
	}
}

type broken struct{}

func (broken) Parse(*commands.Args) error { return nil }
func (broken) Run(*commands.Call)         { panic("out of order") }
func (broken) Done(*commands.Call)        {}

func TestGuard_PanicIsLoggedWithStack(t *testing.T) {
	var log bytes.Buffer
	t.Run("node", func(t *testing.T) { // it is closed before its log is read
		set := commands.Builtin()
		set.Add(commands.Module{Spec: commands.Spec{Name: "BROKEN"}, New: func() commands.Command { return broken{} }})
		c := clienttest.NewWith(t, node.Options{Commands: set, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		if _, err := c.Do(t.Context(), "BROKEN"); err == nil || !strings.Contains(err.Error(), "panicked: out of order") {
			t.Errorf("got %v, want the panic", err)
		}
		if _, _, err := c.StreamVersion(t.Context(), "a"); err != nil {
			t.Errorf("the node does not serve after the panic: %v", err)
		}
	})
	for _, want := range []string{`msg="a command module has failed" command=BROKEN`, "session_test.broken.Run"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, &log)
		}
	}
}
