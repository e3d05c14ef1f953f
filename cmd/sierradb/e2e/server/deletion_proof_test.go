package server

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// A snapshot of the volume that is put back has not heard of a deletion, however far its log goes on.
func TestDelete_PositionOfAnotherHistory(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, "", e2e.OneBucket...)
	id := e2e.TellSecret(t, e2e.Dial(t, s.Addr))
	s.Stop(t)
	snapshot := s.Dir + ".snapshot"
	if err := os.CopyFS(snapshot, os.DirFS(s.Dir)); err != nil {
		t.Fatal(err)
	}
	position := e2e.Erase(t, e2e.Dial(t, s.Restart(t).Addr), id)
	c := e2e.Dial(t, e2e.Start(t, snapshot).Addr)
	e2e.TellSecret(t, c)
	if got, err := c.Do("EDELETED", position, "NOW"); !strings.Contains(fmt.Sprint(got, err), "WRONGPOS") {
		t.Errorf("got %v, %v", got, err)
	}
}

// The checksum of a frame outlives an erasure. It tells nothing of the content only if it also covers random bytes that
// go with the event, and a new store has those from its first event on, without ECLUSTER UPGRADE.
func TestDelete_FirstErasureLeavesNoChecksum(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, "", e2e.OneBucket...)
	c := e2e.Dial(t, s.Addr)
	v, _ := c.Must(t, "EAPPEND", "user-1", "Confided", "PAYLOAD", e2e.Secret).Get("event_id")
	id := uuid.MustParse(v.Text())
	files, err := vfs.OpenOS(s.Dir)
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
	s.Stop(t)
	if !hasNoise() {
		t.Fatal("the first event is stored without noise")
	}
	c = e2e.Dial(t, s.Restart(t).Addr)
	position := e2e.Erase(t, c, id.String())
	e2e.AwaitDeleted(t, c, position, "NOW")
	e2e.WantSecretIn(t, s.Dir, position)
	if hasNoise() {
		t.Error("the noise outlives the erasure")
	}
}

// What a repair has kept counts when the replica has moved away.
func TestDelete_ProofOfACluster(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes := e2e.NewCluster(t)
	for i := range nodes.Nodes {
		nodes.Launch(t, i, filepath.Join(t.TempDir(), "data"), e2e.OneBucket...)
	}
	nodes.AwaitWell(t)
	c, drained := e2e.Dial(t, nodes.Nodes[0].Addr), nodes.Nodes[2]
	id := e2e.TellSecret(t, c)
	e2e.WantProofOfNothing(t, c)

	kept := filepath.Join(drained.Dir, "replaced", "1", "buckets")
	if err := os.CopyFS(kept, os.DirFS(filepath.Join(drained.Dir, "buckets"))); err != nil {
		t.Fatal(err)
	}
	c.Must(t, "ECLUSTER", "FACTOR", "1")
	c.Must(t, "ECLUSTER", "DRAIN", "2")
	e2e.Eventually(t, "the copy has moved away", func() bool {
		_, err := os.Stat(filepath.Join(drained.Dir, firstSegment))
		return err != nil
	})
	position := e2e.Erase(t, c, id)
	e2e.Eventually(t, "the file is named", func() bool {
		_, reply := e2e.IsDeleted(t, c, position, "NOW")
		return strings.Contains(reply, "replaced/1/")
	})
	if err := os.RemoveAll(filepath.Dir(kept)); err != nil {
		t.Fatal(err)
	}
	e2e.AwaitDeleted(t, c, position)
}

// The proof for a position right behind a new retention policy waits for what that deletes.
func TestDelete_ProofOfARule(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, "", append([]string{"--set", "keep.paused=true"}, e2e.OneBucket...)...)
	c := e2e.Dial(t, s.Addr)
	e2e.TellSecret(t, c)
	c.Must(t, "EKEEP", "PREFIX", "user-", "MAXLEN", "1")
	end, _ := c.Must(t, "EPREAD", "*", "FROM", "LATEST", "COUNT", "0").Get("position")
	if done, reply := e2e.IsDeleted(t, c, end.Text(), "NOW"); done || !strings.Contains(reply, "still being applied") {
		t.Errorf("before the rule is applied: %s", reply)
	}
	e2e.WantTool(t, 3, "still being applied", "verify", "--dir", s.Dir, "--deleted", end.Text())
	e2e.WantTool(t, 0, "advice: keep.paused is set on node 0", "status", s.Addr)
	s.AwaitLog(t, `command=EKEEP stream=user- what="MAXAGE 0 MAXLEN 1" user=default`)
	s.Stop(t)
	e2e.AwaitDeleted(t, e2e.Dial(t, e2e.Start(t, s.Dir, e2e.OneBucket...).Addr), end.Text())
	e2e.WantSecretIn(t, s.Dir, end.Text())
}

// TestDelete_Manual types the commands of the page into redis-cli.
func TestDelete_Manual(t *testing.T) {
	t.Parallel()
	cli, s := e2e.RedisCLI(t), e2e.Start(t, "")
	text, err := os.ReadFile(filepath.Join(filepath.Dir(e2e.Readme), "docs", "guides", "deletion-and-retention.md"))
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
