package e2e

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
	"sync/atomic"
	"testing"
	"time"

	"sierradb/internal/archive"
	"sierradb/internal/archive/archivetest"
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
	absent      sync.Map
	changes     atomic.Int64 // other than claims
}

func newTargetView(t *testing.T, objects *archivetest.Memory, restriction string) *targetView {
	v := &targetView{objects: objects, restriction: restriction}
	server := httptest.NewServer(v)
	t.Cleanup(server.Close)
	v.url = s3URL(server.Listener.Addr().String(), "events")
	return v
}

func (v *targetView) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	refuse := func(status int, code string) {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	}
	name := strings.TrimPrefix(r.URL.Path, "/events/")
	body, _ := io.ReadAll(r.Body)
	data, err := v.objects.Get(name)
	_, wasAbsent := v.absent.Load(name)
	if r.Method != http.MethodGet && !strings.HasPrefix(name, archive.ClaimName("")) {
		v.changes.Add(1)
	}
	switch {
	case v.restriction == retentionLock && (r.Method == http.MethodDelete || r.Method == http.MethodPut && err == nil):
		refuse(http.StatusForbidden, "AccessDenied")
	case r.Method == http.MethodPut:
		_ = v.objects.Put(name, body)
		v.absent.Delete(name)
	case r.Method == http.MethodDelete:
		_ = v.objects.Delete(name)
		w.WriteHeader(http.StatusNoContent)
	case name == "":
		v.list(w, r.FormValue("prefix"))
	case err != nil && v.restriction == deniesMissing:
		refuse(http.StatusForbidden, "AccessDenied")
	case err != nil || wasAbsent:
		if v.restriction == cachesNames {
			v.absent.Store(name, nil)
		}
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
func (v *targetView) launch(t *testing.T, release []string, dir string) *server {
	t.Helper()
	s := launchIn(t, slices.Concat(withKeys("writer", s3Secret), release), freeAddr(t), dir,
		"--set", "backup.to="+v.url, "--set", "backup.interval_ms=500", "--set", "bucket.count=1")
	s.await(t)
	return s
}

// awaitBackup waits until the state of the archive satisfies a condition.
func awaitBackup(t *testing.T, s *server, what string, holds func(state, failure string, age time.Duration) bool) {
	t.Helper()
	c := dial(t, s.addr)
	defer c.Close()
	eventually(t, what, func() bool {
		backup, _ := c.must(t, "ECLUSTER", "STATE").Get("backup")
		state, _ := backup.Get("state")
		failure, _ := backup.Get("error")
		age, _ := backup.Get("age_ms")
		return holds(state.Text(), failure.Text(), time.Duration(age.Int)*time.Millisecond)
	})
}

// wantCopyFenced starts a release on a copy of a data directory. The original has to be running.
func (v *targetView) wantCopyFenced(t *testing.T, release []string, snapshot string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	if err := os.CopyFS(dir, os.DirFS(snapshot)); err != nil {
		t.Fatal(err)
	}
	want := "this store ships nothing"
	if release != nil && v.restriction == retentionLock { // 0.8.0 can't store a claim there
		want = "it is read-only"
	}
	other := newTargetView(t, v.objects, v.restriction)
	copied := other.launch(t, release, dir)
	awaitBackup(t, copied, "the copy says "+want, func(_, failure string, _ time.Duration) bool {
		return strings.Contains(failure, want)
	})
	copied.Kill()
	if n := other.changes.Load(); n > 0 {
		t.Errorf("the copy has sent %d changes", n)
	}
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
	dir, snapshot := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "data")
	events := 0
	ship := func(release []string) *server {
		s := target.launch(t, release, dir)
		tellNext(t, s, events)
		events++
		appended := time.Now()
		awaitBackup(t, s, fmt.Sprint("start ", events, " ships"), func(state, _ string, age time.Duration) bool {
			return state == "ok" && age+time.Second < time.Since(appended)
		})
		return s
	}
	ship(old).stop(t)
	if err := os.CopyFS(snapshot, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	if commit == firstFencedRelease && restriction == deniesMissing { // with the others, it answers no claim
		s := ship(old)
		target.wantCopyFenced(t, nil, snapshot)
		s.stop(t)
	}
	ship(nil).stop(t)
	ship(nil).Kill()
	s := ship(nil)
	target.wantCopyFenced(t, nil, snapshot)
	if commit == firstFencedRelease {
		target.wantCopyFenced(t, old, snapshot)
	}
	s.Kill()
	restored := filepath.Join(t.TempDir(), "data")
	wantToolIn(t, withKeys("writer", s3Secret), 0, "", "restore", target.url, restored)
	tellNext(t, start(t, restored), events)
}
