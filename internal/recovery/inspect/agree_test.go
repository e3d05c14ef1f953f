package inspect_test

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/slowtest"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// corruptAtRandom corrupts a segment or raft.state of bucket 0, and says how.
func corruptAtRandom(r *actor.Rand, fs *vfs.Mem) (how string, err error) {
	names := slices.DeleteFunc(fs.Names(), func(name string) bool {
		return path.Ext(name) != ".seg" && name != inspect.StatePath(0)
	})
	if len(names) == 0 {
		return "", nil
	}
	name := names[r.Intn(len(names))]
	data, err := fs.ReadFile(name)
	if err != nil || len(data) == 0 {
		return "", err
	}
	off := r.Intn(len(data)) &^ 7
	if r.Chance(1, 8) {
		off = 0 // a header is small, and has rules of its own
	}
	n := min(r.Range(1, 1500), len(data)-off)
	kind := []string{"bit", "zeros", "misdirected", "cut", "removed", "misfiled"}[r.Intn(6)]
	switch kind {
	case "bit":
		err = fs.FlipBit(name, int64(off), uint8(r.Intn(8)))
	case "zeros":
		err = fs.Corrupt(name, int64(off), make([]byte, n))
	case "misdirected":
		from := r.Intn(len(data)-n+1) &^ 7
		kind += fmt.Sprintf(" from %d", from)
		err = fs.Corrupt(name, int64(off), data[from:from+n])
	case "cut":
		err = vfs.WriteFile(fs, name, data[:off])
	case "removed":
		err = fs.Remove(name)
	case "misfiled":
		other := names[r.Intn(len(names))]
		kind += " " + path.Base(other)
		if data, err = fs.ReadFile(other); err == nil {
			err = vfs.WriteFile(fs, name, data)
		}
	}
	return fmt.Sprintf("%s: %s at %d+%d of %d; ", path.Base(name), kind, off, n, len(data)), err
}

// storeOfShape returns the files of a store with one bucket. The bits of the seed choose the shape.
func storeOfShape(seed uint64) (fs *vfs.Mem, nodes int, err error) {
	hasPeers := seed&1 > 0
	savesCommit := seed&2 > 0
	isRestarted := seed&4 > 0
	isPacked := seed&8 > 0
	isShort := seed&16 > 0
	nodes = 1
	if hasPeers {
		nodes = 3
	}
	s, err := storetest.NewOfCluster(seed, 1, 4, nodes)
	if err != nil {
		return nil, 0, err
	}
	transactions := 30
	if isShort {
		transactions = int(seed / 2 % 4)
	}
	err = s.Append(transactions, 300)
	if err == nil && savesCommit {
		err = s.SaveCommits()
	}
	if err == nil && isRestarted { // a replica of several then notes that its last entry is synced
		err = s.Restart(false)
	}
	fs = s.FS.Clone()
	if err == nil && isPacked {
		err = errors.Join(storetest.Pack(fs, 0, 1), storetest.Pack(fs, 0, 3))
	}
	return fs, nodes, errors.Join(err, s.Close())
}

// verdict is what recovery makes of a log.
type verdict struct {
	entries    []uint64 // those that can be read
	corruption []string
	stop       uint64 // the entry before which the bucket is frozen, 0 if it is not frozen
	isRefused  bool   // the bucket is not served
}

func verdictOfRecovery(t *testing.T, fs vfs.FS, nodes int) (v verdict) {
	t.Helper()
	store, err := core.Open(fs, core.Options{ReadOnly: true, Rand: actor.NewRand(1), Nodes: nodes})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	b, err := store.Bucket(0)
	if errors.Is(err, event.ErrCorrupt) {
		return verdict{corruption: []string{err.Error()}, isRefused: true}
	} else if err != nil {
		t.Fatal(err)
	}
	ranges, report := b.CorruptRanges(), b.Report()
	for i := uint64(1); i <= b.LastIndex(); i++ {
		if !slices.ContainsFunc(ranges, func(cr event.CorruptRange) bool { return cr.First <= i && i <= cr.Last }) {
			v.entries = append(v.entries, i)
		}
	}
	v.corruption = slices.Clone(report.Derived)
	for _, cr := range ranges {
		v.corruption = append(v.corruption, cr.Corruption().Error())
	}
	if report.StateRebuilt {
		v.corruption = append(v.corruption, "raft.state is rebuilt")
	}
	if b.Frozen() != nil {
		v.stop = b.LastIndex() + 1
	}
	return v
}

// compare says how the verdicts of recovery and of a walk differ, and whether section 8 of format.md allows that.
func compare(server verdict, tool *found) (difference string, isAllowed bool) {
	same := slices.Equal(server.entries, tool.entries)
	losesEntries := func(c inspect.Corruption) bool { return c.Missing() > 0 }
	isAtStop := func(c inspect.Corruption) bool { return c.Segment > 0 && c.First == server.stop }
	goesOn := len(tool.entries) > len(server.entries) && slices.Equal(server.entries, tool.entries[:len(server.entries)])
	switch {
	case len(server.corruption) > 0 && len(tool.corruption) == 0:
		return "only recovery finds corruption", false
	case len(server.corruption) == 0 && len(tool.corruption) > 0:
		return "only the walk finds corruption", same && !slices.ContainsFunc(tool.corruption, losesEntries)
	case same:
		return "none", true
	case goesOn && (server.isRefused || slices.ContainsFunc(tool.corruption, isAtStop)):
		return "the walk goes on where recovery stops", true
	case slices.Equal(withoutMisplaced(server.entries, tool.corruption), tool.entries):
		return "the walk counts a misplaced frame as lost", true
	}
	return "the walk reads other entries", false
}

// withoutMisplaced leaves out the entries whose frames stand exactly where an earlier one belongs.
func withoutMisplaced(entries []uint64, corruption []inspect.Corruption) []uint64 {
	return slices.DeleteFunc(slices.Clone(entries), func(entry uint64) bool {
		return slices.ContainsFunc(corruption, func(c inspect.Corruption) bool {
			return c.First < entry && entry <= c.Last && c.Reason == fmt.Sprint("a frame has index ", entry)
		})
	})
}

// TestWalk_AgreesWithRecovery corrupts stores at random, and compares the verdicts of recovery and of a walk.
// SIERRADB_CORRUPT_STORES sets the number of stores.
func TestWalk_AgreesWithRecovery(t *testing.T) {
	const shapes = 24
	stores, err := strconv.Atoi(cmp.Or(os.Getenv("SIERRADB_CORRUPT_STORES"), slowtest.Size("1200", "240")))
	if err != nil {
		t.Fatal(err)
	}
	counts := map[string]int{}
	for seed := range uint64(shapes) {
		whole, nodes, err := storeOfShape(seed)
		if err != nil {
			t.Fatal(err)
		}
		for try := range uint64(stores / shapes) {
			r, fs := actor.NewRand(try*shapes+seed), whole.Clone()
			how := ""
			for range 1 + try%3 {
				one, err := corruptAtRandom(r, fs)
				if err != nil {
					t.Fatal(err)
				}
				how += one
			}
			server := verdictOfRecovery(t, fs, nodes)
			tool, _ := walk(t, fs)
			difference, isAllowed := compare(server, tool)
			counts[difference]++
			if !isAllowed {
				t.Errorf("seed %d, try %d: %s\n%s\nrecovery: %+v\nwalk: %v %+v", seed, try, difference, how, server,
					tool.entries, tool.corruption)
			}
		}
	}
	t.Log("differences:", counts)
}
