// This file uses go-redis, which is slow to compile.

//go:build !short

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/internal/testkit/slowtest"
)

func TestStatus_ShowsARejectedUsersFile(t *testing.T) {
	slowtest.Skip(t)
	const valid = "default admin=yes\n"
	users := writeConfig(t, valid)
	s := start(t, t.TempDir(), "--users", users)
	for _, file := range []string{"default admin=perhaps\n", valid} {
		if err := os.WriteFile(users, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		eventually(t, "status says whether the file is rejected", func() bool {
			code, status, _ := runTool(t, "status", s.addr)
			return code == 0 && strings.Contains(status, "node 0 has rejected its users file") == (file != valid)
		})
	}
}

// A rolling restart must not go on to a node that would not start.
func TestStatus_FailsBesideARejectedCertificate(t *testing.T) {
	slowtest.Skip(t)
	dir, other := t.TempDir(), t.TempDir()
	issueCertificate(t, dir)
	issueCertificate(t, other)
	file := filepath.Join(dir, "server.crt")
	s := start(t, t.TempDir(), "--tls-cert", file, "--tls-key", filepath.Join(dir, "server.key"),
		"--set", "tls.optional=true")
	put := func(from string, wantCode int) {
		t.Helper()
		if err := os.Rename(from, file); err != nil {
			t.Fatal(err)
		}
		eventually(t, "status says whether the certificate is rejected", func() bool {
			code, status, _ := runTool(t, "status", s.addr, "--wait", "1ms")
			return code == wantCode && strings.Contains(status, "node 0 has rejected the certificate") == (code != 0)
		})
	}
	if err := os.Link(file, file+".own"); err != nil {
		t.Fatal(err)
	}
	put(filepath.Join(other, "server.crt"), 3)
	put(file+".own", 0)
}

// The machine of the first node gets a new disk, and joins at its old address.
func TestStatus_NamesTheNodeOfAReplacedDisk(t *testing.T) {
	slowtest.Skip(t)
	g := newGrowing(t)
	g.begin("--set", "bucket.count=1")
	second := freeAddr(t)
	nodes := []*server{g.launch(g.newDir(), "--cluster-address", second)}
	nodes[0].await(t)
	nodes = append(nodes, g.join())
	g.settle(3)
	g.first.Kill()
	g.first = g.launch(g.newDir(), "--cluster-address", g.door, "--join", second)
	g.first.await(t)
	for _, s := range append(nodes, g.first) {
		s.awaitLine(t, "node 3 runs at the address of node 0: if that machine has a new disk, send ECLUSTER DRAIN 0")
	}
	g.first.wantReply(t, "DRAIN 0", "OK")
	g.first.awaitLine(t, "node 3 runs at its address: remove it with ECLUSTER REMOVE 0")
	g.first.wantReply(t, "REMOVE 0", "OK")
	g.settle(3)
}
