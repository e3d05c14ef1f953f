package backup

import (
	"cmp"
	"fmt"
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/event"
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
	id          string
	first, next event.Version // of the first revived event, and behind the last event
	time        int64         // when the age of the first revived event begins
	appended    bool          // since the deletion
}

// undoResult collects what an undo brings back in one bucket.
type undoResult struct {
	*undoing
	streams []revivedStream
	byKey   map[event.StreamKey]int // index in streams
	tags    map[SharedTag]bool      // of revived events; true once a later event has it
	isMixed bool                    // the wider expiry has deleted an event with the prefix
}

// checkResult reads the revised log. now is the time by which retention policies are judged.
func (u *undoing) checkResult(now int64) error {
	r := &undoResult{undoing: u, byKey: make(map[event.StreamKey]int), tags: make(map[SharedTag]bool)}
	if err := u.review(u.report, r.take); err != nil {
		return err
	}
	if r.isMixed {
		return &MixedError{Reviewed: *u.wider, Prefix: u.wider.Expiry.Prefix}
	}
	for _, s := range r.streams {
		for _, rule := range u.kept.Rules() {
			tooLong := rule.MaxLength > 0 && uint64(s.next-s.first) > rule.MaxLength
			tooOld := rule.MaxAge > 0 && now-s.time > rule.MaxAge
			if rule.AppliesTo(s.id) && (tooLong || tooOld) {
				return &PolicyError{Rule: rule, Stream: s.id}
			}
		}
		if s.appended {
			u.report.Appended = append(u.report.Appended, s.id)
		}
	}
	return nil
}

// take reads the next event of the revised log.
func (r *undoResult) take(ev *event.Event, at event.Place, index uint64, time int64) {
	if !r.isOfClient(ev) {
		return
	}
	if r.wider != nil && deletion.MarkOf(at) <= r.wider.Expiry.Through && strings.HasPrefix(ev.Stream, r.Prefix) {
		r.isMixed = r.isMixed || r.before.Fate(ev, at) != event.Trimmed
	}
	isRevived, isLater := r.revived[ev.Sequence], r.first > 0 && index > r.first
	i, known := r.byKey[event.StreamKey{Key: ev.Key, ID: ev.Stream}]
	if known {
		r.streams[i].next = ev.Version + 1
		r.streams[i].appended = r.streams[i].appended || isLater
	} else if isRevived {
		id := strings.Clone(ev.Stream)
		r.byKey[event.StreamKey{Key: ev.Key, ID: id}] = len(r.streams)
		r.streams = append(r.streams,
			revivedStream{id: id, first: ev.Version, next: ev.Version + 1, time: cmp.Or(time, r.source.first)})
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
