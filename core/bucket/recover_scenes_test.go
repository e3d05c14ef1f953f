package bucket_test

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/internal/testkit/vfstest"
	"sierradb/vfs"
)

var update = flag.Bool("update", false, "rewrite testdata/recovery.txt; a difference is a change of recovery")

var scenes = slices.Concat(wholeScenes, tornScenes, corruptScenes, stateScenes, replicaScenes)

var stateSeed = segment.Seed(salt, options.Bucket, 0)

// stage is the disk of a scene, on which all is durable.
type stage struct {
	*testing.T
	scene
	sketch *sketch
	disk   *vfs.Mem
	o      bucket.Options
}

func newStage(t *testing.T, c scene) *stage {
	s := &stage{T: t, scene: c, sketch: parseSketch(c.log), disk: vfs.NewMem(vfs.MemOptions{}), o: options}
	s.o.Existing = true
	if c.options != nil {
		c.options(&s.o)
	}
	files := maps.Clone(s.sketch.files)
	for _, name := range c.others {
		files[dir+"/"+name] = []byte("garbage")
	}
	if c.accepted != nil {
		files[dir+"/"+bucket.AcceptedName] = segment.EncodeAccepted(stateSeed, c.accepted)
	}
	if !c.noState {
		files[state] = s.encodeState()
	}
	if s.o.Existing {
		must(t, errors.Join(s.disk.MkdirAll(dir), s.disk.SyncDir(path.Dir(dir)), s.disk.SyncDir(".")))
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		must(t, vfs.WriteFile(s.disk, name, files[name]))
	}
	return s
}

func (s *stage) encodeState() []byte {
	st := segment.State{Term: 1, Vote: 1, Commit: s.commit, Batch: s.batch}
	if s.o.Voters > 1 {
		st.Mark = ofThree().Marks.Running
	}
	slots := [2]segment.State{st, st}
	if s.slots != nil {
		s.slots(&slots[0], &slots[1])
	}
	file := make([]byte, segment.StateSize)
	for i, st := range slots {
		copy(file[i*segment.SlotSize:], segment.AppendSlot(nil, stateSeed, uint64(i)+1, st))
		if st.Term == 0 {
			file[i*segment.SlotSize+30] ^= 1
		}
	}
	return file
}

// opLog records operations.
type opLog []vfs.Op

func (l *opLog) Before(op vfs.Op) vfs.Verdict {
	*l = append(*l, op)
	return vfs.Verdict{}
}

func (*opLog) After(vfs.Op) {}

func (l opLog) count(op vfs.Op) int {
	return len(slices.DeleteFunc(slices.Clone(l), func(other vfs.Op) bool { return other != op }))
}

var changingOps = vfs.On(
	vfs.OpWrite, vfs.OpTruncate, vfs.OpPreallocate, vfs.OpRemove, vfs.OpRename, vfs.OpMkdir, vfs.OpSync, vfs.OpSyncDir,
)

// changes lists what has changed the disk, in order. An index file shows only with its first and last entry.
func (l opLog) changes() (list []string) {
	for _, op := range l {
		switch name := path.Base(op.Name); {
		case !changingOps.Match(op):
		case strings.HasSuffix(name, ".idx"+vfs.TempSuffix):
			if op.Kind == vfs.OpRename {
				list = append(list, "make "+path.Base(op.To))
			}
		case op.Kind == vfs.OpWrite && op.Name == state:
			list = append(list, fmt.Sprint("write slot ", op.Offset/segment.SlotSize))
		case op.Kind == vfs.OpTruncate:
			list = append(list, fmt.Sprintf("cut %s at %d", name, op.Offset))
		default:
			list = append(list, op.Kind.String()+" "+name)
		}
	}
	return list
}

// outcome is what a start has made of a disk.
type outcome struct {
	err      error
	ops      opLog
	isFrozen bool
	log      string   // what the bucket has; every start must find the same
	details  []string // these may differ, because a start changes the disk
}

// start opens and closes the bucket. It checks what holds after any start, even after a failed one.
func (s *stage) start(disk *vfs.Mem, o bucket.Options, faults ...vfs.Injector) (got outcome) {
	var ops opLog
	var count vfs.Counter
	fs := &vfstest.Descriptors{FS: vfs.Inject(disk, vfs.All(append(faults, &ops, &count)...))}
	b, err := bucket.Open(fs, dir, o)
	got = outcome{err: err, ops: slices.Clone(ops)}
	if err == nil {
		got.isFrozen = b.Frozen() != nil
		got.log = logOf(b)
		got.details = detailsOf(b, disk)
		files, dirs := b.Unsynced(nil, nil)
		if broken := b.Broken(); !o.ReadOnly && (broken != "" || len(files)+len(dirs) > 0) {
			s.Errorf("%s: %d files and %d directories are left unsynced. %s", s.what, len(files), len(dirs), broken)
		}
		if len(faults) == 0 {
			s.checkEntries(b)
		}
		_ = b.Close() // a fault may strike here
	} else if errors.Is(err, event.ErrCorrupt) {
		got.log = "refused"
	}
	if _, _, opened := fs.Count(); opened != count.Kinds[vfs.OpClose] {
		s.Errorf("%s: %d files are opened, and %d closed, with %v", s.what, opened, count.Kinds[vfs.OpClose], faults)
	}
	return got
}

// checkEntries wants each entry to be the one that was written, unless it is reported as lost.
func (s *stage) checkEntries(b *bucket.Bucket) {
	for i := uint64(1); i <= b.LastIndex(); i++ {
		isLost := slices.ContainsFunc(b.CorruptRanges(), func(r event.CorruptRange) bool {
			return r.First <= i && i <= r.Last
		}) || s.accepted.Has(i, i)
		if e, err := b.Entry(i); isLost != (err != nil) || !isLost && !equal(e, s.sketch.entries[i]) {
			s.Errorf("%s: entry %d is %+v: %v", s.what, i, e, err)
		}
	}
}

func logOf(b *bucket.Bucket) string {
	text := fmt.Sprintf("%d entries", b.LastIndex())
	for _, r := range b.CorruptRanges() {
		text += ", lost " + r.EntriesText()
	}
	if verdict := verdictOf(b); verdict != "nothing" {
		text += ", " + verdict
	}
	return text
}

func detailsOf(b *bucket.Bucket, disk *vfs.Mem) []string {
	r := b.Report()
	terms := ""
	for i := range min(b.LastIndex(), 9) {
		if term, ok := b.Term(i + 1); ok {
			terms += fmt.Sprint(term)
		} else {
			terms += "?"
		}
	}
	_, left := b.Compacted()
	st := b.HardState()
	lines := []string{
		"log: " + nonZero("terms", terms, "applied", b.Applied(), "unapplied", len(b.Unapplied()), "end", placeOf(b.End()),
			"size", b.Bytes(), "sequence", uint64(b.NextSequence(1)), "term", st.Term, "vote", st.Vote, "commit", st.Commit),
		"report: " + nonZero("segments", r.Segments, "entries", r.Entries, "events", r.Events, "bytes", r.Bytes, "cut", r.Cut,
			"removed", r.Removed, "derived", r.Derived, "rebuilt", r.StateRebuilt, "unmarked", b.WasUnmarked(),
			"misfiled", bucket.NamesMisfiled(left), "diverged", b.Divergence().Entry, "indexed", r.IndexedTo),
	}
	for _, c := range r.Holes {
		lines = append(lines, fmt.Sprintf("corrupt: %s at %d: %s", c.File, c.Offset, c.Reason),
			"  "+nonZero("behind", placeOf(c.Behind), "lost", c.Lost, "unsure", len(c.Unsure)))
	}
	file, _ := disk.ReadFile(state) // a missing file has no valid slot
	for i, slot := range segment.DecodeSlots(stateSeed, file) {
		if st := slot.State; slot.Seq > 2 || slot.Seq > 0 && st.Vote == 0 {
			lines = append(lines, fmt.Sprintf("slot %d: %s", i, nonZero("term", st.Term, "vote", st.Vote, "commit", st.Commit,
				"amnesia", st.Amnesia, "lost", st.Lost, "precaution", st.Precaution, "batch", st.Batch, "mark", st.Mark)))
		}
	}
	return lines
}

func placeOf(p event.Place) string { return fmt.Sprintf("%d:%d", p.Segment, p.Offset) }

// nonZero formats pairs of a name and a value, and leaves out the zero values.
func nonZero(pairs ...any) string {
	var parts []string
	for pair := range slices.Chunk(pairs, 2) {
		if value := fmt.Sprint(pair[1]); !slices.Contains([]string{"", "0", "false", "[]", "0:0", "{0 0}"}, value) {
			parts = append(parts, strings.TrimSuffix(fmt.Sprint(pair[0], " ", value), " true"))
		}
	}
	return strings.Join(parts, ", ")
}

// marks notes what a start tells the simulator's coverage and the log.
type marks struct {
	actor.NoHooks
	list []string
}

func (m *marks) Sometimes(mark string) {
	mark = strings.TrimPrefix(mark, "recovery: ")
	if !slices.Contains(m.list, mark) {
		m.list = append(m.list, mark)
	}
}

func (m *marks) Observe(observed any) {
	if _, ok := observed.(*fact.Reading); ok {
		m.list = append(m.list, "progress")
	}
}

// TestRecover_Scenes shows what a start decides, and in which order it changes the disk.
func TestRecover_Scenes(t *testing.T) {
	var text strings.Builder
	for _, c := range scenes {
		s := newStage(t, c)
		var told marks
		s.o.Hooks = &told
		got := s.start(s.disk, s.o)
		if got.err != nil {
			got.details = []string{got.err.Error()}
		}
		reads := slices.DeleteFunc(slices.Clone(got.ops), func(op vfs.Op) bool { return op.Kind != vfs.OpRead })
		summary := append([]string{got.log, fmt.Sprint(len(reads), " reads")}, told.list...)
		lines := append([]string{strings.Join(summary, "; ")}, got.details...)
		for changes := range slices.Chunk(got.ops.changes(), 5) {
			lines = append(lines, "disk: "+strings.Join(changes, ", "))
		}
		fmt.Fprintf(&text, "%s: %q, %s\n", c.what, c.log, nonZero("commit", c.commit, "batch", c.batch))
		for _, line := range lines {
			fmt.Fprintf(&text, "  %s\n", line)
		}
	}
	got := strings.NewReplacer(dir+"/", "", "000000000", "", ", \n", "\n", " \n", "\n").Replace(text.String())
	const name = "testdata/recovery.txt"
	if *update {
		must(t, os.WriteFile(name, []byte(got), 0o644))
	}
	want, err := os.ReadFile(name)
	must(t, err)
	if got != string(want) {
		t.Errorf("recovery differs from %s: run 'make golden PKG=./core/bucket', and read the difference", name)
	}
}

// wantSameLog starts again after a power cut that loses all that is not synced, and after the death of the process.
func (s *stage) wantSameLog(disk *vfs.Mem, want outcome, after any) {
	cut := disk.Clone()
	cut.PowerCut(nil, vfs.CutLosesAll)
	for _, disk := range []*vfs.Mem{cut, disk} {
		// A failed sync of raft.state removes its mark, so the next start may have to be more careful.
		if got := s.start(disk, s.o); !strings.HasPrefix(got.log, want.log) {
			s.Errorf("%s: after %v, the next start finds %q, and not %q: %v", s.what, after, got.log, want.log, got.err)
		}
	}
}

// A tool finds the same as a server, and changes nothing. So does a server that freezes or refuses the bucket,
// unless it has written index files before it came to the corruption.
func TestRecover_ScenesRepeat(t *testing.T) {
	for _, c := range scenes {
		s := newStage(t, c)
		before, readOnly := s.disk.Image(), s.o
		readOnly.ReadOnly = true
		looked := s.start(s.disk, readOnly)
		want := s.start(s.disk, s.o)
		if len(looked.ops.changes()) > 0 || !strings.HasPrefix(want.log, looked.log) || s.o.Existing && looked.log == "" {
			t.Errorf("%s: a tool finds %q, and does %q: %v", c.what, looked.log, looked.ops.changes(), looked.err)
		}
		if (want.isFrozen || want.err != nil) && s.o.TableEvents == 0 && s.disk.Image() != before {
			t.Errorf("%s: the files have changed", c.what)
		}
		s.wantSameLog(s.disk, want, "a start")
	}
}

// A failed operation ends the start with its error, and the next start decides the same. The syncs of a bucket that
// is frozen or refused are an exception, because their errors must not hide the corruption. So is a
// read that is tried again.
func TestRecover_ScenesWithEachFailure(t *testing.T) {
	for _, c := range scenes {
		s := newStage(t, c)
		want := s.start(s.disk.Clone(), s.o)
		for n, op := range want.ops {
			disk := s.disk.Clone()
			got := s.start(disk, s.o, vfs.On().Nth(n+1, vfs.Verdict{Err: vfs.ErrIO}))
			isDispensable := want.isFrozen || want.err != nil || s.o.TableEvents > 0 || c.hasOptionalWork ||
				op.Kind == vfs.OpList && n > 0 || op.Kind == vfs.OpRead && got.ops.count(op) > want.ops.count(op)
			if !errors.Is(got.err, vfs.ErrIO) && (!isDispensable || got.log != want.log) {
				t.Errorf("%s: %v fails, and the start finds %q: %v", c.what, op, got.log, got.err)
			}
			if len(got.ops.changes()) > 0 {
				s.wantSameLog(disk, want, op)
			}
		}
	}
}

// A read that returns zeros in place of the right bytes changes no decision. At worst, it ends the start.
func TestRecover_ScenesWithEachBadRead(t *testing.T) {
	for _, c := range scenes {
		s := newStage(t, c)
		want := s.start(s.disk.Clone(), s.o)
		for n, op := range want.ops {
			if op.Kind != vfs.OpRead {
				continue
			}
			disk := s.disk.Clone()
			got := s.start(disk, s.o, vfs.On().Nth(n+1, vfs.Verdict{Shift: 1 << 20}))
			isExcused := c.readsOnce && op.Name == seg2 && op.Offset == 0 || path.Base(op.Name) == bucket.AcceptedName
			if !errors.Is(got.err, event.ErrUnavailable) && got.log != want.log && !isExcused {
				t.Errorf("%s: operation %d, %v, is wrong, and the start finds %q: %v", c.what, n+1, op, got.log, got.err)
			}
			if len(got.ops.changes()) > 0 {
				s.wantSameLog(disk, want, op)
			}
		}
	}
}

// Index files can't say that events are lost, so a log gets them only if stepping over corruption has cost no entry.
func TestRecover_IndexFilesOnlyForAWholeLog(t *testing.T) {
	for log, isWhole := range map[string]bool{"1 |x |# 2 3": true, "1 #2 3": false} {
		s := newStage(t, scene{log: log, commit: 3})
		s.o.TableEvents = 1000
		b, err := bucket.Open(s.disk, dir, s.o)
		must(t, err)
		must(t, errors.Join(b.Finish(), b.Close()))
		if files := indexFiles(t, s.disk); (len(files) > 0) != isWhole {
			t.Errorf("%s has the index files %v", log, files)
		}
	}
}

// The entries for Raft must outlive the buffer into which they were read.
func TestRecover_UncommittedEntriesBeyondOneRead(t *testing.T) {
	fs, o := vfs.NewMem(vfs.MemOptions{}), options
	o.SegmentSize = 4 * segment.Lookahead
	b, err := bucket.Open(fs, dir, o)
	must(t, err)
	log := newScript(1, nil).batch(1, 20, segment.Lookahead/8)
	must(t, errors.Join(b.SaveState(segment.State{Term: 1}, true), b.Append(log), b.Close()))
	b, err = bucket.Open(fs, dir, o)
	must(t, err)
	if !slices.EqualFunc(b.Unapplied(), log, equal) {
		t.Error("the entries have changed")
	}
}
