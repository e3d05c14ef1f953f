package node

import (
	"runtime"
	"strconv"
	"testing"
)

// TestPage_KeptCursors: a connection goes on from page to page, while another one appends and deletes.
func TestPage_KeptCursors(t *testing.T) {
	db, err := Open(t.TempDir(), Options{Buckets: 8, Partitions: 8, Memory: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	reader, writer := connect(t, db), connect(t, db)
	add := func(stream int) string {
		return textOf(writer.do("EAPPEND", "s"+strconv.Itoa(stream), "Happened", "PAYLOAD", "secret"), "event_id")
	}
	from, kept := "0", 0
	expect := func(id, payload string) {
		t.Helper()
		page := reader.do("EPREAD", "*", "FROM", from, "COUNT", "1")
		from = textOf(page, "position")
		events, _ := page.Get("events")
		if len(events.Elems) != 1 || textOf(events.Elems[0], "event_id") != id ||
			textOf(events.Elems[0], "payload") != payload {
			t.Fatalf("the page is %s, want the event %s with the payload %q", page.String(), id, payload)
		}
		if watches(db) > 0 {
			kept++
		}
	}
	var ids []string
	for stream := range 30 {
		ids = append(ids, add(stream))
	}
	for i, id := range ids {
		if i%5 < 4 {
			expect(id, "secret")
			continue
		}
		writer.do("EERASE", id) // the last page has read this event, to find out that there are more
		expect(id, "")
	}
	for stream := range 30 { // each bucket was idle for the last page
		first, second := add(stream), add(stream+1)
		expect(first, "secret")
		expect(second, "secret")
	}
	if kept == 0 {
		t.Error("no page has kept its cursors")
	}
	for watches(db) > 0 { // until the idle connection has given up its cursors
		runtime.Gosched()
	}
	expect(add(0), "secret")
}
