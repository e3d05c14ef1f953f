package index

import (
	"errors"
	"slices"

	"sierradb/core/event"
)

const (
	// fanIn is how many neighbouring files of one level become one of the next.
	fanIn = 8
	// fileEventsMax is the most events of a merged file: so many are indexed anew in minutes if it is corrupt. A table can
	// have some more events than it should, since a transaction is in one.
	fileEventsMax = 1<<26 + 1<<20
	// postingsEach is how many postings count as one event towards that and towards Options.TableEvents, if that is more.
	postingsEach = 4
)

// Open returns the index that the files among names make up: from the first entry of the log on always the one that
// reaches furthest, and none beyond entry last. Files that can't be used are left out, and flaws says why. What they
// have is to be added again.
func Open(o Options, names []string, last uint64) (x *Index, flaws []error) {
	x = New(o)
	for {
		var ends []uint64 // of the files that go on
		for _, name := range names {
			if first, end, ok := ParseName(name); ok && first == x.active.first && end <= last {
				ends = append(ends, end)
			}
		}
		slices.Sort(ends)
		var f *file
		for _, end := range slices.Backward(ends) {
			var err error
			f, err = openFile(o.FS, o.Dir, o.Seed, x.active.first, end)
			if err == nil && len(f.next) != o.Partitions && len(f.next) != event.WithOwn(o.Partitions) {
				err = errors.Join(f.corruption(0, "it has another number of partitions"), f.file.Close())
			}
			if err == nil {
				if f.lost != nil {
					flaws = append(flaws, f.lost)
				}
				break
			}
			f, flaws = nil, append(flaws, err)
		}
		if f == nil {
			return x, append(flaws, x.readNames()...)
		}
		x.files = append(x.files, f)
		x.sealedTo.extend(f.Checkpoint)
		x.active.first = f.Entry + 1
		for p, next := range f.next {
			x.active.byPartition[p].start = next
		}
	}
}

// Chain returns the names of the files that Open would use if all were whole.
func Chain(names []string, last uint64) (chain []string) {
	for next := uint64(1); ; {
		furthest := uint64(0)
		for _, name := range names {
			if first, end, ok := ParseName(name); ok && first == next && end <= last {
				furthest = max(furthest, end)
			}
		}
		if furthest == 0 {
			return chain
		}
		chain, next = append(chain, fileName(next, furthest)), furthest+1
	}
}

// StoredBytes returns the size of the files that the index uses.
func (x *Index) StoredBytes() (n int64) {
	for _, f := range x.files {
		n += f.size
	}
	return n
}

// readNames adds to Options.Names what the files say.
func (x *Index) readNames() (flaws []error) {
	if x.o.Names == nil {
		return nil
	}
	for _, f := range x.files {
		if err := f.readNames(); err != nil && f.lost == nil {
			f.corrupt = true
			flaws = append(flaws, err)
		}
		x.o.Names.addFile(f)
	}
	return flaws
}

// Written returns the last entry that the files have.
func (x *Index) Written() uint64 {
	if len(x.files) == 0 {
		return 0
	}
	return x.files[len(x.files)-1].Entry
}

// Ends returns the last entry of each file, the oldest first: in which segment it is, counted from 0, where, and with
// which checksum.
func (x *Index) Ends() (ends []Checkpoint, segments []int) {
	last := -1
	for _, f := range x.files {
		last += len(f.Segments)
		ends, segments = append(ends, f.Checkpoint), append(segments, last)
	}
	return ends, segments
}

// Events returns how many events of clients the files have.
func (x *Index) Events() (n uint64) {
	for _, f := range x.files {
		n += f.events
	}
	if last := len(x.files) - 1; last >= 0 && len(x.files[last].next) > x.o.Partitions {
		n -= x.files[last].next[x.o.Partitions]
	}
	return n
}

// Unused returns those of names that are index files which this index does not use.
func (x *Index) Unused(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, _, ok := ParseName(name)
		return !ok || slices.ContainsFunc(x.files, func(f *file) bool { return f.name == x.o.Dir+"/"+name })
	})
}

// IsFull says whether the table in memory has enough events or bytes to be sealed. early says that any will do.
func (x *Index) IsFull(early bool) bool {
	enough := x.o.TableEvents
	if early || x.o.TableBytes > 0 && x.active.bytes()-x.active.emptyBytes() >= x.o.TableBytes {
		enough = min(enough, 1)
	}
	return enough > 0 && !x.whole && max(x.active.events(), int(x.active.postings/postingsEach)) >= enough
}

// Waiting returns how many sealed tables are in memory.
func (x *Index) Waiting() int { return len(x.sealed) }

// Sealed returns what the files and the sealed tables cover. Entry is 0 if there are none.
func (x *Index) Sealed() *Checkpoint { return &x.sealedTo }

// Seal ends the table in memory, and begins the next one. c says what all that was added covers; of its segments, terms
// and changes, those are given that Sealed does not have yet.
func (x *Index) Seal(c Checkpoint) {
	t := x.active
	t.end = c
	x.sealedTo.extend(c)
	x.sealed = append(x.sealed, t)
	x.active = newMemtable(x.o.Partitions, x.o.Salt)
	x.active.first = c.Entry + 1
	for p := range t.byPartition {
		x.active.byPartition[p].start = t.byPartition[p].next()
	}
}

// NextFlush returns the work of writing the next sealed table, nil if there is none or one is being written.
func (x *Index) NextFlush() *Job {
	if x.flush != nil || len(x.sealed) == 0 {
		return nil
	}
	x.flush = x.newJob(x.sealed[0], nil)
	return x.flush
}

// NextMerge returns the work of merging files, nil if there is none. That can be done while a table is written.
func (x *Index) NextMerge() *Job {
	if x.merge != nil {
		return nil
	}
	if files := x.mergeable(); files != nil {
		x.merge = x.newJob(nil, files)
	}
	return x.merge
}

func (x *Index) nextJob() *Job {
	if j := x.NextFlush(); j != nil {
		return j
	}
	return x.NextMerge()
}

// mergeable returns neighbouring files that are to become one, nil for none.
func (x *Index) mergeable() []*file {
	first, events := 0, uint64(0)
	for i, f := range x.files {
		// A merged file would lack the terms that one of its inputs lacks.
		if f.corrupt || f.outdated || f.doubted || x.remakeOf(f) != nil {
			first, events = i+1, 0
			continue
		}
		if f.level != x.files[first].level {
			first, events = i, 0
		}
		size := max(f.events, f.postings/postingsEach)
		events += size
		if events > fileEventsMax {
			first, events = i, size
		}
		if i-first+1 == fanIn {
			return slices.Clone(x.files[first : i+1])
		}
	}
	return nil
}

// Done takes a job back. If it is done, its file takes the place of what it was made from.
func (x *Index) Done(j *Job) error {
	if x.flush == j {
		x.flush = nil
	} else if x.merge == j {
		x.merge = nil
	} else if x.rebuild == j {
		x.rebuild = nil
	}
	if j.remake != nil {
		return x.remade(j.remake)
	}
	if j.done == nil {
		return j.giveUp()
	}
	x.o.Names.addFile(j.done)
	j.done.debt = j.debt()
	if j.table != nil {
		x.o.Names.removeTable(j.table)
		x.sealed = slices.Delete(x.sealed, 0, 1)
		x.files = append(x.files, j.done)
		return nil
	}
	at := slices.Index(x.files, j.files[0])
	x.files = slices.Replace(x.files, at, at+len(j.files), j.done)
	var errs []error
	for _, f := range j.files {
		// The new file is durable. If an old one stays, the next start removes it.
		errs = append(errs, x.o.Names.closeFile(f), x.o.FS.Remove(f.name))
	}
	return errors.Join(errs...)
}

// Close closes the files. No job may be running.
func (x *Index) Close() error {
	var errs []error
	for _, j := range []*Job{x.flush, x.merge, x.rebuild} {
		if j != nil {
			errs = append(errs, j.close())
		}
	}
	for _, f := range x.files {
		errs = append(errs, x.o.Names.closeFile(f))
	}
	x.removeNames()
	x.flush, x.merge, x.rebuild, x.files = nil, nil, nil, nil
	return errors.Join(errs...)
}

// removeNames takes what the tables in memory have out of Options.Names.
func (x *Index) removeNames() {
	x.o.Names.removeTable(x.active)
	for _, t := range x.sealed {
		x.o.Names.removeTable(t)
	}
}
