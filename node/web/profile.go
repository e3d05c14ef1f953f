package web

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"runtime/pprof"
	"strconv"
	"sync"
	"time"

	"sierradb/core/access"
)

// Profiles have the paths and the format that "go tool pprof" expects. The package net/http/pprof would also serve the
// command line and the arguments in stacks, and would add its routes to every program that imports this package.

const profileSecondsMax = 60

// profiler serves one profile at a time.
type profiler struct {
	users func() *access.Users
	busy  sync.Mutex
}

func (p *profiler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !mayProfile(p.users(), r) {
		http.Error(w, "NOPERM a profile needs the password of an admin or, on a node without users, a client on loopback",
			http.StatusForbidden)
		return
	}
	kind, query := r.PathValue("kind"), r.URL.Query()
	seconds, err := strconv.Atoi(cmp.Or(query.Get("seconds"), "30"))
	switch {
	case kind != "profile" && kind != "heap" && kind != "allocs" && kind != "goroutine":
		http.Error(w, "expected profile, heap, allocs or goroutine after /debug/pprof/", http.StatusNotFound)
	case cmp.Or(query.Get("debug"), "0") != "0":
		http.Error(w, "profiles are not served as text: use go tool pprof -traces", http.StatusBadRequest)
	case kind != "profile" && query.Has("seconds"):
		http.Error(w, "this profile takes no seconds: compare two of them with go tool pprof -base", http.StatusBadRequest)
	case err != nil || seconds < 1 || seconds > profileSecondsMax:
		http.Error(w, fmt.Sprintf("expected 1 to %d seconds", profileSecondsMax), http.StatusBadRequest)
	default:
		p.serve(w, r, kind, time.Duration(seconds)*time.Second)
	}
}

func mayProfile(users *access.Users, r *http.Request) bool {
	if users == access.Everybody {
		from, err := netip.ParseAddrPort(r.RemoteAddr)
		return err == nil && from.Addr().IsLoopback()
	}
	name, password, _ := r.BasicAuth()
	user := users.Login(cmp.Or(name, access.DefaultName), password).User
	return user != nil && user.Admin && user != users.Anonymous().User
}

func (p *profiler) serve(w http.ResponseWriter, r *http.Request, kind string, length time.Duration) {
	if !p.busy.TryLock() {
		http.Error(w, "another profile is being taken: try again when it has ended", http.StatusConflict)
		return
	}
	defer p.busy.Unlock()
	http.NewResponseController(w).SetWriteDeadline(time.Now().Add(length + answerMax))
	var profile bytes.Buffer
	if err := takeProfile(r.Context(), &profile, kind, length); err != nil {
		http.Error(w, "the profile has failed: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Write(profile.Bytes())
}

func takeProfile(ctx context.Context, w io.Writer, kind string, length time.Duration) error {
	if kind != "profile" {
		return pprof.Lookup(kind).WriteTo(w, 0)
	}
	if err := pprof.StartCPUProfile(w); err != nil {
		return err
	}
	defer pprof.StopCPUProfile()
	select {
	case <-time.After(length):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// showErrors sets the header without which "go tool pprof" prints only the status of a refusal.
func showErrors(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Go-Pprof", "1")
		next.ServeHTTP(w, r)
	})
}
