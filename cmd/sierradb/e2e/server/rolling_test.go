package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/core/access"
	"sierradb/internal/testkit/slowtest"
)

// TestRollingUpdate introduces users as docs/operating/security.md says, under load. Only /readyz paces the restarts.
func TestRollingUpdate(t *testing.T) {
	slowtest.Skip(t)
	app := "app " + access.HashOf("pw").String() + " read=*\n"
	users, secret := e2e.WriteConfig(t, app+"default read=* write=*\n"), e2e.WriteConfig(t, strings.Repeat("secret", 4))
	c := e2e.NewCluster(t)
	for i := range c.Nodes {
		c.Launch(t, i, filepath.Join(t.TempDir(), "data"), "--secret-file", secret)
	}
	restart := func(i int, args ...string) *e2e.Server {
		c.Nodes[i].Stop(t)
		c.LaunchBy(t, nil, i, c.Nodes[i].Addr, c.Nodes[i].Dir, append(args, "--secret-file", secret)...)
		return c.Nodes[i]
	}
	for _, n := range c.Nodes {
		n.AwaitReady(t)
	}
	l := e2e.StartAppends(t, c)
	for i := range c.Nodes {
		restart(i, "--users", users).AwaitReady(t)
		t.Logf("node %d is restarted: the longest request took %v", i, l.Longest())
	}
	l.Stop()
	t.Logf("at the end: %v, after %v appends", l.Longest(), l.Counts)
	l.Check(t, c.Nodes[2])

	wantError := func(n *e2e.Server, code string) {
		t.Helper()
		e2e.Eventually(t, n.Addr+" answers "+code, func() bool {
			c := e2e.Dial(t, n.Addr)
			defer c.Close()
			v, _ := c.Do("ESVER", "upgrade-0")
			return strings.HasPrefix(v.Text(), code)
		})
	}
	member := e2e.Dial(t, c.Nodes[0].Addr)
	member.Must(t, "AUTH", "app", "pw")
	if err := os.WriteFile(users, []byte(app), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		wantError(n, "NOAUTH")
	}
	member.Must(t, "ESVER", "upgrade-0")
	restart(2).AwaitLog(t, "no clients are served")
	wantError(c.Nodes[2], "DENIED this node has no users")
}

// TestCluster_FirstNodeServesBeforeItGrows: there is nobody yet who could say whether the cluster has users.
func TestCluster_FirstNodeServesBeforeItGrows(t *testing.T) {
	alone := e2e.Start(t, "")
	e2e.TellNext(t, alone, 0)
	alone.Stop(t)
	c := e2e.NewCluster(t)
	c.Launch(t, 0, alone.Dir)
	c.Nodes[0].AwaitPing(t)
	e2e.TellNext(t, c.Nodes[0], 1)
}
