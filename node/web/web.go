// Package web answers HTTP on the port of a node: health checks for the system that starts and stops the node, metrics
// for Prometheus, and profiles and the console for people. It decides who may ask for each of them.
package web

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"sierradb/core/access"
	"sierradb/core/status"
	"sierradb/node/console"
	"sierradb/node/tcp"
)

// Node is what the server asks of its database. *node.DB is one.
type Node interface {
	State(ctx context.Context) (*status.Cluster, status.MemoryState, error)
	Consumers(ctx context.Context) (connected, reconnecting []status.Client, err error)
	Policy() *access.Policy
	CheckLogin(name, password, address string) bool
}

// Server runs from before the database is open, so that a node which recovers, or waits for others, counts as alive.
type Server struct {
	http     http.Server
	node     atomic.Pointer[Node] // nil until Open
	caughtUp atomic.Bool          // the node has lacked nothing once since it started
	stopping atomic.Bool
}

const (
	requestMax = 10 * time.Second // for a request to arrive
	answerMax  = 30 * time.Second // for its answer to be taken; live pages prolong it
	idleMax    = 90 * time.Second // more than Prometheus waits between two scrapes by default
	askMax     = 5 * time.Second  // for the node to say how it is
	headerMax  = 16 << 10
)

type connKey struct{}

// Serve answers the connections that a tcp.Server hands to ln, until Close. pages gets all requests for other paths,
// once their password is checked; the rights of their user are its business.
func Serve(ln *tcp.Local, metrics *Metrics, pages http.Handler, log *slog.Logger) *Server {
	s := new(Server)
	mux := http.NewServeMux()
	// Unless its configuration names a method and a path, HAProxy checks a server with "OPTIONS /".
	for _, method := range []string{http.MethodGet, http.MethodOptions} {
		mux.HandleFunc(method+" /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
		mux.HandleFunc(method+" /readyz", s.ready)
	}
	mux.HandleFunc("OPTIONS /{$}", s.ready)
	node := func() Node { return *s.node.Load() }
	mux.Handle("GET /metrics", s.guard(console.Challenge, metrics.handler(node)))
	profiles := &profiler{users: func() *access.Users { return (*s.node.Load()).Policy().Users }}
	mux.Handle("GET /debug/pprof/{kind...}", showErrors(s.guardPage(console.Challenge, profiles)))
	mux.Handle("GET /", s.guardPage(console.AskForLogin, metrics.withActivity(node, pages)))
	public := s.admit(console.Public())
	mux.Handle("GET /static/{file}", public)
	mux.Handle("GET /logout", public)
	s.http = http.Server{
		Handler: restrict(mux), ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn),
		ReadHeaderTimeout: requestMax, WriteTimeout: answerMax, IdleTimeout: idleMax, MaxHeaderBytes: headerMax,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) },
	}
	go s.http.Serve(ln)
	return s
}

// Open gives the server its database. It must be called before the tcp.Server gets it.
func (s *Server) Open(n Node) { s.node.Store(&n) }

// Stopping says that the node is not ready any more.
func (s *Server) Stopping() { s.stopping.Store(true) }

// Close ends all connections.
func (s *Server) Close() error { return s.http.Close() }

func connOf(r *http.Request) *tcp.HTTPConn { return r.Context().Value(connKey{}).(*tcp.HTTPConn) }

func (s *Server) ready(w http.ResponseWriter, r *http.Request) {
	if why := s.NotReady(r.Context()); why != "" {
		http.Error(w, why, http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ok")
}

// AwaitReady returns once the node has caught up, or stop is closed. A busy follower always lacks the newest events, so
// the first probe must not be the first look at it.
func (s *Server) AwaitReady(stop <-chan struct{}) {
	for tick := time.Tick(readyEvery); s.NotReady(context.Background()) != ""; {
		select {
		case <-stop:
			return
		case <-tick:
		}
	}
}

const readyEvery = 250 * time.Millisecond

// hangsAfter is how long a sync may wait before the node is not ready.
const hangsAfter = 5 * time.Second

// NotReady says why the node is not ready, or "". It becomes ready when the next node may be stopped. From then on it
// stays so while any bucket has a leader: otherwise the trouble of one node would take all of them from their clients.
func (s *Server) NotReady(ctx context.Context) string {
	n := s.node.Load()
	switch {
	case s.stopping.Load():
		return "the node is stopping"
	case n == nil:
		return "the database is being opened, or waits for the other nodes of a new cluster"
	case (*n).Policy().Denied != nil:
		return "other nodes have users, and this one has none"
	}
	ctx, cancel := context.WithTimeout(ctx, askMax)
	defer cancel()
	cluster, _, err := (*n).State(ctx)
	if err != nil {
		return "the node does not say how it is: " + err.Error()
	}
	for _, b := range cluster.Nodes[cluster.Node].Buckets {
		if b.Hung > 0 {
			return fmt.Sprintf("bucket %d has done no work for %s: its disk may hang", b.Bucket,
				time.Duration(b.Hung).Round(time.Second))
		}
	}
	if waited := time.Duration(cluster.Nodes[cluster.Node].SyncWait); waited >= hangsAfter {
		return fmt.Sprintf("a sync has been waiting for %s: the disk hangs", waited.Round(time.Second))
	}
	if !s.caughtUp.Load() {
		if why := cluster.Lacks(); why != "" {
			return why
		}
		s.caughtUp.Store(true)
	}
	if !slices.ContainsFunc(cluster.Leaders, func(l status.Leadership) bool { return l.Leader >= 0 }) {
		return "no bucket has a leader"
	}
	return ""
}
