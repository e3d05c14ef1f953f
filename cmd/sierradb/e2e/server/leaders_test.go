package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/core/route"
	"sierradb/internal/testkit/servertest"
	"sierradb/internal/testkit/slowtest"
)

func TestCases_Routes(t *testing.T) {
	type routeCase struct {
		Stream                      string
		Key                         uuid.UUID
		Partitions, Buckets, Bucket int
	}
	for _, c := range readCases[routeCase](t, "routes.json") {
		key := route.HomeOf(c.Stream)
		bucket := route.BucketOf(route.PartitionOf(key, c.Partitions), c.Buckets)
		if key != c.Key || int(bucket) != c.Bucket {
			t.Errorf("%+v: got the key %s and bucket %d", c, key, bucket)
		}
	}
}

// A routedWriter appends with Options.AppendToLeaders to streams in all buckets. Each append expects a version, so an
// event that is lost or stored twice fails the next one.
type routedWriter struct {
	db     *client.Client
	prefix string
	rounds uint64
}

const routedStreams = 16

func newRoutedWriter(t *testing.T, o client.Options) *routedWriter {
	t.Helper()
	o.AppendToLeaders = true
	o.User = "app"
	o.Password = e2e.Password
	db, err := client.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return &routedWriter{db: db, prefix: "app-" + uuid.NewString()}
}

// round appends to all streams at once, and returns how many of the appends each bucket has got.
func (w *routedWriter) round(t *testing.T) (perBucket [4]int) {
	t.Helper()
	expected := client.Empty
	if w.rounds > 0 {
		expected = client.Exactly(w.rounds - 1)
	}
	w.rounds++
	var placed [routedStreams]client.Appended
	var errs [routedStreams]error
	var running sync.WaitGroup
	for i := range routedStreams {
		running.Go(func() {
			e := client.NewEvent{Stream: fmt.Sprintf("%s{%d}", w.prefix, i), Name: "Routed", Expected: expected}
			placed[i], errs[i] = w.db.Append(t.Context(), e)
		})
	}
	running.Wait()
	if err := errors.Join(errs[:]...); err != nil {
		t.Fatal(err)
	}
	for _, p := range placed {
		perBucket[int(p.Partition)%len(perBucket)]++
	}
	return perBucket
}

// awaitRouting appends until each node gets exactly the appends of the buckets that it leads.
func (w *routedWriter) awaitRouting(t *testing.T, nodes []*e2e.Server) {
	t.Helper()
	e2e.Eventually(t, "no append is forwarded", func() bool {
		state, err := w.db.Cluster(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		want := map[int]int{}
		for i, n := range nodes {
			want[i] = appendsAt(t, n)
		}
		leaders := map[int]bool{}
		for bucket, appends := range w.round(t) {
			want[state.Buckets[bucket].Leader] += appends
			leaders[state.Buckets[bucket].Leader] = true
		}
		for i, n := range nodes {
			if appendsAt(t, n) != want[i] {
				return false
			}
		}
		return len(leaders) == len(nodes)
	})
}

var appendsMetric = regexp.MustCompile(`(?i)command_duration_seconds_count\{command="eappend"\} (\d+)`)

// appendsAt returns how often the clients of a node have sent it EAPPEND.
func appendsAt(t *testing.T, s *e2e.Server) int {
	t.Helper()
	text, err := servertest.Request(t.Context(), http.MethodGet,
		"http://admin:"+e2e.PasswordInURL+"@"+s.Addr+"/metrics", "")
	if err != nil {
		t.Fatal(err)
	}
	count := 0
	if m := appendsMetric.FindSubmatch(text); m != nil {
		count, _ = strconv.Atoi(string(m[1]))
	}
	return count
}

// closeWatch is a connection that says when it is closed.
type closeWatch struct {
	net.Conn
	closed *atomic.Bool
}

func (c closeWatch) Close() error {
	c.closed.Store(true)
	return c.Conn.Close()
}

const routedUser = "app # read=app-* write=app-*"

func TestAppendToLeaders_OneNode(t *testing.T) {
	t.Parallel()
	s := e2e.StartGuarded(t, routedUser)
	w := newRoutedWriter(t, client.Options{Addr: s.Addr})
	w.round(t)
	w.awaitRouting(t, []*e2e.Server{s.Server})
}

func TestAppendToLeaders_ThreeNodes(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	dir := t.TempDir()
	e2e.IssueCertificate(t, dir)
	users := e2e.PutUsers(t, filepath.Join(dir, "users"), routedUser)
	secret := e2e.PutText(t, filepath.Join(dir, "secret"), uuid.NewString())
	c := e2e.NewCluster(t)
	var named []string
	for i := range c.Nodes {
		c.Launch(t, i, filepath.Join(t.TempDir(), "data"), "--users", users, "--secret-file", secret,
			"--tls-cert", filepath.Join(dir, "server.crt"), "--tls-key", filepath.Join(dir, "server.key"))
		named = append(named, strings.Replace(c.Nodes[i].Addr, "127.0.0.1", "localhost", 1))
	}
	for _, n := range c.Nodes {
		e2e.AwaitRefusal(t, n.Addr, "NOAUTH")
	}
	trusted := &tls.Config{RootCAs: e2e.AuthorityIn(t, filepath.Join(dir, "ca.crt"))}

	// The nodes report the addresses of the others.
	reported := newRoutedWriter(t, client.Options{Addr: c.Nodes[0].Addr})
	reported.awaitRouting(t, c.Nodes[:])
	wrong := client.NewEvent{Stream: reported.prefix + "{0}", Name: "Routed", Expected: client.Empty}
	_, err := reported.db.Append(t.Context(), wrong)
	if !errors.Is(err, client.ErrWrongVersion) {
		t.Errorf("an append with a wrong version: %v", err)
	}
	_, err = reported.db.Append(t.Context(), client.NewEvent{Stream: "other", Name: "Routed"})
	if err == nil || !strings.Contains(err.Error(), "NOPERM") {
		t.Errorf("an append without the right: %v", err)
	}

	// The certificate lacks the reported addresses. They are not needed if the client knows the names of all nodes.
	log := new(e2e.LogBuffer)
	debug := slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	unreachable := newRoutedWriter(t, client.Options{Addr: named[0], TLS: trusted, Logger: debug})
	e2e.Eventually(t, "the client reports the address", func() bool {
		unreachable.round(t)
		return strings.Contains(log.String(), "no leader is reached at an address")
	})
	unreachable.round(t)
	newRoutedWriter(t, client.Options{Addr: strings.Join(named, ","), TLS: trusted}).awaitRouting(t, c.Nodes[:])

	// The reported addresses lead to another store with the same users.
	other := e2e.StartGuarded(t, routedUser)
	var refused atomic.Bool
	misled := newRoutedWriter(t, client.Options{
		Addr: c.Nodes[0].Addr,
		Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
			if addr == c.Nodes[0].Addr {
				return new(net.Dialer).DialContext(ctx, network, addr)
			}
			nc, err := new(net.Dialer).DialContext(ctx, network, other.Addr)
			if err != nil {
				return nil, err
			}
			return closeWatch{nc, &refused}, nil
		},
	})
	e2e.Eventually(t, "the client leaves the other store", func() bool {
		misled.round(t)
		return refused.Load()
	})
	misled.round(t)
	if n := appendsAt(t, other.Server); n > 0 {
		t.Errorf("another store has got %d appends", n)
	}

	// A leader hangs, and then dies with appends that it has not read.
	reported.awaitRouting(t, c.Nodes[:])
	c.Nodes[2].Signal(servertest.Suspend)
	reported.round(t)
	c.Nodes[2].Kill()
	reported.round(t)
	unreachable.round(t)
	reported.awaitRouting(t, c.Nodes[:2])
}
