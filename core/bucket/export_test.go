package bucket

import "slices"

// HideSegments makes a look at the first n segments panic, until show is called. A search of the tallies may look at
// the two with which a range begins.
func (b *Bucket) HideSegments(n int) (show func()) {
	hidden := slices.Clone(b.segs[:n])
	for i := range n {
		if i%(1<<tallyBits) >= 2 {
			b.segs[i] = nil
		}
	}
	return func() { copy(b.segs, hidden) }
}
