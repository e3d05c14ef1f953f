package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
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

func (busyNode) Failures(context.Context) ([]status.Failure, error) {
	return []status.Failure{{User: "app", Name: "sales", Code: status.Stuck}}, nil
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
	cases := repositoryFile(t, "deploy/alerts_test.yaml") + repositoryFile(t, "deploy/alerts_hours_test.yaml")
	if got := namesIn(t, cases, `alertname: (\w+)`); !slices.Equal(got, want) {
		t.Errorf("the tests in deploy have the alerts\n%v\nwant\n%v", got, want)
	}
	golden(t, "../../../docs/reference/alerts.md", alertsPage(t, rules))
}

// dashboardQueries returns the queries of all panels, for the job sierradb and rates over five minutes.
func dashboardQueries(t *testing.T) []string {
	t.Helper()
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal([]byte(repositoryFile(t, "deploy/dashboard.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	variables := strings.NewReplacer("$job", "sierradb", "$__rate_interval", "5m")
	var queries []string
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, variables.Replace(target.Expr))
		}
	}
	return queries
}

// TestMonitoring_Dashboard wants the queries that promtool tests to be those of the dashboard, which it can't read.
func TestMonitoring_Dashboard(t *testing.T) {
	queries := dashboardQueries(t)
	for _, tested := range namesIn(t, repositoryFile(t, "deploy/alerts_test.yaml"), `expr: >-\n((?: {10}.*\n)+)`) {
		if query := strings.Join(strings.Fields(tested), " "); !slices.Contains(queries, query) {
			t.Errorf("deploy/alerts_test.yaml tests a query that the dashboard lacks: %s", query)
		}
	}
}

// TestMonitoring_RenamedLabels guards against jobs with labels of their own. Prometheus then gives the server's label
// of the same name the prefix exported_, so the rules must undo that or report it.
func TestMonitoring_RenamedLabels(t *testing.T) {
	rules := repositoryFile(t, "deploy/alerts.yaml")
	used := rules + strings.Join(dashboardQueries(t), "\n")
	for _, label := range namesIn(t, allMetrics(t), `[{,](\w+)="`) {
		isUsed := regexp.MustCompile(`(\$labels\.|by \([\w, ]*|[{,])\b` + label + `\b`).MatchString(used)
		if isUsed && label != "le" && label != "node" && !strings.Contains(rules, "{exported_"+label+`!=""}`) {
			t.Errorf("a rule or a panel uses the label %s, which SierraLabelsRenamed lacks", label)
		}
	}
	for _, match := range regexp.MustCompile(`(?:by|on) \([\w, ]*\bnode\b[\w, ]*\)[\s(]*(\w+)`).
		FindAllStringSubmatch(used, -1) {
		if match[1] != "label_replace" {
			t.Errorf("%q needs the label_replace that restores the label node", match[0])
		}
	}
}
