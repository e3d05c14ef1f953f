package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sierradb/internal/recovery/archive/archivetest"
	"sierradb/internal/testkit/porttest"
	"sierradb/internal/testkit/slowtest"
)

// TestArchive_S3 has all tests that need an S3 server, which takes some seconds to start.
func TestArchive_S3(t *testing.T) {
	slowtest.Skip(t)
	skipUnderRace(t)
	t.Parallel()
	s3 := startSeaweed(t)
	t.Run("site is lost", func(t *testing.T) {
		t.Parallel()
		loseSite(t, s3)
	})
	t.Run("refusals", func(t *testing.T) {
		t.Parallel()
		to, writer := s3URL(s3.addr, "events/refusals"), withKeys("writer", s3Secret)
		for _, c := range []struct {
			keys     []string
			to, want string
		}{
			{writer, s3URL(s3.addr, "nothing/here"), "there is no bucket nothing: create it"},
			{withKeys("writer", s3Secret+"-mistyped"), to, "refuses the keys from the environment (SignatureDoesNotMatch)"},
			{withKeys("nobody", s3Secret), to, "refuses the keys from the environment (InvalidAccessKeyId)"},
		} {
			wantFailingArchive(t, c.keys, "", c.to, c.want)
			wantToolIn(t, c.keys, 1, c.want, "restore", c.to, filepath.Join(t.TempDir(), "new"))
		}
		wantFailingArchive(t, withKeys("reader", s3Secret), "", to, "it is read-only for the keys")
		wantToolIn(t, writer, 1, "there is no archive in", "verify", "--dir", to)

		s := launchIn(t, writer, freeAddr(t), filepath.Join(t.TempDir(), "data"), "--set", "backup.to="+to)
		s.await(t)
		tellNext(t, s, 0)
		eventually(t, "the archive has a point", func() bool {
			code, _, _ := runToolIn(t, withKeys("reader", s3Secret), "verify", "--dir", to)
			return code == 0
		})
		s.stop(t)
		wantFailingArchive(t, writer, "", to, "backup.to has the archive of another store")
	})
}

// TestArchive_BadTargets has the faults that a real S3 server does not show on request.
func TestArchive_BadTargets(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	// refusing is an empty bucket that takes no object.
	refusing := func(put http.HandlerFunc) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			if r.Method == http.MethodPut {
				put(w, r)
			} else {
				fmt.Fprint(w, "<ListBucketResult></ListBucketResult>")
			}
		}))
		t.Cleanup(server.Close)
		return s3URL(server.Listener.Addr().String(), "events")
	}
	full := refusing(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInsufficientStorage) })
	slow := refusing(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	old, _ := unpackStore(t, "format5")
	for name, c := range map[string]struct{ dir, to, want string }{
		"unreachable": {"", s3URL(porttest.Closed(t), "events"), "it is unreachable"},
		"full":        {"", full, "it is full"},
		"slow":        {"", slow, "it is too slow"},
		"not mounted": {"", filepath.Join(t.TempDir(), "archive"), "no such directory: mount its disk"},
		"old format":  {old, t.TempDir(), "ECLUSTER UPGRADE"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantFailingArchive(t, withKeys("writer", s3Secret), c.dir, c.to, c.want)
		})
	}
}

// An archive whose first upload hangs has no error yet, and can't be restored.
func TestArchive_StatusNeedsAPoint(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	released, objects := make(chan struct{}), new(archivetest.Memory)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Amz-Version-Id", "1")
		name, prefix := strings.TrimPrefix(r.URL.Path, "/events/"), r.URL.Query().Get("prefix")
		switch data, _ := io.ReadAll(r.Body); {
		case r.Method == http.MethodPut:
			select {
			case <-released:
				_ = objects.Put(name, data)
			case <-r.Context().Done():
			}
		case name != "":
			data, _ = objects.Get(name)
			http.ServeContent(w, r, name, time.Now(), bytes.NewReader(data))
		default:
			names, _ := objects.List(prefix)
			for i := range names {
				names[i] = "<Contents><Key>" + prefix + names[i] + "</Key></Contents>"
			}
			fmt.Fprintf(w, "<ListBucketResult>%s</ListBucketResult>", strings.Join(names, ""))
		}
	}))
	t.Cleanup(server.Close)
	keys := withKeys("writer", s3Secret)
	s := launchIn(t, keys, freeAddr(t), filepath.Join(t.TempDir(), "data"),
		"--set", "backup.to="+s3URL(server.Listener.Addr().String(), "events"))
	s.await(t)
	awaitStatus := func(want int, text string) {
		eventually(t, "status says "+text, func() bool {
			code, stdout, _ := runToolIn(t, keys, "status", "--address", s.addr)
			return code == want && strings.Contains(stdout, text)
		})
	}
	awaitStatus(3, "archive: filling")
	close(released)
	awaitStatus(0, "the archive has the warning versions")
	s.awaitLog(t, "keeps old versions")
	c := dial(t, s.addr)
	position, _ := c.must(t, "EPREAD", "*", "FROM", "LATEST", "COUNT", "0").Get("position")
	if versions, _ := c.must(t, "EDELETED", position.Text()).Get("backup_versions"); versions.Int != 1 {
		t.Error("EDELETED does not name the versions")
	}
	s.stop(t)
}

// wantFailingArchive starts a server in dir, or in a new directory for "". The server must serve and stop as usual, and
// say why its archive does not work.
func wantFailingArchive(t *testing.T, keys []string, dir, to, cause string) {
	t.Helper()
	if dir == "" {
		dir = filepath.Join(t.TempDir(), "data")
	}
	settings := []string{"--set", "backup.to=" + to, "--set", "backup.interval_ms=200"}
	s := launchIn(t, keys, freeAddr(t), dir, settings...)
	s.await(t)
	tellNext(t, s, 0)
	s.awaitLog(t, cause)
	c := dial(t, s.addr)
	eventually(t, "ECLUSTER has the cause", func() bool { return strings.Contains(c.must(t, "ECLUSTER").String(), cause) })
	wantToolIn(t, keys, 3, cause, "status", "--address", s.addr)
	wantToolIn(t, keys, 0, to, append([]string{"config"}, settings...)...)
	tellNext(t, s, 1)
	s.stop(t)
	if strings.Contains(s.log.String(), s3Secret) {
		t.Error("the log has the secret key")
	}
}

// wantToolIn is wantTool with keys, which the tool must not print. It returns the standard output.
func wantToolIn(t *testing.T, keys []string, want int, text string, args ...string) string {
	t.Helper()
	code, stdout, stderr := runToolIn(t, keys, args...)
	if code != want || !strings.Contains(stdout+stderr, text) || strings.Contains(stdout+stderr, s3Secret) {
		t.Fatalf("%v: exit code %d, want %d and %q, and no key\n%s%s", args, code, want, text, stdout, stderr)
	}
	return stdout
}
