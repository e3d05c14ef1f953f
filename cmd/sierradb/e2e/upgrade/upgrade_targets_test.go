package upgrade

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivetest"
	"sierradb/internal/testkit/slowtest"
)

// The restrictions of a target.
const (
	retentionLock = "retention lock" // it neither replaces nor deletes an object
	deniesMissing = "403 for a missing object"
	cachesNames   = "cache of names" // as with NFS, a machine remembers that an object was missing
)

// A targetView is one machine's way to a restricted target, which speaks S3.
type targetView struct {
	objects     *archivetest.Memory
	restriction string
	url         string

	mu      sync.Mutex // a request is one step
	absent  map[string]bool
	changes []string // the names that were put or deleted, other than claims
}

func newTargetView(t *testing.T, objects *archivetest.Memory, restriction string) *targetView {
	v := &targetView{objects: objects, restriction: restriction, absent: make(map[string]bool)}
	server := httptest.NewServer(v)
	t.Cleanup(server.Close)
	v.url = e2e.S3URL(server.Listener.Addr().String(), "events")
	return v
}

func (v *targetView) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	refuse := func(status int, code string) {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	}
	name := strings.TrimPrefix(r.URL.Path, "/events/")
	body, _ := io.ReadAll(r.Body)
	v.mu.Lock()
	defer v.mu.Unlock()
	data, err := v.objects.Get(name)
	if r.Method != http.MethodGet && !strings.HasPrefix(name, archive.ClaimName("")) {
		v.changes = append(v.changes, name)
	}
	switch {
	case v.restriction == retentionLock && (r.Method == http.MethodDelete || r.Method == http.MethodPut && err == nil):
		refuse(http.StatusForbidden, "AccessDenied")
	case r.Method == http.MethodPut:
		_ = v.objects.Put(name, body)
		delete(v.absent, name)
	case r.Method == http.MethodDelete:
		_ = v.objects.Delete(name)
		w.WriteHeader(http.StatusNoContent)
	case name == "":
		v.list(w, r.FormValue("prefix"))
	case err != nil && v.restriction == deniesMissing:
		refuse(http.StatusForbidden, "AccessDenied")
	case err != nil || v.absent[name]:
		v.absent[name] = v.restriction == cachesNames
		refuse(http.StatusNotFound, "NoSuchKey")
	default:
		http.ServeContent(w, r, name, time.Now(), bytes.NewReader(data))
	}
}

func (v *targetView) list(w http.ResponseWriter, prefix string) {
	names, _ := v.objects.List(prefix)
	fmt.Fprint(w, "<ListBucketResult>")
	for _, name := range names {
		fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", prefix+name)
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

// launch starts a server on a sample's store, with this target.
func (v *targetView) launch(t *testing.T, p program, dir string) *e2e.Server {
	t.Helper()
	s := e2e.LaunchIn(t, slices.Concat(e2e.WithKeys("writer", e2e.S3Secret), p), e2e.FreeAddr(t), dir,
		nodeSettings(t, "--set", "backup.to="+v.url, "--set", "backup.interval_ms=500")...)
	s.AwaitPing(t)
	return s
}

// awaitBackup waits until the state of the archive satisfies a condition.
func awaitBackup(t *testing.T, s *e2e.Server, what string, holds func(state, failure string, age time.Duration) bool) {
	t.Helper()
	c := e2e.Dial(t, s.Addr)
	defer c.Close()
	e2e.Eventually(t, what, func() bool {
		backup, _ := c.Must(t, "ECLUSTER", "STATE").Get("backup")
		state, _ := backup.Get("state")
		failure, _ := backup.Get("error")
		age, _ := backup.Get("age_ms")
		return holds(state.Text(), failure.Text(), time.Duration(age.Int)*time.Millisecond)
	})
}

// awaitShipped waits until the archive has all that was stored before the call.
func awaitShipped(t *testing.T, s *e2e.Server) {
	t.Helper()
	called := time.Now()
	awaitBackup(t, s, "the archive has all events", func(state, _ string, age time.Duration) bool {
		return state == "ok" && age+time.Second < time.Since(called)
	})
}

func copyOfData(t *testing.T, dir string) string {
	t.Helper()
	copied := filepath.Join(t.TempDir(), "data")
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return copied
}

// wantCopyFenced starts a program on a copy of a data directory. The original has to be running.
func (v *targetView) wantCopyFenced(t *testing.T, p program, snapshot string) {
	t.Helper()
	other := newTargetView(t, v.objects, v.restriction)
	copied := other.launch(t, p, copyOfData(t, snapshot))
	awaitBackup(t, copied, "the copy is fenced", func(_, failure string, _ time.Duration) bool {
		return strings.Contains(failure, "this store ships nothing")
	})
	copied.Kill()
	other.mu.Lock()
	defer other.mu.Unlock()
	if len(other.changes) > 0 {
		t.Errorf("the copy has changed %q", other.changes)
	}
}

// TestUpgrade_RestrictedTargets takes an archive of a release through an upgrade, a restart and a crash, and then
// starts copies of both releases. The archive of format7 has no lease.
func TestUpgrade_RestrictedTargets(t *testing.T) {
	slowtest.Long(t)
	last := buildLastRelease(t)
	for _, restriction := range []string{retentionLock, deniesMissing, cachesNames} {
		for _, name := range []string{"format7", "archive-0.8.0", "archive-0.11.0"} {
			t.Run(restriction+" from "+name, func(t *testing.T) { upgradeOnTarget(t, last, restriction, name) })
		}
	}
}

func upgradeOnTarget(t *testing.T, last program, restriction, name string) {
	t.Parallel()
	dir := unpack(t, name).dirs[0]
	snapshot := copyOfData(t, dir)
	target := newTargetView(t, new(archivetest.Memory), restriction)
	for object, data := range filesOf(t, beside(dir, "archive")) {
		if err := target.objects.Put(object, []byte(data)); err != nil {
			t.Fatal(err)
		}
	}
	events := 0
	ship := func() *e2e.Server {
		s := target.launch(t, thisRelease, dir)
		e2e.TellNext(t, s, events)
		events++
		awaitShipped(t, s)
		return s
	}
	ship().Stop(t)
	ship().Kill()
	s := ship()
	target.wantCopyFenced(t, thisRelease, snapshot)
	target.wantCopyFenced(t, last, snapshot)
	s.Kill()
	restored := filepath.Join(t.TempDir(), "data")
	e2e.WantToolIn(t, e2e.WithKeys("writer", e2e.S3Secret), 0, "copied", "restore", target.url, restored)
	e2e.TellNext(t, e2e.Start(t, restored, storeSettings()...), events)
}
