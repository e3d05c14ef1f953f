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

// The cursors that EGROUP CREATE has left to the next page must not read with the filter of a later EGROUP.
func TestPage_KeptCursorsOutlastAGroupCommand(t *testing.T) {
	db, err := Open(t.TempDir(), Options{Buckets: 4, Partitions: 4, Memory: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	reader, writer := connect(t, db), connect(t, db)
	writer.do("EAPPEND", "first", "Placed")
	from := textOf(reader.do("EPREAD", "*", "FROM", "LATEST"), "position")
	reader.do("EGROUP", "CREATE", "billing", "FROM", from)
	reader.send("EGROUP", "CREATE", "mail", "EVENTS", "Shipped", "TRIES", "many")
	if reply := reader.next(); !reply.IsError() { // a refused command keeps what it has parsed
		t.Fatalf("the mistyped command is answered %s", reply)
	}
	command := []string{"EMAPPEND", "{shop}"}
	for range 50 {
		command = append(command, "{shop}order", "Placed")
	}
	writer.do(command...)
	page := reader.do("EPREAD", "*", "FROM", from)
	if events, _ := page.Get("events"); len(events.Elems) != 50 {
		t.Errorf("the page has %d of 50 events", len(events.Elems))
	}
}
