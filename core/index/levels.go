package index

import (
	"errors"
	"slices"

	"sierradb/core/event"
)

// Open returns the index that the files among names make up: from the first entry of the log on always the one that
// reaches furthest, and none beyond entry last. Files that can't be used are left out, and flaws says why. What they
// have is to be added again. A file without its terms file is used, and rebuilt later.
func Open(o Options, names []string, last uint64) (x *Index, flaws []error) {
	x = New(o)
	ends := endsOf(names, last)
	for {
		var f *file
		for _, end := range slices.Backward(ends[x.active.first]) {
			var flaw error
			f, flaw = x.open(x.active.first, end)
			if flaw != nil {
				flaws = append(flaws, flaw)
			}
			if f != nil {
				break
			}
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

// open returns a file unless it can't be used at all, and what is wrong with it.
func (x *Index) open(first, last uint64) (*file, error) {
	f, err := openFile(&x.o, first, last)
	if err != nil {
		return nil, err
	}
	if err := f.checkPartitions(x.o.Partitions); err != nil {
		return nil, errors.Join(err, f.close())
	}
	if f.hasTermsFile() {
		return f, f.openTerms(&x.o)
	}
	return f, f.records.Lost()
}

// endsOf returns the last entries of the index files among names, up to one, in ascending order and by first entry.
func endsOf(names []string, last uint64) map[uint64][]uint64 {
	ends := make(map[uint64][]uint64)
	for _, name := range names {
		if first, end, ok := ParseName(name); ok && end <= last && !IsTerms(name) {
			at, _ := slices.BinarySearch(ends[first], end)
			ends[first] = slices.Insert(ends[first], at, end)
		}
	}
	return ends
}

// Chain returns the names of the files that Open would use if all were whole. A terms file comes before its index file.
func Chain(names []string, last uint64) (chain []string) {
	ends := endsOf(names, last)
	for next := uint64(1); len(ends[next]) > 0; {
		furthest := slices.Max(ends[next])
		name := fileName(next, furthest)
		if slices.Contains(names, termsName(name)) {
			chain = append(chain, termsName(name))
		}
		chain, next = append(chain, name), furthest+1
	}
	return chain
}

// StoredBytes returns the size of the files that the index uses.
func (x *Index) StoredBytes() (n int64) {
	for _, f := range x.files {
		n += f.size()
	}
	return n
}

// readNames adds to Options.Names what the files say.
func (x *Index) readNames() (flaws []error) {
	if x.o.Names == nil {
		return nil
	}
	for _, f := range x.files {
		if err := f.readNames(); err != nil && f.records.Lost() == nil {
			f.distrusted = true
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
		return !ok || x.uses(x.o.Dir+"/"+name)
	})
}

func (x *Index) uses(name string) bool {
	return slices.ContainsFunc(x.files, func(f *file) bool { return f.uses(name) })
}

// startsOf returns the first sequence of each partition in the file with an index.
func (x *Index) startsOf(i int) []uint64 {
	starts := make([]uint64, event.WithOwn(x.o.Partitions))
	if i > 0 {
		copy(starts, x.files[i-1].next)
	}
	return starts
}

// IsFull says whether the table in memory has enough events or bytes to be sealed. early says that any will do.
func (x *Index) IsFull(early bool) bool {
	enough := x.o.TableEvents
	if early || x.o.TableBytes > 0 && x.active.bytes()-x.active.emptyBytes() >= x.o.TableBytes {
		enough = min(enough, 1)
	}
	events := x.active.events() + x.active.dueCount()/2 // a due time takes about half as much memory as the rest
	return enough > 0 && !x.whole && max(events, int(x.active.postings/postingsEach)) >= enough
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

// Close closes the files. No job may be running.
func (x *Index) Close() error {
	var errs []error
	for _, j := range x.jobs {
		errs = append(errs, j.close())
	}
	for _, f := range x.files {
		errs = append(errs, x.o.Names.closeFile(f))
	}
	for _, f := range x.retired {
		errs = append(errs, f.Close())
	}
	x.removeNames()
	x.jobs = nil
	x.files = nil
	x.retired = nil
	return errors.Join(errs...)
}

// removeNames takes what the tables in memory have out of Options.Names.
func (x *Index) removeNames() {
	x.o.Names.removeTable(x.active)
	for _, t := range x.sealed {
		x.o.Names.removeTable(t)
	}
}
