package deletion

import "slices"

// A Moment is a past state of a bucket, for a listing that takes several steps. Events are only added, so the end of
// the log says which ones there were. Deletions don't keep their marks, so the moment needs a snapshot of them.
type Moment struct {
	End       Mark
	Deletions *Set // nil: they are not known
}

// IsReadableAt says whether the deletions of a moment can still be read at a later one. A merge closes their tables.
func (m Moment) IsReadableAt(now Moment) bool {
	isClosed := func(t *Table) bool { return !slices.Contains(now.Deletions.Tables(), t) }
	return m.Deletions != nil && !slices.ContainsFunc(m.Deletions.Tables(), isClosed)
}
