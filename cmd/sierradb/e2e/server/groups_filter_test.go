package server

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// TestGroups_GainANameWithKills: workers run on three nodes, one of which is killed just before the group gains an
// event name, and another just after that.
func TestGroups_GainANameWithKills(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	c := e2e.NewCluster(t)
	for i := range c.Nodes {
		c.Launch(t, i, filepath.Join(t.TempDir(), "data"))
	}
	c.AwaitWell(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	addresses := []string{c.Nodes[0].Addr, c.Nodes[1].Addr, c.Nodes[2].Addr}
	clientOf := func(node int) *client.Client {
		db, err := client.New(client.Options{
			Addr:   strings.Join(append(addresses[node:], addresses[:node]...), ","),
			Retry:  client.Retry{For: e2e.Patience},
			Logger: slog.New(slog.DiscardHandler),
		})
		must(err)
		t.Cleanup(func() { db.Close() })
		return db
	}
	db := clientOf(2)
	must(db.CreateGroup(t.Context(), client.Group{
		Name: "g", From: client.Beginning, Prefix: "order-", Events: []string{"Paid"}, Timeout: time.Second, Tries: 1000,
	}))

	ctx, stop := context.WithCancel(t.Context())
	var workers sync.WaitGroup
	defer workers.Wait()
	defer stop()
	var handled sync.Map // by event id
	for node := range c.Nodes {
		db := clientOf(node)
		workers.Go(func() {
			err := db.Work(ctx, client.Worker{Group: "g", Handle: func(_ context.Context, j client.Job) error {
				if j.Name == "Sent" {
					t.Errorf("the group delivers %s@%d, whose name it has never had", j.Stream, j.Version)
				}
				handled.Store(j.ID, true)
				return nil
			}})
			if ctx.Err() == nil {
				t.Errorf("the worker of node %d ends with %v", node, err)
			}
		})
	}

	var wanted []uuid.UUID
	produce := func(names ...string) {
		for i := range 24 {
			var events []client.NewEvent
			for _, name := range append(names, "Sent", "Sent", "Sent") {
				events = append(events, client.NewEvent{ID: uuid.New(), Stream: fmt.Sprint("order-", i), Name: name})
			}
			_, _, err := db.Commit(t.Context(), events...)
			must(err)
			for _, e := range events[:len(names)] {
				wanted = append(wanted, e.ID)
			}
		}
	}
	kill := func(node int) {
		c.Nodes[node].Signal(syscall.SIGKILL)
		c.Nodes[node].ExitCode(t)
	}
	produce("Paid")
	kill(0)
	produce("Paid")
	c.LaunchBy(t, nil, 0, addresses[0], c.Nodes[0].Dir)
	c.AwaitWell(t)
	produce("Paid")
	both := client.QueryItem{Names: []string{"Paid", "PaidV2"}}
	must(db.UpdateGroupFilter(t.Context(), "g", client.Query{Items: []client.QueryItem{both}}))
	kill(1)
	produce("PaidV2", "Paid")
	produce("PaidV2")
	e2e.Eventually(t, "the group has no lag", func() bool {
		state, err := db.GroupState(t.Context(), "g")
		return err == nil && state.Lag == 0
	})
	for i, id := range wanted {
		if _, ok := handled.Load(id); !ok {
			t.Errorf("event %d of %d was skipped", i, len(wanted))
		}
	}
}
