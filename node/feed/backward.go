package feed

import (
	"errors"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// LocateBackward appends to dst the positions of the last events of a partition, from to down to from, that a filter
// may want: at most limit, and perhaps none. sequences has the sequence of each, and then the lowest sequence that was
// searched. If sequences is nil, the index was of no use, and the events have to be read one by one.
func (f *Feed) LocateBackward(
	env *actor.Env, dst []segment.Position, p event.PartitionID, filter *event.Filter, from, to uint64, limit int,
) (_ []segment.Position, sequences []uint64) {
	// The index lacks the events of a corrupt range. A reader has to come upon them, or it would take an older event
	// for the last one.
	if !f.log.IsWhole() {
		return dst, nil
	}
	lookups := lookupsMax - termsOf(filter)/termsEach
	if env.Hooks.Buggify("replica/short-search") {
		lookups = 3
	}
	had := len(dst)
	sequences, lowest, err := f.log.CandidatesBefore(nil, p, filter, from, to+1, limit, &lookups)
	if err == nil {
		slices.Reverse(sequences)
		dst, err = f.locateEach(dst, p, sequences)
		slices.Reverse(sequences)
		slices.Reverse(dst[had:])
	}
	if errors.Is(err, event.ErrCorrupt) {
		f.corrupt(env, err)
	}
	if err != nil || lowest > to { // the events may be readable all the same
		clear(dst[had:])
		return dst[:had], nil
	}
	return dst, append(sequences, lowest)
}
