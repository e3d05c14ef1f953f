package clients

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/proxytest"
	"sierradb/internal/testkit/slowtest"
)

// TestConnections runs clients/cases/connections.json with all clients.
func TestConnections(t *testing.T) {
	slowtest.Skip(t)
	programs := buildCaseServices(t)
	var cases []struct {
		Name  string
		Long  bool
		Steps []string
	}
	text, err := os.ReadFile("../../../../clients/cases/connections.json")
	if err == nil {
		err = json.Unmarshal(text, &cases)
	}
	if err != nil {
		t.Fatal(err)
	}
	address := e2e.Start(t, "").Addr
	var runs sync.WaitGroup // the cases mostly wait, so more of them run at once than t.Parallel allows
	defer runs.Wait()
	for _, c := range cases {
		for language := range programs {
			run := func(t *testing.T) {
				if c.Long {
					slowtest.Long(t) // it waits for the timeouts of the clients
				}
				b := &faultyBalancer{conns: map[*proxytest.Conn]*balancedConn{}}
				group := client.Group{Name: uuid.NewString(), Tries: 1, Timeout: time.Hour}
				proxy := b.link.start(t, address, b.pass)
				s := startCaseService(e2e.NewSagaRun(t, address), programs, language, proxy, group)
				for i, step := range c.Steps {
					t.Logf("step %d, %s", i+1, step)
					b.step(s, step, fmt.Sprint("Step", i+1))
				}
			}
			runs.Go(func() { t.Run(language+"/"+c.Name, run) })
		}
	}
}

// A faultyBalancer has the faults of a load balancer and of the nodes behind it. A new connection is healthy.
type faultyBalancer struct {
	link slowLink
	held sync.RWMutex // replies wait while it is locked

	mu         sync.Mutex // guards the fields below, and those of the connections
	conns      map[*proxytest.Conn]*balancedConn
	reading    *balancedConn // has sent the last EGREAD
	olderTries int           // to append the event Older
}

type balancedConn struct {
	isCutOff, isSilent, isIdle bool
}

// step carries out a step of a case. name is that of the event which it may append.
func (b *faultyBalancer) step(s *caseService, step, name string) {
	switch step {
	case "append":
		s.tell("append " + name)
		s.wantOutcome("stored", name)
	case "serve":
		b.step(s, "append", name)
		s.run.AwaitDone(s.stream)
		s.await("event "+name, "done "+name)
	case "begin":
		b.step(s, "append", "Slow")
		s.await("begun Slow")
	case "finish":
		s.finish()
	case "stop":
		s.tell("stop")
		s.await("stopping")
	case "stopped":
		s.await("stopped")
	case "abandon":
		b.abandon(s, name)
		s.wantOutcome("refused", name)
	case "older":
		s.tell("append Older")
		s.wantOutcome("unknown", "Older")
	case "cut_off":
		b.each(func(_ *proxytest.Conn, c *balancedConn) { c.isCutOff = true })
	case "silence":
		b.each(func(_ *proxytest.Conn, c *balancedConn) { c.isSilent = true })
	case "idle":
		b.closeIdle(s.run)
	case "slow":
		b.link.isSlow.Store(true)
	case "hang":
		b.link.hangsAfter.Store(transferBytes / 4)
	case "upload":
		s.upload()
	case "download":
		s.download()
	default:
		s.run.Fatalf("unknown step %q", step)
	}
}

func (b *faultyBalancer) abandon(s *caseService, next string) {
	b.held.Lock()
	defer b.held.Unlock()
	s.tell("abandon Abandoned\ncreate " + next)
	s.await("abandoned")
}

// closeIdle is an idle timeout that does not depend on the clock: it lasts until the worker's connection is used.
func (b *faultyBalancer) closeIdle(r *e2e.SagaRun) {
	b.each(func(_ *proxytest.Conn, c *balancedConn) { c.isIdle = true })
	r.Await("the worker uses the connection that has its lease", func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		return !b.reading.isIdle
	})
	b.each(func(conn *proxytest.Conn, c *balancedConn) {
		if c.isIdle {
			conn.Close()
		}
	})
}

func (b *faultyBalancer) each(f func(*proxytest.Conn, *balancedConn)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for conn, c := range b.conns {
		f(conn, c)
	}
}

// The proxy makes a node refuse a command by misspelling it, so that the replies keep their order.
var (
	eventCommand   = regexp.MustCompile(`(\*\d+\r\n\$\d+\r\n)E`)
	unknownCommand = regexp.MustCompile(`-ERR unknown command .X[^\r]*`)
)

func (b *faultyBalancer) pass(conn *proxytest.Conn, data []byte, isRequest bool) []byte {
	const noLeader = "UNAVAILABLE bucket 0: no leader is known"
	if !isRequest {
		b.held.RLock()
		defer b.held.RUnlock()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.conns[conn] == nil {
		b.conns[conn] = new(balancedConn)
	}
	c := b.conns[conn]
	c.isIdle = c.isIdle && !isRequest
	if isRequest && bytes.Contains(data, []byte("EGREAD")) {
		b.reading = c
	}
	switch {
	case c.isSilent:
		return nil
	case c.isCutOff && isRequest:
		return eventCommand.ReplaceAll(data, []byte("${1}X"))
	case c.isCutOff && data[0] == '>':
		return []byte(">4\r\n+closed\r\n+id\r\n:0\r\n+" + noLeader + "\r\n")
	case c.isCutOff:
		return unknownCommand.ReplaceAll(data, []byte("-"+noLeader))
	case isRequest && bytes.Contains(data, []byte("Older")):
		b.olderTries++
		if b.olderTries == 1 {
			conn.Close()
			return nil
		}
		if bytes.Contains(data, []byte("COMMIT-TIMES")) { // the Go client sends it together with its first command
			fmt.Fprint(conn.Client, "+OK\r\n")
		}
		fmt.Fprint(conn.Client, "-SYNTAX unknown option\r\n")
		return nil
	}
	return data
}
