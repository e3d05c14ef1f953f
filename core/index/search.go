package index

import (
	"bytes"
	"slices"

	"sierradb/core/event"
	"sierradb/core/route"
)

// Candidates appends to dst the sequences of a partition, from one on, whose events a filter may want: at most limit,
// in ascending order. All events below next that the filter wants are among them. The search is complete if next is at
// least the partition's next sequence. Events that are lost in a corrupt range may be missing.
//
// lookups is how many parts of posting lists the search may read, and is decreased by those that it has read. At 0 the
// search ends early, perhaps without a candidate.
func (x *Index) Candidates(
	dst []uint64, p event.PartitionID, f *event.Filter, from uint64, limit int, lookups *int,
) (_ []uint64, next uint64, err error) {
	s := &x.search
	s.begin(x, p, f, from, lookups)
	defer s.finish()
	return s.run(dst, limit)
}

// run appends at most limit candidates to dst. All candidates below next are among them.
func (s *search) run(dst []uint64, limit int) (_ []uint64, next uint64, err error) {
	for limit += len(dst); ; {
		lowest := &s.items[0]
		for i := range s.items {
			if it := &s.items[i]; it.at < lowest.at || it.at == lowest.at && it.agrees() {
				lowest = it
			}
		}
		next = lowest.at
		switch {
		case next >= s.end || len(dst) >= limit:
			return dst, next, nil
		case lowest.agrees():
			dst = append(dst, next)
			for i := range s.items {
				if it := &s.items[i]; it.at == next {
					it.at, it.agreed = next+1, 0
				}
			}
		case *s.lookups <= 0:
			return dst, next, nil
		default:
			if err := s.advance(lowest); err != nil {
				return dst, next, err
			}
		}
	}
}

// search is the state of Candidates. It unites the items of a filter. An item intersects its clauses by letting them
// leapfrog, and a clause unites the posting lists of its terms.
type search struct {
	x       *Index
	p       event.PartitionID
	end     uint64 // the sequence before which the search ends
	lookups *int
	probes  int // of bloom filters and tables, which have not been counted as a lookup yet

	items   []searchItem
	clauses []clause
	cursors []cursor
}

// searchItem is how far the search is for an item of the filter.
type searchItem struct {
	first, count int    // of its clauses
	at           uint64 // it has no candidate below this
	agreed       int    // how many clauses in a row have at
	turn         int    // the clause that is asked next
}

func (it *searchItem) agrees() bool { return it.agreed == it.count }

// clause is a range of search.cursors. A candidate has one of their terms.
type clause struct{ from, to int }

// cursor is a position in a posting list.
type cursor struct {
	kind TermKind
	hash uint64
	part int      // of the index, counted over files and then tables: none before it has further sequences
	run  []uint64 // the sequences that were read last
	next int      // index in run
}

const (
	// probesEach is how many probes take as long as a lookup.
	probesEach = 16
	// cursorsKept is for how many cursors an index keeps memory between two searches.
	cursorsKept = 8
)

func (s *search) begin(x *Index, p event.PartitionID, f *event.Filter, from uint64, lookups *int) {
	s.x = x
	s.p = p
	s.end = uint64(x.NextSequence(p))
	s.lookups = lookups
	s.probes = 0
	s.items = s.items[:0]
	s.clauses = s.clauses[:0]
	s.cursors = s.cursors[:0]
	if f == nil || int(p) >= x.o.Partitions { // the bucket's own events have no terms
		s.items = append(s.items, searchItem{at: from})
		return
	}
	hasCategories := true
	for i := range f.PrefixCount() {
		hasCategories = hasCategories && route.CategoryOf(f.PrefixAt(i)) != ""
	}
	for i := range f.ItemCount() {
		item, first := f.ItemAt(i), len(s.clauses)
		for _, tag := range item.Tags { // tags come first, since they are usually the rarest terms
			s.beginClause()
			s.addTerm(TagTerm, tag)
		}
		// An erased event stays under its former name until its file is purged.
		if n := len(item.Names); n > 0 && n <= event.FilterTermsMax && !slices.Contains(item.Names, event.ErasedName) {
			s.beginClause()
			for _, name := range item.Names {
				s.addTerm(NameTerm, name)
			}
		}
		// Each item needs cursors of its own, and their number has to stay within that of names and tags.
		if hasCategories && f.PrefixCount()*f.ItemCount() <= event.FilterTermsMax {
			s.beginClause()
			for j := range f.PrefixCount() {
				s.addTerm(CategoryTerm, route.CategoryOf(f.PrefixAt(j)))
			}
		}
		s.items = append(s.items, searchItem{first: first, count: len(s.clauses) - first, at: from})
	}
}

func (s *search) beginClause() { s.clauses = append(s.clauses, clause{len(s.cursors), len(s.cursors)}) }

// addTerm adds a term to the last clause.
func (s *search) addTerm(kind TermKind, text string) {
	n := len(s.cursors)
	s.cursors = slices.Grow(s.cursors, 1)[:n+1]
	s.cursors[n] = cursor{kind: kind, hash: TermHash(s.x.o.Salt, kind, text), run: s.cursors[n].run[:0]}
	s.clauses[len(s.clauses)-1].to++
}

func (s *search) finish() {
	s.lookups = nil
	if len(s.cursors) > cursorsKept || len(s.items) > cursorsKept {
		*s = search{}
	}
}

// advance moves an item towards its next candidate. It returns after a lookup, so that all items share the budget.
func (s *search) advance(it *searchItem) error {
	for budget := *s.lookups; !it.agrees() && it.at < s.end && *s.lookups == budget; {
		c, lowest := s.clauses[it.first+it.turn], s.end
		for i := c.from; i < c.to && lowest > it.at; i++ {
			n, err := s.seek(&s.cursors[i], it.at)
			if err != nil {
				return err
			}
			lowest = min(lowest, n)
		}
		it.agreed, it.turn = it.agreed+1, (it.turn+1)%it.count
		if lowest > it.at {
			it.at, it.agreed = lowest, 1
		}
	}
	return nil
}

// seek returns the first sequence of a posting list from one on, or s.end.
func (s *search) seek(c *cursor, from uint64) (_ uint64, err error) {
	for {
		for ; c.next < len(c.run); c.next++ {
			if n := c.run[c.next]; n >= from {
				return n, nil
			}
		}
		if c.part == s.x.Parts() {
			return s.end, nil
		}
		c.next = 0
		if c.run, err = s.read(c, from); err != nil {
			return 0, err
		}
		if len(c.run) == 0 {
			c.part++
		}
	}
}

// read returns the next run of a posting list from the cursor's part of the index. Unless it is empty, its last
// sequence is at least from.
func (s *search) read(c *cursor, from uint64) ([]uint64, error) {
	x, run := s.x, c.run[:0]
	if c.part >= len(x.files) {
		t := x.active
		if i := c.part - len(x.files); i < len(x.sealed) {
			t = x.sealed[i]
		}
		s.probe()
		if l, start := t.termTable.find(c.hash, s.p), t.byPartition[s.p].start; l != nil &&
			start+uint64(t.lists.last(l)) >= from {
			*s.lookups--
			run = t.postingsFrom(run, l, start, from, &x.ordinals)
		}
		return run, nil
	}
	f := x.files[c.part]
	if c.part > 0 {
		from = max(from, x.files[c.part-1].next[s.p])
	}
	switch {
	case from >= f.next[s.p] || f.format == 1 && c.kind == TagTerm: // such a file is older than tags
		return run, nil
	case f.format == 1 || f.doubted: // any of its events may have the term
		for *s.lookups--; from < f.next[s.p] && len(run) < runLength; from++ {
			run = append(run, from)
		}
		return run, nil
	}
	r := &x.finder
	in, record := f.terms, byte(termRecord)
	if c.kind == CategoryTerm && f.hasTermsFile() { // format 2 has categories among the other terms
		in, record = f.records, categoryRecord
	}
	r.want(appendTermKey(r.spare(), record, c.hash, s.p))
	s.probe()
	if !r.mayHave(in) {
		return run, nil
	}
	*s.lookups--
	r.key = appendNumber(append(r.key[:0], r.wanted.Key...), from)
	postings := &x.postings[c.part%len(x.postings)]
	postings.Attempt, postings.Reads = r.Attempt, 0
	found, err := postings.Ceiling(in, r.key)
	postings.Attempt = nil
	r.Reads += postings.Reads
	if err != nil || !found || !bytes.HasPrefix(postings.Key, r.wanted.Key) {
		return run, err
	}
	if run, err = decodePostings(run, postings.Key, postings.Value); err != nil {
		return run, postings.Corruption(err.Error())
	}
	return run, nil
}

func (s *search) probe() {
	s.probes++
	if s.probes == probesEach {
		s.probes = 0
		*s.lookups--
	}
}
