package web

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"sierradb/core/access"
)

func TestProfile(t *testing.T) {
	s := newSite(t, "root # admin=yes\napp # read=* write=*\ndefault admin=yes\n")
	for path, want := range map[string]string{
		"profile?seconds=1": "cpu", "heap": "inuse_space", "allocs": "alloc_space", "goroutine": "web.TestProfile",
	} {
		path = "/debug/pprof/" + path
		s.get(403, path)
		s.get(403, path, as("default:anything"))
		s.get(403, path, as("app:pw"))
		r, err := gzip.NewReader(strings.NewReader(s.get(200, path, as("root:pw"))))
		if err != nil {
			t.Fatal(err)
		}
		if profile, err := io.ReadAll(r); err != nil || !strings.Contains(string(profile), want) {
			t.Errorf("%s lacks %q: %v", path, want, err)
		}
	}
	for path, status := range map[string]int{
		"": 404, "cmdline": 404, "goroutine?debug=2": 400, "heap?seconds=1": 400, "profile?seconds=61": 400,
	} {
		s.get(status, "/debug/pprof/"+path, as("root:pw"))
	}
	s.get(401, "/debug/pprof/heap", as("root:wrong"))
}

func TestProfile_WithoutUsers(t *testing.T) {
	p := &profiler{users: func() *access.Users { return access.Everybody }}
	f := func(from string, want int) {
		t.Helper()
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
		r.RemoteAddr = from
		r.SetPathValue("kind", "heap")
		p.ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("a client at %s gets %d, want %d", from, w.Code, want)
		}
	}
	f("127.0.0.1:1", 200)
	f("[::1]:1", 200)
	f("192.0.2.1:1", 403)
	p.busy.Lock()
	f("127.0.0.1:1", 409)
}

func TestProfile_EndsWhenItsClientLeaves(t *testing.T) {
	ctx, leave := context.WithCancel(t.Context())
	leave()
	for range 2 { // the second profile can start only if the first one has stopped
		if err := takeProfile(ctx, io.Discard, "profile", time.Minute); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
	}
}
