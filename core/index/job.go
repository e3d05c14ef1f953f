package index

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/bits-and-blooms/bloom/v3"

	"sierradb/core/event"
	"sierradb/vfs"
)

// Job writes an index file: from a sealed table, or from files that become one. It needs nothing of the index that it
// is for, and can be done by another goroutine. Give it back with [Index.Done].
type Job struct {
	o    Options
	name string

	table  *memtable
	files  []*file // neighbours, oldest first; nil if table is set
	remake *remake // set if a file is made anew, and then nothing of what follows
	in     []input

	format1 bool // see UseFormat1
	facts   facts
	out     *recordWriter
	probe   *bloom.BloomFilter
	names   *bloom.BloomFilter
	done    *file

	discarded bool // discard has run
	gone      bool // and no attempt to write the file has left anything

	// The run that was begun: the next records may continue it.
	source []byte
	first  uint64
	run    []Location
	key    []byte
	value  []byte
	added  []byte // the last stream that is in the filter

	// The same for a posting list.
	term     []byte
	postings []uint64
	decoded  []uint64
}

// RecordBytes is how many bytes of the log count as one record in [Job.Step].
const RecordBytes = 32

// input is where the records of a job come from.
type input interface {
	// next goes to the next record, and returns false at the end.
	next() (bool, error)
	// record returns the current one, which the next call of next overwrites.
	record() (key, value []byte)
}

func (x *Index) newJob(table *memtable, files []*file) *Job {
	o := x.o
	j := &Job{o: o, table: table, files: files}
	if table != nil {
		j.facts = table.facts()
		if own := j.facts.next[o.Partitions:]; len(own) > 0 && own[0] == 0 { // older programs can use the file then
			j.facts.next = j.facts.next[:o.Partitions]
		}
		in := &tableInput{t: table}
		table.onDisk = true
		if table.stale {
			state := o.Deletions()
			in.purge = func() *memtable { return table.purged(state, o.Partitions) }
		}
		j.in = []input{in}
	} else {
		j.facts = mergeFacts(files)
		for _, f := range files {
			j.in = append(j.in, &fileInput{f: &f.blockReader, end: int64(len(f.fence.ends))})
		}
	}
	j.facts.clean, j.facts.learned = x.cleanThrough(j.debt()), x.learned
	j.name = o.Dir + "/" + fileName(j.facts.first, j.facts.Entry)
	j.out = new(recordWriter)
	return j
}

// UseFormat1 lets a job that has not begun write the file that an older release would, and reports whether it can: such
// a release merges no terms and knows no tags. It is for tests and the simulator.
func (j *Job) UseFormat1() bool {
	j.format1 = j.table != nil && !j.table.hasTags
	if j.format1 {
		j.facts.terms, j.facts.postings, j.facts.clean, j.facts.learned = 0, 0, 0, event.Place{}
	}
	return j.format1
}

// debt returns that of what the job is made from.
func (j *Job) debt() (d Debt) {
	if j.table != nil {
		return j.table.debt
	}
	for _, f := range j.files {
		d = d.and(f.debt)
	}
	return d
}

func (j *Job) footerSeed() uint32 { return fileSeed(j.o.Seed, j.facts.first, j.facts.Entry) }

// Step does a part of the work: it takes up to n records. It returns true once the file is durable. After an error the
// job must be given back, and is done again later.
func (j *Job) Step(n int) (done bool, err error) {
	if j.remake != nil {
		return j.remake.step(n)
	}
	done, err = j.advance(n)
	if err != nil && j.table != nil && j.o.Deletions != nil {
		_ = j.discard()     // isGone tries again
		j.gone = j.isGone() // here, since Index.Done must not wait for a sync
	}
	return done, err
}

func (j *Job) advance(n int) (done bool, err error) {
	if j.IsMerge() { // others write, too
		if err := j.checkSpace(); err != nil {
			return false, j.failed(err)
		}
	}
	if j.out.blocks.file == nil {
		if err := j.begin(); err != nil {
			return false, j.failed(err)
		}
	}
	for range n {
		more, err := j.record()
		if err != nil {
			return false, j.failed(err)
		}
		if !more {
			if err := j.finish(); err != nil {
				return false, j.failed(err)
			}
			return true, nil
		}
	}
	return false, nil
}

func (j *Job) failed(err error) error { return fmt.Errorf("write %s: %w", j.name, err) }

func (j *Job) begin() (err error) {
	j.out.blocks.seed = j.footerSeed()
	if !j.format1 {
		j.out.blocks.seed = blockSum(j.footerSeed(), 0, appendFacts(nil, &j.facts))
	}
	bits, probes := bloom.EstimateParameters(uint(max(1, j.facts.events+j.facts.streams+j.facts.terms)), falseRate)
	j.probe = bloom.From(make([]uint64, bits/64+1), probes) // as it will be read: with whole words
	kept := j.in[:0]
	for _, in := range j.in {
		more, err := in.next()
		if err != nil {
			return err
		}
		if more {
			kept = append(kept, in)
		}
	}
	j.in = kept
	j.out.blocks.file, err = j.o.FS.Open(j.name+vfs.TempSuffix, vfs.Write|vfs.Create)
	if err == nil {
		err = j.out.blocks.file.Truncate(0) // an earlier attempt may have left it
	}
	return err
}

// checkSpace returns an error unless the disk has room for the rest of the merged file, and for as much as all of it
// once more: the log needs it more.
func (j *Job) checkSpace() error {
	var size uint64
	for _, f := range j.files {
		size += uint64(len(f.fence.ends)) * blockSize
	}
	free, err := j.o.FS.Free(j.o.Dir)
	if left := size - min(size, uint64(j.out.blocks.next)*blockSize); err == nil && free < left+size {
		err = fmt.Errorf("%w: merging needs %d MiB, and %d have to stay free", vfs.ErrNoSpace, left>>20, size>>20)
	}
	return err
}

// record takes the lowest record of all inputs. It returns false at the end.
func (j *Job) record() (more bool, err error) {
	if len(j.in) == 0 {
		return false, errors.Join(j.endRun(), j.endPostings())
	}
	lowest := 0
	key, value := j.in[0].record()
	for i := 1; i < len(j.in); i++ {
		if k, v := j.in[i].record(); bytes.Compare(k, key) < 0 {
			lowest, key, value = i, k, v
		}
	}
	switch key[0] {
	case entryRecord:
		err = j.out.add(key, value)
	case idRecord:
		j.probe.Add(key[:1+16])
		err = j.out.add(key, value)
	case keyedRecord:
		if !bytes.Equal(key, j.out.last) { // else another file has the stream, too
			j.names = withName(j.names, j.facts.streams, key)
			err = j.out.add(key, value)
		}
	case termRecord:
		if !j.format1 {
			err = j.extendPostings(key, value)
		}
	default:
		err = j.extendRun(key, value)
	}
	if err != nil {
		return false, err
	}
	more, err = j.in[lowest].next()
	if !more {
		j.in = append(j.in[:lowest], j.in[lowest+1:]...)
	}
	return true, err
}

// extendRun joins short runs of a source. Files hold them in the order of the log, so that each one continues the last.
func (j *Job) extendRun(key, value []byte) error {
	source, first, err := splitNumber(key)
	count, size := binary.Uvarint(value)
	if err != nil || size <= 0 {
		return errRecord
	}
	if !bytes.Equal(source, j.source) || first != j.first+uint64(len(j.run)) || len(j.run)+int(count) > runLength {
		if err := j.endRun(); err != nil {
			return err
		}
		j.source, j.first = append(j.source[:0], source...), first
	}
	j.run, err = decodeLocations(j.run, value[size:], count)
	return err
}

func (j *Job) endRun() error {
	if len(j.run) == 0 {
		return nil
	}
	if j.source[0] == streamRecord && !bytes.Equal(j.source, j.added) {
		j.probe.Add(j.source)
		j.added = append(j.added[:0], j.source...)
	}
	j.key = appendNumber(append(j.key[:0], j.source...), j.first)
	j.value = appendLocations(binary.AppendUvarint(j.value[:0], uint64(len(j.run))), j.run)
	j.run = j.run[:0]
	return j.out.add(j.key, j.value)
}

// finish writes what comes after the records, and gives the file its name once it is durable.
func (j *Job) finish() error {
	if err := j.out.endBlock(); err != nil {
		return err
	}
	le := binary.LittleEndian
	w, fence := &j.out.blocks, j.out.fence
	ends := make([]byte, 0, 4*len(fence.ends))
	for _, n := range fence.ends {
		ends = le.AppendUint32(ends, n)
	}
	words := j.probe.BitSet().Words()
	filter := make([]byte, 0, 8*len(words))
	for _, n := range words {
		filter = le.AppendUint64(filter, n)
	}
	format := uint32(fileFormat)
	if j.format1 {
		format = 1
	}
	footer := le.AppendUint32(le.AppendUint32([]byte(fileMagic), format), uint32(j.probe.K()))
	for _, section := range [][]byte{fence.keys, ends, filter, appendFacts(nil, &j.facts)} {
		footer = le.AppendUint64(le.AppendUint64(footer, uint64(w.next)), uint64(len(section)))
		if err := w.bytes(section); err != nil {
			return err
		}
	}
	seed := w.seed
	w.seed = j.footerSeed()
	if err := errors.Join(w.block(le.AppendUint32(footer, seed)), w.flush()); err != nil {
		return err
	}
	if j.o.MayKeep != nil && !j.o.MayKeep() {
		return fmt.Errorf("%w: the rest is reserved", vfs.ErrNoSpace)
	}
	if err := w.file.Sync(); err != nil {
		return err
	}
	if err := j.o.FS.Rename(j.name+vfs.TempSuffix, j.name); err != nil {
		return err
	}
	if err := j.o.FS.SyncDir(j.o.Dir); err != nil {
		return err
	}
	j.done = &file{
		blockReader: blockReader{file: w.file, name: j.name, seed: seed}, facts: j.facts, fence: fence,
		filter: j.probe, nameFilter: nameFilter{names: j.names}, have: -1, outdated: j.format1, size: w.next * blockSize,
	}
	return nil
}

// IsMerge says whether the job is made from files. Nothing waits for that.
func (j *Job) IsMerge() bool { return j.table == nil }

// Abandon closes the file of a job that is not done, and will not be given back.
func (j *Job) Abandon() { _ = j.close() }

// giveUp takes back a job that is not done.
func (j *Job) giveUp() error {
	// A deletion waits for a table only while some of it may be on the disk. Otherwise a full disk would hold it up.
	if j.gone {
		j.table.onDisk, j.table.debt = false, Debt{}
	}
	return j.discard()
}

// discard removes what the job has written, once.
func (j *Job) discard() error {
	if j.discarded || j.out.blocks.file == nil {
		return nil
	}
	err := errors.Join(j.close(), j.o.FS.Remove(j.name+vfs.TempSuffix))
	j.discarded = true
	return err
}

// isGone makes sure that no attempt to write the file has left anything, even after a power cut.
func (j *Job) isGone() bool {
	for _, name := range []string{j.name, j.name + vfs.TempSuffix} {
		if err := j.o.FS.Remove(name); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return false
		}
	}
	return j.o.FS.SyncDir(j.o.Dir) == nil
}

// close closes the file, whole or not. What is not whole is removed at the next start, or written over.
func (j *Job) close() error {
	if j.remake != nil {
		return j.remake.made.Close()
	}
	if j.out.blocks.file == nil || j.discarded {
		return nil
	}
	return j.out.blocks.file.Close()
}

// fileInput reads the records of a file in order.
type fileInput struct {
	f       *blockReader
	lost    error // that of the file
	from    int64 // the next block
	end     int64
	ahead   []byte // blocks that were read and not taken
	size    int64  // how many blocks are read at once: more each time
	buf     []byte
	records records
}

// readMax is the most blocks that are read at once.
const readMax = 32

func (in *fileInput) next() (bool, error) {
	if in.lost != nil {
		return false, in.lost
	}
	for {
		if ok, err := in.records.next(); ok || err != nil {
			return ok, err
		}
		if len(in.ahead) == 0 {
			in.size = min(max(1, 2*in.size), readMax)
			n := min(in.end-in.from, in.size)
			if n == 0 {
				return false, nil
			}
			if int64(len(in.buf)) < n*blockSize {
				in.buf = make([]byte, n*blockSize)
			}
			in.ahead = in.buf[:n*blockSize]
			if err := in.f.read(in.ahead, in.from); err != nil {
				return false, err
			}
			in.from += n
		}
		in.records.begin(in.ahead)
		in.ahead = in.ahead[blockSize:]
	}
}

func (in *fileInput) record() (key, value []byte) { return in.records.key, in.records.value }
