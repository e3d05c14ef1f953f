package node

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"sierradb/commands"
	"sierradb/commands/resp3"
)

// TestPage_LargeEvents: a page holds one event. The event that has had no room comes next, whichever bucket has it.
func TestPage_LargeEvents(t *testing.T) {
	const each = 10
	db, err := Open(t.TempDir(), Options{
		Buckets: 2, Partitions: 2, SegmentSize: 1 << 20, Session: commands.Options{ReplyMax: 3000},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	c := connect(t, db)
	count, ids := make(map[string]int), []string(nil)
	for i := 0; i < 1000 && (count["0"] < each || count["1"] < each); i++ {
		v := c.do("EAPPEND", "s"+strings.Repeat("x", i%7), "Happened", "PAYLOAD", strings.Repeat("p", 2000))
		p, _ := v.Get("partition_id")
		count[p.String()]++
		ids = append(ids, textOf(v, "event_id"))
	}
	from := "0"
	for i, id := range ids {
		page := c.do("EPREAD", "*", "FROM", from, "COUNT", "2")
		events, _ := page.Get("events")
		position, _ := page.Get("position")
		from = position.Text()
		if len(events.Elems) != 1 {
			t.Fatalf("a page has %d events", len(events.Elems))
		}
		if got := textOf(events.Elems[0], "event_id"); got != id {
			t.Fatalf("page %d has the event %s, want %s", i, got, id)
		}
	}
}

// TestPage_Latest: the first event behind LATEST is so large that its reply has to wait for memory.
func TestPage_Latest(t *testing.T) {
	db, err := Open(t.TempDir(), Options{Buckets: 1, Partitions: 1, SegmentSize: 16 << 20, Memory: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	reader, writer := connect(t, db), connect(t, db)
	reader.send("EPREAD", "*", "FROM", "LATEST", "BLOCK", "20000")
	for watches(db) == 0 { // until the read waits
		runtime.Gosched()
	}
	writer.do("EAPPEND", "s", "Happened", "PAYLOAD", strings.Repeat("p", 60<<10))
	page := reader.next()
	if events, _ := page.Get("events"); len(events.Elems) != 1 {
		t.Errorf("the page has %d events", len(events.Elems))
	}
}

// TestPage_HasMore: has_more says whether there are more events, however many were asked for.
func TestPage_HasMore(t *testing.T) {
	const n = 1500
	db, err := Open(t.TempDir(), Options{Buckets: 1, Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	c := connect(t, db)
	for range n {
		c.do("EAPPEND", "s", "Happened")
	}
	for _, count := range []int{0, 1, n - 1, n, n + 1} {
		page := c.do("EPREAD", "*", "FROM", "0", "COUNT", strconv.Itoa(count))
		events, _ := page.Get("events")
		more, _ := page.Get("has_more")
		if yes, _ := more.Bool(); len(events.Elems) != min(count, n) || yes != (count < n) {
			t.Errorf("COUNT %d returns %d events of %d, has_more %v", count, len(events.Elems), n, yes)
		}
	}
}

// TestPage_CorruptionIsHeard: one bucket has a corrupt event, the other always new ones. Whoever reads both hears of
// the corruption.
func TestPage_CorruptionIsHeard(t *testing.T) {
	dir := t.TempDir()
	db, err := Open(dir, Options{Buckets: 2, Partitions: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	c := connect(t, db)
	in := make(map[string]string) // by partition: a stream
	for i := 0; len(in) < 2; i++ {
		name := "s" + strconv.Itoa(i)
		v := c.do("EAPPEND", name, "Happened", "PAYLOAD", strings.Repeat("p", 100))
		p, _ := v.Get("partition_id")
		in[p.String()] = name
	}
	corruptEnd(t, filepath.Join(dir, "buckets/00000/0000000001.seg"))
	from := "0"
	for range 6 {
		c.do("EAPPEND", in[":1"], "Happened")
		c.send("EPREAD", "*", "FROM", from)
		page := c.next()
		if page.IsError() {
			return
		}
		position, _ := page.Get("position")
		from = position.Text()
	}
	t.Error("six pages did not say that an event is damaged")
}

// corruptEnd overwrites the end of the last frame of a segment.
func corruptEnd(t *testing.T, name string) {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	end := len(strings.TrimRight(string(data), "\x00"))
	copy(data[end-20:], "damage")
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestPage_EndLost: the last event of a bucket is corrupt, and a start finds that. Who had read it gets what the other
// bucket has.
func TestPage_EndLost(t *testing.T) {
	dir := t.TempDir()
	o := Options{Buckets: 2, Partitions: 2}
	db, err := Open(dir, o)
	if err != nil {
		t.Fatal(err)
	}
	c := connect(t, db)
	in := make(map[string]string)
	for i := 0; len(in) < 2 || i < 20; i++ {
		name := "s" + strconv.Itoa(i)
		v := c.do("EAPPEND", name, "Happened", "PAYLOAD", strings.Repeat("p", 100))
		p, _ := v.Get("partition_id")
		in[p.String()] = name
	}
	page := c.do("EPREAD", "*", "FROM", "0", "COUNT", "1000")
	position, _ := page.Get("position")
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	corruptEnd(t, filepath.Join(dir, "buckets/00000/0000000001.seg"))
	names, _ := filepath.Glob(filepath.Join(dir, "buckets/00000/*[0-9].idx"))
	if len(names) != 1 || os.Remove(names[0]) != nil {
		t.Fatalf("there are the index files %v", names)
	}
	if db, err = Open(dir, o); err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	c = connect(t, db)
	c.do("EAPPEND", in[":1"], "Happened")
	var events resp3.Value
	page = c.do("EPREAD", "*", "FROM", position.Text())
	events, _ = page.Get("events")
	if len(events.Elems) != 1 {
		t.Errorf("the page has %d events", len(events.Elems))
	}
}

// A trimmed event with an id does not show that no corrupt event has that id, too.
func TestGet_TrimmedEventHidesNoCorruption(t *testing.T) {
	dir, o := t.TempDir(), Options{Buckets: 1, Partitions: 1}
	db, err := Open(dir, o)
	if err != nil {
		t.Fatal(err)
	}
	c := connect(t, db)
	id := textOf(c.do("EAPPEND", "old", "Happened"), "event_id")
	c.do("ETRIM", "old", "MAXLEN", "0")
	c.do("EAPPEND", "new", "Happened", "PAYLOAD", strings.Repeat("p", 100))
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	corruptEnd(t, filepath.Join(dir, "buckets/00000/0000000001.seg"))
	names, _ := filepath.Glob(filepath.Join(dir, "buckets/00000/*[0-9].idx"))
	for _, name := range names {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	if db, err = Open(dir, o); err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	connect(t, db).want("READERR", "EGET "+id)
}

// TestPage_IndexCorrupt: a read that comes to a corrupt index file has that made anew.
func TestPage_IndexCorrupt(t *testing.T) {
	dir := t.TempDir()
	o := Options{Buckets: 1, Partitions: 1}
	db, err := Open(dir, o)
	if err != nil {
		t.Fatal(err)
	}
	c := connect(t, db)
	for range 50 {
		c.do("EAPPEND", "s", "Happened")
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	if db, err = Open(dir, o); err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	names, _ := filepath.Glob(filepath.Join(dir, "buckets/00000/*[0-9].idx"))
	if len(names) != 1 {
		t.Fatalf("there are the index files %v", names)
	}
	f, err := os.OpenFile(names[0], os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(make([]byte, 64), 100); err != nil {
		t.Fatal(err)
	}
	c = connect(t, db)
	for end := time.Now().Add(20 * time.Second); ; { // until the file is made anew
		c.send("EPREAD", "*", "FROM", "0", "COUNT", "100")
		page := c.next()
		if !page.IsError() {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("the file stays damaged: %s", page.Text())
		}
	}
}

// TestPage_CorruptionOfThree: the same with three buckets, of which the middle one is corrupt and the last one always
// delivers last.
func TestPage_CorruptionOfThree(t *testing.T) {
	dir := t.TempDir()
	db, err := Open(dir, Options{Buckets: 3, Partitions: 3})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	c, from := connect(t, db), "0"
	for round := range 10 {
		for i := range 20 {
			c.do("EAPPEND", strconv.Itoa(i), "Happened")
		}
		if round == 0 {
			corruptEnd(t, filepath.Join(dir, "buckets/00001/0000000001.seg"))
		}
		c.send("EPREAD", "*", "FROM", from)
		page := c.next()
		if page.IsError() {
			return
		}
		position, _ := page.Get("position")
		from = position.Text()
	}
	t.Error("ten pages did not say that an event is damaged")
}

// TestStop_StateLost: raft.state is lost after an orderly stop. What is left of the reserved space proves where the log
// ends.
func TestStop_StateLost(t *testing.T) {
	dir := t.TempDir()
	for range 2 {
		db, err := Open(dir, Options{Buckets: 1, Partitions: 1})
		if err != nil {
			t.Fatal(err)
		}
		connect(t, db).do("EAPPEND", "s", "Happened")
		if err := errors.Join(db.Close(), os.Remove(filepath.Join(dir, "buckets/00000/raft.state"))); err != nil {
			t.Fatal(err)
		}
	}
}
