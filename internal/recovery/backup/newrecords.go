package backup

import (
	"hash/crc32"
	"slices"
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
)

// The own partition of an old bucket has its deletion records. These name places in the old log, so no new log can take
// them over. A new log gets tombstones for all deleted events, and new records for what tombstones don't say: where
// streams begin, which events are erased, and the retention policies.

// carriedRules returns the retention policies that all old logs have, and the scopes of the other policies. Those were
// set or ended by a command that failed halfway, and must not delete what they may be meant to leave.
func carriedRules(logs []*oldLog) (rules []event.Rule, left []string) {
	for _, o := range logs {
		for _, r := range o.rules() {
			if slices.ContainsFunc(logs, func(other *oldLog) bool { return !slices.Contains(other.rules(), r) }) {
				left = append(left, r.Scope())
			} else if o == logs[0] {
				rules = append(rules, r)
			}
		}
	}
	slices.Sort(left)
	return rules, slices.Compact(left)
}

// firstCommitTime returns the first commit time of a new log, 0 if the old logs have none. Events without a commit time
// count as stored at that time, so it is not earlier than the time that counted for them in their old log.
func firstCommitTime(all, ofNewLog []*oldLog) (commitTime int64) {
	var earliest, latest int64
	for _, o := range all {
		latest = max(latest, o.Stored)
		if o.first > 0 && (earliest == 0 || o.first < earliest) {
			earliest = o.first
		}
	}
	commitTime = earliest
	for _, o := range ofNewLog {
		if o.withoutCommitTime && o.first == 0 {
			return latest
		} else if o.withoutCommitTime {
			commitTime = max(commitTime, o.first)
		}
	}
	return commitTime
}

// commitTimeOf returns the commit time of a transaction of an old log, with its tick. now is as in [PlanOptions].
func (l *newLog) commitTimeOf(f *oldFrame, now int64) segment.CommitTime {
	stored := f.time
	if l.stored > 0 && f.log.first == 0 {
		// The old log has no commit times, so the transaction may be much newer than all commit times of the new log. A
		// read from a time must still find it, but a client's timestamp in the future must not become a commit time.
		stored = min(f.body.Latest(), now)
	}
	s := l.nextCommitTime(stored)
	l.tick = max(l.tick, f.body.Tick) // ticks may descend behind corruption
	s.Tick = l.tick
	if s.Tick > 0 || s.Stored > 0 {
		s.Noise = uint32(l.rand.Uint64())
	}
	return s
}

// nextCommitTime returns the stored time of the next transaction, given its commit time in the old log. If that time is
// still unknown, a hold record keeps it so. A log has no commit times until it needs one, so that imported events go by
// their timestamps.
func (l *newLog) nextCommitTime(stored int64) segment.CommitTime {
	if stored == 0 && l.stored == 0 {
		return segment.CommitTime{}
	}
	if l.stored == 0 && l.firstCommitTime != deletion.Unknown {
		l.stored = max(l.firstCommitTime, 1) // a replica that is filling may have tombstones, and no commit time yet
		l.addRecord(&deletion.Record{Kind: deletion.Upgrade})
	}
	if !l.held && (stored == deletion.Unknown || l.stored == 0) {
		l.held, l.stored = true, max(l.stored, 1)
		l.addRecord(&deletion.Record{Kind: deletion.Hold})
	}
	if stored != deletion.Unknown {
		l.stored = max(l.stored, stored)
	}
	return segment.CommitTime{Stored: l.stored}
}

func (l *newLog) addRecord(r *deletion.Record) {
	var format segment.StoreFormat
	switch r.Kind {
	case deletion.KeepStream:
		format = segment.Format6
	case deletion.TrimErase:
		format = l.format
	}
	l.addOwn(r.Transaction(l.own).Events[0], format)
}

// addOwn adds an event that needs a format to the own partition. It repeats the last tick, since recovery looks for
// that in the last transaction.
func (l *newLog) addOwn(ev event.NewEvent, format segment.StoreFormat) {
	commitTime := l.nextCommitTime(1)
	commitTime.Tick, commitTime.Noise = l.tick, uint32(l.rand.Uint64())
	commitTime.Format = format
	txn := event.Transaction{Key: route.HomeOf(ev.Stream), Partition: l.own, Events: []event.NewEvent{ev}}
	l.add(commitTime, &txn, l.ownEvents, []event.Assigned{{
		ID: event.NewID(l.rand, commitTime.Stored, txn.Key), Version: l.ownVersions[ev.Stream], Timestamp: commitTime.Stored,
	}})
	l.ownEvents++
	l.ownVersions[ev.Stream]++
}

// fates are those of the events of one transaction. They are a [segment.Judge] for it.
type fates struct {
	first event.Sequence
	of    []event.Fate
}

func (f *fates) Any() bool { return len(f.of) > 0 && slices.Max(f.of) != event.Kept }

func (f *fates) Fate(ev *event.Event, _ event.Place) (event.Fate, error) {
	return f.of[ev.Sequence-f.first], nil
}

// compactLast makes tombstones of the deleted events of the transaction that was added last.
func (l *newLog) compactLast(f *fates) error {
	e := &l.waiting[len(l.waiting)-1]
	l.isNew = true
	// The frame never had the events' content, so any checksum will do as its former one, but 0, which is none.
	frame := segment.Frame{Entry: *e, CRC: max(1, crc32.ChecksumIEEE(e.Data))}
	compacted, _, err := segment.Compact(&frame, event.Place{}, f, nil)
	copy(e.Data, compacted.Data)
	return err
}

// noteDeleted notes which records an event needs that the deletions of its old log have taken. An erasure must stay
// one, since readers are told of trimmed events unless these are erased, too.
func (l *newLog) noteDeleted(ev *event.Event, old *deletion.State) {
	if old.HasTrimErased(ev) {
		l.trimErasures.beginBehind(ev)
		return
	}
	if ev.Fate == event.Trimmed {
		l.trims.beginBehind(ev)
	}
	if ev.Fate == event.Erased || old.HasErased(ev) {
		l.erased = append(l.erased, deletion.Numbered{Partition: ev.Partition, Sequence: ev.Sequence})
	}
}

// streamFirsts says where some streams begin.
type streamFirsts struct {
	list    []deletion.First
	indexOf map[event.StreamKey]int
}

// beginBehind notes that the stream of an event begins behind it.
func (f *streamFirsts) beginBehind(ev *event.Event) {
	if f.indexOf == nil {
		f.indexOf = make(map[event.StreamKey]int)
	}
	key := event.StreamKey{Key: ev.Key, ID: ev.Stream}
	i, known := f.indexOf[key]
	if !known {
		i, key.ID = len(f.list), strings.Clone(key.ID)
		f.indexOf[key], f.list = i, append(f.list, deletion.First{Partition: ev.Partition, Stream: key})
	}
	f.list[i].Version = ev.Version + 1
}

// deletionRecords yields the records for all deleted events of the log.
func (l *newLog) deletionRecords(yield func(*deletion.Record) bool) {
	for firsts := range slices.Chunk(l.trims.list, firstsPerRecord(l.segmentSize)) {
		if !yield(&deletion.Record{Kind: deletion.Trim, Firsts: firsts}) {
			return
		}
	}
	for firsts := range slices.Chunk(l.trimErasures.list, 1) { // an undo refuses a record with streams of several prefixes
		if !yield(&deletion.Record{Kind: deletion.TrimErase, Firsts: firsts}) {
			return
		}
	}
	for _, n := range l.erased {
		if !yield(&deletion.Record{Kind: deletion.Erase, Event: n}) {
			return
		}
	}
}

// firstsPerRecord returns how many streams a new trim record names at most.
func firstsPerRecord(segmentSize int64) int {
	const recordMax = 64 << 10
	return int(min(recordMax, segmentSize/2)) / (deletion.FirstMax + event.StreamMax)
}

// addRecords ends a log with its deletions, and with the retention policies.
func (l *newLog) addRecords(rules []event.Rule) error {
	if l.isNew {
		l.nextCommitTime(1) // so that the transactions to come get commit times
	}
	for r := range l.deletionRecords {
		l.addRecord(r)
		if l.isDue() {
			if err := l.write(); err != nil {
				return err
			}
		}
	}
	for _, r := range rules {
		l.addRecord(deletion.RuleRecord(r))
	}
	return nil
}
