package upgrade

import (
	"archive/zip"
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

var writeStores = flag.String("write-stores", "", "the `name` of a new sample for testdata/stores")

// TestStores_Write has the program of the newest release write a sample: see testdata/stores/README.md.
func TestStores_Write(t *testing.T) {
	if *writeStores == "" {
		t.Skip("runs only with -write-stores")
	}
	w := &storeWriter{T: t, sample: e2e.StoreContents{Positions: map[string][]uuid.UUID{}}}
	w.use(e2e.Start(t, "", nodeSettings(t, "--zone", "east")...))
	w.appendEvents()
	w.sample.Position = w.notePosition()
	w.moveToAnotherNode("--zone", "west")
	archive := beside(w.s.Dir, "archive")
	w.ok(nil, os.Mkdir(archive, 0o700))
	w.restart("--set", "backup.to="+archive, "--set", "backup.interval_ms=1000", "--set", "pack.after_segments=1",
		"--set", "limits.memory=256MiB")
	w.keepStream("user-4", 5) // before the table of deletions is written, as is the purge
	w.purge("user-5")
	w.saveTable()
	w.notePosition()
	w.deleteAndDeal()
	w.keepStream("user-4", 3)
	c := e2e.Dial(t, w.s.Addr)
	c.Must(t, strings.Fields("EGROUP CREATE audit FROM 0 PREFIX order- PREFIX user- TAG seat:2")...)
	c.Must(t, strings.Fields("EGROUP UPDATE audit TAG seat:2 OR EVENTS Step0")...)
	c.Must(t, strings.Fields("EGROUP CREATE timeouts FROM 0 TAG seat:3 AFTER 60000")...)
	position, _ := c.Must(t, "ETRIM", "order-{1}", "MAXLEN", "1", "ERASE").Get("position")
	e2e.AwaitDeleted(t, c, position.Text(), "NOW", "ERASED")
	c.Must(t, "ETRIM", "order-{2}", "MAXLEN", "1", "ERASE")
	w.eraseSnapshot()
	w.steerGroups()
	w.restart() // stores the progress of the groups, which the next run ships
	awaitShipped(t, w.s)
	w.s.Stop(t)
	e2e.WantTool(t, 0, "copied", "backup", "--dir", w.s.Dir, beside(w.s.Dir, "backup"))
	w.pack("../testdata/stores/" + *writeStores + ".zip")
}

func nodeSettings(t *testing.T, args ...string) []string {
	return slices.Concat(storeSettings(), []string{"--cluster-address", e2e.FreeAddr(t)}, args)
}

type storeWriter struct {
	*testing.T
	s        *e2e.Server
	db       *client.Client
	sample   e2e.StoreContents // only its positions, its erased snapshots and whether it has a group
	appended int
}

func (w *storeWriter) ok(_ any, err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *storeWriter) use(s *e2e.Server) { w.s, w.db = s, e2e.Connect(w.T, s) }

func (w *storeWriter) restart(args ...string) {
	w.s.Stop(w.T)
	w.use(e2e.Start(w.T, w.s.Dir, append(w.s.Args, args...)...))
}

// notePosition adds the position behind all events to the sample, and returns it.
func (w *storeWriter) notePosition() string {
	events := e2e.Collect(w.T, w.db.Follow(w.Context(), client.All().UntilEnd(), client.Start))
	position := events[len(events)-1].Position
	w.sample.Positions[position] = nil
	return position
}

// appendEvents fills some segments with single events and transactions, also under a partition key of their own.
func (w *storeWriter) appendEvents() {
	event := func(stream string) client.NewEvent {
		w.appended++
		return client.NewEvent{
			Stream: stream, Name: fmt.Sprint("Step", w.appended%3), Metadata: []byte{0, 255, byte(w.appended)},
			Payload: fmt.Appendf(nil, "[event %d%s]", w.appended, strings.Repeat(" and more", w.appended%60)),
			Tags:    []string{fmt.Sprint("seat:", w.appended%5), fmt.Sprint("hall:", w.appended%2)}[:w.appended%3],
		}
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
	args = nodeSettings(w.T, args...)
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

// saveTable trims streams with long ids until their bucket moves its deletions from memory to a table.
func (w *storeWriter) saveTable() {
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

	c.Must(w.T, "EGROUP", "CREATE", storedGroup, "FROM", "0")
	for i := range 5 {
		events, _ := c.Must(w.T, "EGREAD", storedGroup, "worker", "COUNT", "1", "BLOCK", "0").Get("events")
		receipt, _ := events.Elems[0].Get("receipt")
		if i < 4 {
			c.Must(w.T, "EGACK", storedGroup, receipt.Text())
		} else {
			c.Must(w.T, "EGFAIL", storedGroup, receipt.Text(), "PARK", "REASON", "no such customer: Zoë")
		}
	}
	w.sample.Group = new(e2e.GroupContents)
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

// eraseSnapshot erases an event that a snapshot covers.
func (w *storeWriter) eraseSnapshot() {
	w.sample.Snapshots = "snapshot-{cart-1}"
	c := e2e.Dial(w.T, w.s.Addr)
	c.Must(w.T, "EAPPEND", "cart-1", "Opened")
	c.Must(w.T, "EAPPEND", "cart-1", "Filled")
	c.Must(w.T, "EAPPEND", w.sample.Snapshots, "Snapshot", "PAYLOAD", "the state")
	c.Must(w.T, "ETRIM", "cart-1", "MINVERSION", "1", "ERASE")
}

// pack writes the directory to a new zip file, with what the release reads of a copy of it.
func (w *storeWriter) pack(name string) {
	root := filepath.Dir(w.s.Dir)
	w.ok(nil, os.Remove(filepath.Join(w.s.Dir, "LOCK")))
	w.use(e2e.Start(w.T, copyOfData(w.T, w.s.Dir), nodeSettings(w.T)...))
	contents := readStore(w.T, w.db, w.sample)
	contents.Jobs = takeJobs(w.T, w.s, storedGroup)
	contents.Resumed = resumeSteered(w.T, w.s, contents.Steered)
	w.ok(nil, os.WriteFile(filepath.Join(root, "contents.json"), asJSON(w.T, contents), 0o600))
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644) // a sample never changes
	w.ok(nil, err)
	archive := zip.NewWriter(file)
	w.ok(nil, errors.Join(archive.AddFS(os.DirFS(root)), archive.Close(), file.Close()))
}
