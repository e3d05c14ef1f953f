package backup_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/sim/mutants"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// oneBucket returns a store with ticks and several segments, the last of which has room, and a backup of it.
func oneBucket(t *testing.T, format segment.StoreFormat) (s *storetest.Store, out *vfs.Mem) {
	t.Helper()
	s, err := storetest.New(1, 1, 4)
	noError(t, err)
	t.Cleanup(func() { s.Close() })
	setFormat(t, s.FS, format)
	s.SetTick(1000)
	noError(t, s.Append(30, 300))
	for last, _ := lastSegment(t, s.FS); ; {
		noError(t, s.Append(1, 0))
		if now, _ := lastSegment(t, s.FS); now != last {
			break
		}
	}
	noError(t, errors.Join(s.Append(6, 0), s.SaveCommits()))
	out = newDisk()
	run(t, s.FS, out, backup.Options{}, nil)
	return s, out
}

func lastSegment(t *testing.T, fs *vfs.Mem) (name string, size int64) {
	t.Helper()
	files, err := inspect.Segments(fs, 0)
	noError(t, err)
	name = inspect.SegmentPath(0, files[len(files)-1])
	data, err := fs.ReadFile(name)
	noError(t, err)
	return name, int64(len(data))
}

// wantAll wants a backup to have the whole log of a store.
func wantAll(t *testing.T, s *storetest.Store, out *vfs.Mem) {
	t.Helper()
	samePrefix(t, entries(t, s.FS.Clone()), entries(t, out.Clone()), s.Commits())
	readLogs(t, out)
}

// A backup that has ended survives a power cut, whether it has extended a segment or added some.
func TestCopy_IsDurableAtItsEnd(t *testing.T) {
	for _, transactions := range []int{2, 200} {
		s, out := oneBucket(t, segment.Format6)
		noError(t, s.Append(transactions, 0))
		run(t, s.FS, out, backup.Options{}, nil)
		out.CutKeeping(func(int) bool { return false })
		wantAll(t, s, out)
	}
}

func TestCopy_AppendsOnlyNewBytes(t *testing.T) {
	s, out := oneBucket(t, segment.Format6)
	before := out.Digest()
	if c := run(t, s.FS, out, backup.Options{}, nil); c.Bytes != 0 || c.Buckets[0].Copied != 0 || out.Digest() != before {
		t.Errorf("without new events, %d bytes are written: %+v", c.Bytes, c.Buckets[0])
	}
	_, size := lastSegment(t, out)
	noError(t, s.Append(2, 0))
	c := run(t, s.FS, out, backup.Options{}, nil)
	if _, now := lastSegment(t, out); c.Bytes != now-size || c.Buckets[0].Copied != 1 {
		t.Errorf("the segment has grown by %d bytes, and %d are written: %+v", now-size, c.Bytes, c.Buckets[0])
	}
	wantAll(t, s, out)
}

// TestCopy_ReplacesInsteadOfAppending: another generation may share the file, and the release of an older format would
// not start on an interrupted append.
func TestCopy_ReplacesInsteadOfAppending(t *testing.T) {
	for _, format := range []segment.StoreFormat{segment.FormatUpgraded, segment.Format6} {
		s, out := oneBucket(t, format)
		name, size := lastSegment(t, out)
		link, err := out.Open(name, vfs.Read)
		noError(t, errors.Join(err, s.Append(2, 0)))
		run(t, s.FS, out, backup.Options{HasLinks: func(string) bool { return format == segment.Format6 }}, nil)
		if now, err := link.Size(); err != nil || now != size {
			t.Errorf("format %d: the older file had %d bytes, and has %d; %v", format, size, now, err)
		}
		noError(t, link.Close())
		wantAll(t, s, out)
	}
}

func TestCopy_AppendsBehindCorruption(t *testing.T) {
	s, out := oneBucket(t, segment.Format6)
	name, size := lastSegment(t, out)
	noError(t, errors.Join(s.Append(2, 0), s.SaveCommits()))
	corrupt := s.FS.Clone()
	noError(t, corrupt.FlipBit(name, size/2, 1))
	for range 2 {
		b := run(t, corrupt, out, backup.Options{}, nil).Buckets[0]
		if len(b.Corruption) != 1 || !b.Corruption[0].Right || b.Corruption[0].OlderKept {
			t.Errorf("the backup reports %+v", b)
		}
		wantAll(t, s, out)
	}
}

func TestCopy_ReplacesItsCorruptLastSegment(t *testing.T) {
	s, out := oneBucket(t, segment.Format6)
	name, size := lastSegment(t, out)
	noError(t, errors.Join(out.FlipBit(name, size/2, 1), s.Append(2, 0)))
	run(t, s.FS, out, backup.Options{}, nil)
	wantAll(t, s, out)
}

// TestCopy_FollowsRepair: a sealed segment was copied while it was corrupt, perhaps by a release that kept no list.
func TestCopy_FollowsRepair(t *testing.T) {
	s, _ := oneBucket(t, segment.Format6)
	corrupt := s.FS.Clone()
	noError(t, corrupt.FlipBit(inspect.SegmentPath(0, 2), 2000, 1))
	const list = "buckets/00000/reread"
	for _, change := range []func(*vfs.Mem) error{
		func(*vfs.Mem) error { return nil },
		func(out *vfs.Mem) error { return out.Remove(list) },
		func(out *vfs.Mem) error { return vfs.WriteFile(out, list, []byte("rotten")) },
	} {
		out := newDisk()
		for range 2 {
			if b := run(t, corrupt, out, backup.Options{}, nil).Buckets[0]; len(b.Corruption) != 1 {
				t.Errorf("before the repair, the backup reports %+v", b)
			}
		}
		noError(t, change(out))
		if b := run(t, s.FS, out, backup.Options{}, nil).Buckets[0]; b.Copied != 1 || len(b.Corruption) > 0 {
			t.Errorf("after the repair, the backup reports %+v", b)
		}
		wantAll(t, s, out)
		if data, err := out.ReadFile(list); err != nil || len(data) > 0 {
			t.Errorf("the list has %q, %v", data, err)
		}
	}
}

// TestCopy_FollowsRepairByItsList shows that the test above finds a backup which ignores the list.
func TestCopy_FollowsRepairByItsList(t *testing.T) {
	mutants.Plant(t, "backup-stays-corrupt")
	s, _ := oneBucket(t, segment.Format6)
	corrupt, out := s.FS.Clone(), newDisk()
	noError(t, corrupt.FlipBit(inspect.SegmentPath(0, 2), 2000, 1))
	run(t, corrupt, out, backup.Options{}, nil)
	if b := run(t, s.FS, out, backup.Options{}, nil).Buckets[0]; b.Copied != 0 {
		t.Errorf("the planted bug has no effect: %+v", b)
	}
}

// TestCopy_AfterUndo: the restored store has the content of events that are tombstones in the older backup, in frames
// with the same checksums.
func TestCopy_AfterUndo(t *testing.T) {
	s, out := oneBucket(t, segment.Format6)
	_, deleted, err := s.DeleteSome()
	noError(t, err)
	restored := newDisk()
	run(t, s.FS, restored, backup.Options{Node: uuid.UUID{15: 1}}, nil)
	noError(t, s.Compact())
	run(t, s.FS, out, backup.Options{}, nil)
	for _, name := range out.Names() { // a plain file, as a repair leaves it, has no label that would differ
		if strings.HasSuffix(name, ".seg") {
			data, err := vfs.ReadFile(packed.FS(out), name, 1<<20)
			noError(t, errors.Join(err, vfs.WriteFile(out, name, data)))
		}
	}
	run(t, restored, out, backup.Options{}, nil)
	for _, e := range deleted {
		data, err := out.ReadFile(inspect.SegmentPath(0, e.At.Segment))
		if err != nil || !bytes.Contains(data, e.Payload) {
			t.Fatalf("version %d of %s is still a tombstone; %v", e.Version, e.Stream, err)
		}
	}
}

// clientTicks returns the ticks of all transactions of clients, in ascending order.
func clientTicks(t *testing.T, fs *vfs.Mem) (ticks []int64) {
	t.Helper()
	id, _, err := core.ReadIdentity(fs)
	noError(t, err)
	for _, e := range slices.Concat(entries(t, fs.Clone())...) {
		if body, err := segment.DecodeBody(e.Index, e.Data); err == nil && int(body.Partition) < id.Partitions {
			ticks = append(ticks, body.Tick)
		}
	}
	slices.Sort(ticks)
	return ticks
}

// TestCopy_ShowsOneMoment: each transaction follows the one before, in any bucket, while the backup runs.
func TestCopy_ShowsOneMoment(t *testing.T) {
	s, err := storetest.New(1, 4, 8)
	noError(t, err)
	defer s.Close()
	s.SetTick(1000)
	out := newDisk()
	for range 3 {
		noError(t, s.Append(20, 100))
		before := len(clientTicks(t, s.FS))
		c := run(t, s.FS, out, backup.Options{}, func() error { return s.Append(2, 100) })
		got, all := clientTicks(t, out), clientTicks(t, s.FS)
		if c.Uncut || len(got) < before || len(got) == len(all) || !slices.Equal(got, all[:len(got)]) {
			t.Fatalf("the backup has the ticks %v; %d were there before it began", got, before)
		}
	}
}

// A handler appends an event, and then its group saves its progress. With only the latter, the event is lost.
func TestCopy_HasNoProgressWithoutTheAppendBeforeIt(t *testing.T) {
	s, err := storetest.New(1, 4, 8)
	noError(t, err)
	defer s.Close()
	s.SetTick(1000)
	noError(t, s.Append(20, 100))
	count := func(fs *vfs.Mem) (appends, others int) {
		appends = len(clientTicks(t, fs))
		return appends, len(slices.Concat(entries(t, fs.Clone())...)) - appends
	}
	appendsBefore, othersBefore := count(s.FS)
	out, stream := newDisk(), "latest/"
	run(t, s.FS, out, backup.Options{}, func() error {
		stream += "g" // SaveProgress writes only the first event of a stream
		return errors.Join(s.Append(1, 100), s.SaveProgress(3, stream), s.SaveCommits())
	})
	if appends, others := count(out); others-othersBefore > appends-appendsBefore {
		t.Errorf("the backup has the progress after %d appends, and %d of them", others-othersBefore, appends-appendsBefore)
	}
}

// TestCopy_CompactionBehindCut: a backup never has a tombstone without its deletion record. If the server compacts
// during each round, the backup gives up the cut instead.
func TestCopy_CompactionBehindCut(t *testing.T) {
	for _, times := range []int{1, 100} {
		s, out := oneBucket(t, segment.Format6)
		c, err := backup.New(s.FS, out, backup.Options{})
		noError(t, err)
		deletions := 0
		for more := true; more; {
			begun := len(c.Buckets)
			more, err = c.Step()
			noError(t, err)
			if len(c.Buckets) > begun && deletions < times && !c.Uncut {
				_, _, err := s.DeleteSome()
				noError(t, errors.Join(err, s.Compact()))
				deletions++
			}
		}
		if c.Uncut != (times > 1) {
			t.Errorf("after %d compactions, Uncut is %t", deletions, c.Uncut)
		}
		wantAll(t, s, out)
	}
}

// TestCopy_CutIsReplaced: the store loses the last entry of the cut, and gets another one in its place.
func TestCopy_CutIsReplaced(t *testing.T) {
	earlier, _ := withTail(t, 'a')
	s, _ := withTail(t, 'b')
	noError(t, errors.Join(s.Append(3, 0), s.SaveCommits()))
	from, out := &struct{ vfs.FS }{earlier.FS}, newDisk()
	c, err := backup.New(from, out, backup.Options{})
	for more := true; more && err == nil; {
		more, err = c.Step()
		if len(c.Buckets) > 0 {
			from.FS = s.FS
		}
	}
	noError(t, err)
	wantAll(t, s, out)
}

// TestCopy_CompactionBeforeSecondReading: the first reading of a bucket copies compacted segments and then meets
// corruption, so the second reading passes over them. The backup still needs their deletion records.
func TestCopy_CompactionBeforeSecondReading(t *testing.T) {
	s, out := oneBucket(t, segment.Format6)
	name, size := lastSegment(t, s.FS)
	c, err := backup.New(s.FS, out, backup.Options{})
	noError(t, err)
	stepUntil(t, c, func() bool { return len(c.Buckets) == 1 })
	_, _, err = s.DeleteSome()
	noError(t, errors.Join(err, s.Compact(), s.FS.FlipBit(name, size/2, 1)))
	stepUntil(t, c, func() bool { return len(c.Buckets) == 0 })
	noError(t, s.FS.FlipBit(name, size/2, 1))
	for more := true; more; {
		more, err = c.Step()
		noError(t, err)
	}
	wantAll(t, s, out)
}

// stepUntil runs a backup until a condition holds, which must be before its end.
func stepUntil(t *testing.T, c *backup.Copy, isReached func() bool) {
	t.Helper()
	for !isReached() {
		if more, err := c.Step(); err != nil || !more {
			t.Fatalf("the backup has ended too early: %v", err)
		}
	}
}

// TestCopy_RecordBehindCut: compacted segments are copied, and only a record that deletes asks for another round.
func TestCopy_RecordBehindCut(t *testing.T) {
	for kind, deletes := range map[deletion.Kind]bool{
		deletion.Erase: true, deletion.Trim: true, deletion.Expire: true, deletion.Clock: false, deletion.Hurry: false,
	} {
		s, out := oneBucket(t, segment.Format6)
		_, _, err := s.DeleteSome()
		noError(t, errors.Join(err, s.Compact()))
		c, err := backup.New(s.FS, out, backup.Options{})
		noError(t, err)
		stepUntil(t, c, func() bool { return len(c.Buckets) == 1 })
		cut := s.Commits()[0]
		_, err = s.Delete(0, deletion.Record{Kind: kind})
		for more := true; more && err == nil; {
			more, err = c.Step()
		}
		noError(t, err)
		if got := c.Buckets[0].Entries; (got > cut) != deletes {
			t.Errorf("with a record %q behind the cut at entry %d, the backup has %d entries", kind, cut, got)
		}
	}
}

// TestCopy_KeptSegmentIsNotRight: the older backup has the corrupt frame, but lacks the newer events of its segment.
func TestCopy_KeptSegmentIsNotRight(t *testing.T) {
	s, out := oneBucket(t, segment.Format6)
	name, size := lastSegment(t, out)
	noError(t, errors.Join(s.Append(2, 0), s.SaveCommits()))
	noError(t, errors.Join(s.FS.FlipBit(name, size/2, 1), out.FlipBit(name, size-20, 1)))
	b := run(t, s.FS, out, backup.Options{}, nil).Buckets[0]
	if len(b.Corruption) != 1 || !b.Corruption[0].OlderKept || b.Corruption[0].Right {
		t.Errorf("the backup reports %+v", b)
	}
}

// A deletion behind the cut calls for another round only if the backup has copied a file that may show it already.
func TestCopy_DeletionBehindCut(t *testing.T) {
	nothing := func(*storetest.Store) error { return nil }
	for name, c := range map[string]struct {
		before  func(*storetest.Store) error
		repeats bool
	}{
		"nothing":          {nothing, false},
		"a plain segment":  {func(s *storetest.Store) error { return s.Append(2, 0) }, false},
		"a packed segment": {func(s *storetest.Store) error { return storetest.Pack(s.FS, 0, 1) }, true},
		"an index file":    {(*storetest.Store).WriteIndex, true},
	} {
		s, out := oneBucket(t, segment.Format6)
		must(t, c.before(s))
		made, err := backup.New(s.FS, out, backup.Options{})
		must(t, err)
		cut := s.Commits()[0]
		stepUntil(t, made, func() bool { return len(made.Buckets) == 1 })
		_, err = s.Delete(0, deletion.Record{Kind: deletion.Erase})
		for more := true; more && err == nil; {
			more, err = made.Step()
		}
		if got := made.Buckets[0].Entries; err != nil || (got > cut) != c.repeats {
			t.Errorf("with %s to copy and the cut at entry %d, the backup has %d entries; %v", name, cut, got, err)
		}
	}
}
