package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/group"
)

// What the events that an undo brings back mean for retention policies, and for the events that were appended since.

// SharedTag is a tag that both a revived and a later event of one name and partition have. A condition may have allowed
// the later event only because the other one was deleted.
type SharedTag struct {
	Partition event.PartitionID
	Name, Tag string
}

// PolicyError says that a retention policy which stays would delete revived events again.
type PolicyError struct {
	Rule   event.Rule
	Stream string // one that would lose events
}

func (e *PolicyError) Error() string {
	return fmt.Sprintf("the retention policy %s would delete events of %q again", e.Rule.Words(), e.Stream)
}

// A revivedStream is a stream that gets events back.
type revivedStream struct {
	deletion.First               // the first revived event
	end, next      event.Version // behind the last revived event, and behind the last event
	appended       bool          // since the deletion

	byAge, byLength event.Rule    // the strictest retention policies that stay; without a limit if there is none
	young           event.Version // behind the last revived event that is too old for byAge
	oldAt           deletion.Mark // of that event
}

// excess returns where the retention policies let the revived events begin, and the policy that decides it.
func (s *revivedStream) excess() (event.Version, event.Rule) {
	if limit := s.byLength.MaxLength; limit > 0 && uint64(s.next-max(s.Version, s.young)) > limit {
		return min(s.next-event.Version(limit), s.end), s.byLength
	}
	return max(s.Version, s.young), s.byAge
}

// undoResult collects what an undo brings back in one bucket.
type undoResult struct {
	*undoing
	now     int64 // the time by which retention policies are judged
	streams []revivedStream
	byKey   map[event.StreamKey]int // index in streams
	tags    map[SharedTag]bool      // of revived events; true once a later event has it
	isMixed bool                    // the wider expiry has deleted an event with the prefix

	aging    []event.Rule                 // the policies for which all frames so far are too old, the longest age first
	lastOld  map[event.Rule]deletion.Mark // for each other policy with an age, the last frame that is too old
	previous deletion.Mark                // of the event that was read last
}

// checkResult reads the revised log. If a retention policy that stays would delete revived events again, it refuses an
// undo with a prefix, which was probably meant to undo that policy. An undo of all streams also takes in the routine
// work of such policies, so it leaves those events deleted, and returns the conflict.
func (u *undoing) checkResult(now int64) (conflict *PolicyError, _ error) {
	before := *u.report
	r, err := u.readResult(now)
	if err != nil {
		return nil, err
	}
	for i := 0; i < len(r.streams) && conflict == nil; i++ {
		if !strings.HasPrefix(r.streams[i].Stream.ID, u.Prefix) {
			continue // snapshots, whose own policy may well trim the older ones again
		}
		if first, rule := r.streams[i].excess(); first > r.streams[i].Version {
			conflict = &PolicyError{Rule: rule, Stream: r.streams[i].Stream.ID}
		}
	}
	if conflict != nil && u.Prefix != "" {
		return nil, conflict
	}
	if conflict != nil {
		revived := u.report.Revived
		*u.report = before
		r.leaveDeleted()
		if r, err = u.readResult(now); err != nil {
			return nil, err
		}
		u.report.LeftDeleted += revived - u.report.Revived
	}
	for _, s := range r.streams {
		u.report.Streams = append(u.report.Streams, s.Stream.ID)
		if s.appended {
			u.report.Appended = append(u.report.Appended, s.Stream.ID)
		}
	}
	return conflict, nil
}

func (u *undoing) readResult(now int64) (*undoResult, error) {
	r := &undoResult{
		undoing: u, now: now, byKey: make(map[event.StreamKey]int), tags: make(map[SharedTag]bool),
		lastOld: make(map[event.Rule]deletion.Mark),
	}
	r.aging = slices.DeleteFunc(slices.Clone(u.kept.Rules()), func(rule event.Rule) bool { return rule.MaxAge == 0 })
	slices.SortStableFunc(r.aging, func(a, b event.Rule) int { return cmp.Compare(b.MaxAge, a.MaxAge) })
	if err := u.review(u.report, r.take); err != nil {
		return nil, err
	}
	for _, rule := range r.aging {
		r.lastOld[rule] = r.previous
	}
	if r.isMixed {
		return nil, &MixedError{Reviewed: *u.wider, Prefix: u.wider.Expiry.Prefix}
	}
	return r, nil
}

// leaveDeleted appends the records that the retention policies would write for the revived events. They delete nothing
// that the source has not deleted. Each is about the streams of one policy, so that a later undo can choose it.
func (r *undoResult) leaveDeleted() {
	leave := func(record *deletion.Record) {
		r.spare(record)
		r.add(record)
	}
	for _, rule := range r.kept.Rules() {
		through := min(r.lastOld[rule], r.source.deletions.Expired(rule.Prefix))
		if !rule.Exact && through > r.kept.Expired(rule.Prefix) {
			leave(&deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Prefix: rule.Prefix, Through: through}})
		}
	}
	firsts := make(map[event.Rule][]deletion.First)
	for _, s := range r.streams {
		first, rule := s.excess()
		if first > s.Version && !slices.Contains(r.report.LeftTo, rule) {
			r.report.LeftTo = append(r.report.LeftTo, rule)
		}
		if first > s.Version && (first > s.young || s.oldAt > r.kept.Expired(s.Stream.ID)) {
			s.Version = first
			firsts[rule] = append(firsts[rule], s.First)
		}
	}
	for _, rule := range r.kept.Rules() {
		for some := range slices.Chunk(firsts[rule], firstsPerRecord(r.source.identity.SegmentSize)) {
			leave(&deletion.Record{Kind: deletion.Trim, Firsts: some})
		}
	}
}

// newStream begins the stream of a revived event.
func (r *undoResult) newStream(ev *event.Event) revivedStream {
	key := event.StreamKey{Key: ev.Key, ID: strings.Clone(ev.Stream)}
	s := revivedStream{First: deletion.First{Partition: ev.Partition, Stream: key, Version: ev.Version}}
	for _, rule := range r.kept.Rules() {
		if !rule.AppliesTo(key.ID) {
			continue
		}
		if rule.MaxAge > 0 && (s.byAge.MaxAge == 0 || rule.MaxAge < s.byAge.MaxAge) {
			s.byAge = rule
		}
		if rule.MaxLength > 0 && (s.byLength.MaxLength == 0 || rule.MaxLength < s.byLength.MaxLength) {
			s.byLength = rule
		}
	}
	return s
}

// take reads the next event of the revised log.
func (r *undoResult) take(ev *event.Event, at event.Place, index uint64, time int64) {
	age := r.now - cmp.Or(time, r.source.first)
	for len(r.aging) > 0 && age <= r.aging[0].MaxAge {
		r.lastOld[r.aging[0]] = r.previous
		r.aging = r.aging[1:]
	}
	r.previous = deletion.MarkOf(at)
	if !r.isOfClient(ev) {
		if ev.Stream == group.CatalogStream {
			r.catalog = nil
			if ev.Fate == event.Kept {
				r.catalog = slices.Clone(ev.Payload)
			}
		}
		return
	}
	if r.wider != nil && deletion.MarkOf(at) <= r.wider.Expiry.Through && strings.HasPrefix(ev.Stream, r.Prefix) {
		r.isMixed = r.isMixed || r.before.Fate(ev, at) != event.Trimmed
	}
	isRevived, isLater := r.revived[ev.Sequence], r.first > 0 && index > r.first
	i, known := r.byKey[event.StreamKey{Key: ev.Key, ID: ev.Stream}]
	if known {
		r.streams[i].appended = r.streams[i].appended || isLater
	} else if isRevived {
		i = len(r.streams)
		r.streams = append(r.streams, r.newStream(ev))
		r.byKey[r.streams[i].Stream] = i
	}
	if known || isRevived {
		s := &r.streams[i]
		s.next = ev.Version + 1
		if isRevived {
			s.end = s.next
		}
		if isRevived && s.byAge.MaxAge > 0 && age > s.byAge.MaxAge {
			s.young, s.oldAt = s.next, deletion.MarkOf(at)
		}
	}
	for tag := range ev.Tags.All() {
		isShared, known := r.tags[SharedTag{ev.Partition, ev.Name, tag}]
		if isNew := isRevived && !known; isNew || isLater && known && !isShared {
			key := SharedTag{ev.Partition, strings.Clone(ev.Name), strings.Clone(tag)}
			r.tags[key] = !isNew
			if !isNew {
				r.report.SharedTags = append(r.report.SharedTags, key)
			}
		}
	}
}
