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

// launch starts a server with this target. release is nil for the present program.
func (v *targetView) launch(t *testing.T, release []string, dir string) *e2e.Server {
	t.Helper()
	s := e2e.LaunchIn(t, slices.Concat(e2e.WithKeys("writer", e2e.S3Secret), release), e2e.FreeAddr(t), dir,
		"--set", "backup.to="+v.url, "--set", "backup.interval_ms=500", "--set", "bucket.count=1")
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

func copyOfData(t *testing.T, dir string) string {
	t.Helper()
	copied := filepath.Join(t.TempDir(), "data")
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return copied
}

// wantNoChange fails if this machine has put or deleted an object whose name contains a text.
func (v *targetView) wantNoChange(t *testing.T, text string) {
	t.Helper()
	v.mu.Lock()
	defer v.mu.Unlock()
	if slices.ContainsFunc(v.changes, func(name string) bool { return strings.Contains(name, text) }) {
		t.Errorf("the copy has changed %q", v.changes)
	}
}

// wantCopyFenced starts a release on a copy of a data directory. The original has to be running. meanwhile, if it is
// not nil, is called again and again until the copy is fenced.
func (v *targetView) wantCopyFenced(t *testing.T, release []string, snapshot string, meanwhile func()) {
	t.Helper()
	want := "this store ships nothing"
	if release != nil && v.restriction == retentionLock { // 0.8.0 can't store a claim there
		want = "it is read-only"
	}
	other := newTargetView(t, v.objects, v.restriction)
	copied := other.launch(t, release, copyOfData(t, snapshot))
	awaitBackup(t, copied, "the copy says "+want, func(_, failure string, _ time.Duration) bool {
		if meanwhile != nil {
			meanwhile()
		}
		return strings.Contains(failure, want)
	})
	copied.Kill()
	other.wantNoChange(t, "")
}

// TestUpgrade_CopyOfALockedOriginal starts copies beside a server of 0.8.0, which can't answer under a retention lock.
func TestUpgrade_CopyOfALockedOriginal(t *testing.T) {
	old := buildRelease(t, firstFencedRelease)
	target := newTargetView(t, new(archivetest.Memory), retentionLock)
	// It ships only in its first run with this target, so the snapshot is from before that.
	dir := filepath.Join(t.TempDir(), "data")
	original := e2e.LaunchIn(t, old, e2e.FreeAddr(t), dir, "--set", "bucket.count=1")
	original.AwaitPing(t)
	e2e.TellNext(t, original, 0)
	original.Stop(t)
	snapshot := copyOfData(t, dir)
	original = target.launch(t, old, dir)
	isOK := func(state, _ string, _ time.Duration) bool { return state == "ok" }
	awaitBackup(t, original, "the original ships", isOK)
	events := 1
	target.wantCopyFenced(t, nil, snapshot, func() {
		e2e.TellNext(t, original, events)
		events++
	})

	// An idle original looks like one that has been upgraded, so the copy ships, but to another directory.
	other := newTargetView(t, target.objects, retentionLock)
	copied := other.launch(t, nil, copyOfData(t, dir))
	e2e.TellNext(t, copied, events)
	awaitBackup(t, copied, "the copy ships", isOK)
	other.wantNoChange(t, firstHistory)
}

// firstHistory ends the name of the first archive of a store.
const firstHistory = "-0000000000000000"

// laterArchive returns the name of the second of two archives.
func (v *targetView) laterArchive(t *testing.T) string {
	t.Helper()
	names, _ := v.objects.List("")
	names = slices.DeleteFunc(names, func(name string) bool {
		return strings.HasPrefix(name, ".") || strings.Contains(name, firstHistory)
	})
	if len(names) != 1 {
		t.Fatalf("the later archives are %q, expected one", names)
	}
	return strings.TrimSuffix(names[0], "/")
}

// TestUpgrade_RestrictedTargets takes an archive through an upgrade, a restart and a crash, and then starts copies.
func TestUpgrade_RestrictedTargets(t *testing.T) {
	for _, restriction := range []string{retentionLock, deniesMissing, cachesNames} {
		for _, commit := range []string{unfencedRelease, firstFencedRelease} {
			t.Run(restriction+" from "+commit, func(t *testing.T) { upgradeOnTarget(t, restriction, commit) })
		}
	}
}

// firstFencedRelease is version 0.8.0, which replaces the lease and the claim, and reads no others.
const firstFencedRelease = "1cc41bb6"

func upgradeOnTarget(t *testing.T, restriction, commit string) {
	old := buildRelease(t, commit)
	target := newTargetView(t, new(archivetest.Memory), restriction)
	dir := filepath.Join(t.TempDir(), "data")
	events := 0
	ship := func(release []string) *e2e.Server {
		s := target.launch(t, release, dir)
		e2e.TellNext(t, s, events)
		events++
		appended := time.Now()
		awaitBackup(t, s, fmt.Sprint("start ", events, " ships"), func(state, _ string, age time.Duration) bool {
			return state == "ok" && age+time.Second < time.Since(appended)
		})
		return s
	}
	ship(old).Stop(t)
	snapshot := copyOfData(t, dir)
	// The lock has a test of its own. With a cache of names, 0.8.0 fences no copy of any release.
	if commit == firstFencedRelease && restriction == deniesMissing {
		s := ship(old)
		target.wantCopyFenced(t, nil, snapshot, nil)
		s.Stop(t)
	}
	ship(nil).Stop(t)
	source := target.url
	if commit == firstFencedRelease && restriction == retentionLock { // the upgrade has begun another archive
		snapshot = copyOfData(t, dir)
		source = strings.Replace(source, "?", "/"+target.laterArchive(t)+"?", 1)
	}
	ship(nil).Kill()
	s := ship(nil)
	target.wantCopyFenced(t, nil, snapshot, nil)
	if commit == firstFencedRelease {
		target.wantCopyFenced(t, old, snapshot, nil)
	}
	s.Kill()
	restored := filepath.Join(t.TempDir(), "data")
	e2e.WantToolIn(t, e2e.WithKeys("writer", e2e.S3Secret), 0, "", "restore", source, restored)
	e2e.TellNext(t, e2e.Start(t, restored), events)
}
