package main

import (
	"math"
	"testing"
	"time"
)

func TestCPUBetween(t *testing.T) {
	one := func(from, to, want time.Duration) {
		t.Helper()
		if got := cpuBetween(from, to); got != want {
			t.Errorf("cpuBetween(%v, %v) = %v, want %v", from, to, got, want)
		}
	}
	one(time.Second, 3*time.Second, 2*time.Second)
	one(-1, 3*time.Second, -1)
	one(time.Second, -1, -1) // the process has ended
}

func TestParseMounts(t *testing.T) {
	const info = `22 1 254:0 / / rw,relatime shared:1 - ext4 /dev/vda rw
30 22 0:26 / /run rw,nosuid shared:2 - tmpfs tmpfs rw,size=1024k
31 22 0:27 / /data rw - xfs /dev/vdb rw
32 31 0:28 / /data rw - btrfs /dev/vdc rw
a line of another form
`
	one := func(dir, want string) {
		t.Helper()
		if got := parseMounts(info, dir); got != want {
			t.Errorf("parseMounts(%q) = %q, want %q", dir, got, want)
		}
	}
	one("/", "ext4")
	one("/var/lib", "ext4")
	one("/run", "tmpfs")
	one("/run/user", "tmpfs")
	one("/running", "ext4")
	one("/data/x", "btrfs")
	if got := parseMounts("", "/"); got != "an unknown file system" {
		t.Errorf("parseMounts of nothing = %q", got)
	}
}

func TestNumberAfter(t *testing.T) {
	const text = "# TYPE total counter\ntotal_bytes 1\ntotal 1.5e+06\n"
	if got := numberAfter(text, "total"); got != 1.5e6 {
		t.Errorf("numberAfter = %g, want 1.5e6", got)
	}
	if !math.IsNaN(numberAfter(text, "other")) {
		t.Error("a missing counter is taken for a number")
	}
}
