package main

import (
	"errors"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

// scriptedHarness returns a harness that answers each request with a result.
func scriptedHarness(t *testing.T, result string) *harness {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("the harness is a shell script")
	}
	script := `echo load append
while read -r request; do
	case $request in *'"close"'*) ;; *) echo ready && read -r _ && ` + result + ` ;; esac
	echo done
done`
	b := &bench{dir: t.TempDir()}
	t.Cleanup(func() { b.stopAll() })
	h, err := b.attachHarness(exec.Command("sh", "-c", script))
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func TestAssignment(t *testing.T) {
	h := scriptedHarness(t, "echo 30")
	if !slices.Equal(h.workloads, []string{"load", "append"}) {
		t.Errorf("workloads %q", h.workloads)
	}
	var steps []string
	step := func(name string) func() error {
		return func() error {
			steps = append(steps, name)
			return nil
		}
	}
	a := assignment{request: request{Calls: 10}, harnesses: []*harness{h, scriptedHarness(t, "echo 30")}, result: 3,
		whenReady: step("ready"), whenBegun: step("begun")}
	for range 2 {
		if got, err := a.measure(); err != nil || got.count != 20 {
			t.Fatalf("got %v, %v, want the calls of both harnesses", got, err)
		}
		if err := h.closeClients(); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"ready", "begun", "ready", "begun"}; !slices.Equal(steps, want) {
		t.Errorf("steps %q, want %q", steps, want)
	}
}

func TestAssignment_Fails(t *testing.T) {
	for result, want := range map[string]string{
		"echo 29":                    `printed "29", expected "30"`,
		"echo refused >&2 && exit 1": "messages are:\nrefused",
	} {
		a := assignment{request: request{Calls: 10}, harnesses: []*harness{scriptedHarness(t, result)}, result: 3}
		if _, err := a.measure(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", result, err, want)
		}
	}
}

func TestSizedByTime(t *testing.T) {
	b := &bench{options: options{seconds: 0.12}}
	one := func(warm, perCall time.Duration, unit int, want ...int) {
		t.Helper()
		var asked []int
		measure, err := b.sizedByTime(warm, unit, func(calls int) (*sample, error) {
			asked = append(asked, calls)
			return &sample{elapsed: time.Duration(calls) * perCall}, nil
		})
		if err == nil {
			_, err = measure()
		}
		if err != nil || !slices.Equal(asked, want) {
			t.Errorf("calls of %s: got %v, %v, want %v", perCall, asked, err, want)
		}
	}
	one(time.Nanosecond, 100*time.Microsecond, 1, 1, 1, 16, 256, 1200, 1200)
	one(300*time.Millisecond, time.Millisecond, 64, 64, 64, 128, 128, 128)
	one(time.Nanosecond, time.Second, 10, 10, 10, 10)
	one(0, time.Millisecond, 4, 4)

	failure := errors.New("wrong result")
	if _, err := b.sizedByTime(time.Second, 1, func(int) (*sample, error) { return nil, failure }); err != failure {
		t.Errorf("got %v, want the failure of the warm-up", err)
	}
}
