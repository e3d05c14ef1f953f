package faults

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

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/recovery/archive/archivetest"
	"sierradb/internal/testkit/porttest"
	"sierradb/internal/testkit/slowtest"
)

// TestArchive_S3 has all tests that need an S3 server, which takes some seconds to start.
func TestArchive_S3(t *testing.T) {
	slowtest.Skip(t)
	e2e.SkipUnderRace(t)
	t.Parallel()
	s3 := startSeaweed(t)
	t.Run("site is lost", func(t *testing.T) {
		t.Parallel()
		loseSite(t, s3)
	})
	t.Run("refusals", func(t *testing.T) {
		t.Parallel()
		to, writer := e2e.S3URL(s3.addr, "events/refusals"), e2e.WithKeys("writer", e2e.S3Secret)
		for _, c := range []struct {
			keys     []string
			to, want string
		}{
			{writer, e2e.S3URL(s3.addr, "nothing/here"), "there is no bucket nothing: create it"},
			{e2e.WithKeys("writer", e2e.S3Secret+"-mistyped"), to,
				"refuses the keys from the environment (SignatureDoesNotMatch)"},
			{e2e.WithKeys("nobody", e2e.S3Secret), to, "refuses the keys from the environment (InvalidAccessKeyId)"},
		} {
			wantFailingArchive(t, c.keys, c.to, c.want)
			e2e.WantToolIn(t, c.keys, 1, c.want, "restore", c.to, filepath.Join(t.TempDir(), "new"))
		}
		wantFailingArchive(t, e2e.WithKeys("reader", e2e.S3Secret), to, "it is read-only for the keys")
		e2e.WantToolIn(t, writer, 1, "there is no archive in", "verify", "--dir", to)

		s := e2e.LaunchIn(t, writer, e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"), "--set", "backup.to="+to)
		s.AwaitPing(t)
		e2e.TellNext(t, s, 0)
		e2e.Eventually(t, "the archive has a point", func() bool {
			code, _, _ := e2e.RunToolIn(t, e2e.WithKeys("reader", e2e.S3Secret), "verify", "--dir", to)
			return code == 0
		})
		s.Stop(t)
		wantFailingArchive(t, writer, to, "backup.to has the archive of another store")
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
		return e2e.S3URL(server.Listener.Addr().String(), "events")
	}
	full := refusing(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInsufficientStorage) })
	slow := refusing(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	for name, c := range map[string]struct{ to, want string }{
		"unreachable": {e2e.S3URL(porttest.Closed(t), "events"), "it is unreachable"},
		"full":        {full, "it is full"},
		"slow":        {slow, "it is too slow"},
		"not mounted": {filepath.Join(t.TempDir(), "archive"), "no such directory: mount its disk"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantFailingArchive(t, e2e.WithKeys("writer", e2e.S3Secret), c.to, c.want)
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
	keys := e2e.WithKeys("writer", e2e.S3Secret)
	s := e2e.LaunchIn(t, keys, e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"),
		"--set", "backup.to="+e2e.S3URL(server.Listener.Addr().String(), "events"))
	s.AwaitPing(t)
	awaitStatus := func(want int, text string) {
		e2e.Eventually(t, "status says "+text, func() bool {
			code, stdout, _ := e2e.RunToolIn(t, keys, "status", "--address", s.Addr)
			return code == want && strings.Contains(stdout, text)
		})
	}
	awaitStatus(3, "archive: filling")
	close(released)
	awaitStatus(0, "the archive has the warning versions")
	s.AwaitLog(t, "keeps old versions")
	c := e2e.Dial(t, s.Addr)
	position, _ := c.Must(t, "EPREAD", "*", "FROM", "LATEST", "COUNT", "0").Get("position")
	if versions, _ := c.Must(t, "EDELETED", position.Text()).Get("backup_versions"); versions.Int != 1 {
		t.Error("EDELETED does not name the versions")
	}
	s.Stop(t)
}

// wantFailingArchive gives an existing store a target. The server must serve and stop as usual, and say why its
// archive does not work.
func wantFailingArchive(t *testing.T, keys []string, to, cause string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	e2e.Start(t, dir).Stop(t)
	settings := []string{"--set", "backup.to=" + to, "--set", "backup.interval_ms=200"}
	s := e2e.LaunchIn(t, keys, e2e.FreeAddr(t), dir, settings...)
	s.AwaitPing(t)
	e2e.TellNext(t, s, 0)
	s.AwaitLog(t, cause)
	c := e2e.Dial(t, s.Addr)
	e2e.Eventually(t, "ECLUSTER has the cause", func() bool {
		return strings.Contains(c.Must(t, "ECLUSTER").String(), cause)
	})
	e2e.WantToolIn(t, keys, 3, cause, "status", "--address", s.Addr)
	e2e.WantToolIn(t, keys, 0, to, append([]string{"config"}, settings...)...)
	e2e.TellNext(t, s, 1)
	s.Stop(t)
	if strings.Contains(s.Log.String(), e2e.S3Secret) {
		t.Error("the log has the secret key")
	}
}

// TestArchive_LifecycleRule sets the lifecycle rule of archive.md with Amazon's client, on a local S3 server.
func TestArchive_LifecycleRule(t *testing.T) {
	slowtest.Skip(t)
	e2e.NeedPrograms(t, "bash", "aws")
	t.Parallel()
	weed, sh := startSeaweed(t), e2e.StartShell(t)
	sh.Run(t, `unset "${!AWS_@}"
export AWS_ACCESS_KEY_ID=writer AWS_SECRET_ACCESS_KEY=`+e2e.S3Secret+` AWS_DEFAULT_REGION=here no_proxy=127.0.0.1
export AWS_EC2_METADATA_DISABLED=true AWS_CONFIG_FILE=/dev/null AWS_SHARED_CREDENTIALS_FILE=/dev/null
aws() { command aws --endpoint-url http://`+weed.addr+` "$@"; }
`)
	script := e2e.StepWith(t, e2e.ReadSteps(t, e2e.ReadPage(t, e2e.OperatingFolder+"archive.md")), "aws s3api").Script
	sh.Run(t, strings.NewReplacer("BUCKET", "events", "PREFIX", "production").Replace(script))
	const query = "'Rules[].[Filter.Prefix, NoncurrentVersionExpiration.NoncurrentDays, Expiration.Days]'"
	got := sh.Run(t, "aws s3api get-bucket-lifecycle-configuration --bucket events --output text --query "+query+"\n")
	if want := "production/\t7\tNone\n"; got != want {
		t.Errorf("the prefix and the days of old versions and of current objects are %q, want %q", got, want)
	}
}
