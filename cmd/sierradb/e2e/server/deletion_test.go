package server

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

const firstSegment = "buckets/00000/0000000001.seg"

// TestDelete_Backups follows an erased event through backups, restores and a repair.
func TestDelete_Backups(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := e2e.Start(t, "", e2e.OneBucket...)
	c := e2e.Dial(t, s.Addr)
	id := e2e.TellSecret(t, c)
	path := func(name string) string { return filepath.Join(filepath.Dir(s.Dir), name) }
	older, again, uncompacted, fresh := path("older"), path("again"), path("unswept"), path("fresh")
	backUp := func(to ...string) {
		t.Helper()
		for _, out := range to {
			e2e.WantTool(t, 0, "copied", "backup", "--dir", s.Dir, out)
		}
	}
	backUp(older, again)
	c.Must(t, "ETRIM", "user-2", "MAXLEN", "1")
	position := e2e.Erase(t, c, id)
	backUp(uncompacted)
	for _, dir := range []string{s.Dir, older, uncompacted} {
		e2e.WantSecretIn(t, dir, position, firstSegment)
	}
	e2e.WantTool(t, 0, "13 events in 2 streams", "stats", "--dir", s.Dir)
	e2e.WantTool(t, 0, e2e.Secret, "dump", filepath.Join(s.Dir, firstSegment))
	if _, stdout, _ := e2e.RunTool(t, "export", "--plain", "--address", s.Addr); strings.Count(stdout, "\n") != 12 {
		t.Errorf("export:\n%.300s", stdout)
	}

	e2e.AwaitDeleted(t, c, position, "NOW")
	backUp(again, fresh)
	for _, dir := range []string{s.Dir, again, fresh} {
		e2e.WantSecretIn(t, dir, position)
	}
	e2e.WantTool(t, 0, "22 events (10 deleted and compacted)", "verify", "--dir", again)
	e2e.WantTool(t, 0, "erased  user-1 #1", "dump", filepath.Join(again, firstSegment))

	e2e.WantTool(t, 0, "may be undone: repeat them", "restore", older, path("undone"))
	e2e.WantSecretIn(t, path("undone"), position, firstSegment)
	e2e.WantTool(t, 0, "deletions that were made since 20", "restore", again, path("same"))
	e2e.WantTool(t, 0, "copied", "restore", "--accept-loss", "--set", "bucket.count=3", uncompacted, path("wider"))
	for _, dir := range []string{path("same"), path("wider")} {
		restored := e2e.Dial(t, e2e.Start(t, dir).Addr)
		first, _ := restored.Must(t, "ESCAN", "user-2", "-", "+").Get("first_version")
		name, _ := restored.Must(t, "EGET", id).Get("event_name")
		if got := e2e.Holders(t, dir); got != nil || first.Int != 9 || name.Text() != "$erased" {
			t.Errorf("%s has the event as %s and in %v; user-2 begins at %d", dir, name.Text(), got, first.Int)
		}
	}

	// A repair from the older backup brings the event back, and a second one leaves it in replaced/.
	s.Stop(t)
	for range 2 {
		flipBit(t, filepath.Join(s.Dir, firstSegment), 100)
		flipBit(t, filepath.Join(s.Dir, firstSegment), 101)
		e2e.WantTool(t, 0, "from the copy", "repair", "--dir", s.Dir, "--from", older, "--yes")
	}
	e2e.WantSecretIn(t, s.Dir, position, firstSegment, "replaced/2/"+firstSegment)
	c = e2e.Dial(t, s.Restart(t).Addr)
	if got := c.Must(t, "EGET", id).String(); strings.Contains(got, e2e.Secret) {
		t.Errorf("after the repair: %s", got)
	}
	e2e.Eventually(t, "the segment is swept again", func() bool {
		done, reply := e2e.IsDeleted(t, c, position, "NOW")
		if done {
			t.Fatalf("done beside replaced/: %s", reply)
		}
		return strings.Contains(reply, "replaced") && len(e2e.Holders(t, s.Dir)) == 1
	})
	if err := os.RemoveAll(filepath.Join(s.Dir, "replaced")); err != nil {
		t.Fatal(err)
	}
	e2e.AwaitDeleted(t, c, position)
	e2e.WantSecretIn(t, s.Dir, position)
}

// TestDelete_NodeWasAway: with sweep.days=0 nobody has to ask for haste. The node that comes back also has to repair a
// segment, from the packed ones of the others.
func TestDelete_NodeWasAway(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	settings := append([]string{"--set", "sweep.days=0"}, e2e.OneBucket...)
	nodes := e2e.NewCluster(t)
	for i := range nodes.Nodes {
		nodes.Launch(t, i, filepath.Join(t.TempDir(), "data"), settings...)
	}
	nodes.AwaitWell(t)
	c, away := e2e.Dial(t, nodes.Nodes[0].Addr), nodes.Nodes[2]
	id := e2e.TellSecret(t, c)
	e2e.Dial(t, away.Addr).Must(t, "ESVER", "user-2") // it has applied all of that
	away.Stop(t)
	position := e2e.Erase(t, c, id)
	for _, n := range nodes.Nodes[:2] {
		e2e.Eventually(t, "the node has swept", func() bool { return e2e.Holders(t, n.Dir) == nil })
	}
	if done, reply := e2e.IsDeleted(t, c, position); done {
		t.Errorf("done while a node is away: %s", reply)
	}
	e2e.WantSecretIn(t, away.Dir, position, firstSegment)

	flipBit(t, filepath.Join(away.Dir, firstSegment), 30_000)
	flipBit(t, filepath.Join(away.Dir, firstSegment), 30_001)
	removeIndex(t, away.Dir)
	nodes.Launch(t, 2, away.Dir, settings...)
	nodes.Nodes[2].AwaitLog(t, "repaired from another node")
	e2e.Eventually(t, "only replaced/ has the event", func() bool {
		return slices.Equal(e2e.Holders(t, away.Dir), []string{"replaced/1/" + firstSegment})
	})
	if err := os.RemoveAll(filepath.Join(away.Dir, "replaced")); err != nil {
		t.Fatal(err)
	}
	e2e.AwaitDeleted(t, c, position)
	for _, n := range nodes.Nodes {
		e2e.WantSecretIn(t, n.Dir, position)
	}
}
