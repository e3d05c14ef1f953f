package server

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// A readModel keeps the names of the events of the stream "order-1", and goes on after a loss.
type readModel struct {
	position string
	names    map[uint64]string // by sequence
}

func newReadModel(t *testing.T, c *e2e.Conn) *readModel {
	t.Helper()
	begin, _ := c.Must(t, "EPREAD", "*", "FROM", "0", "COUNT", "0").Get("position")
	return &readModel{position: begin.Text(), names: make(map[uint64]string)}
}

func (m *readModel) clone() *readModel { return &readModel{m.position, maps.Clone(m.names)} }

// want reads with RESUME. It wants the names that the model has afterwards, and so many events to be discarded.
func (m *readModel) want(t *testing.T, c *e2e.Conn, names string, discarded int) {
	t.Helper()
	page := c.Must(t, "EREAD", "order-1", "FROM", m.position, "RESUME")
	had := len(m.names)
	lost, _ := page.Get("lost")
	for _, l := range lost.Elems {
		from, _ := l.Get("sequence")
		maps.DeleteFunc(m.names, func(sequence uint64, _ string) bool { return sequence >= uint64(from.Int) })
	}
	if had-len(m.names) != discarded {
		t.Errorf("%d events are discarded, want %d: lost is %s", had-len(m.names), discarded, lost.String())
	}
	events, _ := page.Get("events")
	for _, e := range events.Elems {
		sequence, _ := e.Get("partition_sequence")
		name, _ := e.Get("event_name")
		m.names[uint64(sequence.Int)] += name.Text()
	}
	position, _ := page.Get("position")
	m.position = position.Text()
	got := ""
	for _, sequence := range slices.Sorted(maps.Keys(m.names)) {
		got += m.names[sequence]
	}
	if got != names {
		t.Fatalf("the read model has %q, want %q", got, names)
	}
}

func (m *readModel) wantRefusal(t *testing.T, c *e2e.Conn, reason string) {
	t.Helper()
	v, err := c.Do("EREAD", "order-1", "FROM", m.position, "RESUME")
	if text := v.Text(); err != nil || !strings.HasPrefix(text, "WRONGPOS") || !strings.Contains(text, reason) ||
		!strings.HasSuffix(text, "rebuild the read model with FROM 0") {
		t.Fatalf("got %s, %v; want WRONGPOS with %q and the remedy", v.String(), err, reason)
	}
}

// appendNamed appends an event to "order-1" for each letter.
func appendNamed(t *testing.T, c *e2e.Conn, letters string) {
	t.Helper()
	for _, letter := range letters {
		c.Must(t, "EAPPEND", "order-1", string(letter))
	}
}

// momentNow returns a time behind all events so far, and before all later ones.
func momentNow(t *testing.T) string {
	t.Helper()
	moment := time.Now().UnixMilli() + 2
	e2e.Eventually(t, "the moment has passed", func() bool { return time.Now().UnixMilli() > moment+1 })
	return fmt.Sprint(moment)
}

// serveRestored restores a stopped server's directory with some flags, and serves the result.
func serveRestored(t *testing.T, from *e2e.Server, flags ...string) (*e2e.Server, *e2e.Conn) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "restored")
	e2e.WantTool(t, 0, "copied", slices.Concat([]string{"restore"}, flags, []string{from.Dir, dir})...)
	return serveDir(t, dir)
}

func serveDir(t *testing.T, dir string) (*e2e.Server, *e2e.Conn) {
	t.Helper()
	s := e2e.Start(t, dir)
	c := e2e.Dial(t, s.Addr)
	t.Cleanup(func() { c.Close() })
	return s, c
}

func TestResume_TwoRestoresOfOneStore(t *testing.T) {
	original, c := serveDir(t, "")
	ahead := newReadModel(t, c)
	appendNamed(t, c, "a")
	early := momentNow(t)
	appendNamed(t, c, "b")
	late := momentNow(t)
	appendNamed(t, c, "c")
	ahead.want(t, c, "abc", 0)
	c.Close()
	original.Stop(t)

	first, c := serveRestored(t, original, "--until", early)
	ofFirst, idle := ahead.clone(), ahead.clone()
	idle.want(t, c, "a", 2)
	appendNamed(t, c, "xyz")
	ofFirst.want(t, c, "axyz", 2)
	c.Close()
	first.Stop(t)

	_, c = serveRestored(t, original, "--until", late)
	appendNamed(t, c, "d")
	ofFirst.wantRefusal(t, c, "neither from this store nor from the one that it was restored from")
	idle.want(t, c, "abd", 0) // its position names the first restored store, and is valid in this one
	ahead.want(t, c, "abd", 1)
}

func TestResume_AfterAnUndo(t *testing.T) {
	slowtest.Skip(t)
	original, c := serveDir(t, "")
	reader := newReadModel(t, c)
	appendNamed(t, c, "ab")
	reader.want(t, c, "ab", 0)
	since := momentNow(t)
	c.Must(t, "ETRIM", "order-1", "MAXLEN", "1")
	appendNamed(t, c, "c")
	older := &e2e.Server{Dir: filepath.Join(t.TempDir(), "older")}
	e2e.WantTool(t, 0, "copied", "backup", "--dir", original.Dir, older.Dir)
	appendNamed(t, c, "d")
	reader.want(t, c, "abcd", 0)
	c.Close()
	original.Stop(t)
	undo := []string{"--undo-since", since, "--undo-prefix", "order-"}

	whole, c := serveRestored(t, original, undo...)
	appendNamed(t, c, "e")
	reader.clone().want(t, c, "abcde", 0)
	c.Close()
	whole.Stop(t)

	shorter, c := serveRestored(t, older, undo...)
	sleeper := reader.clone()
	appendNamed(t, c, "fg")
	moment := momentNow(t)
	appendNamed(t, c, "h")
	reader.want(t, c, "abcfgh", 1)
	c.Close()
	shorter.Stop(t)

	_, c = serveRestored(t, shorter, "--until", moment)
	appendNamed(t, c, "i")
	reader.want(t, c, "abcfgi", 1)
	sleeper.wantRefusal(t, c, "neither from this store")
}

// snapshotOf copies the directory of a stopped server.
func snapshotOf(t *testing.T, s *e2e.Server) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "snapshot")
	if err := os.CopyFS(dir, os.DirFS(s.Dir)); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestResume_AfterLossesWithoutARestore(t *testing.T) {
	slowtest.Skip(t)
	s, c := serveDir(t, "")
	reader := newReadModel(t, c)
	appendNamed(t, c, "ab")
	c.Must(t, "EAPPEND", "order-1", "c", "PAYLOAD", "the last event")
	reader.want(t, c, "abc", 0)
	c.Close()
	s.Stop(t)
	snapshot := snapshotOf(t, s)
	segments, _ := filepath.Glob(filepath.Join(s.Dir, "buckets", "*", "*.seg"))
	for _, name := range segments {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		e2e.PutText(t, name, strings.Replace(string(data), "the last event", "has got rotten", 1))
	}
	e2e.WantTool(t, 0, "without what is lost", "repair", "--dir", s.Dir, "--accept-loss", "--yes")
	s, c = serveDir(t, s.Dir)
	sleeper := reader.clone()
	appendNamed(t, c, "de")
	moment := momentNow(t)
	appendNamed(t, c, "f")
	reader.want(t, c, "abdef", 1)
	c.Close()
	s.Stop(t)

	restored, c := serveRestored(t, s, "--until", moment)
	sleeper.want(t, c, "abde", 1)
	moment = momentNow(t)
	appendNamed(t, c, "x")
	sleeper.want(t, c, "abdex", 0)
	c.Close()
	restored.Stop(t)
	_, c = serveRestored(t, restored, "--until", moment)
	sleeper.want(t, c, "abde", 1) // a reader of the restored store can't have missed the repair

	_, c = serveDir(t, snapshot)
	reader.wantRefusal(t, c, "no record of their loss")

	// After a repair, a rollback takes the reader back to the fork of that repair, and it gets all events again.
	snapshot = snapshotOf(t, s)
	_, c = serveDir(t, s.Dir)
	appendNamed(t, c, "g")
	reader.want(t, c, "abdefg", 0)
	_, c = serveDir(t, snapshot)
	appendNamed(t, c, "h")
	reader.want(t, c, "abdefh", 4)
}

// A user who may read only some streams can't send EPREAD, so the client asks for each stream.
func TestResume_NarrowRights(t *testing.T) {
	slowtest.Skip(t)
	original, c := serveDir(t, "")
	appendNamed(t, c, "a")
	c.Must(t, "EAPPEND", "order-2", "b")
	moment := momentNow(t)
	appendNamed(t, c, "c")
	c.Must(t, "EAPPEND", "secret", "s")
	ahead, _ := c.Must(t, "EPREAD", "*", "FROM", "0").Get("position")
	c.Close()
	original.Stop(t)
	restored, c := serveRestored(t, original, "--until", moment)
	appendNamed(t, c, "d")
	c.Must(t, "EAPPEND", "secret", "t")
	c.Must(t, "EAPPEND", "order-2", "e")
	c.Close()
	restored.Stop(t)

	users := e2e.PutUsers(t, filepath.Join(t.TempDir(), "users"), "orders # read=order-*")
	s := e2e.Launch(t, restored.Dir, "--users", users)
	e2e.AwaitRefusal(t, s.Addr, "NOAUTH")
	c = e2e.Dial(t, s.Addr)
	defer c.Close()
	c.Must(t, "HELLO", "3", "AUTH", "orders", e2e.Password)
	for _, read := range [][]string{{"EREAD", "secret"}, {"EPREAD", "*"}} {
		v, err := c.Do(append(read, "FROM", ahead.Text(), "RESUME")...)
		if err != nil || !strings.HasPrefix(v.Text(), "NOPERM") {
			t.Errorf("%s is answered %s, %v", read, v.String(), err)
		}
	}
	reader := &readModel{position: ahead.Text(), names: map[uint64]string{0: "a", 1: "c"}}
	reader.want(t, c, "ad", 1)

	db, err := client.New(client.Options{Addr: s.Addr, User: "orders", Password: e2e.Password})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	got := ""
	what := client.Streams("order-1", "order-2").OnLost(func(map[client.PartitionID]uint64) error {
		got += "!"
		return nil
	})
	for e, err := range db.Follow(t.Context(), what, ahead.Text()) {
		if err != nil {
			t.Fatal(err)
		}
		got += e.Name
		if e.Name == "e" {
			break
		}
	}
	if got != "!de" {
		t.Errorf("the client gives %q, want the loss and then d and e", got)
	}
}
