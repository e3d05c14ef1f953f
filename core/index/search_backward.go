package index

import (
	"slices"

	"sierradb/core/event"
)

// Posting lists can only be read forward. So a backward search runs the forward search in windows, each below the one
// before. The windows grow until one has too many candidates. The wanted ones are then at the end of that window, and
// the search approaches them by halves. Both take a number of searches that is logarithmic in the distance.

const (
	// windowMin is the least number of sequences in a window, and of candidates that a window may have.
	windowMin = 16
	// windowGrowth is how many times wider a window is than the one before.
	windowGrowth = 4
)

// CandidatesBefore appends to dst the highest sequences of a partition, at least from and below before, whose events a
// filter may want: at most limit, in descending order. All events from lowest up to before that the filter wants are
// among them. lookups is as for [Index.Candidates]: if they don't suffice for the first window, lowest equals before.
func (x *Index) CandidatesBefore(
	dst []uint64, p event.PartitionID, f *event.Filter, from, before uint64, limit int, lookups *int,
) (_ []uint64, lowest uint64, err error) {
	s := &x.search
	defer s.finish()
	most, full := max(limit, windowMin), len(dst)+limit
	width, narrowing := uint64(most), false
	for lowest = before; lowest > from && len(dst) < full && *lookups > 0; {
		width = min(width, lowest-from)
		s.begin(x, p, f, lowest-width, lookups)
		s.end = min(s.end, lowest)
		had := len(dst)
		var next uint64
		dst, next, err = s.run(dst, most)
		if err != nil {
			return dst[:had], lowest, err
		}
		if next < s.end { // the window has too many candidates, or the lookups are used up
			dst = dst[:had]
			narrowing = true
		} else {
			slices.Reverse(dst[had:])
			lowest -= width
		}
		if narrowing {
			width = max(width/2, uint64(most))
		} else {
			width *= windowGrowth
		}
	}
	if len(dst) > full {
		return dst[:full], dst[full] + 1, nil
	}
	return dst, lowest, nil
}
