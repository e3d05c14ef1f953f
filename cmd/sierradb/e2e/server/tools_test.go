package server

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// load writes to a server from several connections.
type load struct {
	writers []*e2e.Writer
	stopped atomic.Bool
	wg      sync.WaitGroup
}

func newLoad(t *testing.T, s *e2e.Server) *load {
	t.Helper()
	l := new(load)
	var counter atomic.Int64
	for i := range e2e.WritersOfRound {
		l.writers = append(l.writers,
			&e2e.Writer{Number: i, C: e2e.Dial(t, s.Addr), Next: make(map[e2e.StreamName]int64),
				Counter: func() int { return int(counter.Add(1)) }})
	}
	return l
}

// begin begins to write; each writer sends some batches at least.
func (l *load) begin() {
	l.stopped.Store(false)
	for _, w := range l.writers {
		batches := 0
		l.wg.Go(func() {
			w.Run(func() bool {
				batches++
				return batches <= 30 || !l.stopped.Load()
			})
		})
	}
}

// end waits until all that was sent is acknowledged.
func (l *load) end(t *testing.T) {
	t.Helper()
	l.stopped.Store(true)
	l.wg.Wait()
	for _, w := range l.writers {
		if w.Err != nil {
			t.Fatal(w.Err)
		}
	}
}

// take removes what was sent so far from the writers.
func (l *load) take() (records []*e2e.Record) {
	for _, w := range l.writers {
		records = append(records, w.Sent...)
		w.Sent = nil
	}
	return records
}

// dumpDir starts a server in a directory and returns all that it shows.
func dumpDir(t *testing.T, dir string) e2e.Dump {
	t.Helper()
	s := e2e.Start(t, dir)
	c := e2e.Dial(t, s.Addr)
	defer c.Close()
	d, err := e2e.DumpStore(c, e2e.DefaultPartitions)
	if err != nil {
		t.Fatal(err)
	}
	s.Stop(t)
	return d
}

// TestTools_BackupUnderLoad: a restored backup has everything that was acknowledged before the
// backup began, and nothing that was never sent.
func TestTools_BackupUnderLoad(t *testing.T) {
	slowtest.Skip(t)
	e2e.SkipUnderRace(t)
	s := e2e.Start(t, "", "--config", e2e.WriteConfig(t, e2e.SmallSegments))
	out := filepath.Join(t.TempDir(), "out")
	l := newLoad(t, s)
	all := e2e.NewLedger()
	for range 3 { // the second and the third are incremental
		l.begin()
		l.end(t)
		all.Add(l.take())
		acked := all.Acked()

		l.begin()
		e2e.WantTool(t, 0, "copied", "backup", "--dir", s.Dir, out)
		e2e.WantTool(t, 0, "no corruption", "verify", "--dir", s.Dir)
		l.end(t)
		meanwhile := l.take()

		known := e2e.NewLedger()
		for _, r := range all.ByID {
			known.Add([]*e2e.Record{r})
		}
		for _, r := range meanwhile {
			maybe := *r
			maybe.Acked = false
			known.Add([]*e2e.Record{&maybe})
		}
		restored := filepath.Join(t.TempDir(), "restored")
		e2e.WantTool(t, 0, "copied", "restore", out, restored)
		d := dumpDir(t, restored)
		if faults := known.Check(d); len(faults) > 0 {
			t.Errorf("the backup differs from what was acknowledged:\n%s", e2e.First(faults))
		}
		stored := 0
		for _, events := range d {
			stored += len(events)
		}
		t.Logf("%d events were acknowledged before the backup, %d meanwhile, %d are in it", acked, len(meanwhile),
			stored)
		all.Add(meanwhile)
	}
	e2e.WantTool(t, 0, "no corruption", "verify", "--dir", out)
}

// TestTools_PositionsAfterRestore: consumers go on in a restored database where they were.
func TestTools_PositionsAfterRestore(t *testing.T) {
	s := e2e.Start(t, "")
	c := e2e.Dial(t, s.Addr)
	for _, stream := range []string{"a", "b", "c"} {
		c.Must(t, "EAPPEND", stream, "Happened")
	}
	events, _ := c.Must(t, "EPREAD", "*", "FROM", "0").Get("events")
	second, _ := events.Elems[1].Get("position")
	c.Close()
	out, restored := filepath.Join(t.TempDir(), "out"), filepath.Join(t.TempDir(), "restored")
	e2e.WantTool(t, 0, "copied", "backup", "--dir", s.Dir, out)
	s.Stop(t)
	e2e.WantTool(t, 0, "copied", "restore", out, restored)
	s = e2e.Start(t, restored)
	c = e2e.Dial(t, s.Addr)
	defer c.Close()
	left, _ := c.Must(t, "EPREAD", "*", "FROM", second.Text()).Get("events")
	third, _ := events.Elems[2].Get("event_id")
	if len(left.Elems) != 1 || !strings.Contains(left.Elems[0].String(), third.Text()) {
		t.Errorf("behind the second event is %s, expected %s", left.String(), events.Elems[2].String())
	}
	s.Stop(t)
}

// TestTools_InUse: only what changes nothing works beside a server.
func TestTools_InUse(t *testing.T) {
	e2e.SkipUnderRace(t)
	s := e2e.Start(t, "")
	out := filepath.Join(t.TempDir(), "out")
	e2e.WantTool(t, 0, "no corruption", "verify", "--dir", s.Dir)
	e2e.WantTool(t, 0, "copied", "backup", "--dir", s.Dir, out)
	e2e.WantTool(t, 1, "is in use by", "repair", "--dir", s.Dir)
	e2e.WantTool(t, 1, "is not empty", "restore", out, s.Dir)
	e2e.WantTool(t, 1, "can't be copied into itself", "backup", "--dir", s.Dir,
		filepath.Join(s.Dir, "backups", "monday"))
	other := e2e.Start(t, out)
	e2e.WantTool(t, 1, "is in use by", "backup", "--dir", s.Dir, out)
	other.Stop(t)
	s.Stop(t)
}

// TestTools_Repair corrupts files and compares what a server shows after the repair with what it
// showed before.
func TestTools_Repair(t *testing.T) {
	slowtest.Skip(t)
	e2e.SkipUnderRace(t)
	s := e2e.Start(t, "", "--config", e2e.WriteConfig(t, e2e.SmallSegments))
	l := newLoad(t, s)
	l.begin()
	l.end(t)
	s.Stop(t)
	want := dumpDir(t, s.Dir)
	out := filepath.Join(t.TempDir(), "out")
	e2e.WantTool(t, 0, "copied", "backup", "--dir", s.Dir, out)

	change := func(file string, edit func(b []byte) []byte) func(dir string) error {
		return func(dir string) error {
			b, err := os.ReadFile(filepath.Join(dir, file))
			if err != nil {
				return err
			}
			return os.WriteFile(filepath.Join(dir, file), edit(b), 0o600)
		}
	}
	flip := func(file string, at ...int) func(dir string) error {
		return change(file, func(b []byte) []byte {
			for _, off := range at {
				b[off] ^= 4
			}
			return b
		})
	}
	const first, second, state = "buckets/00000/0000000001.seg", "buckets/00000/0000000002.seg",
		"buckets/00000/raft.state"
	f := func(name string, corruption func(dir string) error, alone bool, options ...string) {
		t.Run(name, func(t *testing.T) {
			for _, from := range []bool{false, true} {
				dir := filepath.Join(t.TempDir(), "data")
				if err := errors.Join(os.CopyFS(dir, os.DirFS(s.Dir)), corruption(dir)); err != nil {
					t.Fatal(err)
				}
				args := []string{"repair", "--dir", dir}
				if from {
					args = append(args, "--from", out)
				}
				if !from && !alone {
					code, stdout, stderr := e2e.RunTool(t, append(args, "--yes")...)
					if code != 3 && code != 1 {
						t.Errorf("repaired without a backup: exit code %d\n%s%s", code, stdout, stderr)
					}
					continue
				}
				e2e.WantTool(t, 3, "nothing was changed", args...)
				if len(options) > 0 {
					e2e.WantTool(t, 3, "--accept-loss gives it up", append(args, "--yes")...)
				}
				e2e.WantTool(t, 0, "repaired", append(append(args, "--yes"), options...)...)
				e2e.WantTool(t, 0, "no corruption", "verify", "--dir", dir)
				if difference := want.Diff(dumpDir(t, dir)); difference != "" {
					t.Errorf("after the repair, backup %v: %s", from, difference)
				}
			}
		})
	}
	f("a bit of an event", flip(first, 30_000), true)
	f("a bit of a header", flip(second, 30), true)
	indexes, err := fs.Glob(os.DirFS(s.Dir), "buckets/*/*.idx")
	if err != nil || len(indexes) == 0 {
		t.Fatalf("the server has left no index file: %v", err)
	}
	f("a bit of an index file", flip(indexes[0], 300), true)
	f("a bit of store.state", flip("store.state", 30), true)
	f("a bit in each copy of raft.state", flip(state, 30, 4096+30), true)
	f("a bit in each copy of store.state", flip("store.state", 30, 4096+30), false)
	f("a sector of events", change(first, func(b []byte) []byte { clear(b[30_208:30_720]); return b }), false)
	f("a truncated segment", change(first, func(b []byte) []byte { return b[:30_000] }), false)
	f("a lost segment", func(dir string) error { return os.Remove(filepath.Join(dir, second)) }, false)
	f("a lost bucket", func(dir string) error {
		return os.RemoveAll(filepath.Join(dir, "buckets/00000"))
	}, false, "--accept-loss")
}

// TestTools_JSON: programs can read what the tools found.
func TestTools_JSON(t *testing.T) {
	e2e.SkipUnderRace(t)
	s := e2e.Start(t, "")
	l := newLoad(t, s)
	l.begin()
	l.end(t)
	s.Stop(t)
	file := filepath.Join(s.Dir, "buckets/00000/0000000001.seg")
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	b[5000] ^= 1
	if err := os.WriteFile(file, b, 0o600); err != nil {
		t.Fatal(err)
	}
	code, stdout, _ := e2e.RunTool(t, "verify", "--dir", s.Dir, "--json")
	var report struct {
		Buckets    []struct{ Events int }
		Corruption []struct {
			File   string
			Offset int64
		} `json:"damage"`
		Lost []struct {
			Partition int `json:"partition_id"`
		}
	}
	if err := json.Unmarshal([]byte(stdout), &report); err != nil || code != 3 || len(report.Corruption) != 1 ||
		report.Corruption[0].File != "buckets/00000/0000000001.seg" || len(report.Lost) != 1 ||
		report.Buckets[0].Events == 0 {
		t.Errorf("exit code %d, %v: %s", code, err, stdout)
	}
	code, stdout, _ = e2e.RunTool(t, "dump", file, "--json")
	lines, corrupt := strings.Split(strings.TrimSpace(stdout), "\n"), 0
	for _, line := range lines {
		var v struct {
			Corruption string `json:"damage"`
		}
		if err := json.Unmarshal([]byte(line), &v); err != nil {
			t.Fatalf("%v: %s", err, line)
		}
		if v.Corruption != "" {
			corrupt++
		}
	}
	if code != 3 || corrupt != 1 || len(lines) < 100 {
		t.Errorf("dump: exit code %d, %d lines, %d of them damaged", code, len(lines), corrupt)
	}
}
