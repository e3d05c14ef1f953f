package web

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/status"
	"sierradb/node"
	"sierradb/node/tcp"
)

// site is a node with its port.
type site struct {
	*Server
	t  *testing.T
	db *node.DB
	ln *tcp.Local
}

// newSite starts one. The password of its users is pw.
func newSite(t *testing.T, users string) *site {
	parsed, _ := access.Parse(strings.ReplaceAll(users, "#", access.HashOf("pw").String()))
	metrics := NewMetrics("1.2.3")
	db, err := node.OpenMemory(node.Options{Users: parsed, Meter: metrics, SegmentSize: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	o := tcp.Options{HTTP: tcp.NewLocal()}
	pages := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "a page") })
	s := &site{Server: Serve(o.HTTP, metrics, pages, slog.Default()), t: t, db: db, ln: tcp.NewLocal()}
	s.Open(db)
	port := tcp.Serve(db, s.ln, o)
	t.Cleanup(func() {
		port.Shutdown(context.Background())
		s.Close()
		db.Close()
	})
	return s
}

func (s *site) send(text string) *bufio.Reader {
	nc, err := s.ln.Dial(s.t.Context(), "", "")
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(time.Minute))
	io.WriteString(nc, text)
	return bufio.NewReader(nc)
}

// get demands a status, and returns the body.
func (s *site) get(status int, path string, headers ...string) string {
	s.t.Helper()
	r, err := http.ReadResponse(s.send(fmt.Sprintf("GET %s HTTP/1.0\r\n%s\r\n\r\n", path, strings.Join(headers, "\r\n"))),
		nil)
	if err != nil {
		s.t.Fatal(err)
	}
	body, _ := io.ReadAll(r.Body)
	if r.StatusCode != status || !strings.Contains(r.Header.Get("Content-Security-Policy"), "frame-ancestors 'none'") {
		s.t.Errorf("%s with %q: %d %.100s with %v, want %d", path, headers, r.StatusCode, body, r.Header, status)
	}
	return string(body)
}

func as(login string) string {
	return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(login))
}

func TestGuard(t *testing.T) {
	const foreign, proxied = "Host: db.example.org:9090", "X-Forwarded-For: 192.0.2.1"
	s := newSite(t, "")
	for _, host := range []string{"localhost", "db1:9090", "127.0.0.1:9090", "[::1]"} {
		s.get(200, "/", "Host: "+host)
	}
	s.get(403, "/", foreign)
	s.get(403, "/", foreign, as("default:anything"))
	s.get(200, "/metrics", foreign)
	s.get(403, "/metrics", proxied)
	s.get(403, "/", "Forwarded: for=192.0.2.1")
	s.get(403, "/", "X-Real-IP: 192.0.2.1")
	s.get(200, "/healthz", foreign, proxied)
	s.get(400, "/healthz", "Content-Length: 100")

	s = newSite(t, "app #\ndefault #\n")
	s.get(200, "/healthz")
	for _, path := range []string{"/", "/metrics"} {
		s.get(401, path)
		s.get(401, path, as("app:wrong"))
		s.get(200, path, as("app:pw"), foreign, proxied)
		s.get(200, path, as(":pw"), foreign)
	}

	s = newSite(t, "app #\ndefault read=*\n")
	s.get(200, "/")
	s.get(401, "/", foreign, as(":anything"))
	s.get(200, "/", foreign, as("app:pw"))
}

func TestGuard_HalfRequestsPushOutNoUser(t *testing.T) {
	s := newSite(t, "app #\n")
	request := "GET / HTTP/1.1\r\nHost: db\r\n" + as("app:pw") + "\r\n\r\n"
	user := s.send(request + request)
	wantPage := func() {
		t.Helper()
		r, err := http.ReadResponse(user, nil)
		if err != nil || r.StatusCode != http.StatusOK {
			t.Fatalf("%v, %v", r, err)
		}
		r.Body.Close()
	}
	wantPage()
	for range 300 {
		s.send("GET /")
	}
	wantPage()
}

// TestGroups_AreHidden: a user learns nothing of a group that it may not use, from commands or from the metrics.
func TestGroups_AreHidden(t *testing.T) {
	s := newSite(t, "hr # read=* groups=*\nshop # read=order-*\nviewer # read=* groups=mail-*\nmonitor #\n")
	replies := func(user, commands string) (text string) {
		r := s.send("AUTH " + user + " pw\r\n" + commands + "PING\r\n")
		for !strings.HasSuffix(text, "+PONG\r\n") {
			line, err := r.ReadString('\n')
			text += line
			if err != nil {
				t.Fatal(err)
			}
		}
		return text
	}
	replies("hr", "EGROUP CREATE layoffs FROM 0 PREFIX order- PREFIX payroll-\r\n")
	for _, user := range []string{"shop", "viewer"} {
		text := replies(user, "EGROUP LIST\r\nEGROUP STATE layoffs\r\nEGREAD layoffs w\r\nEGROUP UPDATE layoffs TRIES 1\r\n")
		if !strings.Contains(text, "*0\r\n") || strings.Count(text, "-NOPERM") != 3 || strings.Contains(text, "payroll") {
			t.Errorf("%s is told %q", user, text)
		}
	}
	for user, sees := range map[string]bool{"hr": true, "shop": false, "viewer": false, "monitor": true} {
		if strings.Contains(s.get(200, "/metrics", as(user+":pw")), "layoffs") != sees {
			t.Errorf("the metrics show the group to %s: %t", user, !sees)
		}
	}
}

func TestMetrics_TrimmedEventsCountOnce(t *testing.T) {
	s := newSite(t, "app # read=* write=* delete=*\n")
	r := s.send("AUTH app pw\r\n" + strings.Repeat("EAPPEND a 1\r\n", 3) + strings.Repeat("ETRIM a MAXLEN 1\r\n", 2) +
		"QUIT\r\n")
	if _, err := io.ReadAll(r); err != nil {
		t.Fatal(err)
	}
	if text := s.get(200, "/metrics", as("app:pw")); !strings.Contains(text, prefix+"trimmed_events_total 2\n") {
		t.Errorf("the metrics are\n%s", text)
	}
}

func TestMetrics(t *testing.T) {
	s := newSite(t, "app # read=* write=a\n")
	r := s.send("AUTH app pw\r\nEAPPEND a 1\r\nEAPPEND a 2\r\nEAPPEND a 3\r\nEAPPEND b 1\r\nNOSUCH\r\n" +
		"EGROUP CREATE g FROM 0 TRIES 1\r\nEGREAD g w COUNT 2\r\nEGROUP PAUSE g\r\nEPREAD * FROM 0 COUNT 1\r\nPING\r\n")
	for line, err := "", error(nil); line != "+PONG\r\n"; line, err = r.ReadString('\n') {
		if err != nil {
			t.Fatal(err)
		}
	}
	text := s.get(200, "/metrics", as("app:pw"))
	for _, line := range []string{
		`command_duration_seconds_count{command="EAPPEND"} 4`, `command_errors_total{code="NOPERM",command="EAPPEND"} 1`,
		`command_errors_total{code="ERR",command="unknown"} 1`, `events_total 3`, `consumer_lag_events{user="app"} 3`,
		`buckets{state="ok"} 4`, `open_connections 1`, `node_up{node="0"} 1`, `build_info{version="1.2.3"} 1`,
		`group_lag_events{group="g"} 3`, `group_pending_events{group="g"} 2`, `group_parked_events{group="g"} 0`,
		`group_missed_events{group="g"} 0`, `group_paused{group="g"} 1`, `group_delayed_events{group="g"} 0`,
		`group_held_streams{group="g"} 0`,
	} {
		if !strings.Contains(text, "\n"+prefix+line+"\n") {
			t.Errorf("the metrics lack %s", line)
		}
	}
	if strings.Contains(text, "sync_duration_seconds_count 0") {
		t.Error("no sync was counted")
	}
	if problems, err := promlint.New(strings.NewReader(text)).Lint(); err != nil || len(problems) > 0 {
		t.Errorf("lint: %v, %v", problems, err)
	}
}

// follower is a node whose one bucket is as a test wants it. The other node leads that, and has ten events.
type follower struct {
	Node
	own      status.BucketState
	syncWait actor.Instant
}

func (f follower) State(context.Context) (*status.Cluster, status.MemoryState, error) {
	return &status.Cluster{Node: 1, Leaders: []status.Leadership{f.own.Leadership}, Nodes: []status.NodeState{
		{Condition: status.Up, Buckets: []status.BucketState{{Events: 10}}},
		{Condition: status.Up, Buckets: []status.BucketState{f.own}, SyncWait: f.syncWait},
	}}, status.MemoryState{}, nil
}

func TestReady(t *testing.T) {
	s := newSite(t, "app #\n")
	f := func(own status.BucketState, status int, why string) {
		t.Helper()
		s.Open(follower{Node: s.db, own: own})
		if got := s.get(status, "/readyz"); !strings.Contains(got, why) {
			t.Errorf("%+v: %q, want %s", own, got, why)
		}
	}
	leaderless := status.BucketState{Events: 10, Leadership: status.Leadership{Leader: -1}}
	f(leaderless, 503, "no leader")
	f(status.BucketState{Events: 9}, 503, "lacks events")
	f(status.BucketState{Events: 10, Voteless: true}, 503, "no vote")
	f(status.BucketState{Events: 10, Err: event.ErrDiskFull}, 503, "takes no appends")
	f(status.BucketState{Events: 10}, 200, "ok")
	f(status.BucketState{Events: 9}, 200, "ok")
	f(status.BucketState{Age: 20 * actor.Second}, 200, "ok")
	f(status.BucketState{Age: 20 * actor.Second, Hung: 6 * actor.Second}, 503, "no work for 6s")
	s.Open(follower{Node: s.db, own: status.BucketState{Events: 10}, syncWait: 8 * actor.Second})
	if got := s.get(503, "/readyz"); !strings.Contains(got, "for 8s: the disk hangs") {
		t.Errorf("while a sync hangs: %q", got)
	}
	f(leaderless, 503, "no bucket has a leader")
	s.Stopping()
	f(status.BucketState{Events: 10}, 503, "stopping")
}

func TestReady_FirstProbeComesUnderLoad(t *testing.T) {
	s := newSite(t, "app #\n")
	s.Open(follower{Node: s.db, own: status.BucketState{Events: 10}})
	s.AwaitReady(t.Context().Done())
	s.Open(follower{Node: s.db, own: status.BucketState{Events: 9}})
	s.get(200, "/readyz")
}

func TestMetrics_OfUsers(t *testing.T) {
	s := newSite(t, "app # write=*\nother # read=a*\nroot # read=* admin=yes\nmonitor #\n")
	if _, err := io.ReadAll(s.send("AUTH app pw\r\nEAPPEND a 1\r\nEAPPEND a 2\r\nQUIT\r\n")); err != nil {
		t.Fatal(err)
	}
	for user, sees := range map[string]bool{"app": true, "other": false, "root": true, "monitor": true} {
		if strings.Contains(s.get(200, "/metrics", as(user+":pw")), `user_appended_events_total{user="app"} 2`) != sees {
			t.Errorf("the metrics show the appends to %s: %t", user, !sees)
		}
	}
}

func TestMetrics_LateBucketKeepsTheLags(t *testing.T) {
	s := newSite(t, "")
	if _, err := io.ReadAll(s.send("EAPPEND a 1\r\nEGROUP CREATE g FROM 0\r\nQUIT\r\n")); err != nil {
		t.Fatal(err)
	}
	const lag = `group_lag_events{group="g"} 1`
	for try := 0; try < 10; try++ { // a stalled process leaves the groups out
		if text := s.get(200, "/metrics"); strings.Contains(text, lag) {
			break
		}
	}
	s.Open(follower{Node: s.db, own: status.BucketState{Age: 2 * actor.Second}})
	if text := s.get(200, "/metrics"); !strings.Contains(text, lag) || !strings.Contains(text, "state_age_seconds 2\n") {
		t.Errorf("the metrics are\n%s", text)
	}
}

func TestProbes_Options(t *testing.T) {
	s := newSite(t, "app #\n")
	f := func(path string, status int) {
		t.Helper()
		line, err := s.send("OPTIONS " + path + " HTTP/1.0\r\n\r\n").ReadString('\n')
		if !strings.HasPrefix(line, fmt.Sprint("HTTP/1.0 ", status)) {
			t.Errorf("%s: %q, %v, want %d", path, line, err, status)
		}
	}
	s.Open(follower{Node: s.db, own: status.BucketState{Events: 10}})
	f("/readyz", 200)
	f("/", 200)
	f("/metrics", 405)
	f("/streams", 405)
	s.Stopping()
	f("/readyz", 503)
	f("/", 503)
	f("/healthz", 200)
}

func TestServed_AllocatesNothing(t *testing.T) {
	m, c := NewMetrics(""), &fact.Served{Command: "EAPPEND", Code: "WRONGVER"}
	if n := testing.AllocsPerRun(100, func() { m.Served(c) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkServed(b *testing.B) {
	for name, code := range map[string]string{"ok": "", "error": "WRONGVER"} {
		b.Run(name, func(b *testing.B) {
			var m node.Meter = NewMetrics("")
			for c := (&fact.Served{Command: "EAPPEND", Code: code, Took: actor.Millisecond}); b.Loop(); {
				m.Served(c)
			}
		})
	}
}
