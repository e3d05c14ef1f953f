package cli

import (
	"os"
	"testing"
	"time"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/setup"
	"sierradb/node"
)

func TestConfigCheck(t *testing.T) {
	inCluster(t)
	for name, lasts := range map[string]time.Duration{"valid": time.Hour, "expired": -time.Hour} {
		cert, key := selfSigned(t, "db1", lasts)
		save(t, name+".crt", cert)
		save(t, name+".key", key)
	}
	save(t, "short", "secret")
	check := func(code int, text string, args ...string) {
		t.Helper()
		wantRun(t, code, text, append([]string{"config", "--check"}, args...)...)
	}
	check(cmdline.ExitOK, "are valid", "--tls-cert", "valid.crt", "--tls-key", "valid.key")
	if _, err := os.Stat("data"); err == nil {
		t.Error("the check has made the directory")
	}
	check(cmdline.ExitError, "expired at", "--tls-cert", "expired.crt", "--tls-key", "expired.key")
	check(cmdline.ExitError, "tls.cert and tls.key", "--tls-cert", "valid.crt", "--tls-key", "expired.key")
	check(cmdline.ExitError, "auth.users", "--users", "missing")
	check(cmdline.ExitError, "at least 16", "--secret-file", "short")
	check(cmdline.ExitError, "cluster.old_secret_file", "--set", "cluster.old_secret_file=missing")
	check(cmdline.ExitError, "cluster.tls_cert", "--set", "cluster.tls_cert=expired.crt", "--set",
		"cluster.tls_key=expired.key", "--set", "cluster.tls_ca=expired.crt")
	check(cmdline.ExitError, "is the volume mounted", "--set", "existing=true")

	running, err := node.Open("data", node.Options{Buckets: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer running.Close()
	save(t, "alone.toml", "dir = 'data'\n")
	check(cmdline.ExitOK, "are valid", "--config", "alone.toml")
	check(cmdline.ExitError, "bucket.count", "--config", "alone.toml", "--set", "bucket.count=4")
	check(cmdline.ExitError, "belongs to node 0", "--node-count", "3", "--node-index", "1")
	wantRun(t, cmdline.ExitError, "a server runs on data", "stats", "--ends", "--dir", "data")
	save(t, "data/peers.json", `{"outdated": "node 0 has run elsewhere"}`)
	check(cmdline.ExitError, "is a copy", "--config", "alone.toml")
}

// TestHugeFiles: a file that would fill the memory is refused by its size.
func TestHugeFiles(t *testing.T) {
	inCluster(t)
	cert, key := selfSigned(t, "db1", time.Hour)
	save(t, "valid.pem", cert+key)
	save(t, "huge", "")
	if err := os.Truncate("huge", setup.FileMax+1); err != nil {
		t.Fatal(err)
	}
	const refusal = "it is larger than"
	for _, setting := range []string{
		"auth.users", "tls.cert", "tls.key", "cluster.secret_file", "cluster.old_secret_file", "cluster.tls_cert",
		"cluster.tls_key", "cluster.tls_ca",
	} {
		wantRun(t, cmdline.ExitError, refusal, "config", "--check", "--tls-cert", "valid.pem", "--tls-key", "valid.pem",
			"--set", "cluster.tls_cert=valid.pem", "--set", "cluster.tls_key=valid.pem", "--set", "cluster.tls_ca=valid.pem",
			"--set", setting+"=huge")
	}
	wantRun(t, cmdline.ExitError, refusal, "config", "--config", "huge")
	wantRun(t, cmdline.ExitOK, "written", "setup", "production", "db1")
	wantRun(t, cmdline.ExitError, refusal, "cluster", "-C", "production", "push", "--program", "huge")
	if err := os.Rename("huge", "production/users"); err != nil {
		t.Fatal(err)
	}
	wantRun(t, cmdline.ExitError, refusal, "setup", "production")
}
