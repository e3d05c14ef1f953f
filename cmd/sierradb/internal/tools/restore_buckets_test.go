package tools

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/node"
)

// withBuckets serves a directory with small segments.
func withBuckets(t *testing.T, dir string, buckets int, use func(c *client.Client)) {
	t.Helper()
	o := node.Options{Buckets: buckets, SegmentSize: 4 << 10}
	withOptions(t, dir, o, func(_ string, _ *node.DB, c *client.Client) { use(c) })
}

func appendToStreams(t *testing.T, c *client.Client, streams int) (lastID string) {
	for i := range streams {
		lastID = eventID(t, ask(t, c, "EAPPEND", fmt.Sprint("order-", i), "Placed"))
	}
	return lastID
}

// nextMillisecond returns a time that is later than all commit times so far.
func nextMillisecond(t *testing.T) int64 {
	next := time.Now().UnixMilli() + 5
	pollUntil(t, "the next millisecond", func() bool { return time.Now().UnixMilli() > next })
	return next
}

func TestSplit_SaysWhatIsLost(t *testing.T) {
	t.Chdir(t.TempDir())
	var last string
	withBuckets(t, "data", 2, func(c *client.Client) {
		for i := range 30 {
			ask(t, c, "EGROUP", "CREATE", fmt.Sprint("group-", i), "FROM", "0")
		}
		last = appendToStreams(t, c, 8)
		wantRun(t, "restore --set bucket.count=4 data live", cmdline.ExitError, "a server runs on data")
		wantRun(t, "restore --check --set bucket.count=4 data live", cmdline.ExitOK)
	})
	if got := runTool("restore", "--json", "--set", "bucket.count=4", "data", "split"); got.stderr != "" ||
		!strings.Contains(got.stdout, `"split":true`) || strings.Contains(got.stdout, "groups_") {
		t.Errorf("a split prints %+v", got)
	}
	const again = "runs its finished jobs again"
	f := func(line, refusal string, notes ...string) {
		t.Helper()
		wantRun(t, "restore "+line, cmdline.ExitError, refusal, "--accept-loss")
		wantRun(t, "restore --accept-loss "+line, cmdline.ExitOK, append(notes, again)...)
	}
	wantRun(t, "restore --check --set bucket.count=3 data odd", cmdline.ExitError, "only a multiple of 2")
	f("--set bucket.count=3 data odd", "only a multiple of 2")
	f("--set bucket.count=1 split fewer", "only a multiple of 4", "are refused", "needs a new prefix")
	f("--set bucket.count=4 --before "+last+" data early", "without --set")
	f("--set bucket.count=32 data full", "no segment has room")
}

func TestSplit_NoRestoreReachesBehindIt(t *testing.T) {
	t.Chdir(t.TempDir())
	var before int64
	var first string
	withBuckets(t, "data", 1, func(c *client.Client) {
		appendToStreams(t, c, 4)
		appendToStreams(t, c, 1)
		ask(t, c, "EKEEP", "PREFIX", "log-", "MAXLEN", 5)
		before = nextMillisecond(t)
		ask(t, c, "EGROUP", "CREATE", "mail", "FROM", "0")
	})
	succeeds(t, "restore --set bucket.count=4 data split")
	after := nextMillisecond(t)
	withBuckets(t, "split", 4, func(c *client.Client) {
		first = appendToStreams(t, c, 1)
		ask(t, c, "ETRIM", "order-0", "MAXLEN", 2)
	})
	const undo, refusal = "restore split --undo-prefix=* undone --undo-since ", "before the split of the buckets"
	wantRun(t, fmt.Sprint("restore split early --until ", before), cmdline.ExitError, refusal)
	wantRun(t, fmt.Sprint("restore split early --until ", before-60_000), cmdline.ExitError, refusal)
	wantRun(t, fmt.Sprint(undo, before), cmdline.ExitError, refusal)
	wantRun(t, fmt.Sprint(undo, after), cmdline.ExitOK, "events that are back: 1")
	succeeds(t, "restore split early --before "+first)
	withBuckets(t, "early", 4, func(c *client.Client) {
		complete, _ := ask(t, c, "EKEEP", "LIST").Elems[0].Get("complete")
		if lag, _ := ask(t, c, "EGROUP", "STATE", "mail").Get("lag"); complete.Int != 1 || lag.Int != 5 {
			t.Errorf("the policy is complete: %v, and the group lags by %v", complete, lag)
		}
	})
}

func TestSplit_OldDeletionCoversNoLaterOne(t *testing.T) {
	t.Chdir(t.TempDir())
	erase := func(c *client.Client) string {
		position, _ := ask(t, c, "EERASE", appendToStreams(t, c, 8)).Get("position")
		return position.Text()
	}
	var old, ahead string
	withBuckets(t, "data", 2, func(c *client.Client) { old = erase(c) })
	succeeds(t, "restore --set bucket.count=4 data split")
	withBuckets(t, "data", 2, func(c *client.Client) { ahead = erase(c) })
	withBuckets(t, "split", 4, func(c *client.Client) {
		awaitCompaction(t, c)
		erase(c)
		reply := ask(t, c, "EDELETED", old)
		done, _ := reply.Get("done")
		if only, _ := reply.Get("only_buckets"); done.Int != 1 || len(only.Elems) != 2 {
			t.Errorf("the old erasure: %v", reply)
		}
		if _, err := c.Deleted(t.Context(), ahead, false); !errors.Is(err, client.ErrWrongPosition) {
			t.Errorf("an erasure that the source lacked: %v", err)
		}
	})
	wantRun(t, "verify --dir split --deleted "+old, cmdline.ExitError, "the buckets were split")
}

// A policy was set before a split, and is applied after it. Its position is done only when no part of the old bucket
// has the deleted events.
func TestSplit_OldDeletionCoversAllParts(t *testing.T) {
	t.Chdir(t.TempDir())
	const secret = "what the policy deletes"
	var position string
	o := node.Options{Buckets: 1, SegmentSize: 64 << 10, KeepPaused: true}
	withOptions(t, "data", o, func(_ string, _ *node.DB, c *client.Client) {
		for i := range 16 {
			ask(t, c, "EAPPEND", fmt.Sprint("order-", i), "Placed", "PAYLOAD", secret)
			ask(t, c, "EAPPEND", fmt.Sprint("order-", i), "Paid")
		}
		ask(t, c, "EKEEP", "PREFIX", "order-", "MAXLEN", 1)
		var err error
		position, err = c.End(t.Context())
		must(t, err)
	})
	succeeds(t, "restore --set bucket.count=2 data split")
	o.Buckets, o.KeepPaused = 2, false
	withOptions(t, "split", o, func(_ string, _ *node.DB, c *client.Client) {
		pollUntil(t, "compaction", func() bool {
			d, err := c.Deleted(t.Context(), position, true)
			must(t, err)
			return d.Done
		})
	})
	segments := glob(t, "split/buckets/*/*.seg")
	if len(segments) < 2 {
		t.Fatalf("the segments are %q", segments)
	}
	for _, name := range segments {
		data, err := os.ReadFile(name)
		must(t, err)
		if bytes.Contains(data, []byte(secret)) {
			t.Errorf("EDELETED is done, and %s still has a deleted event", name)
		}
	}
}

// Bucket 1 comes from an older backup than the catalog in bucket 0.
func TestSplit_GroupWithoutItsStartBeginsByTime(t *testing.T) {
	t.Chdir(t.TempDir())
	withBuckets(t, "data", 2, func(c *client.Client) { appendToStreams(t, c, 12) })
	must(t, os.CopyFS("older", os.DirFS("data/buckets/00001")))
	withBuckets(t, "data", 2, func(c *client.Client) {
		appendToStreams(t, c, 12)
		ask(t, c, "EGROUP", "CREATE", "mail", "FROM", "LATEST")
	})
	must(t, os.RemoveAll("data/buckets/00001"), os.Rename("older", "data/buckets/00001"))
	succeeds(t, "restore --set bucket.count=4 data split")
	withBuckets(t, "split", 4, func(c *client.Client) {
		appendToStreams(t, c, 12)
		if lag, _ := ask(t, c, "EGROUP", "STATE", "mail").Get("lag"); lag.Int != 12 {
			t.Errorf("the group lags by %v events, want 12", lag)
		}
	})
}

func TestPrune_AfterTwoSplits(t *testing.T) {
	t.Chdir(t.TempDir())
	withArchive(t, "data", func(c *client.Client) { appendShipped(t, c, 40, "to", 40) })
	old := glob(t, "to/*")[0]
	withBuckets(t, "data", 1, func(c *client.Client) { appendToStreams(t, c, 200) }) // the old archive ends earlier
	succeeds(t, "restore --set bucket.count=2 data two")
	succeeds(t, "restore --set bucket.count=4 two four")
	withArchivedBuckets(t, "four", 4, func(c *client.Client) {
		appendToStreams(t, c, 200)
		pollUntil(t, "a second archive", func() bool { return len(glob(t, "to/*/origin")) == 2 })
		appendShipped(t, c, 1, otherThan(t, old), 441)
	})
	kept := otherThan(t, old)
	prune := "prune --yes --keep " + kept + " " + old
	beatIn(t, kept)
	wantRun(t, "prune --keep "+old+" "+kept, cmdline.ExitError, "entries that the kept archive lacks")
	must(t, os.CopyFS("whole", os.DirFS(old)))
	wantRun(t, prune, cmdline.ExitOK, "deleted ")
	must(t, os.CopyFS(old, os.DirFS("whole")))
	withArchive(t, "data", func(c *client.Client) { appendShipped(t, c, 2, old, 242) })
	wantRun(t, prune, cmdline.ExitError, "in bucket 0 (2 events of clients, and 0")
}
