package node

import (
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sierradb/commands/resp3"
)

// liveHeap returns the bytes that are in use. It is signed, since the heap shrinks when something of an earlier test is
// freed.
func liveHeap(db *DB) int64 {
	db.runner.Quiesce()
	return collectedHeap()
}

func collectedHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Nothing may keep a large command once it is answered: each connection that stays open would hold one.
func TestLargeCommand_LeavesNoMemory(t *testing.T) {
	const connections, size = 6, 2 << 20
	large := strings.Repeat("x", size)
	many := slices.Repeat([]string{"{a}", "E", "PAYLOAD", large[:size/512]}, 512)
	db := openFiltered(t, 1).db
	connect(t, db).do("EGROUP", "CREATE", "g", "FROM", "0", "PREFIX", "none")
	for range connections { // these fill the buffers that the bucket keeps
		connect(t, db).do("EAPPEND", "s", "E", "PAYLOAD", large)
	}
	for name, words := range map[string][]string{
		"EAPPEND":           {"EAPPEND", "s", "E", "PAYLOAD", large},
		"EAPPEND with key":  {"EAPPEND", "{a}", "E", "PARTITION_KEY", "{a}", "PAYLOAD", large},
		"EAPPEND refused":   {"EAPPEND", "s", "E", "EXPECTED_VERSION", "99", "PAYLOAD", large},
		"EMAPPEND":          {"EMAPPEND", "{a}", "{a}", "E", "PAYLOAD", large},
		"EMAPPEND of many":  slices.Concat([]string{"EMAPPEND", "{a}"}, many),
		"EMAPPEND mistyped": {"EMAPPEND", "{a}", "{a}", "E", "PAYLOD", large, large[:1]},
		"EGFAIL":            {"EGFAIL", "g", "receipt", "REASON", large},
		"PING":              {"PING", large},
		"unknown":           {"SET", "key", large},
	} {
		before := liveHeap(db)
		for range connections {
			c := connect(t, db)
			c.send(words...)
			c.next()
			c.frames = resp3.Decoder{} // the client drops the reply from memory
		}
		if kept := liveHeap(db) - before; kept > connections*size/2 {
			t.Errorf("%s: %d KiB stay in memory for each connection", name, kept/connections>>10)
		}
	}
}

// A bucket keeps its buffers for the next batch only within its share of memory.
func TestLargeAppend_LeavesNoBuffers(t *testing.T) {
	const buckets, size = 8, 2 << 20
	db, err := Open(t.TempDir(), Options{Buckets: buckets, Partitions: buckets, QueueBytes: size / 4, JournalSize: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	c, large := connect(t, db), strings.Repeat("x", size)
	before := liveHeap(db)
	for i := range 2 * buckets {
		c.do("EAPPEND", strconv.Itoa(i), "E", "PAYLOAD", large)
	}
	if kept := liveHeap(db) - before; kept > buckets*size/2 {
		t.Errorf("%d KiB stay in memory for each bucket", kept/buckets>>10)
	}
}
