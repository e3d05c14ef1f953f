package main

import (
	"io"
	"path/filepath"
	"testing"

	"sierradb/core/event"
	"sierradb/internal/testkit/slowtest"
	"sierradb/sim/linear"
)

// TestCluster_Isolate shows that real nodes have no way around the proxies.
func TestCluster_Isolate(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	o, err := parse([]string{"--faults", "isolate", "--set", "append.timeout_ms=1000"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	o.binary = filepath.Join(t.TempDir(), "sierradb")
	if err := o.build(t.Context()); err != nil {
		t.Fatal(err)
	}
	r, err := newRound(t.Context(), o, 1, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer r.cluster.close()
	if r.probe(t.Context(), r.history.start, 0, 0) == 0 {
		t.Fatal("the cluster took no append")
	}
	if _, err := faultNamed("isolate").strike(r, 0); err != nil {
		t.Fatal(err)
	}
	c := newClient(r, 0)
	defer c.disconnect()
	op := attempt(r.history.newAppend(r.keys[0], []event.NewEvent{c.event("orders", false)}))
	c.do(op)
	if op.Outcome == linear.Done {
		t.Errorf("a node that is cut off took an append: %s", op)
	}
}
