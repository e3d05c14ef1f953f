package cli

import (
	"os"
	"strings"
	"testing"
)

func TestSetup_WritesSettingsThatTheServerReads(t *testing.T) {
	at(t)
	const archive = "s3://events/production?endpoint=https://s3.example.com&region=eu-central-1"
	for _, args := range [][]string{
		{"DB1,db2=eu-1b", "--set", "backup.to=" + archive, "--set", "limits.memory=1GiB"},
		{"fd00::3", "--set", "bucket.count=8", "--set", "keep.paused=true"},
	} {
		if r := runWith(nil, append([]string{"setup", "production"}, args...)...); r.code != 0 {
			t.Fatalf("%q: %+v", args, r)
		}
	}
	c := mustLoad(t, nil, "--config", "production/node.toml")
	if c.Cluster.Join != "db1,db2,[fd00::3]" || c.Backup.To != archive || c.Bucket.Count != 8 || !c.Keep.Paused ||
		c.Limits.Memory != 1<<30 || !c.joins() || len(c.Warnings) > 0 {
		t.Errorf("the settings are %+v", c)
	}
	r := runWith([]string{"SIERRADB_BUCKET_COUNT=none"}, "setup", "production")
	if r.code != 0 || r.stdout+r.stderr != "" {
		t.Errorf("a run without changes: %+v", r)
	}
}

func TestSetup_Mistakes(t *testing.T) {
	at(t)
	f := func(code int, says string, args ...string) {
		t.Helper()
		r := runWith(nil, append([]string{"setup"}, args...)...)
		if r.code != code || !strings.Contains(r.stderr, says) || strings.Contains(r.stderr, "hunter2") {
			t.Errorf("%q: %+v, want code %d and %q", args, r, code, says)
		}
		if left, _ := os.ReadDir("."); len(left) > 0 {
			t.Fatalf("%q has left %v", args, left)
		}
	}
	f(2, "DIR is expected")
	f(1, "has no nodes yet", "production")
	for _, node := range []string{"root@db1", "db1:7100", "../db1", "$(reboot)", "db1;ls", "-oProxyCommand"} {
		f(2, "is no host", "production", "--", node)
	}
	f(2, "is no zone", "production", "db1=a/b")
	f(2, "is no zone", "production", "db1=eu 1a")
	f(2, "db1 looks like a node", "db1", "db2", "db3")
	f(1, "must be s3://BUCKET/PREFIX", "production", "db1", "--set", "backup.to=events/p")
	f(2, "--name: ", "production", "db1", "--name", "a b")
	f(2, "write --set before it", "production", "db1", "bucket.count=8")
	f(2, "did you mean bucket.count", "production", "db1", "--set", "bucket.cont=8")
	f(2, "backup.to is refused", "production", "db1", "--set", "backup.to=s3://key:hunter2@events/production")
	f(1, "must be at least bucket.count", "production", "db1", "--set", "bucket.count=128")
	f(1, "leave out node.count", "production", "db1", "--set", "node.count=3")
}
