package feed

import (
	"cmp"
	"errors"
	"slices"

	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
)

// A subscriber with a filter gets only the candidates that the index names, and is told how many events were skipped
// before each. It still has to apply the filter. The last event of a partition always counts as a candidate, because
// passing over it moves the subscriber's position to the end. If a later event of the same fetch does that, a
// subscriber that takes ends gets an End in place of the last event, and need not read it.

// End says that the filter wants none of the remaining events of a source. The subscriber passes over them when it
// takes a later event, and no sooner: only the checksum in that event's position proves to another replica that the
// numbers before it still belong to the same events.
type End struct {
	Source  int32  // index in the sources of the subscriber
	Before  int32  // index of that later event in the Events of the fetch
	Lookups uint16 // in the index, that it took to find the end
	Skipped uint64 // the remaining events
}

// replaceLastByEnd turns the last event of a fetch, which the filter does not want, into an End. Another event must
// follow.
func (q *Fetch) replaceLastByEnd() {
	at := len(q.Events) - 1
	last := q.Events[at]
	q.Events = q.Events[:at]
	q.Ends = append(q.Ends, End{Source: last.Source, Before: int32(at), Lookups: last.Lookups, Skipped: last.Skipped + 1})
}

const (
	// lookupsMax is how many lookups in the index one answer may take, or all answers after a commit: some
	// milliseconds, during which appends wait.
	lookupsMax = 1024
	// candidatesMin is how many candidates a search looks for at least, since each search looks up all terms again.
	candidatesMin = 16
	// skippedEach is how many events a lookup has to skip to be cheaper than reading these events.
	skippedEach = 4
	// scannedEach is how many events are read without the index for each lookup of a search that has skipped
	// too few events. So such searches add little to the time of a scan.
	scannedEach = 64
	// scannedAfterError is how many events are read without the index after a search has failed.
	scannedAfterError = scannedEach * lookupsMax
	// termsEach is how many terms of a filter are prepared in the time of one lookup.
	termsEach = 8
)

// WithDeleted returns a filter that also lets the index name the deleted events, which have lost their names and
// tags. It is for a subscriber that counts them.
func WithDeleted(f *event.Filter) *event.Filter {
	f = f.Clone()
	if len(f.Tags)+len(f.OtherItems) == 0 {
		if f.Names != nil {
			f.Names = slices.Insert(f.Names, 0, index.DeletedName)
		}
		return f
	}
	f.OtherItems = append(f.OtherItems, event.FilterItem{Names: []string{index.DeletedName}})
	if f.Check() != nil { // a read server would refuse it
		return &event.Filter{Prefix: f.Prefix, OtherPrefixes: f.OtherPrefixes}
	}
	return f
}

// termsOf returns about how many terms a search for a filter has.
func termsOf(f *event.Filter) int {
	n := len(f.OtherPrefixes) * f.ItemCount()
	for i := range f.ItemCount() {
		n += len(f.ItemAt(i).Names) + len(f.ItemAt(i).Tags)
	}
	return n
}

// locateCandidates fills a with the next candidates of a partition, which has the events below end. It returns false if
// the next events have to be read one by one. After a cold read, a has only that error.
func (f *Feed) locateCandidates(sub *Subscriber, a *ahead, end uint64, limit int) bool {
	s := &sub.sources[a.source]
	// In a log with a corrupt range, a subscriber has to come upon each lost event.
	filtersPartition := sub.filter != nil && s.stream == nil
	if !filtersPartition || s.next < s.scanTo || !f.log.IsWhole() {
		return false
	}
	// A search hashes all terms first. A few new events, as after a commit, are cheaper to pass over in the session.
	terms := termsOf(sub.filter)
	hasFewEvents := end-s.next <= uint64(max(1, terms))
	if hasFewEvents || f.lookups <= 0 {
		return false
	}
	f.lookups -= terms / termsEach
	budget := f.lookups
	found, next, err := f.candidates(a.sequences, sub, s, max(limit, candidatesMin))
	if isCold(err) {
		a.lost = err
		return true
	}
	used := uint64(budget - f.lookups)
	skipped := next - s.next - uint64(len(found))
	indexLacksTerms := used == 0 && len(found) > 0
	skippedTooFew := next < end && skipped < skippedEach*used
	switch {
	case indexLacksTerms:
		s.scanTo = event.NoVersion
	case skippedTooFew:
		s.scanTo = next + scannedEach*used
	}
	unwanted := false
	// A search that has ended early goes on behind the event at which it stands.
	if last := min(next, end-1); len(found) == 0 || next >= end && found[len(found)-1] < last {
		found = append(found, last)
		unwanted = next >= end
	}
	if err == nil {
		a.places, err = f.locateEach(a.places, s.partition, found)
	}
	if isCold(err) {
		a.lost = err
		return true
	}
	if err != nil { // the events may be readable all the same
		if errors.Is(err, event.ErrCorrupt) {
			f.indexCorruption = err
		}
		s.scanTo = s.next + scannedAfterError
		return false
	}
	a.sequences = found
	a.lookups = uint16(used)
	a.lastUnwanted = unwanted
	return true
}

// candidates is [Log.Candidates] for the next events of a source, and adds those that may count for WithTrimmed. The
// name [index.DeletedName] would not find them all, because the index has a trimmed event under its former name until
// its file is purged. The prefixes are asked for each time, since a trim and a purge may come between two searches.
func (f *Feed) candidates(dst []uint64, sub *Subscriber, s *subscribedSource, limit int) ([]uint64, uint64, error) {
	budget := f.lookups
	found, next, err := f.log.Candidates(dst, s.partition, sub.filter, s.next, limit, &f.lookups)
	if err != nil || sub.withTrimmed == nil {
		return found, next, err
	}
	prefixes := f.log.ReportedPrefixes(sub.filter, *sub.withTrimmed)
	if prefixes == nil {
		return found, next, nil
	}
	left := budget // of its own, or a first search that has used up all lookups would get nowhere
	found, otherNext, err := f.log.Candidates(found, s.partition, prefixes, s.next, limit, &left)
	f.lookups -= budget - left
	next = min(next, otherNext)
	slices.Sort(found)
	below, _ := slices.BinarySearch(found, next)
	return slices.Compact(found[:below]), next, err
}

// locateEach appends to dst the positions of the events with some sequences, which ascend. After an error, dst is as
// it was.
func (f *Feed) locateEach(dst []segment.Position, p event.PartitionID, sequences []uint64) ([]segment.Position, error) {
	had := len(dst)
	var failed error
	for _, n := range sequences {
		var err error
		dst, err = f.log.PartitionPositions(dst, p, n, n, 1, false)
		failed = cmp.Or(failed, err)
		if err != nil && !isCold(err) { // after a cold block, the others are asked for at the same time
			break
		}
	}
	if failed != nil {
		clear(dst[had:])
		return dst[:had], failed
	}
	return dst, nil
}
