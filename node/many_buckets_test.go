package node

import (
	"fmt"
	"strings"
	"testing"
)

const manyBuckets = 2 * sleepingBuckets

func openMany(t *testing.T, dir string) *talker {
	db, err := Open(dir, Options{Buckets: manyBuckets, Partitions: manyBuckets, SegmentSize: 1 << 20, Memory: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return connect(t, db)
}

// TestOpen_ManyBuckets recovers several buckets at once.
func TestOpen_ManyBuckets(t *testing.T) {
	const events = 4 * manyBuckets
	dir := t.TempDir()
	c := openMany(t, dir)
	var want []string
	for i := range events {
		want = append(want, fmt.Sprint(i))
		c.do("EAPPEND", "s"+want[i], "Made", "PAYLOAD", want[i])
	}
	c.db.Disconnect(c.id)
	if err := c.db.Close(); err != nil {
		t.Fatal(err)
	}
	got, _, _ := openMany(t, dir).readAll(t, []string{"0"})
	if strings.Join(got, " ") != strings.Join(want, " ") {
		t.Errorf("the store has the events %v", got)
	}
}

// TestGroup_ManyBuckets: two consumers take turns, and each has watches left from its last read.
func TestGroup_ManyBuckets(t *testing.T) {
	c := openMany(t, t.TempDir())
	c.do("EGROUP", "CREATE", "g", "FROM", "0")
	consumers := []*talker{connect(t, c.db), connect(t, c.db)}
	for i := range 2 * manyBuckets {
		consumer, stream := consumers[i%2], fmt.Sprint("s", i)
		consumer.send("EGREAD", "g", "w", "BLOCK", "0")
		c.do("EAPPEND", stream, "Made")
		receipts, got := dealtIn(consumer.next())
		if got != stream+"@0 Made" {
			t.Fatalf("read %d returns %q", i, got)
		}
		consumer.do("EGACK", "g", receipts[0])
	}
}
