package tools

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/internal/health"
	"sierradb/internal/recovery/archive/archivetest"
	"sierradb/node"
)

// valueOf makes a reply of what a test writes in its place: maps as lists of names and values.
func valueOf(x any) client.Value {
	switch x := x.(type) {
	case nil:
		return client.Value{Kind: resp3.KindNull}
	case int:
		return client.Value{Kind: resp3.KindInt, Int: int64(x)}
	case string:
		return client.Value{Kind: resp3.KindSimple, Str: []byte(x)}
	case client.Value:
		return x
	}
	panic("no value")
}

func mapOf(pairs ...any) client.Value {
	v := client.Value{Kind: resp3.KindMap}
	for _, x := range pairs {
		v.Elems = append(v.Elems, valueOf(x))
	}
	return v
}

func listOf(elems ...client.Value) client.Value {
	return client.Value{Kind: resp3.KindArray, Elems: elems}
}

// TestStatus_Whole: status fails when clients would feel it, and understands nodes that say less.
func TestStatus_Whole(t *testing.T) {
	f := func(want bool, more ...any) {
		t.Helper()
		replica := mapOf(slices.Concat([]any{"state", "ok", "partitions_damaged", 0}, more)...)
		state := mapOf("nodes", listOf(mapOf("state", "up")), "buckets",
			listOf(bucketOf("state", "ok", "replicas", listOf(replica))))
		if got := health.IsWhole(state); got != want {
			t.Errorf("with %v all is well: %v, expected %v", more, got, want)
		}
	}
	f(true)
	f(true, "behind_ms", nil)
	f(true, "behind_ms", 9000, "appends_wait_ms", 4000, "reads_wait_ms", 4000)
	f(false, "behind_ms", 20000)
	f(false, "appends_wait_ms", 6000)
	f(false, "reads_wait_ms", 6000)
	for state, want := range map[string]bool{"filling": true, "standby": true, "leaving": true, "voteless": false} {
		replica := mapOf("state", state, "behind_ms", 20000)
		bucket := bucketOf("state", "ok", "replicas", listOf(replica))
		if got := health.IsWhole(mapOf("buckets", listOf(bucket))); got != want {
			t.Errorf("with a copy that is %s all is well: %v, expected %v", state, got, want)
		}
	}
	if health.IsWhole(mapOf("nodes", listOf(mapOf("state", "up", "reads_wait_ms", 6000)))) {
		t.Error("all is well, though clients wait at a node without copies")
	}
	for role, want := range map[string]bool{"drained": true, "draining": false} {
		if got := health.IsWhole(mapOf("nodes", listOf(mapOf("state", "lost", "role", role)))); got != want {
			t.Errorf("with a lost node that is %s all is well: %v, expected %v", role, got, want)
		}
	}
	for corruptRanges, want := range map[any]bool{nil: true, 0: true, 1: false} {
		if got := health.IsWhole(mapOf("nodes", listOf(mapOf("state", "up", "holes", corruptRanges)), "buckets",
			listOf())); got != want {
			t.Errorf("with %v holes all is well: %v, expected %v", corruptRanges, got, want)
		}
	}
}

func TestStatus_WaitsForMoves(t *testing.T) {
	if !health.IsRecent(mapOf("settled", 1)) {
		t.Error("it waits although nothing moves")
	}
	if health.IsRecent(mapOf("settled", 0)) {
		t.Error("it does not wait while copies move")
	}
}

func TestStatus_StalledWorkFailsOnlyWithoutWait(t *testing.T) {
	state := mapOf("settled", 1, "stalled", listOf(mapOf()))
	plain, _ := new(statusCall).judge(state, "")
	waiting, _ := (&statusCall{wait: statusMax}).judge(state, "")
	if plain != cmdline.ExitCorruption || waiting != cmdline.ExitOK {
		t.Errorf("the exit code is %d, and with --wait %d", plain, waiting)
	}
}

// deniedStore is an archive with the wrong keys.
type deniedStore struct{ archivetest.Memory }

func (*deniedStore) List(string) ([]string, error) { return nil, errors.New("access denied") }

func (s *deniedStore) Within(actor.Instant) node.ArchiveStore { return s }

func TestStatus_Archive(t *testing.T) {
	works := serving(t, node.Options{Archive: new(archivetest.Memory)})
	if got := runTool("status", works, "--wait", "1m"); !strings.Contains(got.stdout, "\narchive: ") {
		t.Errorf("%+v", got)
	}
	for runTool("status", works).code != cmdline.ExitOK { // --wait does not wait for the first point
		runtime.Gosched()
	}

	fails := serving(t, node.Options{Archive: new(deniedStore), ArchiveInterval: node.ArchiveIntervalMin})
	for !strings.Contains(runTool("status", fails, "--json").stdout, "access denied") {
		runtime.Gosched()
	}
	for want, args := range map[int][]string{cmdline.ExitOK: {"--wait", "1m"}, cmdline.ExitCorruption: nil} {
		got := runTool(append([]string{"status", fails}, args...)...)
		isExplained := strings.Contains(got.stdout, "has not waited for the archive")
		if got.code != want || !strings.Contains(got.stdout, "access denied") || isExplained != (want == cmdline.ExitOK) {
			t.Errorf("with %q: %+v", args, got)
		}
	}
}

// replies answers each command with the next value.
type replies []client.Value

func (r *replies) Do(context.Context, ...any) (client.Value, error) {
	next := (*r)[0]
	*r = (*r)[1:]
	return next, nil
}

func TestStatus_WaitsOnIfTheStateChangesDuringItsReport(t *testing.T) {
	for settled, want := range []int{cmdline.ExitCorruption, cmdline.ExitOK} {
		var out strings.Builder
		c := statusCall{serverCall: serverCall{toolCall: &toolCall{meter: new(meter)}}, wait: time.Minute, all: true}
		c.stdout = &cmdline.Output{To: &out}
		server := replies{mapOf("settled", 1), listOf(valueOf("a line")), mapOf("settled", settled), listOf(), mapOf()}
		code, err := c.askStatus(&server, "", false)
		if err != nil || code != want || (out.Len() > 0) != (want == cmdline.ExitOK) {
			t.Errorf("settled %d afterwards: exit code %d, %v, output %q", settled, code, err, out.String())
		}
	}
}

func TestStatus_IsNotHealthyIfTheStateChangesDuringItsOnlyReport(t *testing.T) {
	var out strings.Builder
	c := statusCall{serverCall: serverCall{toolCall: &toolCall{meter: new(meter)}}, wait: time.Minute, all: true}
	c.stdout = &cmdline.Output{To: &out}
	server := replies{mapOf("settled", 1), listOf(valueOf("a line")), mapOf("settled", 0), listOf(), mapOf(), mapOf()}
	if code, err := c.askStatus(&server, "", true); err != nil || code != cmdline.ExitCorruption {
		t.Errorf("exit code %d, %v, output %q", code, err, out.String())
	}
}

func TestStatus_FailsBesideAnotherWriterOfTheArchive(t *testing.T) {
	f := func(backup client.Value, want int) {
		t.Helper()
		var c statusCall
		if code, _ := c.judge(mapOf("backup", backup), ""); code != want {
			t.Errorf("with the archive %v, the exit code is %d, want %d", backup, code, want)
		}
	}
	f(mapOf("state", "ok"), cmdline.ExitOK)
	f(mapOf("state", "rival"), cmdline.ExitCorruption)
	f(mapOf("state", "ok", "error", "this store ships nothing"), cmdline.ExitCorruption)
}
