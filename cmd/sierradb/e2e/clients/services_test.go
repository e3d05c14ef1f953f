package clients

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/proxytest"
	"sierradb/internal/testkit/slowtest"
)

// service is a program of testdata/clients/counts: writers who want the same streams, and a read model that counts
// their events in a file.
type service struct {
	name    string
	command []string // its first words
	write   string   // the word before the number of events
	prefix  string   // of its streams
	url     bool     // it wants the server as a URL
}

// serviceKills is how often the server is killed, and each read model.
const serviceKills = 10

// serviceEvents is how many events each service writes, which makes over 100,000 together.
const serviceEvents = 34_000

// TestServices runs them all against one server. Every 500th reply on their wire is lost with its connection. The
// server and the read models are killed ten times. In the end each event is stored once, and counted once.
func TestServices(t *testing.T) {
	slowtest.Long(t)
	e2e.SkipUnderRace(t)
	t.Parallel()
	services := []service{
		{name: "orders in Go", command: []string{e2e.Program(t, "../testdata/clients/counts")}, write: "take",
			prefix: "order-"},
	}
	if os.Getenv("SIERRADB_E2E_CLIENTS") == "1" {
		services = append(services,
			service{
				name: "carts in Python", command: []string{os.Getenv("SIERRADB_E2E_PYTHON"),
					"../testdata/clients/counts/carts.py"}, write: "fill", prefix: "cart-", url: true,
			},
			service{
				name: "carts in TypeScript", command: []string{"node", "../testdata/clients/counts/carts.cjs",
					os.Getenv("SIERRADB_E2E_TYPESCRIPT")}, write: "fill", prefix: "basket-", url: true,
			})
	}
	s := e2e.Start(t, "")
	wire := lossyWire(t, s.Addr)
	begin := func(sv service, words ...string) *e2e.Command {
		words = append([]string{"-address", wire}, words...)
		if sv.url {
			words = append([]string{"redis://" + wire}, words[2:]...)
		}
		return e2e.Run(t, sv.command[0], append(sv.command[1:len(sv.command):len(sv.command)], words...)...)
	}
	dir := t.TempDir()
	file := func(sv service) string { return filepath.Join(dir, sv.prefix) }
	var writers, models []*e2e.Command
	for _, sv := range services {
		writers = append(writers, begin(sv, sv.write, strconv.Itoa(serviceEvents)))
		models = append(models, begin(sv, "count", file(sv)))
	}
	for range serviceKills {
		goal := min(storedEvents(t, s)+serviceEvents*len(services)/(3*serviceKills), serviceEvents*len(services))
		for was := storedEvents(t, s); was < goal; was = storedEvents(t, s) { // at any speed
			e2e.Eventually(t, "the writers go on", func() bool { return storedEvents(t, s) > was })
		}
		s.Kill()
		s = e2e.LaunchAt(t, s.Addr, s.Dir, s.Args...)
		for i, sv := range services {
			models[i].End(syscall.SIGKILL)
			models[i] = begin(sv, "count", file(sv))
		}
		s.AwaitPing(t)
	}
	for i, w := range writers {
		select {
		case <-w.Exited:
		case <-time.After(5 * e2e.Patience):
		}
		if code := w.Code(); code != 0 {
			t.Fatalf("%s: the writers end with %d", services[i].name, code)
		}
	}
	c := e2e.Dial(t, s.Addr)
	for _, sv := range services {
		counted := map[string]int{}
		e2e.Eventually(t, sv.name+" has counted all events", func() bool {
			var table struct{ Lines, Items map[string]int }
			if data, err := os.ReadFile(file(sv)); err != nil || json.Unmarshal(data, &table) != nil {
				return false
			}
			sum := 0
			for _, counts := range []map[string]int{table.Lines, table.Items} {
				for stream, n := range counts {
					counted[stream] = n
					sum += n
				}
			}
			return sum >= serviceEvents/16*16
		})
		sum := 0
		for stream, n := range counted {
			if last := c.Must(t, "ESVER", stream); last.Int != int64(n)-1 {
				t.Errorf("%s: %s has %d events, and %d were counted", sv.name, stream, last.Int+1, n)
			}
			sum += n
		}
		if sum != serviceEvents/16*16 {
			t.Errorf("%s: %d events were written, and %d are stored", sv.name, serviceEvents/16*16, sum)
		}
	}
}

// storedEvents returns how many events the server has.
func storedEvents(t *testing.T, s *e2e.Server) (n int) {
	t.Helper()
	text := e2e.Dial(t, s.Addr).Must(t, "INFO", "store").Text()
	_, rest, _ := strings.Cut(text, "events:")
	if _, err := fmt.Sscanf(rest, "%d", &n); err != nil {
		t.Fatalf("INFO tells of no events: %v\n%s", err, text)
	}
	return n
}

// lossyWire returns an address from where connections lead to a server. Every 500th piece that comes back is lost, and
// its connection with it: the server has done what was asked, and nobody hears of it.
func lossyWire(t *testing.T, to string) string {
	t.Helper()
	var pieces atomic.Int64
	return proxytest.Start(t, to, func(c *proxytest.Conn, data []byte, isRequest bool) []byte {
		if !isRequest && pieces.Add(1)%500 == 0 {
			c.Close()
		}
		return data
	})
}
