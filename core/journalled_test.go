package core

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/journal"
	"sierradb/core/segment"
	"sierradb/sim/mutants"
	"sierradb/vfs"
)

func journalled(nodes int) Options {
	o := settings(1)
	o.JournalSize = journal.SizeMin
	if nodes > 1 {
		o.Founding = NewFounding(actor.NewRand(9), nodes)
	}
	return o
}

// cutOff returns the disk of a store after a power cut. Bucket 0 has synced entry 1, and the journal has 2 and 3, each
// in a batch of its own. The journal takes them since it is never told that a barrier has ended.
func cutOff(t *testing.T, o Options) *vfs.Mem {
	t.Helper()
	fs := vfs.NewMem(vfs.MemOptions{})
	s := open(t, fs, o)
	b, err := s.Bucket(0)
	errs := []error{err, s.Journal().Begin(), b.SaveState(segment.State{Term: 1, Vote: 1}, true)}
	w := journal.Writer{Journal: s.Journal()}
	for i := range uint64(3) {
		errs = append(errs, b.Reserve(1, 0), b.Append([]segment.Entry{{Kind: segment.Empty, Term: 1, Index: i + 1}}))
		files, dirs := b.Unsynced(nil, nil)
		if ticket := s.Journal().Share(actor.Barrier{Files: files, Dirs: dirs}); ticket > 0 {
			env := actor.Env{Hooks: actor.NoHooks{}}
			w.Step(&env, &actor.Event{Kind: actor.BarrierDone})
			w.Flush(&env)
			w.Step(&env, &actor.Event{Kind: journal.Await, Body: ticket})
			w.Flush(&env)
			files = env.Out.Barriers[0].Files
		}
		errs = append(errs, fs.BeginSync(files, dirs).Complete())
	}
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	fs.PowerCut(nil, vfs.CutLosesAll)
	return fs
}

// spoil flips a bit in the first or second batch of the journal.
func spoil(t *testing.T, fs *vfs.Mem, batch int) {
	t.Helper()
	data, err := fs.ReadFile(journal.Name)
	at := [...]func(s, sep []byte) int{bytes.Index, bytes.LastIndex}[batch](data, []byte(".seg"))
	if err := errors.Join(err, fs.FlipBit(journal.Name, int64(at), 0)); err != nil {
		t.Fatal(err)
	}
}

func lastIndex(t *testing.T, s *Store) uint64 {
	t.Helper()
	b, err := s.Bucket(0)
	if err != nil {
		t.Fatal(err)
	}
	return b.LastIndex()
}

// namesJournal says whether both slots of store.state name a journal.
func namesJournal(t *testing.T, fs *vfs.Mem) bool {
	t.Helper()
	data, err := fs.Durable(stateName)
	must(t, err)
	first, _, _ := decodeIdentity(data[:slotSize])
	second, _, _ := decodeIdentity(data[slotSize:])
	if first.seq == 0 || second.seq == 0 || first.journal != second.journal {
		t.Fatalf("the slots are %+v and %+v", first, second)
	}
	return first.journal != 0
}

func TestJournal_IsNamedUntilAnOrderlyEnd(t *testing.T) {
	fs := cutOff(t, journalled(1))
	if !namesJournal(t, fs) {
		t.Error("after a crash, store.state names no journal")
	}
	for _, o := range []Options{journalled(1), settings(1)} {
		disk := fs.Clone()
		s := open(t, disk, o)
		if got := lastIndex(t, s); got != 3 {
			t.Errorf("the log ends at %d, want 3", got)
		}
		if err := s.Close(); err != nil || namesJournal(t, disk) || slices.Contains(disk.Names(), journal.Name) {
			t.Errorf("after an orderly end: %v, files %q", err, disk.Names())
		}
	}
}

func TestJournal_ReadersChangeNothing(t *testing.T) {
	fs := cutOff(t, journalled(1))
	name := BucketDir(0) + "/0000000001.seg"
	before, _ := fs.ReadFile(name)
	if got := lastIndex(t, open(t, fs, Options{ReadOnly: true})); got != 3 {
		t.Errorf("a reader's log ends at %d, want 3", got)
	}
	if after, err := fs.ReadFile(name); err != nil || !bytes.Equal(before, after) || !namesJournal(t, fs) {
		t.Errorf("a reader has changed the store: %v", err)
	}
}

// Corruption of the last batch looks like a crash, and a leader may have counted on it.
func TestJournal_TornEndIsAmnesia(t *testing.T) {
	for _, torn := range []bool{false, true} {
		fs := cutOff(t, journalled(3))
		if torn {
			spoil(t, fs, 1)
		}
		b, err := open(t, fs, journalled(3)).Bucket(0)
		if err != nil || b.HardState().Amnesia != 1 || b.HardState().Precaution == torn || (b.LastIndex() == 2) != torn {
			t.Errorf("torn %t: %v, state %+v, the log ends at %d", torn, err, b.HardState(), b.LastIndex())
		}
	}
}

var lossesOfAJournal = map[string]func(*testing.T, *vfs.Mem){
	"damaged": func(t *testing.T, fs *vfs.Mem) { spoil(t, fs, 0) },
	"missing": func(_ *testing.T, fs *vfs.Mem) { fs.Remove(journal.Name) },
}

func TestJournal_AdviceNamesTheOthers(t *testing.T) {
	for name, lose := range lossesOfAJournal {
		for _, nodes := range []int{1, 3} {
			fs := cutOff(t, journalled(nodes))
			lose(t, fs)
			left, err := ReadJournal(fs, nil)
			if err != nil {
				t.Fatal(err)
			}
			advice := left.Advice()
			if !errors.Is(advice, ErrJournalCorrupt) || strings.HasPrefix(advice.Error(), "start the node") != (nodes > 1) {
				t.Errorf("%s, %d nodes: %v", name, nodes, advice)
			}
		}
	}
}

func TestJournal_LostBatchRefusesTheStartOfANodeAlone(t *testing.T) {
	for name, lose := range lossesOfAJournal {
		fs := cutOff(t, journalled(1))
		lose(t, fs)
		_, opened := Open(fs, journalled(1))
		if left, err := ReadJournal(fs, nil); err != nil || left.Corruption == nil {
			t.Errorf("%s: a tool finds %+v, %v", name, left, err)
		}
		for _, err := range []error{opened, RedoJournal(fs, false)} {
			if !errors.Is(err, event.ErrCorrupt) || !errors.Is(err, ErrJournalCorrupt) {
				t.Errorf("%s: %v", name, err)
			}
		}
		if err := RedoJournal(fs, true); err != nil || namesJournal(t, fs) {
			t.Fatalf("%s, with the loss accepted: %v", name, err)
		}
		if b, err := open(t, fs, journalled(1)).Bucket(0); err != nil || b.HardState().Amnesia != 0 {
			t.Errorf("%s: %v, state %+v", name, err, b.HardState())
		}
	}
}

// The other nodes have what the journal has lost, whether the node starts by itself or is repaired first.
func TestJournal_LostBatchIsAmnesiaInACluster(t *testing.T) {
	for name, lose := range lossesOfAJournal {
		for _, repaired := range []bool{false, true} {
			fs := cutOff(t, journalled(3))
			lose(t, fs)
			if repaired && RedoJournal(fs, true) != nil {
				t.Fatalf("%s: the loss is not accepted", name)
			}
			s := open(t, fs, journalled(3))
			if b, err := s.Bucket(0); err != nil || !b.HardState().Lost || b.HardState().Precaution {
				t.Errorf("%s, repaired %t: %v, state %+v; the replica must know of its loss", name, repaired, err, b.HardState())
			}
			if warned := strings.Contains(strings.Join(s.Warnings, "\n"), "journal: corrupt"); warned == repaired {
				t.Errorf("%s, repaired %t: the warnings are %q", name, repaired, s.Warnings)
			}
		}
	}
}

// No other node has the events of a bucket with a single replica.
func TestJournal_LostBatchRefusesTheStartOfAnOnlyReplica(t *testing.T) {
	fs := cutOff(t, journalled(3))
	f := newIdentityFile(fs, nil)
	err := f.load(journalled(3), vfs.Write)
	f.id.placed = true
	member := ReplicaInfo{ID: 1}.encode(memberSeed(f.id.salt, f.id.node, 0))
	if err := errors.Join(err, f.save(), f.close(), vfs.WriteFile(fs, BucketDir(0)+"/"+memberName, member)); err != nil {
		t.Fatal(err)
	}
	spoil(t, fs, 0)
	if _, err := Open(fs, journalled(3)); !errors.Is(err, ErrJournalCorrupt) {
		t.Errorf("the start: %v", err)
	}
}

// A crash between the writes of the two slots leaves one that names a journal which is gone.
func TestJournal_OlderSlotIsRewritten(t *testing.T) {
	fs := cutOff(t, journalled(1))
	before, err := fs.ReadFile(stateName)
	older := bytes.Clone(before[:slotSize])
	if err := errors.Join(err, RedoJournal(fs, false), fs.Corrupt(stateName, 0, older)); err != nil {
		t.Fatal(err)
	}
	open(t, fs, settings(1))
	if namesJournal(t, fs) {
		t.Error("store.state still names the journal")
	}
}

func TestJournal_IsRedoneWithTheIdentityOfABackup(t *testing.T) {
	fs, backup := cutOff(t, journalled(1)), vfs.NewMem(vfs.MemOptions{})
	id, _, err := ReadIdentity(fs)
	if err := errors.Join(err, WriteIdentity(backup, id), fs.Remove(stateName)); err != nil {
		t.Fatal(err)
	}
	left, err := ReadJournal(fs, backup)
	if err == nil {
		err = errors.Join(left.Redo(false), WriteIdentity(fs, id))
	}
	if err != nil || lastIndex(t, open(t, fs, settings(1))) != 3 {
		t.Errorf("entries of the journal are lost: %v", err)
	}
}

// Whoever has lost store.state may copy that of a backup, which names no journal.
func TestJournal_OlderIdentityDoesNotDropIt(t *testing.T) {
	for _, inPlace := range []bool{false, true} {
		fs := cutOff(t, journalled(1))
		id, _, err := ReadIdentity(fs)
		if left, readErr := ReadJournal(fs, nil); inPlace && readErr == nil {
			err = errors.Join(err, left.content.Redo(fs))
		}
		if err := errors.Join(err, WriteIdentity(fs, id)); err != nil {
			t.Fatal(err)
		}
		if !inPlace {
			if _, err := Open(fs, journalled(1)); !errors.Is(err, ErrJournalCorrupt) || RedoJournal(fs, true) != nil {
				t.Fatalf("the start: %v", err)
			}
		}
		if got := lastIndex(t, open(t, fs, journalled(1))); got != 3 || slices.Contains(fs.Names(), journal.Name) {
			t.Errorf("in place %t: the log ends at %d, want 3; files %q", inPlace, got, fs.Names())
		}
	}
}

// A journal that came back after a repair would be taken for one with events that the segments lack.
func TestJournal_StaysRemovedAfterATool(t *testing.T) {
	for _, killed := range []bool{false, true} {
		fs := cutOff(t, journalled(1))
		if killed { // the start that has redone it, before it has synced the directory
			left, err := ReadJournal(fs, nil)
			id, _, idErr := ReadIdentity(fs)
			err = errors.Join(err, idErr, left.content.Redo(fs), WriteIdentity(fs, id), fs.Remove(journal.Name))
			if err != nil {
				t.Fatal(err)
			}
		}
		err := RedoJournal(fs, false)
		fs.PowerCut(nil, vfs.CutLosesAll)
		if err != nil || slices.Contains(fs.Names(), journal.Name) {
			t.Errorf("killed %t: %v, files %q", killed, err, fs.Names())
		}
	}
}

// segmentWrites counts the writes to segments.
type segmentWrites struct{ n int }

func (*segmentWrites) Before(vfs.Op) vfs.Verdict { return vfs.Verdict{} }

func (w *segmentWrites) After(op vfs.Op) {
	if op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, ".seg") {
		w.n++
	}
}

// writesZerosAhead says whether the first append of a bucket is followed by a write of zeros, after so many barriers
// that have not ended.
func writesZerosAhead(t *testing.T, barriers int) bool {
	t.Helper()
	var writes segmentWrites
	s, err := Open(vfs.Inject(vfs.NewMem(vfs.MemOptions{}), &writes), journalled(1))
	if err != nil {
		t.Fatal(err)
	}
	other, err := s.Journal().Open("other.seg", vfs.Write|vfs.Create)
	if err := errors.Join(err, s.Journal().Begin()); err != nil {
		t.Fatal(err)
	}
	for range barriers {
		s.Journal().Share(actor.Barrier{Files: []vfs.File{other}})
	}
	b, err := s.Bucket(0)
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(b.SaveState(segment.State{Term: 1, Vote: 1}, true), b.Reserve(1, 0),
		b.Append([]segment.Entry{{Kind: segment.Empty, Term: 1, Index: 1}}))
	if err != nil {
		t.Fatal(err)
	}
	return writes.n > 1
}

func TestJournal_OnlyOwnSyncsNeedZerosAhead(t *testing.T) {
	if alone, crowded := writesZerosAhead(t, 1), writesZerosAhead(t, 2); !alone || crowded {
		t.Errorf("a bucket writes zeros ahead when it syncs for itself: %t; when buckets share syncs: %t", alone, crowded)
	}
}

func TestJournal_FindsBugOfZerosAhead(t *testing.T) {
	mutants.Plant(t, "lone-bucket-gets-no-zeros")
	if writesZerosAhead(t, 1) {
		t.Error("nothing shows it")
	}
}
