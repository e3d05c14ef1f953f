package cli

import (
	"os"
	"testing"
	"time"

	"sierradb/cmd/sierradb/internal/cmdline"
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
	check(cmdline.ExitOK, "are valid", "--join", "")
	check(cmdline.ExitError, "bucket.count", "--join", "", "--set", "bucket.count=4")
	check(cmdline.ExitError, "belongs to node 0", "--node-count", "3", "--node-index", "1")
	wantRun(t, cmdline.ExitError, "a server runs on data", "stats", "--ends", "--dir", "data")
	save(t, "data/peers.json", `{"outdated": "node 0 has run elsewhere"}`)
	check(cmdline.ExitError, "is a copy", "--join", "")
}
