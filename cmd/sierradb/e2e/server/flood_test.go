package server

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
	"sierradb/internal/testkit/slowtest"
	"sierradb/internal/testkit/testenv"
)

// floodedLimit is limits.memory of the node that gets more than it can store. Its resident memory may exceed that by
// what the collector has not returned yet, as with residentMax.
const (
	floodedLimit = 256 << 20
	floodedMax   = floodedLimit + floodedLimit/4
)

// TestFloodedNode lets two nodes with much memory send twice floodedLimit to a third one, faster than that can store
// it. The third node must stay within its limit, and catch up afterwards.
func TestFloodedNode(t *testing.T) {
	slowtest.Long(t)
	e2e.SkipUnderRace(t)
	for _, test := range []struct {
		name         string
		buckets      int
		demoted      []int
		calls, delay string
	}{
		{"a follower whose syncs hang", 4, []int{2}, "fdatasync,fsync", "600s"},
		{"a follower whose writes are slow", 32, []int{2}, "pwrite64,pwritev", "200ms"},
		{"a leader whose syncs take long", 4, []int{0, 1}, "fdatasync,fsync", "100ms"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := e2e.NewCluster(t)
			for i, memory := range []int64{16 << 30, 16 << 30, floodedLimit} {
				c.Launch(t, i, filepath.Join(t.TempDir(), "data"),
					"--set", fmt.Sprint("limits.memory=", memory), "--set", fmt.Sprint("bucket.count=", test.buckets))
			}
			c.AwaitWell(t)
			demote(t, c, test.demoted)
			flooded := c.Nodes[2]
			tracer := delayCalls(t, flooded, test.calls, test.delay)
			flood(t, c.Nodes[:2], 2*floodedLimit)
			tracer.Kill()
			for _, node := range test.demoted {
				// one may lead by now, and status would wait minutes for it to hand ove
				// one may lead by now, and status would wait minutes for it to hand over
				e2e.Dial(t, c.Nodes[0].Addr).Must(t, "ECLUSTER", "UNDEMOTE", strconv.Itoa(node))
			}
			c.AwaitWell(t)
			checkMemory(t, flooded, "VmHWM", floodedMax)
		})
	}
}

// demote demotes some nodes, and waits until the others lead all buckets.
func demote(t *testing.T, c *e2e.Cluster, nodes []int) {
	t.Helper()
	addr := c.Nodes[0].Addr
	for _, node := range nodes {
		e2e.Dial(t, addr).Must(t, "ECLUSTER", "DEMOTE", strconv.Itoa(node))
	}
	isMisplaced := func(b servertest.Bucket) bool { return b.Leader < 0 || slices.Contains(nodes, b.Leader) }
	e2e.Eventually(t, "other nodes lead all buckets", func() bool {
		state, err := servertest.Survey(addr)
		return err == nil && !slices.ContainsFunc(state.Buckets, isMisplaced)
	})
}

// delayCalls delays some system calls of a running server, until the process that it returns is killed.
func delayCalls(t *testing.T, s *e2e.Server, calls, delay string) *servertest.Process {
	t.Helper()
	pid := strconv.Itoa(s.Cmd.Process.Pid)
	log := filepath.Join(t.TempDir(), "strace.log")
	tracer, err := servertest.Start(exec.Command("strace", "-f", "-o", os.DevNull, "-p", pid,
		"-e", "trace="+calls, "-e", "inject="+calls+":delay_enter="+delay), log)
	if err != nil {
		testenv.Missing(t, "strace can't be started: %v", err)
	}
	t.Cleanup(tracer.Kill)
	e2e.Eventually(t, "strace has attached", func() bool {
		if tracer.Ended(0) {
			testenv.Missing(t, "strace can't trace the server: %s", tracer.LastWords())
		}
		said, _ := os.ReadFile(log)
		return strings.Contains(string(said), "attached")
	})
	return tracer
}

// flood sends appends of so many bytes to some servers, in large events and without waiting for replies. The servers
// may refuse some, as a busy leader does.
func flood(t *testing.T, servers []*e2e.Server, bytes int) {
	t.Helper()
	const clients, size = 32, 256 << 10
	each, payload := bytes/size/clients, strings.Repeat("p", size)
	var stored atomic.Int64
	var refusal sync.Once
	var writers sync.WaitGroup
	for client := range clients {
		c := e2e.Dial(t, servers[client%len(servers)].Addr)
		writers.Go(func() {
			for i := range each {
				c.Add("EAPPEND", fmt.Sprint("s", client, "-", i), "Filled", "PAYLOAD", payload)
			}
			if err := c.Flush(); err != nil {
				t.Errorf("send: %v", err)
				return
			}
			for range each {
				v, err := c.Next()
				if err != nil {
					t.Errorf("append: %v", err)
					return
				}
				if v.IsError() {
					refusal.Do(func() { t.Logf("the first refusal: %s", v.Text()) })
				} else {
					stored.Add(size)
				}
			}
		})
	}
	writers.Wait()
	t.Logf("%d MiB were stored", stored.Load()>>20)
	if stored.Load() == 0 {
		t.Error("all appends have failed")
	}
}
