package index

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"

	"sierradb/core/deletion"
	"sierradb/internal/base/job"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// Job writes an index file: from a sealed table, or from files that become one. Or it purges the terms file of one
// file. It needs nothing of the index that it is for, and can be done by another goroutine. Give it back with
// [Index.Done].
type Job struct {
	o    Options
	name string

	table  *memtable
	files  []*file // neighbours, oldest first; nil if table is set
	remake *remake // set if a file is made anew, and then nothing of what follows but later
	later  Debt    // of a purged or remade file: what was deleted since the job began. It belongs to the index

	closing   []*sorted.File // set if the job only closes these files
	isRebuild bool           // NextRebuild has returned it

	facts facts
	purge *purge // nil: all postings stay
	in    []input
	out   builder
	parts []part // that are being written, the terms file first
	done  *file  // of a purge only its terms count
	// passed is the terms file that the last pass of a purge has written.
	passed *sorted.File

	discarded bool // discard has run
	gone      bool // and no attempt to write the file has left anything

	run      run // the record that was taken last, as is decoded
	decoded  []uint64
	inStream bool // the purge has yet to end a stream
}

// part is a sorted file that a job writes.
type part struct {
	name string
	*sorted.Writer
}

// RecordBytes is how many bytes of the log count as one record in [Job.Step].
const RecordBytes = 32

// input is where the records of a job come from.
type input interface {
	// Next goes to the next record, and returns false at the end.
	Next() (bool, error)
	// Record returns the current one, which the next call of Next overwrites.
	Record() (key, value []byte)
}

func (x *Index) newJob(table *memtable, files []*file) *Job {
	o := x.o
	j := &Job{o: o, table: table, files: files}
	if table != nil {
		j.facts = table.facts()
		if own := j.facts.next[o.Partitions:]; len(own) > 0 && own[0] == 0 { // an empty own partition is left out
			j.facts.next = j.facts.next[:o.Partitions]
		}
		j.facts.learned = x.learned
		table.onDisk = true
		if table.stale {
			j.purge = x.newPurge(table.starts(), j.facts.next)
			j.purge.to = j.purge.events() // the table itself is much larger than its bitmap
		}
	} else {
		j.facts = mergeFacts(files)
	}
	j.facts.clean = min(x.cleanThrough(j.debt()), deletion.MarkOf(j.facts.learned))
	j.name = o.Dir + "/" + fileName(j.facts.first, j.facts.Entry)
	return j
}

// newPurgeJob returns the work of purging the terms file of the file with an index. Unless hasRoom is set, the
// file gets no records of streams without events.
func (x *Index) newPurgeJob(i int, hasRoom bool) *Job {
	f := x.files[i]
	j := &Job{o: x.o, name: f.name, files: []*file{f}, facts: f.facts}
	j.purge = x.newPurge(x.startsOf(i), f.next)
	if !hasRoom {
		j.purge.goneRun = math.MaxInt
	}
	j.facts.clean, j.facts.learned = x.cleanThrough(Debt{}), x.learned
	return j
}

// IsPurge says whether the job only writes a terms file.
func (j *Job) IsPurge() bool { return j.table == nil && j.purge != nil }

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

// Step does a part of the work: it takes up to n records. It returns true once the file is durable. After an error the
// job must be given back, and is done again later.
func (j *Job) Step(n int) (done bool, err error) {
	if j.remake != nil {
		return j.remake.step(n)
	}
	if j.name == "" {
		return true, j.close()
	}
	if done, err = j.advance(n); err == nil {
		return done, nil
	}
	if j.table != nil && j.o.Deletions != nil {
		_ = j.discard()     // isGone tries again
		j.gone = j.isGone() // here, since Index.Done must not wait for a sync
	}
	return false, fmt.Errorf("write %s: %w", j.name, err)
}

// Run does all steps of the job.
func (j *Job) Run(p *job.Pace) error {
	return p.Repeat(func(n int64) (bool, error) { return j.Step(1 + int(n/RecordBytes)) })
}

func (j *Job) advance(n int) (done bool, err error) {
	if j.IsMerge() && !j.IsPurge() { // others write, too
		if err := j.checkSpace(); err != nil {
			return false, err
		}
	}
	if len(j.parts) == 0 {
		if err := j.begin(); err != nil {
			return false, err
		}
	}
	for ; n > 0 && len(j.in) > 0; n-- {
		if err := j.takeLowest(); err != nil {
			return false, err
		}
	}
	if len(j.in) > 0 {
		return false, nil
	}
	if err := j.finish(); err != nil {
		return false, err
	}
	if j.IsPurge() && !j.purge.isLastPass() {
		j.passed = j.done.terms
		j.done = nil
		j.parts = nil
		j.purge.nextPass()
	}
	return j.done != nil, nil
}

// inputs returns where the records come from.
func (j *Job) inputs() (list []input) {
	switch {
	case j.table != nil:
		return []input{&tableInput{t: j.table}, &dueInput{t: j.table}}
	case j.IsPurge():
		var r sorted.Reader
		terms := j.files[0].terms
		if j.passed != nil {
			terms = j.passed
		}
		return []input{&fileInput{r.Seek(j.files[0].records, []byte{streamRecord}), terms}}
	}
	for _, f := range j.files {
		list = append(list, &fileInput{f.records.Scan(), f.terms})
	}
	return list
}

func (j *Job) begin() (err error) {
	for _, in := range j.inputs() {
		more, err := in.Next()
		if err != nil {
			return err
		}
		if more {
			j.in = append(j.in, in)
		}
	}
	if j.out.terms, err = j.create(termsName(j.name), j.termsFacts().encode()); err != nil || j.IsPurge() {
		return err
	}
	j.out.records, err = j.create(j.name, appendFacts(nil, &j.facts))
	return err
}

// termsFacts returns those of the terms file. Until its last pass a purge has cleaned only a part of it.
func (j *Job) termsFacts() termsFacts {
	t := termsFacts{crc: j.facts.CRC, clean: j.facts.clean, learned: j.facts.learned}
	if j.purge != nil {
		t.pass = j.purge.to ^ uint64(j.purge.goneRun)<<32
		if !j.purge.isLastPass() {
			t.clean = j.files[0].clean
		}
	}
	return t
}

func (j *Job) create(name string, facts []byte) (*sorted.Writer, error) {
	w, err := sorted.Create(j.o.path(name), sorted.Layout{Sparse: j.o.Small}, facts)
	if w != nil {
		j.parts = append(j.parts, part{name, w})
	}
	return w, err
}

// checkSpace returns an error unless the disk has room for the rest of the merged file, and for as much as all of it
// once more: the log needs it more.
func (j *Job) checkSpace() error {
	var size, written int64
	for _, f := range j.files {
		for _, part := range f.parts() {
			size += part.RecordBytes()
		}
	}
	for _, p := range j.parts {
		written += p.Size()
	}
	free, err := j.o.FS.Free(j.o.Dir)
	if left := max(0, size-written); err == nil && free < uint64(left+size) {
		err = fmt.Errorf("%w: merging needs %d MiB, and %d have to stay free", vfs.ErrNoSpace, left>>20, size>>20)
	}
	return err
}

// lowestOf returns the index of the first input that is at the lowest record, and that record.
func lowestOf(inputs []input) (lowest int, key, value []byte) {
	key, value = inputs[0].Record()
	for i := 1; i < len(inputs); i++ {
		if k, v := inputs[i].Record(); bytes.Compare(k, key) < 0 {
			lowest = i
			key = k
			value = v
		}
	}
	return lowest, key, value
}

// takeLowest takes the lowest record of all inputs.
func (j *Job) takeLowest() error {
	lowest, key, value := lowestOf(j.in)
	err := j.take(key, value)
	if in, ok := j.in[lowest].(*fileInput); ok && errors.Is(err, errRecord) {
		err = in.Corruption(err.Error())
	}
	if err != nil {
		return err
	}
	more, err := j.in[lowest].Next()
	if !more {
		j.in = slices.Delete(j.in, lowest, lowest+1)
	}
	return err
}

func (j *Job) take(key, value []byte) error {
	switch key[0] {
	case categoryRecord, termRecord:
		return j.takePostings(key, value)
	case partitionRecord, streamRecord:
		return j.takeRun(key, value)
	case dueRecord:
		return j.takeDue(key, value)
	}
	return j.out.add(key, value)
}

func (j *Job) takeRun(key, value []byte) error {
	if err := j.run.decode(key, value); err != nil {
		return err
	}
	if j.purge != nil && key[0] == streamRecord {
		if len(j.run.sequences) == 0 {
			return errRecord
		}
		j.inStream = true
		if err := j.purge.takeRun(&j.out, &j.run); err != nil || j.IsPurge() {
			return err
		}
	}
	return j.out.addRun(&j.run)
}

func (j *Job) takePostings(key, value []byte) (err error) {
	if j.decoded, err = decodePostings(j.decoded[:0], key, value); err != nil {
		return err
	}
	term := key[:termKeySize]
	if j.purge == nil || key[0] == categoryRecord {
		return j.out.post(term, j.decoded...)
	}
	if err := j.endStreams(); err != nil {
		return err
	}
	return j.purge.takePostings(&j.out, term, j.decoded)
}

// endStreams tells the purge that no more streams follow.
func (j *Job) endStreams() error {
	if !j.inStream {
		return nil
	}
	j.inStream = false
	return j.purge.endStream(&j.out, true)
}

// finish writes what comes after the records, and gives the files their names once they are durable.
func (j *Job) finish() (err error) {
	if j.purge != nil {
		if err := errors.Join(j.endStreams(), j.purge.postDeleted(&j.out)); err != nil {
			return err
		}
	}
	if err := j.out.end(); err != nil {
		return err
	}
	written := make([]*sorted.File, len(j.parts))
	for i, p := range j.parts {
		if written[i], err = p.Finish(); err != nil {
			return err
		}
	}
	f := newFile(written[len(written)-1])
	f.facts, f.terms = j.facts, written[0]
	if j.o.MayKeep != nil && !j.IsPurge() && !j.o.MayKeep() {
		return fmt.Errorf("%w: the rest is reserved", vfs.ErrNoSpace)
	}
	// The terms file comes first, since a start that finds an index file without it has to read the log again.
	for _, p := range j.parts {
		if err := j.install(p); err != nil {
			return err
		}
	}
	if err := j.closePassed(); err != nil {
		return err
	}
	j.done = f
	return nil
}

func (j *Job) install(p part) error {
	if err := p.Sync(); err != nil {
		return err
	}
	if err := j.o.FS.Rename(p.name+vfs.TempSuffix, p.name); err != nil {
		return err
	}
	return j.o.FS.SyncDir(j.o.Dir)
}

func (j *Job) closePassed() error {
	passed := j.passed
	j.passed = nil
	if passed == nil {
		return nil
	}
	return passed.Close()
}

// IsMerge says whether the job is made from files. Nothing waits for that.
func (j *Job) IsMerge() bool { return j.table == nil }

// giveUp takes back a job that is not done.
func (j *Job) giveUp() error {
	// A deletion waits for a table only while some of it may be on the disk. Otherwise a full disk would hold it up.
	if j.gone {
		j.table.onDisk, j.table.debt = false, Debt{}
	}
	return j.discard()
}

// discard removes what the job has written under temporary names, once.
func (j *Job) discard() error {
	if j.discarded {
		return nil
	}
	err := j.close()
	for _, p := range j.parts {
		err = errors.Join(err, removeIfThere(j.o.FS, p.name+vfs.TempSuffix))
	}
	j.discarded = true
	return err
}

func removeIfThere(fs vfs.FS, name string) error {
	if err := fs.Remove(name); !errors.Is(err, vfs.ErrNotExist) {
		return err
	}
	return nil
}

// isGone makes sure that no attempt to write the file has left anything, even after a power cut.
func (j *Job) isGone() bool {
	for _, name := range []string{j.name, termsName(j.name)} {
		if removeIfThere(j.o.FS, name) != nil || removeIfThere(j.o.FS, name+vfs.TempSuffix) != nil {
			return false
		}
	}
	return j.o.FS.SyncDir(j.o.Dir) == nil
}

// close closes the files, whole or not. What is not whole is removed at the next start, or written over.
func (j *Job) close() error {
	if j.remake != nil {
		return j.remake.made.Close()
	}
	if j.discarded {
		return nil
	}
	err := j.closePassed()
	for _, p := range j.parts {
		err = errors.Join(err, p.Close())
	}
	for _, f := range j.closing {
		err = errors.Join(err, f.Close())
	}
	j.closing = nil
	return err
}

// fileInput reads the records of a file in order, and then the posting lists and due times of its terms file.
type fileInput struct {
	*sorted.Scanner
	terms *sorted.File // nil once it is being read
}

func (in *fileInput) Next() (bool, error) {
	more, err := in.Scanner.Next()
	if more || err != nil || in.terms == nil {
		return more, err
	}
	var r sorted.Reader
	in.Scanner, in.terms = r.Seek(in.terms, []byte{termRecord}), nil
	return in.Scanner.Next()
}
