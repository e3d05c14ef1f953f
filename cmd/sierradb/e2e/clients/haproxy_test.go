package clients

import (
	"fmt"
	"io"
	"maps"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/proxytest"
	"sierradb/internal/testkit/servertest"
	"sierradb/internal/testkit/slowtest"
)

// All connections go to the first node that is ready, and node 0 does not come back, so the test knows the node in use.
// HAProxy keeps the connections of a node that is not ready.
const haproxyConfig = `
global
	maxconn 200
listen sierradb
	bind %s
	mode tcp
	timeout connect 2s
	timeout client 10s
	timeout server 10s
	option httpchk GET /readyz
	default-server check inter 1s fall 3
	server node0 %s rise 10000
	server node1 %s backup
	server node2 %s backup
`

// TestHAProxy measures how soon the clients are served again if they have only the address of a load balancer. Each
// language has a cluster of its own, so that no other one does its work.
func TestHAProxy(t *testing.T) {
	slowtest.Long(t)
	sagas, services := buildSagaPrograms(t), buildCaseServices(t)
	patched := filepath.Join(t.TempDir(), "sierradb")
	overlay, err := servertest.Detours.Overlay(t.Context(), t.TempDir(), "")
	if err == nil {
		err = servertest.Build(t.Context(), patched, servertest.Server, "-overlay", overlay)
	}
	if err != nil {
		t.Fatal(err)
	}
	var runs sync.WaitGroup
	defer runs.Wait()
	for _, language := range sagaLanguages {
		runs.Go(func() {
			t.Run(language, func(t *testing.T) { behindHAProxy(t, patched, language, sagas, services) })
		})
	}
}

func behindHAProxy(t *testing.T, patched, language string, sagas, programs e2e.SagaPrograms) {
	var cut sync.RWMutex
	c := startCuttable(t, patched, &cut)
	r, address := e2e.NewSagaRun(t, c.Nodes[2].Addr), e2e.FreeAddr(t)
	r.Await("the first hand-overs, which would end leases, are over", func() bool {
		state, err := r.DB.Cluster(r.Context())
		isSpread := err == nil
		for b := range state.Buckets {
			isSpread = isSpread && state.Buckets[b].Leader == b%len(c.Nodes)
		}
		return isSpread
	})
	config := e2e.WriteConfig(t, fmt.Sprintf(haproxyConfig, address, c.Nodes[0].Addr, c.Nodes[1].Addr, c.Nodes[2].Addr))
	r.Workers["haproxy"] = e2e.StartWorker(t, "haproxy", exec.Command("haproxy", "-db", "-f", config))

	// Each payment expires and is refunded, so it needs the workers of all three groups.
	bank := startSagaBank(t, r.DB, func(int) e2e.BankPlan { return e2e.BankPlan{Holds: true} })
	r.Workers["saga"] = sagas.Work(t, language, []string{"SIERRADB=" + address, "EXPIRE_MS=1", "LEASE_MS=5000"}, bank)
	services := []*caseService{startCaseService(r, programs, language, address, client.Group{Name: language})}
	if language == "python" {
		services = append(services, startCaseService(r, programs, "asyncio", address, client.Group{Name: "asyncio"}))
	}
	for _, s := range services {
		s.tell("append Slow")
		s.await("begun Slow")
	}
	awaitIdleTimeout(t, address)
	for _, s := range services {
		s.finish()
	}
	measureService(r, services, "Healthy", e2e.Patience, func() {})
	measureService(r, services, "CutOff", 15*time.Second, cut.Lock)
	cut.Unlock()
	c.AwaitWell(t)
	measureService(r, services, "Healed", e2e.Patience, func() {})
	measureService(r, services, "Silent", 20*time.Second, func() { c.Nodes[1].Signal(servertest.Suspend) })

	for _, s := range services {
		r.AwaitDone(s.stream)
	}
	for _, group := range []string{"charge", "expire", "refund"} {
		r.AwaitDone(group)
	}
	bank.Locked(func() {
		for cents := 1; cents <= len(r.Requests); cents++ {
			if bank.Charges[cents] != 1 || bank.Refunds[cents] != 1 {
				t.Errorf("payment %d has %d charges and %d refunds", cents, bank.Charges[cents], bank.Refunds[cents])
			}
		}
	})
}

// startCuttable starts a cluster whose node 0 is cut off from the others while cut is locked.
func startCuttable(t *testing.T, patched string, cut *sync.RWMutex) *e2e.Cluster {
	c := e2e.NewCluster(t)
	var detours []string
	for _, address := range c.Addresses {
		proxy := proxytest.Start(t, address, func(_ *proxytest.Conn, data []byte, _ bool) []byte {
			cut.RLock()
			defer cut.RUnlock()
			return data
		})
		detours = append(detours, address+"="+proxy)
	}
	for i, own := range []string{strings.Join(detours[1:], ","), detours[0], detours[0]} {
		wrapper := []string{"env", servertest.DetoursVariable + "=" + own, "sh", "-c", `shift; exec "$0" "$@"`, patched}
		c.LaunchBy(t, wrapper, i, e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"))
	}
	c.AwaitWell(t)
	return c
}

// awaitIdleTimeout waits until the balancer has closed a new connection.
func awaitIdleTimeout(t *testing.T, address string) {
	idle, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer idle.Close()
	idle.SetDeadline(time.Now().Add(e2e.Patience))
	fmt.Fprint(idle, "PING\r\n")
	if _, err := io.ReadAll(idle); err != nil {
		t.Fatal(err)
	}
}

// measureService causes a fault while a payment is under way. It logs when a new event has passed each call, loop and
// worker, and when a new payment has ended.
func measureService(r *e2e.SagaRun, services []*caseService, name string, limit time.Duration, fault func()) {
	r.Pay(1)
	fault()
	began, waiting := time.Now(), map[string]func() bool{}
	for _, s := range services {
		s.tell("append " + name)
		for part, word := range map[string]string{"call": "stored", "loop": "event", "worker": "done"} {
			waiting[s.Language+" "+part] = func() bool { return s.said(word+" "+name) > 0 }
		}
	}
	r.Pay(1)
	waiting["saga"] = func() bool {
		version, _, err := r.DB.StreamVersion(r.Context(), "payment-"+r.Requests[len(r.Requests)-1].String())
		return err == nil && version == 3 // Refunded
	}
	var times []string
	r.Await("all is served: "+name, func() bool {
		for _, part := range slices.Sorted(maps.Keys(waiting)) {
			if waiting[part]() {
				delete(waiting, part)
				times = append(times, fmt.Sprintf("%s %.1f s", part, time.Since(began).Seconds()))
			}
		}
		return len(waiting) == 0 || time.Since(began) > 3*limit
	})
	r.Logf("%s: %s", name, strings.Join(times, ", "))
	if time.Since(began) > limit {
		r.Errorf("%s: not all was served within %s; still waiting: %q", name, limit, slices.Sorted(maps.Keys(waiting)))
	}
}
