package index

import (
	"cmp"
	"fmt"
	"slices"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/sorted"
)

// DueSearch asks for the next events in the order of their due times.
type DueSearch struct {
	From   event.DueKey  // the lowest key that is wanted
	Until  int64         // the latest due time that is wanted
	Filter *event.Filter // only the events that it may want are candidates
	Limit  int           // of candidates
}

// DueResult is the answer to a DueSearch. The keys may include those of events that are deleted.
type DueResult struct {
	Keys []event.DueKey // of the candidates, in order
	// Rest is where the next search goes on: Keys has all candidates from From up to this key, which is excluded.
	Rest event.DueKey
	// Next is a time before which no candidate from Rest on is due, or 0 if there is none. It is not above Until if the
	// search has ended early.
	Next int64
}

// Due searches the events with due times, and appends the locations of the candidates to dst. It looks at a bounded
// number of keys, and fails if the index may lack one.
func (x *Index) Due(dst []Location, s DueSearch) (_ []Location, r DueResult, _ error) {
	r.Rest = s.From
	wanted := newDueFilter(x.o.Salt, s.Filter)
	inputs, err := x.dueInputs(s.From)
	for seen := 0; err == nil && len(inputs) > 0; seen++ {
		lowest, key, value := lowestOf(inputs)
		k, terms, location, flaw := decodeDue(key, value)
		isCandidate := wanted.mayWant(terms)
		switch {
		case flaw != nil:
		case seen == x.shape.dueKeys, isCandidate && (k.Time > s.Until || len(r.Keys) == s.Limit):
			r.Next = k.Time
			return dst, r, nil
		case isCandidate:
			r.Keys = append(r.Keys, k)
			dst, _, flaw = decodeLocations(dst, location, 1)
		}
		if flaw != nil { // only a file can have such a record
			return dst, r, inputs[lowest].(*sorted.Scanner).Corruption(flaw.Error())
		}
		if k.Time <= s.Until {
			r.Rest = k.Next()
		}
		var more bool
		if more, err = inputs[lowest].Next(); !more {
			inputs = slices.Delete(inputs, lowest, lowest+1)
		}
	}
	return dst, r, err
}

// dueInputs returns the parts of the index that have keys from one on, each at its first such record.
func (x *Index) dueInputs(from event.DueKey) (inputs []input, err error) {
	if err := x.lostIn(0, true); err != nil {
		return nil, fmt.Errorf("a lost event may have a due time: %w", err)
	}
	add := func(in input) { // after a cold block, the others are asked for at the same time
		more, failure := in.Next()
		err = cmp.Or(err, failure)
		if more {
			inputs = append(inputs, in)
		}
	}
	key := appendDueKey(nil, from)
	for _, f := range x.files {
		switch {
		case !f.hasTermsFile(): // it is older than due times
		case f.doubted && f.hopeless:
			return nil, fmt.Errorf("%w: the due times of %s can't be rebuilt from the log: repair the bucket",
				event.ErrCorrupt, f.name)
		case f.doubted:
			f.distrusted = true // as in NeedTerms
			return nil, fmt.Errorf("%w: the due times of %s are being rebuilt: try again", event.ErrUnavailable, f.name)
		default:
			add(x.finder.Seek(f.terms, key))
		}
	}
	for _, t := range append(slices.Clip(x.sealed), x.active) {
		add(&dueInput{t: t, from: from})
	}
	return inputs, err
}

// dueFilter has the short hashes of what a filter asks for, in ascending order. A nil list stands for any.
type dueFilter struct{ names, categories []uint16 }

func newDueFilter(salt uint64, f *event.Filter) (d dueFilter) {
	if f == nil {
		return d
	}
	for i := range f.ItemCount() {
		if f.ItemAt(i).Names == nil {
			d.names = nil
			break
		}
		for _, name := range f.ItemAt(i).Names {
			d.names = append(d.names, shortHash(salt, NameTerm, name))
		}
	}
	for i := range f.PrefixCount() {
		category := route.CategoryOf(f.PrefixAt(i))
		if category == "" {
			d.categories = nil
			break
		}
		d.categories = append(d.categories, shortHash(salt, CategoryTerm, category))
	}
	slices.Sort(d.names)
	slices.Sort(d.categories)
	return d
}

func (d *dueFilter) mayWant(t dueTerms) bool {
	_, hasName := slices.BinarySearch(d.names, t.name)
	_, hasCategory := slices.BinarySearch(d.categories, t.category)
	return (hasName || d.names == nil) && (hasCategory || d.categories == nil)
}
