package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/core/access"
	"sierradb/internal/testkit/slowtest"
)

func (s *server) awaitReady(t *testing.T) {
	t.Helper()
	eventually(t, s.addr+" is ready", func() bool {
		r, err := http.Head("http://" + s.addr + "/readyz")
		return err == nil && r.StatusCode == http.StatusOK
	})
}

// TestRollingUpdate introduces users as docs/operating/security.md says, under load. Only /readyz paces the restarts.
func TestRollingUpdate(t *testing.T) {
	slowtest.Skip(t)
	app := "app " + access.HashOf("pw").String() + " read=*\n"
	users, secret := writeConfig(t, app+"default read=* write=*\n"), writeConfig(t, strings.Repeat("secret", 4))
	c := newCluster(t)
	for i := range c.nodes {
		c.launch(t, i, filepath.Join(t.TempDir(), "data"), "--secret-file", secret)
	}
	restart := func(i int, args ...string) *server {
		c.nodes[i].stop(t)
		c.launchBy(t, nil, i, c.nodes[i].addr, c.nodes[i].dir, append(args, "--secret-file", secret)...)
		return c.nodes[i]
	}
	for _, n := range c.nodes {
		n.awaitReady(t)
	}
	l := startAppends(t, c)
	for i := range c.nodes {
		restart(i, "--users", users).awaitReady(t)
		t.Logf("node %d is restarted: the longest request took %v", i, l.longest())
	}
	l.stop()
	t.Logf("at the end: %v, after %v appends", l.longest(), l.counts)
	l.check(t, c.nodes[2])

	wantError := func(n *server, code string) {
		t.Helper()
		eventually(t, n.addr+" answers "+code, func() bool {
			c := dial(t, n.addr)
			defer c.Close()
			v, _ := c.Do("ESVER", "upgrade-0")
			return strings.HasPrefix(v.Text(), code)
		})
	}
	member := dial(t, c.nodes[0].addr)
	member.must(t, "AUTH", "app", "pw")
	if err := os.WriteFile(users, []byte(app), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.nodes {
		wantError(n, "NOAUTH")
	}
	member.must(t, "ESVER", "upgrade-0")
	restart(2).awaitLog(t, "no clients are served")
	wantError(c.nodes[2], "DENIED this node has no users")
}

// TestCluster_FirstNodeServesBeforeItGrows: there is nobody yet who could say whether the cluster has users.
func TestCluster_FirstNodeServesBeforeItGrows(t *testing.T) {
	alone := start(t, "")
	tellNext(t, alone, 0)
	alone.stop(t)
	c := newCluster(t)
	c.launch(t, 0, alone.dir)
	c.nodes[0].await(t)
	tellNext(t, c.nodes[0], 1)
}
