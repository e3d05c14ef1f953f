package server

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// TestSDK_Balances runs the example of a projection. The server is stopped,
// killed and started again, so is the projection; each event counts once.
func TestSDK_Balances(t *testing.T) {
	slowtest.Skip(t)
	s := e2e.Start(t, "", "--config", e2e.WriteConfig(t, e2e.SmallSegments))
	balances := e2e.Program(t, "sierradb/client/examples/balances")
	file := filepath.Join(t.TempDir(), "balances.json")
	follow := func() *e2e.Command { return e2e.Run(t, balances, "-address", s.Addr, "-file", file) }
	db, err := client.New(client.Options{Addr: s.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	want := make(map[string]int)
	put := func(n int) {
		t.Helper()
		for i := range n {
			stream := fmt.Sprint("account-", i%7)
			_, err := db.Append(t.Context(), client.NewEvent{
				Stream: stream, Name: "MoneyMoved", Payload: fmt.Appendf(nil, `{"amount":%d}`, i),
			})
			if err != nil {
				t.Fatal(err)
			}
			want[stream] += i
		}
	}
	caughtUp := func() {
		t.Helper()
		wanted, _ := json.Marshal(want)
		e2e.Eventually(t, "the table to be "+string(wanted), func() bool {
			data, err := os.ReadFile(file)
			var got struct {
				Balances json.RawMessage `json:"balances"`
			}
			return err == nil && json.Unmarshal(data, &got) == nil && bytes.Equal(got.Balances, wanted)
		})
	}
	restart := func() {
		t.Helper()
		s = e2e.LaunchAt(t, s.Addr, s.Dir, s.Args...)
		s.AwaitPing(t)
	}
	put(200)
	p := follow()
	caughtUp() // with what was there
	put(50)
	caughtUp() // with what came
	s.Stop(t)
	restart()
	put(50)
	caughtUp()
	s.Kill()
	restart()
	put(50)
	caughtUp()
	p.End(syscall.SIGKILL)
	put(100)
	p = follow()
	caughtUp()
	if code := p.End(os.Interrupt); code != 0 {
		t.Errorf("exit code %d after SIGINT", code)
	}
	if log := p.Stderr.String(); log != "" {
		t.Errorf("a projection that nothing interrupted says %q", log)
	}
}

// TestTail follows what is appended, through a restart of the server.
func TestTail(t *testing.T) {
	s := e2e.Start(t, "")
	c := e2e.Dial(t, s.Addr)
	c.Must(t, "EAPPEND", "user-1", "Created", "PAYLOAD", "first")
	tail := func(args ...string) *e2e.Command {
		return e2e.Run(t, e2e.Binary(t), append([]string{"tail", "--address", s.Addr}, args...)...)
	}
	if p := tail("--from", "start", "--count", "1", "user-1"); p.Code() != 0 ||
		!strings.Contains(p.Stdout.String(), " user-1 0 Created first [") {
		t.Errorf("exit code %d, stdout %q", p.Code(), p.Stdout.String())
	}
	p, all := tail("--from", "0", "user-1", "user-2"), tail("--all", "--json", "--from", "start")
	lines := func(p *e2e.Command, want ...string) {
		t.Helper()
		e2e.Eventually(t, fmt.Sprintf("%d lines of %s", len(want), p.Cmd), func() bool {
			return strings.Count(p.Stdout.String(), "\n") >= len(want)
		})
		got := strings.Split(p.Stdout.String(), "\n")
		for i := range want {
			if !strings.Contains(got[i], want[i]) {
				t.Errorf("line %d is %q, want %q", i, got[i], want[i])
			}
		}
		if len(got) != len(want)+1 {
			t.Errorf("got %q", got)
		}
	}
	lines(p, "user-1 0 Created first")
	c.Must(t, "EAPPEND", "user-1", "Renamed", "PAYLOAD", "second")
	lines(p, "user-1 0 Created first", "user-1 1 Renamed second")
	lines(all, `"payload":"first"`, `"payload":"second"`) // it has begun, too
	c.Close()
	s.Stop(t)
	s = e2e.LaunchAt(t, s.Addr, s.Dir, s.Args...)
	s.AwaitPing(t)
	e2e.Dial(t, s.Addr).Must(t, "EAPPEND", "user-2", "Created", "PAYLOAD", "third")
	lines(p, "user-1 0 Created first", "user-1 1 Renamed second", "user-2 0 Created third")
	lines(all, `"payload":"first"`, `"payload":"second"`, `"payload":"third"`)
	dec := json.NewDecoder(strings.NewReader(all.Stdout.String()))
	for i, payload := range []string{"first", "second", "third"} {
		var e map[string]any
		if err := dec.Decode(&e); err != nil || e["payload"] != payload || len(e) != 11 {
			t.Errorf("event %d: %v, %v", i, e, err)
		}
	}
	if log := p.Stderr.String(); !strings.Contains(log, "the node is closing; trying again") {
		t.Errorf("the user was told %q", log)
	}
	for _, sig := range []os.Signal{os.Interrupt, syscall.SIGTERM} {
		if code := p.End(sig); code != 0 {
			t.Errorf("exit code %d after %v", code, sig)
		}
		p = all
	}
}

// TestTail_PipeCloses: head(1) and its like end tail.
func TestTail_PipeCloses(t *testing.T) {
	s := e2e.Start(t, "")
	c := e2e.Dial(t, s.Addr)
	c.Must(t, "EAPPEND", "s", "N", "PAYLOAD", "one")
	cmd := exec.Command(e2e.Binary(t), "tail", "--address", s.Addr, "--from", "start", "s")
	var stderr e2e.LogBuffer
	cmd.Stderr = &stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Process.Kill() })
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	out.Close()
	c.Must(t, "EAPPEND", "s", "N", "PAYLOAD", "two")
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	select {
	case err := <-ended:
		var exit *exec.ExitError
		if err != nil && !errors.As(err, &exit) || err != nil || stderr.String() != "" {
			t.Errorf("%v, stderr %q", err, stderr.String())
		}
	case <-time.After(e2e.Patience):
		t.Fatal("tail did not notice that its output closed")
	}
}
