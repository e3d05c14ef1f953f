// Package damage keeps the books of what faults have done to the files of one simulated machine: which bytes are wrong,
// which entries they may cost, and which places recovery may report for them. The simulator judges recovery by that, so
// it has the rules of docs/internals/format.md a second time, and shares only the decoding of single frames and slots.
//
// Faults that last strike a [Disk] by [Disk.Inject], never by the Corrupt of its Mem. The Disk has to hear of each
// change that the node makes ([Disk.NoteChange]), and of each power cut and start ([Disk.Review]). Buckets have their
// number in all questions, and the store's own files have -1.
package damage

import (
	"errors"
	"path"
	"slices"
	"strconv"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// Disk is the disk of a machine, together with a record of all corruption that it has ever had.
type Disk struct {
	*vfs.Mem
	Salt uint64 // of the store, 0 until the first start has made it

	o           Options
	corruptions []corruption        // as they struck, also the repaired ones; no two that last overlap
	losses      []Loss              // by bucket
	inflated    map[string]inflated // by segment
	atStart     []map[string][]byte // by bucket: the files of a corrupt one as the present life of the node found them
	unredone    []map[string][]byte // the same before the journal is redone
}

// Options say what a Disk has to know of the simulation, and whom it tells.
type Options struct {
	Buckets     int
	SegmentSize int64
	Now         func() actor.Instant
	Logf        func(format string, args ...any)
	Replicated  bool           // other nodes have the logs, so that the node starts with a corrupt journal
	Redo        func(*vfs.Mem) // puts what a journal has into the segments

	Repaired    func()           // right bytes are back
	LogLost     func(bucket int) // a start removed a log which corruption may cost completely
	IndexRemade func(bucket int) // a new index file took the place of a corrupt one
}

// New returns a disk that nothing has corrupted yet.
func New(files *vfs.Mem, o Options) *Disk {
	return &Disk{Mem: files, o: o, inflated: make(map[string]inflated),
		losses: make([]Loss, o.Buckets), atStart: make([]map[string][]byte, o.Buckets),
		unredone: make([]map[string][]byte, o.Buckets)}
}

// Loss returns what corruption may cost a bucket. It changes with the corruption.
func (d *Disk) Loss(bucket int) *Loss { return &d.losses[bucket] }

// Segment returns the number of a segment file and the seed of its checksums. ok is false for other files.
func (d *Disk) Segment(name string) (number uint64, seed uint32, ok bool) {
	number, ok = segmentNumber(name)
	seed, _ = d.seed(name)
	return number, seed, ok
}

// seed is the seed of the checksums of a segment file.
func (d *Disk) seed(name string) (seed uint32, ok bool) {
	number, ok := segmentNumber(name)
	return segment.Seed(d.Salt, event.BucketID(BucketOf(name)), number), ok
}

// segmentNumber is the number in the name of a segment file.
func segmentNumber(name string) (number uint64, ok bool) {
	digits, isSegment := strings.CutSuffix(path.Base(name), ".seg")
	if !isSegment {
		return 0, false
	}
	number, err := strconv.ParseUint(digits, 10, 64)
	return number, err == nil
}

// BucketOf is the bucket that a file belongs to, -1 for files of the store.
func BucketOf(name string) int {
	dir := path.Base(path.Dir(name))
	n, err := strconv.Atoi(dir[:len(dir)-len(strings.TrimLeft(dir, "0123456789"))])
	if err != nil {
		return -1
	}
	return n
}

// Files returns the files of a bucket as the next process will find them: without
// cached pages that no medium holds.
func (d *Disk) Files(bucket int) map[string][]byte {
	return filesOf(d.settled(false), bucket)
}

func filesOf(disk *vfs.Mem, bucket int) map[string][]byte {
	files := make(map[string][]byte)
	for _, name := range disk.Names() {
		if strings.HasSuffix(name, "/") || bucket < 0 || BucketOf(name) != bucket {
			continue
		}
		f, err := disk.Open(name, vfs.Read)
		if err == nil {
			err = errors.Join(f.Evict(), f.Close())
		}
		if err == nil {
			files[name], err = disk.ReadFile(name)
		}
		if err != nil {
			panic("damage: copy " + name + ": " + err.Error())
		}
	}
	return files
}

// IsLastSegment says whether a file is the last segment of its bucket.
func (d *Disk) IsLastSegment(file string) bool {
	_, _, isSegment := d.Segment(file)
	return isSegment && !slices.ContainsFunc(d.Names(), func(name string) bool {
		_, _, ok := d.Segment(name)
		return ok && name > file && path.Dir(name) == path.Dir(file)
	})
}
