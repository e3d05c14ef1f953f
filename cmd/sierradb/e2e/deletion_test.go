package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/internal/testkit/slowtest"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// secret is the payload of the event that is erased. It does not compress, so a packed file may have it as it is.
const secret = "q7Zr2-Kv9xW+4hTn/Bd8mYc"

const firstSegment = "buckets/00000/0000000001.seg"

var oneBucket = []string{"--set", "bucket.count=1", "--set", "segment.size_bytes=64KiB"}

// holders returns the files below a directory that have the secret, as they are or unpacked.
func holders(t *testing.T, dir string) (names []string) {
	t.Helper()
	files, err := vfs.OpenOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		for _, view := range []vfs.FS{files, packed.FS(files)} {
			if err != nil || d.IsDir() {
				break
			}
			var data []byte
			if data, err = vfs.ReadFile(view, name, 1<<30); bytes.Contains(data, []byte(secret)) {
				names = append(names, name)
			}
		}
		if errors.Is(err, vfs.ErrNotExist) {
			return nil // the server has removed it since
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return slices.Compact(names)
}

// wantSecretIn wants the secret in just some files of a directory, and that verify --deleted names them.
func wantSecretIn(t *testing.T, dir, position string, want ...string) {
	t.Helper()
	if got := holders(t, dir); !slices.Equal(got, want) {
		t.Fatalf("%s has the erased event in %v, want %v", dir, got, want)
	}
	code, stdout, stderr := runTool(t, "verify", "--dir", dir, "--deleted", position, "--json")
	var result struct{ Deleted []struct{ File string } }
	if err := json.Unmarshal([]byte(stdout), &result); err != nil || (code == 0) != (want == nil) {
		t.Fatalf("verify of %s: exit code %d, %v\n%s%s", dir, code, err, stdout, stderr)
	}
	for _, name := range want {
		if !slices.Contains(result.Deleted, struct{ File string }{name}) {
			t.Errorf("verify of %s does not name %s: %s", dir, name, stdout)
		}
	}
}

// tellSecret appends the secret between other events, and returns the id of its event.
func tellSecret(t *testing.T, c *conn) (id string) {
	t.Helper()
	c.must(t, "EAPPEND", "user-1", "Joined")
	v, _ := c.must(t, "EAPPEND", "user-1", "Confided", "PAYLOAD", secret).Get("event_id")
	for i := range 20 {
		c.must(t, "EAPPEND", fmt.Sprint("user-", i%2+1), "Chatted", "PAYLOAD", strings.Repeat("x", 4000))
	}
	return v.Text()
}

func erase(t *testing.T, c *conn, id string) (position string) {
	t.Helper()
	v, _ := c.must(t, "EERASE", id).Get("position")
	return v.Text()
}

// isDeleted asks whether all nodes are done, and returns the whole reply, too.
func isDeleted(t *testing.T, c *conn, position string, options ...string) (bool, string) {
	t.Helper()
	reply := c.must(t, append([]string{"EDELETED", position}, options...)...)
	v, _ := reply.Get("done")
	done, _ := v.Bool()
	return done, reply.String()
}

func awaitDeleted(t *testing.T, c *conn, position string, options ...string) {
	t.Helper()
	eventually(t, "all nodes are done", func() bool {
		done, _ := isDeleted(t, c, position, options...)
		return done
	})
}

// TestDelete_Backups follows an erased event through backups, restores and a repair.
func TestDelete_Backups(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := start(t, "", oneBucket...)
	c := dial(t, s.addr)
	id := tellSecret(t, c)
	path := func(name string) string { return filepath.Join(filepath.Dir(s.dir), name) }
	older, again, uncompacted, fresh := path("older"), path("again"), path("unswept"), path("fresh")
	backUp := func(to ...string) {
		t.Helper()
		for _, out := range to {
			wantTool(t, 0, "copied", "backup", "--dir", s.dir, out)
		}
	}
	backUp(older, again)
	c.must(t, "ETRIM", "user-2", "MAXLEN", "1")
	position := erase(t, c, id)
	backUp(uncompacted)
	for _, dir := range []string{s.dir, older, uncompacted} {
		wantSecretIn(t, dir, position, firstSegment)
	}
	wantTool(t, 0, "13 events in 2 streams", "stats", "--dir", s.dir)
	wantTool(t, 0, secret, "dump", filepath.Join(s.dir, firstSegment))
	if _, stdout, _ := runTool(t, "export", "--address", s.addr); strings.Count(stdout, "\n") != 12 {
		t.Errorf("export:\n%.300s", stdout)
	}

	awaitDeleted(t, c, position, "NOW")
	backUp(again, fresh)
	for _, dir := range []string{s.dir, again, fresh} {
		wantSecretIn(t, dir, position)
	}
	wantTool(t, 0, "22 events (10 deleted and compacted)", "verify", "--dir", again)
	wantTool(t, 0, "erased  user-1 #1", "dump", filepath.Join(again, firstSegment))

	wantTool(t, 0, "the backup has no deletions", "restore", older, path("undone"))
	wantSecretIn(t, path("undone"), position, firstSegment)
	wantTool(t, 0, "deletions that were made since 20", "restore", again, path("same"))
	wantTool(t, 0, "copied", "restore", "--set", "bucket.count=3", uncompacted, path("wider"))
	for _, dir := range []string{path("same"), path("wider")} {
		restored := dial(t, start(t, dir).addr)
		first, _ := restored.must(t, "ESCAN", "user-2", "-", "+").Get("first_version")
		name, _ := restored.must(t, "EGET", id).Get("event_name")
		if got := holders(t, dir); got != nil || first.Int != 9 || name.Text() != "$erased" {
			t.Errorf("%s has the event as %s and in %v; user-2 begins at %d", dir, name.Text(), got, first.Int)
		}
	}

	// A repair from the older backup brings the event back, and a second one leaves it in replaced/.
	s.stop(t)
	for range 2 {
		flipBit(t, filepath.Join(s.dir, firstSegment), 100)
		flipBit(t, filepath.Join(s.dir, firstSegment), 101)
		wantTool(t, 0, "from the copy", "repair", "--dir", s.dir, "--from", older, "--yes")
	}
	wantSecretIn(t, s.dir, position, firstSegment, "replaced/2/"+firstSegment)
	c = dial(t, s.restart(t).addr)
	if got := c.must(t, "EGET", id).String(); strings.Contains(got, secret) {
		t.Errorf("after the repair: %s", got)
	}
	eventually(t, "the segment is swept again", func() bool {
		done, reply := isDeleted(t, c, position, "NOW")
		if done {
			t.Fatalf("done beside replaced/: %s", reply)
		}
		return strings.Contains(reply, "replaced") && len(holders(t, s.dir)) == 1
	})
	if err := os.RemoveAll(filepath.Join(s.dir, "replaced")); err != nil {
		t.Fatal(err)
	}
	awaitDeleted(t, c, position)
	wantSecretIn(t, s.dir, position)
}

// TestDelete_NodeWasAway: with sweep.days=0 nobody has to ask for haste. The node that comes back also has to repair a
// segment, from the packed ones of the others.
func TestDelete_NodeWasAway(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	settings := append([]string{"--set", "sweep.days=0"}, oneBucket...)
	nodes := newCluster(t)
	for i := range nodes.nodes {
		nodes.launch(t, i, filepath.Join(t.TempDir(), "data"), settings...)
	}
	nodes.awaitWell(t)
	c, away := dial(t, nodes.nodes[0].addr), nodes.nodes[2]
	id := tellSecret(t, c)
	dial(t, away.addr).must(t, "ESVER", "user-2") // it has applied all of that
	away.stop(t)
	position := erase(t, c, id)
	for _, n := range nodes.nodes[:2] {
		eventually(t, "the node has swept", func() bool { return holders(t, n.dir) == nil })
	}
	if done, reply := isDeleted(t, c, position); done {
		t.Errorf("done while a node is away: %s", reply)
	}
	wantSecretIn(t, away.dir, position, firstSegment)

	flipBit(t, filepath.Join(away.dir, firstSegment), 30_000)
	flipBit(t, filepath.Join(away.dir, firstSegment), 30_001)
	removeIndex(t, away.dir)
	nodes.launch(t, 2, away.dir, settings...)
	nodes.nodes[2].awaitLog(t, "repaired from another node")
	eventually(t, "only replaced/ has the event", func() bool {
		return slices.Equal(holders(t, away.dir), []string{"replaced/1/" + firstSegment})
	})
	if err := os.RemoveAll(filepath.Join(away.dir, "replaced")); err != nil {
		t.Fatal(err)
	}
	awaitDeleted(t, c, position)
	for _, n := range nodes.nodes {
		wantSecretIn(t, n.dir, position)
	}
}

// deleteAfterUpgrade erases an event that an old release has stored, which then refuses the directory and its backup.
// Asking for the proof alone raises no format.
func deleteAfterUpgrade(t *testing.T, old []string) {
	s := launchIn(t, old, freeAddr(t), filepath.Join(t.TempDir(), "data"), oneBucket...)
	s.await(t)
	id := tellSecret(t, dial(t, s.addr))
	s.stop(t)
	out := s.dir + ".backup"
	wantTool(t, 0, "copied", "backup", "--dir", s.dir, out)
	s = s.restart(t)
	c := dial(t, s.addr)
	wantProofOfNothing(t, c)
	files, err := vfs.OpenOS(s.dir)
	if err != nil {
		t.Fatal(err)
	}
	if identity, _, err := core.ReadIdentity(files); err != nil || identity.HasCommitTimes() {
		t.Fatalf("after asking for the proof, the store has format %d: %v", identity.Format, err)
	}
	position := erase(t, c, id)
	awaitDeleted(t, c, position, "NOW")
	wantTool(t, 0, "copied", "backup", "--dir", s.dir, out)
	s.stop(t)
	for _, dir := range []string{s.dir, out} {
		wantSecretIn(t, dir, position)
		launchIn(t, old, freeAddr(t), dir).wantEnd(t, 1, "the format is not known to this version: it is 3, expected 1")
	}
}
