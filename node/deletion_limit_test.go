package node

import (
	"strconv"
	"strings"
	"testing"

	"sierradb/core/deletion"
)

// refusedForMemory sends a command that must be refused with the name of the setting.
func (c *talker) refusedForMemory(words ...string) {
	c.t.Helper()
	c.send(words...)
	if v := c.next(); !strings.HasPrefix(v.Text(), "BUSY ") || !strings.Contains(v.Text(), "limits.memory") {
		c.t.Errorf("%q is answered %s", words, &v)
	}
}

func TestDeletions_MemoryLimit(t *testing.T) {
	const stream = deletion.TrimBytes + 2 // three fit, and then three erasures
	dir, ids := t.TempDir(), []string(nil)
	open := func(limit int64) *talker {
		db, err := Open(dir, Options{SegmentSize: 1 << 20, MemoryDeletions: limit})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { db.Close() })
		return connect(t, db)
	}
	c := open(4 * stream)
	for i := range 5 * 3 {
		id, _ := c.do("EAPPEND", "s"+strconv.Itoa(i%5), "E").Get("event_id")
		ids = append(ids, id.Text())
	}
	for _, s := range []string{"s0", "s1", "s2"} {
		c.do("ETRIM", s, "MAXLEN", "2")
	}
	c.refusedForMemory("ETRIM", "s3", "MAXLEN", "2")
	for _, id := range ids[12:] {
		c.do("EERASE", id)
	}
	c.refusedForMemory("EERASE", ids[11])

	// These take no more memory.
	c.do("ETRIM", "s0", "MAXLEN", "0")
	c.do("ETRIM", "s3", "MAXLEN", "3")
	c.do("EERASE", ids[12])
	c.do("EAPPEND", "s5", "E")

	if err := c.db.Close(); err != nil {
		t.Fatal(err)
	}
	c = open(4 * stream)
	c.refusedForMemory("ETRIM", "s3", "MAXLEN", "2")
	if err := c.db.Close(); err != nil {
		t.Fatal(err)
	}
	if trimmed, _ := open(8*stream).do("ETRIM", "s3", "MAXLEN", "2").Get("trimmed"); trimmed.Int != 1 {
		t.Errorf("with a higher limit, %d events are trimmed: the refused command must have done nothing", trimmed.Int)
	}
}
