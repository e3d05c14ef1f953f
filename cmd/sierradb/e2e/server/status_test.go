package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

func TestStatus_ShowsARejectedUsersFile(t *testing.T) {
	slowtest.Skip(t)
	const valid = "default admin=yes\n"
	users := e2e.WriteConfig(t, valid)
	s := e2e.Start(t, t.TempDir(), "--users", users)
	for _, file := range []string{"default admin=perhaps\n", valid} {
		if err := os.WriteFile(users, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		e2e.Eventually(t, "status says whether the file is rejected", func() bool {
			code, status, _ := e2e.RunTool(t, "status", s.Addr)
			isRejected := strings.Contains(status, "node 0 has rejected its users file")
			return file == valid && code == 0 && !isRejected || file != valid && code == 3 && isRejected
		})
	}
}

// A rolling restart must not go on to a node that would not start.
func TestStatus_FailsBesideARejectedCertificate(t *testing.T) {
	slowtest.Skip(t)
	dir, other := t.TempDir(), t.TempDir()
	e2e.IssueCertificate(t, dir)
	e2e.IssueCertificate(t, other)
	file := filepath.Join(dir, "server.crt")
	s := e2e.Start(t, t.TempDir(), "--tls-cert", file, "--tls-key", filepath.Join(dir, "server.key"),
		"--set", "tls.optional=true")
	put := func(from string, wantCode int) {
		t.Helper()
		if err := os.Rename(from, file); err != nil {
			t.Fatal(err)
		}
		e2e.Eventually(t, "status says whether the certificate is rejected", func() bool {
			code, status, _ := e2e.RunTool(t, "status", s.Addr, "--wait", "1ms")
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
	second := e2e.FreeAddr(t)
	nodes := []*e2e.Server{g.launch(g.newDir(), "--cluster-address", second)}
	nodes[0].AwaitPing(t)
	nodes = append(nodes, g.join())
	g.settle(3)
	g.first.Kill()
	g.first = g.launch(g.newDir(), "--cluster-address", g.door, "--join", second)
	g.first.AwaitPing(t)
	for _, s := range append(nodes, g.first) {
		s.AwaitLine(t, "node 3 runs at the address of node 0: if that machine has a new disk, send ECLUSTER DRAIN 0")
	}
	g.first.WantReply(t, "DRAIN 0", "OK")
	g.first.AwaitLine(t, "node 3 runs at its address: remove it with ECLUSTER REMOVE 0")
	g.first.WantReply(t, "REMOVE 0", "OK")
	g.settle(3)
}
