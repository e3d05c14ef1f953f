package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/internal/testkit/slowtest"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// A snapshot of the volume that is put back has not heard of a deletion, however far its log goes on.
func TestDelete_PositionOfAnotherHistory(t *testing.T) {
	t.Parallel()
	s := start(t, "", oneBucket...)
	id := tellSecret(t, dial(t, s.addr))
	s.stop(t)
	snapshot := s.dir + ".snapshot"
	if err := os.CopyFS(snapshot, os.DirFS(s.dir)); err != nil {
		t.Fatal(err)
	}
	position := erase(t, dial(t, s.restart(t).addr), id)
	c := dial(t, start(t, snapshot).addr)
	tellSecret(t, c)
	if got, err := c.Do("EDELETED", position, "NOW"); !strings.Contains(fmt.Sprint(got, err), "WRONGPOS") {
		t.Errorf("got %v, %v", got, err)
	}
}

// The checksum of a frame outlives an erasure. It tells nothing of the content only if it also covers random bytes that
// go with the event, and a new store has those from its first event on, without ECLUSTER UPGRADE.
func TestDelete_FirstErasureLeavesNoChecksum(t *testing.T) {
	t.Parallel()
	s := start(t, "", oneBucket...)
	c := dial(t, s.addr)
	v, _ := c.must(t, "EAPPEND", "user-1", "Confided", "PAYLOAD", secret).Get("event_id")
	id := uuid.MustParse(v.Text())
	files, err := vfs.OpenOS(s.dir)
	if err != nil {
		t.Fatal(err)
	}
	// See docs/internals/format.md: the noise and the tick come right before the id of a single event.
	const noiseSize, tickSize = 4, 8
	hasNoise := func() bool {
		data, err := vfs.ReadFile(packed.FS(files), firstSegment, 1<<30)
		head, _, found := bytes.Cut(data, id[:])
		if err != nil || !found {
			t.Fatalf("the segment lacks the event: %v", err)
		}
		return !bytes.HasSuffix(head[:len(head)-tickSize], make([]byte, noiseSize))
	}
	s.stop(t)
	if !hasNoise() {
		t.Fatal("the first event is stored without noise")
	}
	c = dial(t, s.restart(t).addr)
	position := erase(t, c, id.String())
	awaitDeleted(t, c, position, "NOW")
	wantSecretIn(t, s.dir, position)
	if hasNoise() {
		t.Error("the noise outlives the erasure")
	}
}

// wantProofOfNothing wants the proof at once from a store in which nothing is deleted.
func wantProofOfNothing(t *testing.T, c *conn) {
	t.Helper()
	end, _ := c.must(t, "EPREAD", "*", "FROM", "LATEST", "COUNT", "0").Get("position")
	if done, reply := isDeleted(t, c, end.Text(), "NOW"); !done {
		t.Fatalf("with nothing deleted: %s", reply)
	}
}

// What a repair has kept counts when the replica has moved away.
func TestDelete_ProofOfACluster(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes := newCluster(t)
	for i := range nodes.nodes {
		nodes.launch(t, i, filepath.Join(t.TempDir(), "data"), oneBucket...)
	}
	nodes.awaitWell(t)
	c, drained := dial(t, nodes.nodes[0].addr), nodes.nodes[2]
	id := tellSecret(t, c)
	wantProofOfNothing(t, c)

	kept := filepath.Join(drained.dir, "replaced", "1", "buckets")
	if err := os.CopyFS(kept, os.DirFS(filepath.Join(drained.dir, "buckets"))); err != nil {
		t.Fatal(err)
	}
	c.must(t, "ECLUSTER", "FACTOR", "1")
	c.must(t, "ECLUSTER", "DRAIN", "2")
	eventually(t, "the copy has moved away", func() bool {
		_, err := os.Stat(filepath.Join(drained.dir, firstSegment))
		return err != nil
	})
	position := erase(t, c, id)
	eventually(t, "the file is named", func() bool {
		_, reply := isDeleted(t, c, position, "NOW")
		return strings.Contains(reply, "replaced/1/")
	})
	if err := os.RemoveAll(filepath.Dir(kept)); err != nil {
		t.Fatal(err)
	}
	awaitDeleted(t, c, position)
}

// The proof for a position right behind a new retention policy waits for what that deletes.
func TestDelete_ProofOfARule(t *testing.T) {
	t.Parallel()
	s := start(t, "", append([]string{"--set", "keep.paused=true"}, oneBucket...)...)
	c := dial(t, s.addr)
	tellSecret(t, c)
	c.must(t, "EKEEP", "PREFIX", "user-", "MAXLEN", "1")
	end, _ := c.must(t, "EPREAD", "*", "FROM", "LATEST", "COUNT", "0").Get("position")
	if done, reply := isDeleted(t, c, end.Text(), "NOW"); done || !strings.Contains(reply, "still being applied") {
		t.Errorf("before the rule is applied: %s", reply)
	}
	wantTool(t, 3, "still being applied", "verify", "--dir", s.dir, "--deleted", end.Text())
	wantTool(t, 0, "advice: keep.paused is set on node 0", "status", s.addr)
	s.awaitLog(t, `command=EKEEP stream=user- what="MAXAGE 0 MAXLEN 1" user=default`)
	s.stop(t)
	awaitDeleted(t, dial(t, start(t, s.dir, oneBucket...).addr), end.Text())
	wantSecretIn(t, s.dir, end.Text())
}

// TestDelete_Manual types the commands of the page into redis-cli.
func TestDelete_Manual(t *testing.T) {
	t.Parallel()
	cli, s := redisCLI(t), start(t, "")
	text, err := os.ReadFile(filepath.Join(filepath.Dir(readme), "docs", "guides", "deletion-and-retention.md"))
	if err != nil {
		t.Fatal(err)
	}
	last := ""
	for _, block := range regexp.MustCompile("(?s)```redis\n(.*?)\n```").FindAllStringSubmatch(string(text), -1) {
		last = typeInto(t, cli, s, block[1])
		if strings.Contains(last, "(error)") {
			t.Errorf("%s\n%s", block[1], last)
		}
	}
	if !strings.Contains(last, "2592000000") {
		t.Errorf("the list of rules is\n%s", last)
	}
}
