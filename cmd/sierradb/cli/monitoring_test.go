package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"testing"

	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/status"
	"sierradb/node"
	"sierradb/node/tcp"
)

// busyNode has what some metrics need in order to appear: users, a follower, a consumer, a group and an archive.
type busyNode struct{ *node.DB }

func (n busyNode) State(context.Context) (*status.Cluster, status.MemoryState, error) {
	self := status.NodeState{Users: "digest", Buckets: make([]status.BucketState, 1)}
	self.Buckets[0].Followers = []status.Follower{{Node: 1}}
	return &status.Cluster{Nodes: []status.NodeState{self}, Archive: new(status.ArchiveState)}, status.MemoryState{}, nil
}

func (busyNode) Consumers(context.Context) (connected, reconnecting []status.Client, err error) {
	return []status.Client{{User: "app", Name: "sales"}}, nil, nil
}

func (busyNode) Usage() []node.UserUsage { return []node.UserUsage{{User: "app"}} }

func (busyNode) Groups(context.Context) []event.GroupReport {
	return []event.GroupReport{{Name: "mail"}}
}

// allMetrics returns a scrape that has every metric of the server.
func allMetrics(t *testing.T) string {
	t.Helper()
	c, k, log := &config{Dir: t.TempDir()}, new(credentials), slog.New(slog.DiscardHandler)
	c.TLS.Cert = "server.crt"
	k.certificate.Store(&tls.Certificate{Leaf: new(x509.Certificate)})
	metrics := newMetrics(c, k)
	metrics.Served(&fact.Served{Command: "EAPPEND", Code: "BUSY"})
	db, err := node.Open(c.Dir, node.Options{Buckets: 1, Partitions: 1, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	ln, err := listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := openPort(ln, tcp.Options{Logger: log}, k, metrics).(*port)
	defer p.Shutdown(t.Context())
	p.web.Open(busyNode{db})
	p.clients.Open(db)
	reply, err := http.Get("http://" + ln.Addr().String() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if err != nil || reply.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v", reply.Status, body, err)
	}
	return string(body)
}

// namesIn returns what the group of a pattern matches, sorted and each once.
func namesIn(t *testing.T, text, pattern string) []string {
	t.Helper()
	names := make(map[string]bool)
	for _, match := range regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(text, -1) {
		names[match[1]] = true
	}
	if len(names) == 0 {
		t.Fatalf("nothing matches %s", pattern)
	}
	return slices.Sorted(maps.Keys(names))
}

func repositoryFile(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile("../../../" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// TestMonitoring_Metrics guards against renamed metrics, whose alerts would silently never fire.
func TestMonitoring_Metrics(t *testing.T) {
	scrape := allMetrics(t)
	series := namesIn(t, scrape, `^(sierradb_\w+)`)
	for _, file := range []string{"deploy/alerts.yaml", "deploy/dashboard.json", "docs/operating/monitoring.md"} {
		for _, name := range namesIn(t, repositoryFile(t, file), `(sierradb_\w+)`) {
			if !slices.Contains(series, name) {
				t.Errorf("%s names %s, which the server does not have", file, name)
			}
		}
	}
	golden(t, "../../../docs/reference/metrics.md", metricsPage(t, scrape))
}

// TestMonitoring_Alerts wants a test and a remedy for each alert.
func TestMonitoring_Alerts(t *testing.T) {
	rules := repositoryFile(t, "deploy/alerts.yaml")
	want := namesIn(t, rules, `alert: (\w+)`)
	if got := namesIn(t, repositoryFile(t, "deploy/alerts_test.yaml"), `alertname: (\w+)`); !slices.Equal(got, want) {
		t.Errorf("deploy/alerts_test.yaml has the alerts\n%v\nwant\n%v", got, want)
	}
	golden(t, "../../../docs/reference/alerts.md", alertsPage(t, rules))
}
