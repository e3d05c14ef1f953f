package node

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
)

func TestInfo_Usage(t *testing.T) {
	db, err := OpenMemory(Options{Buckets: 1, Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	c, reader, worker := connect(t, db), connect(t, db), connect(t, db)
	defer db.Disconnect(c.id)
	defer db.Disconnect(worker.id)
	// redis-cli takes the first place where the name stands, even inside of another name.
	field := func(name string) int {
		t.Helper()
		db.runner.Quiesce()
		info := c.do("INFO").Text()
		n, err := strconv.Atoi(regexp.MustCompile(name + `.(\w*)|$`).FindStringSubmatch(info)[1])
		if err != nil {
			t.Fatalf("no number for %s in %s", name, info)
		}
		return n
	}
	want := func(name string, n int) {
		t.Helper()
		if got := field(name); got != n {
			t.Errorf("%s is %d, want %d", name, got, n)
		}
	}
	want("total_commands_processed", 3)
	want("total_commands_processed", 4)
	want("connected_clients", 3)
	want("total_connections_received", 3)
	if field("used_memory") == 0 {
		t.Error("used_memory is 0")
	}

	c.do("EGROUP", "CREATE", "billing", "FROM", "0")
	want("blocked_clients", 0)
	reader.send("EREAD", "b", "FROM", "0", "BLOCK", "0")
	worker.send("EGREAD", "billing", "worker", "BLOCK", "0")
	want("blocked_clients", 2)
	c.do("EAPPEND", "a", "Made")
	if v := worker.next(); v.IsError() {
		t.Fatal(v)
	}
	want("blocked_clients", 1)
	db.Disconnect(reader.id)
	want("blocked_clients", 0)
}

// TestInfo_Clients: INFO counts the connections that are there, and all that were.
func TestInfo_Clients(t *testing.T) {
	db, err := Open(t.TempDir(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	a := connect(t, db)
	defer db.Disconnect(a.id)
	want := func(clients, connections string) {
		t.Helper()
		got := a.do("INFO", "clients").Text()
		if !strings.Contains(got, "connected_clients:"+clients+"\r\n") ||
			!strings.Contains(got, "total_connections_received:"+connections+"\r\n") {
			t.Errorf("got %q, want %s of %s", got, clients, connections)
		}
	}
	want("1", "1")
	b := connect(t, db)
	want("2", "2")
	for range 2 { // a host may say it twice
		db.Disconnect(b.id)
		want("1", "2")
	}
}
