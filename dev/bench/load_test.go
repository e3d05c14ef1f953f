package main

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"sierradb/commands/resp3"
	"sierradb/internal/testkit/servertest"
)

// standIn returns a server for an address at which this process listens.
func standIn(addr string) []*server {
	return []*server{{addr: addr, Process: &servertest.Process{Cmd: &exec.Cmd{Process: &os.Process{Pid: ownPID}}}}}
}

func testScripts(conn int) script { return newAppends(1, conn, payloadBytes) }

func testLoad(addr string) *load {
	few := shape{3, 4, payloadBytes}
	return &load{nodes: standIn(addr), shape: few, window: 10 * time.Millisecond, script: testScripts}
}

func TestLoad_CountsAllRepliesBehindTheWarmUp(t *testing.T) {
	r := new(responder)
	s, err := testLoad(startResponder(t, r)).run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	const warmUp = 3 * 4 // one batch of each connection
	if s.count == 0 || s.count != r.appends.Load()-warmUp {
		t.Errorf("%d replies were counted, and the server has sent %d", s.count, r.appends.Load())
	}
	if runtime.GOOS == "linux" && s.cpu <= 0 {
		t.Errorf("the server has used %s of processor time", s.cpu)
	}
}

func TestLoad_ErrRefusedCommand(t *testing.T) {
	_, err := testLoad(startResponder(t, &responder{refuse: "EAPPEND"})).run(t.Context())
	if err == nil || !strings.Contains(err.Error(), "BUSY not now") {
		t.Errorf("run = %v, want the server's error", err)
	}
}

func TestFill_SendsExactly(t *testing.T) {
	for _, n := range []int{1, 17, 1030} {
		r := new(responder)
		err := fill(t.Context(), standIn(startResponder(t, r)), n, testScripts)
		if err != nil || r.appends.Load() != uint64(n) {
			t.Errorf("fill(%d) = %v, with %d appends", n, err, r.appends.Load())
		}
	}
}

func TestLoad_ServerGoesAway(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			conn.Close()
		}
	}()
	if _, err := testLoad(ln.Addr().String()).run(t.Context()); err == nil {
		t.Error("the load has succeeded without a server")
	}
}

func TestLoad_EndsWithItsContext(t *testing.T) {
	l := testLoad(startResponder(t, new(responder)))
	l.window = time.Hour
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := l.run(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("run = %v, want the context's error", err)
	}
}

func TestAppends_ExpectTheRightVersions(t *testing.T) {
	a := newAppends(1, 1, payloadBytes)
	commands := resp3.NewReader(resp3.Limits{})
	server, versions := new(responder), make(map[string]int)
	for turn := range 3 * streamsPerConn {
		commands.Feed(a.batch(nil, 5))
		for i := range 5 {
			args, ok, err := commands.Next()
			if !ok || err != nil {
				t.Fatalf("turn %d: command %d is not whole: %v", turn, i, err)
			}
			if problem := a.check(summarize(server.answer(nil, args, versions))); problem != "" {
				t.Fatalf("turn %d: %s", turn, problem)
			}
		}
	}
	if len(versions) != streamsPerConn || versions["stream-1-1-0"] != 15 {
		t.Errorf("the streams are %v, want %d of 15 events", versions, streamsPerConn)
	}
}

func TestScript_AllocatesNothing(t *testing.T) {
	commands := [][]byte{resp3.AppendCommand(nil, "EGET", "id")}
	for name, s := range map[string]script{
		"appends": newAppends(1, 1, payloadBytes), "xadds": newXadds(1, 1, payloadBytes),
		"choices": newChoices(commands, -1, 1),
	} {
		out := make([]byte, 0, 16<<10)
		if n := testing.AllocsPerRun(100, func() { out = s.batch(out[:0], 16) }); n != 0 {
			t.Errorf("a batch of %s allocates %v times", name, n)
		}
	}
}

func TestScript_Check(t *testing.T) {
	one := func(s script, r reply, want string) {
		t.Helper()
		if got := s.check(r); !strings.Contains(got, want) || (want == "") != (got == "") {
			t.Errorf("check(%+v) = %q, want %q", r, got, want)
		}
	}
	one(newAppends(1, 1, payloadBytes), reply{kind: '%', items: -1}, "")
	one(newAppends(1, 1, payloadBytes), reply{kind: '+', items: -1}, "expected a map")
	one(newAppends(1, 1, payloadBytes), reply{kind: '-', failed: "WRONGVER x"}, "WRONGVER x")
	one(newXadds(1, 1, payloadBytes), reply{kind: '$'}, "")
	one(newXadds(1, 1, payloadBytes), reply{kind: '$', null: true}, "expected a bulk string")
	one(newChoices(nil, -1, 1), reply{kind: '%'}, "")
	one(newChoices(nil, -1, 1), reply{kind: '_', null: true}, "null")
	one(newChoices(nil, 100, 1), reply{kind: '%', items: 100}, "")
	one(newChoices(nil, 100, 1), reply{kind: '%', items: 37}, "holds 37 events, expected 100")
}
