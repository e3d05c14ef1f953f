package bucket

import (
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/base/job"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// WasSkipped says whether recovery has left unread the part of the log that the index files cover.
func (b *Bucket) WasSkipped() bool { return b.skipped }

// Scrub begins a round of the scrub, which reads all index files, the tables of deletions and the applied part of the
// log, to find corruption before somebody needs what stands there. next returns the job of reading the next file, or
// nil at the end. The job that it has returned before must have stopped.
//
// The round begins at a segment that random chooses, or else a node that is often restarted would never reach the last
// one. It leaves out the segments with corruption that recovery has reported.
func (b *Bucket) Scrub(random uint64) (next func() *job.Job) {
	checks := b.index.Checks() // all lookups need them, so they come first
	tables := b.deletions.state.Tables()
	segments := uint64(min(b.appliedSeg+1, len(b.segs)))
	var done uint64
	var borrowed *logFile
	return func() *job.Job {
		if borrowed != nil {
			borrowed.giveBack()
			borrowed = nil
		}
		if len(checks) > 0 {
			check := checks[0]
			checks = checks[1:]
			return scrubBlocks(check.Step)
		}
		if len(tables) > 0 {
			table := tables[0]
			tables = tables[1:]
			return scrubBlocks(table.Scrub())
		}
		for done < segments {
			i := int((random%segments + done) % segments)
			done++
			if b.isScrubbable(i) {
				borrowed = b.segs[i]
				return b.scrubSegment(i, borrowed.borrow().reader)
			}
		}
		return nil
	}
}

// scrubBlocks returns the job of reading an index file or a table, of which check reads the next blocks.
func scrubBlocks(check func() (done bool, err error)) *job.Job {
	return &job.Job{Purpose: job.Scrub, Run: func(p *job.Pace) error {
		return p.Repeat(func(int64) (bool, error) {
			p.Count(sorted.CheckBytes)
			return check()
		})
	}}
}

func (b *Bucket) isScrubbable(i int) bool {
	if i >= len(b.segs) || b.segs[i].base > b.applied {
		return false
	}
	s, next := b.segs[i], b.lastIndex+1
	if i+1 < len(b.segs) {
		next = b.segs[i+1].base
	}
	touches := func(cr event.CorruptRange) bool { return cr.First <= next && cr.Last+1 >= s.base }
	return !s.isLost() && !s.headerIsCorrupt && !s.moved && !slices.ContainsFunc(b.corruptRanges, touches)
}

func (b *Bucket) scrubSegment(i int, r *segment.Reader) *job.Job {
	log := b.walk(nil)
	log.files = []walked{b.segs[i].walkedBy(r)}
	log.disk = new(vfs.DiskReader)
	if i == b.appliedSeg {
		log.files[0].end = b.appliedOff + 1 // the frames behind that one may be replaced
		log.disk.IsWritten = b.segs[i].packedBytes == 0
	}
	fs, name := b.fs, b.segs[i].name()
	t := b.tallyOf(i)
	// The frames bound the work of a step, but only the stored bytes of a packed segment come from the disk.
	stored := func(off int64) int64 { return int64(float64(off) * float64(t.stored) / float64(max(t.bytes, 1))) }
	return &job.Job{Purpose: job.Scrub, DelaysAppends: log.disk.IsWritten, Run: func(p *job.Pace) error {
		for {
			f, at, err := log.next()
			if err == io.EOF {
				return checkExists(fs, name)
			} else if err != nil {
				return err
			}
			p.Count(stored(at.Offset+f.Size) - stored(at.Offset))
			p.Spend(f.Size)
		}
	}}
}

// checkExists finds a segment that somebody has removed, and that only an open handle still reads.
func checkExists(fs vfs.FS, name string) error {
	f, err := fs.Open(name, vfs.Read)
	if errors.Is(err, vfs.ErrNotExist) {
		return fmt.Errorf("%s was removed, and is readable only while the server keeps it open: restart a node of a "+
			"cluster, which then repairs it; export the events of a single server before it stops", name)
	} else if err != nil {
		return err
	}
	return f.Close()
}

// Distrust marks an index file as corrupt if the error found names one; NextIndexJob then rebuilds the file. Corruption
// of the log changes nothing here: the index knows the numbers and ids of the lost events, so appends can continue.
func (b *Bucket) Distrust(found error) {
	var corruption *event.CorruptionError
	if errors.As(found, &corruption) {
		b.index.Distrust(corruption.File)
	}
}

// SuspectName is the name of an empty file which says that an index file is corrupt, and can't be rebuilt because the
// log is corrupt, too. The next start then reads the whole log, as if there were no index files.
const SuspectName = "suspect"

// suspectIfCorrupt makes the rebuild of an index file create that file if it meets corruption. With other replicas it
// does not, because they have what is corrupt, and the next try may succeed.
func (b *Bucket) suspectIfCorrupt(read index.Reread) index.Reread {
	b.remakeSuspected = new(bool)
	if b.replicated() {
		return read
	}
	fs := b.fs
	dir := b.dir
	marked := b.remakeSuspected
	return func(x *index.Index) (index.Checkpoint, error) {
		at, err := read(x)
		if errors.Is(err, event.ErrCorrupt) {
			*marked = markSuspect(fs, dir) == nil
		}
		return at, err
	}
}

func markSuspect(fs vfs.FS, dir string) error {
	f, err := fs.Open(path.Join(dir, SuspectName), vfs.Write|vfs.Create)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close(), fs.SyncDir(dir))
}
