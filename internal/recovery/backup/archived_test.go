package backup_test

import (
	"encoding/binary"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/varint"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/archive/archivetest"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// asZstd returns a frame of zstd with one uncompressed block.
func asZstd(plain []byte) []byte {
	size := uint32(len(plain))
	head := binary.LittleEndian.AppendUint32([]byte("\x28\xb5\x2f\xfd\xa0"), size)
	return slices.Concat(head, binary.LittleEndian.AppendUint32(nil, size<<3|1)[:3], plain)
}

// shipper makes a piece of each frame of a log.
type shipper struct {
	store   archive.Store
	dir     string
	segment *inspect.Segment
	end     archive.End
}

func (*shipper) Corruption(d *inspect.Corruption) error { return &d.CorruptionError }

func (s *shipper) Segment(next *inspect.Segment) error {
	s.segment = next
	return nil
}

func (s *shipper) Frame(off int64, f *segment.Frame) error {
	p := archive.Piece{
		Segment: s.segment.Number, First: f.Entry.Index, Last: f.Entry.Index, Offset: off - s.segment.Start, Bytes: f.Size,
		Prev: f.PrevCRC, CRC: f.CRC,
	}
	if f.Entry.HasTombstones() { // as after a purge
		p.Clean = 1
	}
	s.end = p.End()
	from := off
	if p.Offset == 0 {
		from = 0
	}
	plain, err := s.segment.Bytes(from, int(off+f.Size-from))
	return errors.Join(err, s.store.Put(s.dir+p.Name(), asZstd(plain)))
}

// archived returns an archive of the store as it is now.
func (h *history) archived() []backup.Source {
	h.t.Helper()
	return openArchive(h.t, ship(h.t, h.FS), archivefs.Options{})
}

func openArchive(t *testing.T, store archive.Store, o archivefs.Options) []backup.Source {
	t.Helper()
	fs, err := archivefs.Open(store, "", o)
	must(t, err)
	return []backup.Source{{Name: "archive", FS: fs}}
}

// ship returns the objects of an archive of a store.
func ship(t *testing.T, fs vfs.FS) *archivetest.Memory {
	t.Helper()
	id, _, err := core.ReadIdentity(fs)
	must(t, err)
	id.Format = max(id.Format, segment.Format6)
	store := new(archivetest.Memory)
	var name archive.PointName
	ends := []uint64{uint64(id.Buckets)}
	for b := range event.BucketID(id.Buckets) {
		s := &shipper{store: store, dir: archive.LogDirectory("", b)}
		log, err := inspect.Open(fs, id, b)
		must(t, err)
		must(t, log.Walk(s))
		ends = append(ends, s.end.Index, uint64(s.end.CRC))
		name.Entries += s.end.Index
	}
	const version, tick, time, term = 1, 0, 0, 1
	point := varint.Append([]byte("SIERRAPT"), version, name.Entries, tick, time, term)
	point = varint.Append(varint.AppendBytes(point, core.EncodeIdentity(id)), ends...)
	must(t, store.Put(archive.PointDirectory("")+name.String(), asZstd(point)))
	return store
}

// restoreInto returns how many segments of an earlier run were kept.
func restoreInto(to vfs.FS, from []backup.Source, o backup.PlanOptions) (kept int, _ error) {
	p, err := backup.NewPlan(from, o)
	if err != nil {
		return 0, err
	}
	made, _, err := p.Restore(to, actor.NewRand(1), nil)
	for _, b := range made {
		kept += b.Kept
	}
	return kept, err
}

func lockedDisk(t *testing.T) *vfs.Mem {
	disk := newDisk()
	must(t, vfs.WriteFile(disk, "LOCK", nil))
	return disk
}

// nearlyRestored returns the disk of a restore that has written all segments, and still has its spool.
func nearlyRestored(t *testing.T, from []backup.Source, o backup.PlanOptions) *vfs.Mem {
	t.Helper()
	disk := lockedDisk(t)
	must(t, disk.MkdirAll(backup.SpoolDir), vfs.WriteFile(disk, backup.SpoolDir+"/piece", []byte("erased content")))
	_, err := restoreInto(vfs.Inject(disk, vfs.FailNth(vfs.OpRemove, backup.SpoolDir+"/piece", 1, vfs.ErrIO)), from, o)
	if !errors.Is(err, vfs.ErrIO) || !backup.IsUnfinished(disk) {
		t.Fatalf("the restore ends with %v, and leaves %q", err, disk.Names())
	}
	return disk
}

// packing returns a letter for each segment of bucket 0: P if it is packed, and else a dash.
func packing(t *testing.T, fs vfs.FS) (letters string) {
	t.Helper()
	numbers, err := inspect.Segments(fs, 0)
	must(t, err)
	for _, number := range numbers {
		f, err := packed.Open(fs, inspect.SegmentPath(0, number), vfs.Read)
		must(t, err)
		letters += map[bool]string{true: "P", false: "-"}[packed.Is(f)]
		must(t, f.Close())
	}
	return letters
}

// withDeletions has three segments. The records in the last one delete from that and from the first.
func withDeletions(t *testing.T) *history {
	h := newHistory(t, 1)
	h.append("old", 2)
	h.expire("old")
	h.append("a", 20)
	h.erase(h.append("b", 1))
	h.trim(2, "a")
	return h
}

var compact = backup.PlanOptions{Compact: true}

func TestRestore_CompactsAnArchive(t *testing.T) {
	h, disk := withDeletions(t), newDisk()
	_, err := restoreInto(disk, h.archived(), compact)
	must(t, err)
	wantStreams(t, disk, map[string]string{"old": "tt", "a": "tt" + strings.Repeat("k", 18), "b": "e"})
	if _, err := restoreInto(newDisk(), h.sources(), compact); !errors.Is(err, backup.ErrNoArchive) {
		t.Errorf("a backup is compacted: %v", err)
	}
}

// A directory has the last events, which the archive may lack, so an undo that must save space still starts from it.
func TestUndo_CompactsADirectory(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a", 2)
	h.append("b", 2)
	since := h.pause()
	h.trim(1, "a")
	h.trim(1, "b")
	archive := h.archived()
	h.append("a", 1)
	o := backup.PlanOptions{Undo: &backup.Undo{Since: since, Prefix: "a"}, Older: archive, Compact: true}
	p, to := restore(t, o, h.sources()...)
	wantStreams(t, to, map[string]string{"a": "kkk", "b": "tk"})
	if p.Revised.Undoable != 0 || p.Revised.Final != 1 {
		t.Errorf("%d trimmed events have their content, and %d lack it", p.Revised.Undoable, p.Revised.Final)
	}
}

type smallDisk struct{ vfs.FS }

func (smallDisk) Free(string) (uint64, error) { return 10_000, nil }

func TestRestore_PacksAnArchive(t *testing.T) {
	h := withDeletions(t)
	until := backup.PlanOptions{Until: &backup.Until{Before: new(h.append("c", 2).ID)}}
	f := func(disk vfs.FS, o backup.PlanOptions, want string) {
		t.Helper()
		_, err := restoreInto(disk, h.archived(), o)
		must(t, err)
		if got := packing(t, disk); got != want {
			t.Errorf("the segments are %s, want %s", got, want)
		}
		entries(t, disk)
	}
	f(newDisk(), backup.PlanOptions{}, "---")
	f(newDisk(), compact, "P--")
	f(newDisk(), until, "---")
	f(newDisk(), backup.PlanOptions{Until: until.Until, Compact: true}, "P--")
	f(smallDisk{newDisk()}, backup.PlanOptions{}, "PP-")
	f(smallDisk{newDisk()}, until, "PP-")
	spooled := lockedDisk(t)
	must(t, spooled.MkdirAll(backup.SpoolDir+"/0"), vfs.WriteFile(spooled, backup.SpoolDir+"/0/a", make([]byte, 20_000)))
	f(smallDisk{spooled}, until, "---")
	h.compact()
	f(newDisk(), backup.PlanOptions{}, "P-P-")
}

// wantAsFresh checks that a disk has exactly what a restore into an empty directory makes.
func wantAsFresh(t *testing.T, disk *vfs.Mem, from []backup.Source, o backup.PlanOptions) {
	t.Helper()
	fresh := lockedDisk(t)
	_, err := restoreInto(fresh, from, o)
	must(t, err)
	disk.PowerCut(actor.NewRand(1), vfs.CutLosesAll)
	if !slices.Equal(disk.Names(), fresh.Names()) || !reflect.DeepEqual(entries(t, disk), entries(t, fresh)) {
		t.Fatalf("the store with the files %q is not that of a fresh restore, with %q", disk.Names(), fresh.Names())
	}
}

func TestRestore_KeepsOnlyWhatFits(t *testing.T) {
	h, fork := withDeletions(t), withDeletions(t)
	early := h.archived()
	h.trim(15, "a")
	late := h.archived()
	fork.append("c", 2)
	var plain backup.PlanOptions
	for name, c := range map[string]struct {
		first, second []backup.Source
		before, after backup.PlanOptions
		kept          int
	}{
		"the same":              {late, late, compact, compact, 3},
		"a later point":         {early, late, plain, plain, 2},
		"an earlier point":      {late, early, compact, compact, 0},
		"another history":       {late, fork.archived(), compact, compact, 0},
		"no longer compacting":  {late, late, compact, plain, 0},
		"other buckets":         {late, late, plain, backup.PlanOptions{Buckets: 2}, 0},
		"the old buckets again": {late, late, backup.PlanOptions{Buckets: 2}, plain, 0},
		"a backup":              {late, h.sources(), compact, plain, 0},
	} {
		t.Run(name, func(t *testing.T) {
			disk := nearlyRestored(t, c.first, c.before)
			if kept, err := restoreInto(disk, c.second, c.after); err != nil || kept != c.kept {
				t.Fatalf("%d segments are kept, want %d: %v", kept, c.kept, err)
			}
			wantAsFresh(t, disk, c.second, c.after)
		})
	}
}

func TestRestore_ReplacesAPurgedSegment(t *testing.T) {
	h := newHistory(t, 1)
	private := h.append("private", 1)
	second := h.append("a", 12)
	h.append("a", 20)
	var o backup.PlanOptions
	first := nearlyRestored(t, h.archived(), o)
	h.erase(private)
	h.erase(second)
	h.compact()
	purged := h.archived()
	disk := first.Clone()
	if kept, err := restoreInto(disk, purged, o); err != nil || kept != 1 {
		t.Fatalf("%d segments are kept, want the third one: %v", kept, err)
	}
	wantStreams(t, disk, map[string]string{"private": "e", "a": strings.Repeat("k", 11) + "e" + strings.Repeat("k", 20)})
	if !testing.Short() {
		cutPowerAtEachStep(t, first, purged, o)
	}
}

func TestRestore_ReplacesACorruptSegment(t *testing.T) {
	h, fork := withDeletions(t), withDeletions(t)
	h.append("c", 2)
	fork.append("d", 2)
	from := h.archived()
	first, second := inspect.SegmentPath(0, 1), inspect.SegmentPath(0, 2)
	last, size := lastSegment(t, h.FS)
	ours, theirs := readFile(t, h.FS, last), readFile(t, fork.FS, last)
	log, _ := readPlaced(t, h.FS, 0)
	lastFrame := log.clients[len(log.clients)-1].at.Offset
	write := func(data []byte) func(*vfs.Mem) error {
		return func(disk *vfs.Mem) error { return vfs.WriteFile(disk, last, data) }
	}
	whole := nearlyRestored(t, from, compact)
	for name, spoil := range map[string]func(*vfs.Mem) error{
		"a packed one":             func(disk *vfs.Mem) error { return disk.FlipBit(first, 300, 1) },
		"a frame":                  func(disk *vfs.Mem) error { return disk.FlipBit(second, 2000, 1) },
		"a header":                 func(disk *vfs.Mem) error { return disk.FlipBit(second, 22, 1) },
		"the last frame":           func(disk *vfs.Mem) error { return disk.FlipBit(last, size-20, 1) },
		"without the last frame":   write(ours[:lastFrame]),
		"with more bytes":          write(append(slices.Clone(ours), 0)),
		"of another history":       write(theirs),
		"with a frame of that one": write(slices.Concat(theirs[:lastFrame], ours[lastFrame:])),
	} {
		t.Run(name, func(t *testing.T) {
			disk := whole.Clone()
			must(t, spoil(disk))
			if kept, err := restoreInto(disk, from, compact); err != nil || kept != 2 {
				t.Fatalf("%d segments are kept: %v", kept, err)
			}
			wantAsFresh(t, disk, from, compact)
		})
	}
}

// The run that loses power has first to delete the work of one with other options.
func TestRestore_ResumesAfterEachPowerCut(t *testing.T) {
	from := withDeletions(t).archived()
	for _, o := range []backup.PlanOptions{{}, compact} {
		cutPowerAtEachStep(t, nearlyRestored(t, from, backup.PlanOptions{Compact: !o.Compact}), from, o)
	}
}

// cutPowerAtEachStep interrupts a restore into the disk of another run, and resumes it.
func cutPowerAtEachStep(t *testing.T, other *vfs.Mem, from []backup.Source, o backup.PlanOptions) {
	t.Helper()
	for op, isReached := 1, true; isReached; op++ {
		disk := other.Clone()
		to, reached := storetest.Meanwhile(disk, op, func() {
			for mode := range vfs.CutModes {
				left := disk.Clone()
				left.PowerCut(actor.NewRand(uint64(op)), vfs.CutMode(mode))
				if exists, _ := core.Exists(left); !exists {
					_, err := restoreInto(left, from, o)
					must(t, err)
				}
				wantAsFresh(t, left, from, o)
			}
		})
		_, err := restoreInto(to, from, o)
		must(t, err)
		isReached = reached()
	}
}

func TestRestore_SparesWhatIsNoWorkOfItsOwn(t *testing.T) {
	h := withDeletions(t)
	from := h.archived()
	withoutState, withLetter := h.FS.Clone(), nearlyRestored(t, from, compact)
	must(t, withoutState.Remove("store.state"), withoutState.MkdirAll(backup.SpoolDir))
	must(t, vfs.WriteFile(withLetter, "letter.txt", []byte("Dear")))
	namesake := newDisk()
	must(t, namesake.MkdirAll(backup.SpoolDir), vfs.WriteFile(namesake, backup.SpoolDir+"/letter.txt", nil))
	for _, disk := range []*vfs.Mem{withoutState, withLetter, namesake} {
		had := disk.Names()
		_, err := restoreInto(disk, from, compact)
		must(t, backup.Discard(disk))
		if !errors.Is(err, backup.ErrNotEmpty) || !slices.Equal(disk.Names(), had) {
			t.Errorf("%q are left of %q: %v", disk.Names(), had, err)
		}
	}
}

// The point has been written before the logs got their last term and their format.
func TestRestore_LearnsFromTheFramesOfAnArchive(t *testing.T) {
	h := withDeletions(t)
	h.record(0, deletion.Record{Kind: deletion.PurgeErased})
	h.append("a", 12)
	n := newCluster(t, []int{0}).Nodes[0]
	log := withTerms(entries(t, h.FS.Clone())[0], 9)
	must(t, n.Get(0, log, len(log)))
	setFormat(t, n.FS, segment.Format6)
	p, to := restore(t, backup.PlanOptions{}, openArchive(t, ship(t, n.FS), archivefs.Options{})...)
	id, _, err := core.ReadIdentity(to)
	if err != nil || id.Format != segment.Format7 || id.RestoredAt() != 9 || p.Choices[0].Stored != h.Now() {
		t.Errorf("the identity is %+v, and the last commit time %d, want %d; %v", id, p.Choices[0].Stored, h.Now(), err)
	}
}

// Whether a piece is not listed or turns out to be corrupt, only its entry is lost, and the report says so.
func TestRestore_OfAnArchiveWithAGap(t *testing.T) {
	s := newStore(t)
	for name, spoil := range map[string]func(store archive.Store, piece string) error{
		"missing": archive.Store.Delete,
		"corrupt": func(store archive.Store, piece string) error { return store.Put(piece, []byte("rotten")) },
	} {
		for flawed := range event.BucketID(2) {
			store, dir := ship(t, s.FS), archive.LogDirectory("", flawed)
			pieces, _, err := archive.ListPieces(store, dir)
			must(t, err)
			lost := pieces[1]
			must(t, spoil(store, dir+lost.Name()))
			p, err := backup.NewPlan(openArchive(t, store, archivefs.Options{AcceptMissing: true}), backup.PlanOptions{})
			must(t, err)
			to := newDisk()
			made, _, err := p.Restore(to, actor.NewRand(1), nil)
			must(t, err)
			found := made[flawed].Corruption
			if len(made) != 2 || len(made[1-flawed].Corruption) > 0 || len(found) != 1 || found[0].First != lost.First ||
				found[0].Missing() != 1 {
				t.Fatalf("%s entry %d of bucket %d: %+v", name, lost.First, flawed, made)
			}
			for b := range event.BucketID(2) {
				want := slices.DeleteFunc(validEntries(t, s.FS, b), func(i uint64) bool { return b == flawed && i == lost.First })
				if got := validEntries(t, to, b); !slices.Equal(got, want) || made[b].ID != b {
					t.Errorf("%s entry %d of bucket %d: bucket %d has %v", name, lost.First, flawed, b, got)
				}
			}
		}
	}
}

// A spool notes what a restore asks of it.
type spool struct {
	archive.Store
	foretold  []string // by the first announcement
	fetched   []string
	held      map[string]bool
	isStopped bool
}

func (s *spool) Announce(now string, next []string) {
	if s.foretold == nil {
		s.foretold = append([]string{now}, next...)
	}
}

func (s *spool) Get(name string) ([]byte, error) {
	if s.isStopped {
		return nil, errors.New("the spool was stopped")
	}
	s.fetched = append(s.fetched, name)
	s.held[name] = true
	return s.Store.Get(name)
}

func (s *spool) Drop(name string) { delete(s.held, name) }

// A restore announces the pieces in the order in which it reads them, and frees their room. One that resumes asks only
// for what it lacks, and counts the rest as progress.
func TestRestore_GuidesItsSpool(t *testing.T) {
	h := withDeletions(t)
	resumed := nearlyRestored(t, h.archived(), compact)
	must(t, resumed.Remove(inspect.SegmentPath(0, 1)), resumed.Remove(inspect.SegmentPath(0, 3)))
	for _, disk := range []*vfs.Mem{newDisk(), resumed} {
		s := &spool{Store: ship(t, h.FS), held: make(map[string]bool)}
		o := backup.PlanOptions{Compact: true, StopSpool: func() { s.isStopped = true }}
		p, err := backup.NewPlan(openArchive(t, s.Store, archivefs.Options{Spool: s}), o)
		must(t, err)
		var passed int64
		_, _, err = p.Restore(disk, actor.NewRand(1), func(n int64) { passed += n })
		must(t, err)
		if !slices.Equal(s.foretold, s.fetched) {
			t.Errorf("announced are %q, and fetched %q", s.foretold, s.fetched)
		}
		if len(s.held) > 0 || !s.isStopped || passed != p.Bytes {
			t.Errorf("the spool has %v, and is stopped: %t; %d of %d bytes have passed", s.held, s.isStopped, passed, p.Bytes)
		}
	}
}

func TestIsUnfinished_TakesMoreThanALock(t *testing.T) {
	if backup.IsUnfinished(newDisk()) || backup.IsUnfinished(lockedDisk(t)) {
		t.Error("an empty directory has the work of a restore")
	}
}

func TestRoom_IncludesTheSpool(t *testing.T) {
	disk, d := newDisk(), new(faultyDisk)
	must(t, disk.MkdirAll(backup.SpoolDir+"/0"), vfs.WriteFile(disk, backup.SpoolDir+"/0/a", make([]byte, 500)))
	if room, err := backup.Room(smallDisk{d.over(disk)}); err != nil || room != 10_500 || d.open > 0 {
		t.Errorf("there is room for %d bytes, and %d files are open; %v", room, d.open, err)
	}
}

func TestRestore_BeginsAnewAfterATruncatedMarker(t *testing.T) {
	const marker = "restore.state"
	from := withDeletions(t).archived()
	disk := nearlyRestored(t, from, compact)
	head, _, _ := strings.Cut(string(readFile(t, disk, marker)), "\n")
	must(t, vfs.WriteFile(disk, marker, []byte(head+"\n")))
	if kept, err := restoreInto(disk, from, compact); err != nil || kept > 0 {
		t.Errorf("%d segments are kept: %v", kept, err)
	}
}
