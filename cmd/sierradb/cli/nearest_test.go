package cli

import (
	"strings"
	"testing"
)

func TestNearestKey(t *testing.T) {
	f := func(name, want string) {
		t.Helper()
		if got := nearestKey(name); got != want {
			t.Errorf("nearestKey(%q) = %q, want %q", name, got, want)
		}
	}
	f("bucket.cuont", "bucket.count")
	f("bucket_count", "bucket.count")
	f("Bucket.Count", "bucket.count")
	f("buckets.count", "bucket.count")
	f("segment.size", "segment.size_bytes")
	f("seg", "segment.size_bytes")
	f("client_address", "network.client_address")
	f("server.client_address", "network.client_address")
	f("log.lvl", "log.level")
	f("dri", "dir")
	f("sync.max_batch_size", "")
	f("limits.output_bytes", "")
	f("", "")
	f(strings.Repeat("x", 100_000), "")
}

func TestReadEnv_SuggestsNoOtherSetting(t *testing.T) {
	_, problems := readEnv([]string{"SIERRADB_LIMITS_OUTPUT_BYTES=1"})
	if len(problems) != 1 || problems[0].text != "unknown variable" {
		t.Errorf("the problems are %v", problems)
	}
}
