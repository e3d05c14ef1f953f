package upgrade

import (
	"archive/zip"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

var writeStores = flag.Bool("write-stores", false, "write the stores of testdata/stores that are missing")

// TestStores_Write has the program of a release write the stores that TestStores reads: see testdata/stores/README.md.
func TestStores_Write(t *testing.T) {
	if !*writeStores {
		t.Skip("runs only with -write-stores")
	}
	write := func(format int, make func(*storeWriter)) {
		name := fmt.Sprintf("../testdata/stores/format%d.zip", format)
		if _, err := os.Stat(name); err == nil {
			return // what a release has written never changes
		}
		w := &storeWriter{T: t}
		make(w)
		if got := readFile(t, filepath.Join(w.s.Dir, "store.state"))[8]; int(got) != format {
			t.Fatalf("the store for %s has format %d", name, got)
		}
		w.pack(name)
	}
	write(2, func(w *storeWriter) {
		w.begin("--set", "journal.size_bytes=0")
		w.moveToAnotherNode("--set", "journal.size_bytes=0")
		w.appendEvents()
		w.s.Stop(t)
	})
	write(3, func(w *storeWriter) {
		w.begin()
		w.saveDeletions()
		w.deleteAndDeal()
		w.s.Stop(t)
	})
	write(4, func(w *storeWriter) {
		w.begin()
		w.moveToAnotherNode()
		w.deleteAndDeal()
		w.s.Stop(t) // stores the progress of the group
		w.use(w.s.Restart(t))
		for round := 0; !w.journalHasEvents(); round++ {
			var appends [][]any
			for i := range 8 {
				appends = append(appends, []any{"EAPPEND", fmt.Sprint("late-", i), "Happened", "PAYLOAD",
					fmt.Sprintf("[journalled %d.%d]", round, i)})
			}
			for _, r := range w.db.Pipeline(t.Context(), appends...) {
				w.ok(r.Value, r.Err)
			}
		}
		w.s.Kill()
	})
	write(5, func(w *storeWriter) {
		w.withTags = true
		w.reason = "no such customer: Zoë"
		w.begin()
		w.moveToAnotherNode()
		w.ok(nil,
			w.db.SetPolicy(w.Context(), client.Policy{Prefix: "ticks", MaxLength: 5000})) // for the file of deletions
		w.saveDeletions()
		w.deleteAndDeal()
		w.keepNewest("keyed", 5)
		w.s.Stop(t)
		e2e.WantTool(t, 0, "copied", "backup", "--dir", w.s.Dir, beside(w.s.Dir, "backup"))
	})
	write(6, func(w *storeWriter) {
		w.useFormat6(w.saveDeletions)
		w.shipAndBackUp()
	})
	write(7, func(w *storeWriter) {
		w.useFormat6(w.saveTable)
		c := e2e.Dial(t, w.s.Addr)
		position, _ := c.Must(t, "ETRIM", "order-{1}", "MAXLEN", "1", "ERASE").Get("position")
		e2e.AwaitDeleted(t, c, position.Text(), "NOW", "ERASED")
		c.Must(t, "ETRIM", "order-{2}", "MAXLEN", "1", "ERASE")
		c.Must(t, strings.Fields("EGROUP CREATE timeouts TAG seat:3 AFTER 60000")...)
		w.shipAndBackUp()
	})
}

// useFormat6 makes a store with zones, an archive, packed segments, and the policies and filters of that format.
func (w *storeWriter) useFormat6(saveDeletions func()) {
	t := w.T
	w.withTags = true
	w.reason = "no such customer: Zoë"
	w.begin("--zone", "east")
	w.moveToAnotherNode("--zone", "west")
	w.s.Stop(t)
	archive := beside(w.s.Dir, "archive")
	w.ok(nil, os.Mkdir(archive, 0o700))
	w.use(e2e.Start(t, w.s.Dir, append(w.s.Args, "--set", "backup.to="+archive, "--set", "backup.interval_ms=1000",
		"--set", "pack.after_segments=1")...))
	w.keepStream("user-4", 5) // before the file of deletions is written, as is the purge
	w.purge("user-5")
	saveDeletions()
	w.deleteAndDeal()
	w.keepStream("user-4", 3)
	c := e2e.Dial(t, w.s.Addr)
	c.Must(t, strings.Fields("EGROUP CREATE audit PREFIX order- PREFIX user- TAG seat:1")...)
	c.Must(t, strings.Fields("EGROUP UPDATE audit TAG seat:2 OR EVENTS Step0")...)
}

func (w *storeWriter) shipAndBackUp() {
	t := w.T
	w.s.Stop(t) // stores the progress of the groups, which the next life ships
	w.s.Restart(t).Stop(t)
	e2e.WantTool(t, 0, "copied", "backup", "--dir", w.s.Dir, beside(w.s.Dir, "backup"))
}

type storeWriter struct {
	*testing.T
	s        *e2e.Server
	db       *client.Client
	position string
	hasGroup bool
	appended int
	withTags bool   // two of three events get tags
	reason   string // for which the group parks an event, if any
}

func (w *storeWriter) ok(_ any, err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *storeWriter) use(s *e2e.Server) { w.s, w.db = s, e2e.Connect(w.T, s) }

// begin makes a new store, and notes the position behind its events.
func (w *storeWriter) begin(args ...string) {
	w.use(e2e.Start(w.T, "", append(storeSettings(w.T), args...)...))
	w.appendEvents()
	events := e2e.Collect(w.T, w.db.Follow(w.Context(), client.All().UntilEnd(), client.Start))
	w.position = events[len(events)-1].Position
}

// appendEvents fills some segments with single events and transactions, also under a partition key of their own.
func (w *storeWriter) appendEvents() {
	event := func(stream string) client.NewEvent {
		w.appended++
		e := client.NewEvent{
			Stream: stream, Name: fmt.Sprint("Step", w.appended%3), Metadata: []byte{0, 255, byte(w.appended)},
			Payload: fmt.Appendf(nil, "[event %d%s]", w.appended, strings.Repeat(" and more", w.appended%60)),
		}
		if w.withTags {
			e.Tags = []string{fmt.Sprint("seat:", w.appended%5), fmt.Sprint("hall:", w.appended%2)}[:w.appended%3]
		}
		return e
	}
	for i := range 48 {
		w.ok(w.db.Append(w.Context(), event(fmt.Sprint("user-", i%6))))
		if i%4 == 0 {
			w.ok(w.db.AppendAll(w.Context(), event(fmt.Sprintf("order-{%d}", i%3)),
				event(fmt.Sprintf("invoice-{%d}", i%3))))
			keyed := event("keyed")
			keyed.PartitionKey = uuid.UUID{1, 2, 3}
			w.ok(w.db.Append(w.Context(), keyed))
		}
	}
}

// moveToAnotherNode lets a second node join and removes the first, so that a store with a map and with changes of
// members in its logs is left, which needs no other node.
func (w *storeWriter) moveToAnotherNode(args ...string) {
	first := w.s
	door := first.Args[slices.Index(first.Args, "--cluster-address")+1]
	args = append(storeSettings(w.T), args...)
	second := e2e.Start(w.T, "", append(args, "--join", door)...)
	second.WantReply(w.T, "FACTOR 1", "OK")
	e2e.WantTool(w.T, 0, "nodes up: 2 of 2", "status", second.Addr, "--wait", "60s")
	second.WantReply(w.T, "DRAIN 0", "OK")
	second.AwaitLine(w.T, "node 0 is drained")
	second.WantReply(w.T, "REMOVE 0", "OK")
	first.WantEnd(w.T, 0, "this node was removed from its cluster")
	second.Stop(w.T)
	w.use(e2e.Start(w.T, second.Dir, args...))
}

// saveDeletions trims a stream event by event until its bucket writes the file that sums up its deletions.
func (w *storeWriter) saveDeletions() {
	const count = 2100
	w.ok(w.db.AppendAll(w.Context(), client.NewEvent{Stream: "ticks", Name: "T"}))
	for n := range uint64(count) {
		if n%50 == 0 {
			w.ok(w.db.AppendAll(w.Context(), slices.Repeat([]client.NewEvent{{Stream: "ticks", Name: "T"}}, 50)...))
		}
		w.ok(w.db.TrimBefore(w.Context(), client.StreamID{ID: "ticks"}, n+1))
	}
	e2e.Eventually(w.T, "the deletions are saved", func() bool {
		files, _ := filepath.Glob(filepath.Join(w.s.Dir, "buckets", "*", "deletions"))
		return len(files) > 0
	})
}

// saveTable trims streams with long ids until their bucket moves its deletions from memory to a table.
func (w *storeWriter) saveTable() {
	w.s.Stop(w.T)
	w.use(e2e.Start(w.T, w.s.Dir, append(w.s.Args, "--set", "limits.memory=256MiB")...))
	e2e.Eventually(w.T, "a table is written", func() bool {
		var commands [][]any
		for range 100 {
			w.appended++
			stream := fmt.Sprintf("{table}%0240d", w.appended)
			commands = append(commands, []any{"EAPPEND", stream, "T"}, []any{"ETRIM", stream, "MAXLEN", 0})
		}
		for _, r := range w.db.Pipeline(w.Context(), commands...) {
			w.ok(r.Value, r.Err)
		}
		tables, _ := filepath.Glob(filepath.Join(w.s.Dir, "buckets", "*", "*.del"))
		return len(tables) > 0
	})
}

// deleteAndDeal leaves deletions that are compacted and others that are not, retention policies, and a group that has
// acknowledged some events and parked one.
func (w *storeWriter) deleteAndDeal() {
	ctx, c := w.Context(), e2e.Dial(w.T, w.s.Addr)
	eraseFirst := func(stream string) {
		w.ok(w.db.Erase(ctx, e2e.Collect(w.T, w.db.ScanStream(ctx, stream, client.ScanOptions{}))[0].ID))
	}
	c.Must(w.T, "ETRIM", "user-0", "MAXLEN", "2")
	c.Must(w.T, "ETRIM", "user-1", "MAXLEN", "0")
	eraseFirst("order-{0}")
	w.appendEvents()
	end, _ := c.Must(w.T, "EPREAD", "*", "FROM", "LATEST", "COUNT", "0").Get("position")
	e2e.AwaitDeleted(w.T, c, end.Text(), "NOW")
	c.Must(w.T, "ETRIM", "user-2", "MINVERSION", "11")
	eraseFirst("user-3")
	c.Must(w.T, "EKEEP", "PREFIX", "invoice-", "MAXLEN", "1000")
	c.Must(w.T, "EKEEP", "PREFIX", "order-", "MAXAGE", "3153600000000") // a hundred years

	c.Must(w.T, "EGROUP", "CREATE", storedGroup)
	for i := range 5 {
		events, _ := c.Must(w.T, "EGREAD", storedGroup, "worker", "COUNT", "1", "BLOCK", "0").Get("events")
		receipt, _ := events.Elems[0].Get("receipt")
		switch {
		case i < 4:
			c.Must(w.T, "EGACK", storedGroup, receipt.Text())
		case w.reason == "":
			c.Must(w.T, "EGFAIL", storedGroup, receipt.Text(), "PARK")
		default:
			c.Must(w.T, "EGFAIL", storedGroup, receipt.Text(), "PARK", "REASON", w.reason)
		}
	}
	w.hasGroup = true
}

// keepNewest sets a retention policy, and waits until that has trimmed the only stream with the prefix.
func (w *storeWriter) keepNewest(prefix string, length int) {
	w.ok(nil, w.db.SetPolicy(w.Context(), client.Policy{Prefix: prefix, MaxLength: uint64(length)}))
	stream := e2e.Collect(w.T, w.db.Streams(w.Context(), prefix))[0]
	options := client.ScanOptions{PartitionKey: stream.PartitionKey}
	e2e.Eventually(w.T, "the policy is applied", func() bool {
		return len(e2e.Collect(w.T, w.db.ScanStream(w.Context(), stream.ID, options))) == length
	})
}

// keepStream sets a retention policy for one stream, and waits until that is applied.
func (w *storeWriter) keepStream(stream string, length int) {
	w.ok(nil, w.db.SetPolicy(w.Context(), client.Policy{Stream: stream, MaxLength: uint64(length)}))
	e2e.Eventually(w.T, "the policy is applied", func() bool {
		return len(e2e.Collect(w.T, w.db.ScanStream(w.Context(), stream, client.ScanOptions{}))) == length
	})
}

// purge erases the first event of a stream, and waits until the archive has lost it, too.
func (w *storeWriter) purge(stream string) {
	c := e2e.Dial(w.T, w.s.Addr)
	position := e2e.Erase(w.T, c,
		e2e.Collect(w.T, w.db.ScanStream(w.Context(), stream, client.ScanOptions{}))[0].ID.String())
	e2e.Eventually(w.T, "the archive is purged", func() bool {
		reply, _ := c.Must(w.T, "EDELETED", position, "NOW", "BACKUP").Get("backup_done")
		done, _ := reply.Bool()
		return done
	})
}

func (w *storeWriter) journalHasEvents() bool {
	journal, _ := os.ReadFile(filepath.Join(w.s.Dir, "journal"))
	return bytes.Count(journal, []byte("[journalled ")) >= 8
}

// pack writes the directory to an archive, with what the release reads of a copy of it.
func (w *storeWriter) pack(name string) {
	root, copied := filepath.Dir(w.s.Dir), filepath.Join(w.TempDir(), "data")
	w.ok(nil, errors.Join(os.Remove(filepath.Join(w.s.Dir, "LOCK")), os.CopyFS(copied, os.DirFS(w.s.Dir))))
	contents := readStore(w.T, e2e.Connect(w.T, e2e.Start(w.T, copied, storeSettings(w.T)...)), w.position, w.hasGroup)
	w.ok(nil, os.WriteFile(filepath.Join(root, "contents.json"), asJSON(w.T, contents), 0o600))
	var b bytes.Buffer
	archive := zip.NewWriter(&b)
	w.ok(nil, errors.Join(archive.AddFS(os.DirFS(root)), archive.Close()))
	w.ok(nil, os.WriteFile(name, b.Bytes(), 0o644))
}
