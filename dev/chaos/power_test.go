package main

import (
	"context"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/dev/chaos/internal/strace"
	"sierradb/internal/testkit/testenv"
	"sierradb/sim/linear"
)

func TestShapes(t *testing.T) {
	f := func(recordings, different int, args ...string) {
		t.Helper()
		o, err := parse(args, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		shapes, seen := o.shapes(7), make(map[shape]bool)
		for _, s := range shapes {
			seen[s] = true
		}
		if len(shapes) != recordings || len(seen) != different {
			t.Errorf("%q: %d recordings of %d shapes, want %d of %d", args, len(shapes), len(seen), recordings, different)
		}
	}
	f(2, 2, "--power-cuts", "2")
	f(12, 12, "--power-cuts", "24")
	f(6, 6, "--power-cuts", "24", "--nodes", "1")
	f(36, 24, "--power-cuts", "300") // each shape with slow syncs and with failing ones
}

// TestHistory_Until shows that an append has to survive only the power cuts that follow its answer.
func TestHistory_Until(t *testing.T) {
	h := newHistory(1)
	op := attempt(h.newAppend(uuid.Nil, []event.NewEvent{{Stream: "orders"}}))
	h.begin(op)
	op.Call, op.Return = 10, 20
	op.Outcome, op.Events = linear.Done, []linear.Event{{Name: op.append.Events[0].Name}}
	f := func(tick uint64, attempts int, lost bool) {
		t.Helper()
		r := &round{history: h.until(tick)}
		err := r.judgeAppends(make(contents, 1))
		if got := len(r.history.appends[0].Attempts); got != attempts || (err != nil) != lost {
			t.Errorf("at tick %d there are %d attempts, and an empty store gives %v", tick, got, err)
		}
	}
	f(9, 0, false)
	f(19, 1, false)
	f(20, 1, true)
}

func TestRecording_JudgeShown(t *testing.T) {
	id := uuid.New()
	pushed := linear.Event{ID: id.String(), Sequence: 1}
	rec := &recording{
		round: &round{history: newHistory(1), subscribers: []*subscriber{{seen: [][]linear.Event{{pushed}}}}},
		steps: []strace.Step{{}, {Call: &strace.Call{Line: 2}}}, shown: map[uuid.UUID]int{id: 1},
	}
	f := func(step int, want string, there ...linear.Event) {
		t.Helper()
		err := rec.judgeShown(contents{there}, step)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%v after step %d gives %v, want %q", there, step, err, want)
		}
	}
	f(0, "")
	f(1, "", pushed)
	f(1, "1 of 1 events that clients got are lost")
	f(1, "and it is", linear.Event{ID: pushed.ID, Sequence: 2})
}

func TestRecording_JudgeErased(t *testing.T) {
	rec := &recording{erased: map[string]*erasure{"a": {"e0.0", 10}, "b": {"e1.0", math.MaxUint64}}}
	final := contents{{{ID: "a", Name: "e0.0"}, {ID: "b", Name: erasedName}}}
	if err := rec.judgeErased(final, 9); err != nil || final[0][1].Name != "e1.0" {
		t.Errorf("before the answer: %v, with the events %v", err, final)
	}
	if err := rec.judgeErased(final, 10); err == nil {
		t.Error("an acknowledged erasure may be lost")
	}
}

func TestStraceFailure(t *testing.T) {
	if err := straceFailure("strace: ptrace(PTRACE_TRACEME, ...): Operation not permitted"); !errors.Is(err, errNoPtrace) {
		t.Errorf("a refusal gives %v", err)
	}
	if err := straceFailure("strace: invalid option"); errors.Is(err, errNoPtrace) {
		t.Errorf("another failure gives %v", err)
	}
}

func TestPowerCuts_WithoutStrace(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	var out strings.Builder
	code := run(t.Context(), []string{"--power-cuts", "1"}, &out, &out)
	if code != exitError || !strings.Contains(out.String(), "strace is not installed") {
		t.Errorf("exit status %d, %q", code, &out)
	}
}

func TestCheckMissing(t *testing.T) {
	f := func(cuts int, fails bool, missing ...string) {
		t.Helper()
		o := &options{powerCuts: cuts, out: io.Discard}
		if err := o.checkMissing(missing); (err != nil) != fails {
			t.Errorf("%d cuts without %q: %v", cuts, missing, err)
		}
	}
	f(thoroughCuts, false)
	f(thoroughCuts, true, onLoop)
	f(1, false, onLoop)
	f(1, true, eventsShown, onLoop)
}

func TestPowerCuts_Interrupted(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	var out strings.Builder
	code := run(ctx, []string{"--power-cuts", "20"}, &out, &out)
	if code != exitError || !strings.Contains(out.String(), "interrupted after 0 of 20 cuts") {
		t.Errorf("exit status %d, %q", code, &out)
	}
}

// TestPowerTotal_Add_Interrupted shows that the folder of an interrupted recording is either removed or named.
func TestPowerTotal_Add_Interrupted(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	f := func(kept bool, violations ...string) {
		t.Helper()
		var out strings.Builder
		rec := &recording{round: prepareRound(ctx, &options{out: &out}, 1, t.TempDir())}
		rec.violations = violations
		new(powerTotal).add(rec, shape{}, nil)
		_, err := os.Stat(rec.dir)
		if (err == nil) != kept || strings.Contains(out.String(), rec.dir) != kept {
			t.Errorf("violations %q: the folder gives %v, and the output is %q", violations, err, &out)
		}
	}
	f(false)
	f(true, "an event is lost")
}

func TestPowerCuts_ServerExits(t *testing.T) {
	if err := checkStrace(t.Context()); err != nil {
		testenv.Missing(t, "%v", err)
	}
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	server := filepath.Join(dir, "server")
	if err := os.WriteFile(server, []byte("#!/bin/sh\necho no such setting; exit 2\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	code := run(t.Context(), []string{"--power-cuts", "1", "--binary", server}, &out, &out)
	if strings.Contains(out.String(), "--power-cuts needs a") {
		testenv.Missing(t, "%v", &out)
	}
	for _, want := range []string{"a server exited while it started: no such setting", "files are kept in " + dir} {
		if code != exitError || !strings.Contains(out.String(), want) {
			t.Errorf("exit status %d, want %q in %q", code, want, &out)
		}
	}
}
