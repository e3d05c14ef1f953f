package sim

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"sierradb/core/event"
	"sierradb/core/forget"
)

// The model notes in each event which entry has deleted it, and lets a record land only if a client or a rule asks
// for it (rule D11). Of package forget it uses the decoding of single records, and nothing that adds them up.

// deletion is the first record that has erased an event, or trimmed it. The zero deletion is none.
type deletion struct {
	entry uint64
	step  uint64 // when it was first visible
	// undone says that the record was given up with the majority of its bucket. What was swept is gone all the same.
	undone bool
}

func (d deletion) happened() bool { return d.entry > 0 }

// holds says whether the deletion is in the log.
func (d deletion) holds() bool { return d.happened() && !d.undone }

// note takes a record that deletes the event, unless an earlier one has.
func (d *deletion) note(by *Record) {
	if !d.holds() {
		*d = deletion{entry: by.Index, step: by.Step}
	}
}

func (r *Record) isDeleted() bool { return r.erased.happened() || r.trimmed.happened() }

// isDeletedBy says whether one of the entries up to an index has deleted the event.
func (r *Record) isDeletedBy(entry uint64) bool {
	return horizon{entry: entry}.sees(r.erased) || horizon{entry: entry}.sees(r.trimmed)
}

func (r *Record) String() string {
	return fmt.Sprintf("%s@%d=%s of entry %d", streamText(r.Stream), r.Version, r.Name, r.Index)
}

// rule is a record that sets a rule, or ends it.
type rule struct {
	event.Rule
	by *Record
}

// sameScope says whether one of two rules replaces the other.
func sameScope(a, b event.Rule) bool { return a.Prefix == b.Prefix && a.Exact == b.Exact }

// limitsStream says whether a rule is for the streams with an id.
func limitsStream(r event.Rule, id string) bool {
	if r.Exact {
		return id == r.Prefix
	}
	return strings.HasPrefix(id, r.Prefix)
}

// ruleAt returns the rule with the scope of another that a bucket had at a step. It has no limits if there was none.
func (b *bucketLog) ruleAt(scope event.Rule, step uint64) event.Rule {
	for _, r := range slices.Backward(b.rules) {
		if sameScope(r.Rule, scope) && r.by.Step <= step {
			return r.Rule
		}
	}
	return event.Rule{Prefix: scope.Prefix, Exact: scope.Exact}
}

// hadRule says whether a bucket had a rule at some time since a step.
func (b *bucketLog) hadRule(want event.Rule, since uint64) bool {
	return b.ruleAt(want, since) == want ||
		slices.ContainsFunc(b.rules, func(r rule) bool { return r.Rule == want && r.by.Step > since })
}

// rulesNow returns the rules that a bucket has.
func (b *bucketLog) rulesNow() (rules []event.Rule) {
	for i, r := range b.rules {
		if r.Limits() && !slices.ContainsFunc(b.rules[i+1:], func(o rule) bool { return sameScope(o.Rule, r.Rule) }) {
			rules = append(rules, r.Rule)
		}
	}
	return rules
}

// events yields all events of a bucket, in the order of its log.
func (b *bucketLog) events(yield func(*Record) bool) {
	for i := range b.entries {
		for _, r := range b.entries[i].records {
			if !yield(r) {
				return
			}
		}
	}
}

// landRecord applies a new event of a bucket's own partition, if it is a record.
func (m *Model) landRecord(bucket int, by *Record) *Violation {
	if !forget.IsRecord(&by.Event) {
		return nil
	}
	m.checked("D11 asked")
	rec := forget.Decode(&by.Event)
	m.countDeletion(bucket, by, &rec)
	switch rec.Kind {
	case forget.Trim:
		for _, f := range rec.Firsts {
			if v := m.trim(bucket, by, f); v != nil {
				return v
			}
		}
	case forget.Erase:
		return m.erase(bucket, by, rec.Event)
	case forget.Expire:
		return m.expire(bucket, by, rec.Expiry)
	case forget.Keep, forget.KeepStream:
		m.buckets[bucket].rules = append(m.buckets[bucket].rules, rule{rec.Rule, by})
		if !m.isAsked(func(d *Deletion) bool { return d.rule != nil && *d.rule == rec.Rule }) {
			return violated("D11 asked", "entry %d of bucket %d sets the rule %+v, and no client has asked for that",
				by.Index, bucket, rec.Rule)
		}
	case "":
		return violated("D11 asked", "entry %d of bucket %d is a record that can't be decoded", by.Index, bucket)
	}
	return nil
}

// isAsked says whether a request that fits was sent, and not answered that nothing was done.
func (m *Model) isAsked(fits func(*Deletion) bool) bool {
	return slices.ContainsFunc(m.deletions, func(req Attempt) bool {
		facts := req.Facts()
		return facts.Outcome != NotDone && fits(facts.Deletion)
	})
}

// trim lets a stream begin at a version.
func (m *Model) trim(bucket int, by *Record, f forget.First) *Violation {
	var records []*Record
	if m.isOwn(f.Partition) {
		records = m.buckets[bucket].ownStream(f.Stream.ID)
	} else if s := m.streams[f.Stream]; s != nil && s.partition == f.Partition && m.bucketOf(s.partition) == bucket {
		records = s.records
	}
	first, length := uint64(f.Version), uint64(len(records))
	isAsked := first <= length && (first == 0 || records[first-1].trimmed.holds() || m.mayTrim(bucket, f, length))
	if !isAsked && first <= length && m.hasExactAge(bucket, f) {
		// The events are in the order of their ages, and the last one is beyond the lengths of all rules.
		if v := m.checkExpired(bucket, by, records[first-1]); v != nil {
			return v
		}
	} else if !isAsked {
		return violated("D11 asked", "entry %d of bucket %d lets stream %q begin at version %d of %d, and no request and "+
			"none of the rules %+v asks for that", by.Index, bucket, f.Stream.ID, first, length, m.buckets[bucket].rulesNow())
	}
	for _, r := range records[:first] {
		r.trimmed.note(by)
	}
	return nil
}

// mayTrim says whether anybody wants a stream with so many events trimmed that far.
func (m *Model) mayTrim(bucket int, f forget.First, length uint64) bool {
	first := uint64(f.Version)
	if m.isOwn(f.Partition) {
		return strings.HasPrefix(f.Stream.ID, "latest/") && first < length
	}
	return m.isAsked(func(d *Deletion) bool { return d.stream == f.Stream && first <= d.firstOf(length) }) ||
		slices.ContainsFunc(m.buckets[bucket].rulesNow(), func(r event.Rule) bool {
			return r.MaxLength > 0 && limitsStream(r, f.Stream.ID) && length-first >= r.MaxLength
		})
}

// hasExactAge says whether a stream of a client has a rule of age of its own, which is applied by trims.
func (m *Model) hasExactAge(bucket int, f forget.First) bool {
	return !m.isOwn(f.Partition) && slices.ContainsFunc(m.buckets[bucket].rulesNow(), func(r event.Rule) bool {
		return r.Exact && r.MaxAge > 0 && limitsStream(r, f.Stream.ID)
	})
}

// erase takes the content of an event.
func (m *Model) erase(bucket int, by *Record, n forget.Numbered) *Violation {
	if int(n.Partition) < m.partitionCount && m.bucketOf(n.Partition) == bucket {
		if records := m.partitions[n.Partition].records; int(n.Sequence) < len(records) {
			r := records[n.Sequence]
			if m.isAsked(func(d *Deletion) bool { return d.id != nil && *d.id == r.ID }) {
				r.erased.note(by)
				return nil
			}
		}
	}
	return violated("D11 asked", "entry %d of bucket %d erases sequence %d of partition %d, which nobody wants",
		by.Index, bucket, n.Sequence, n.Partition)
}

// expire trims the streams with a prefix up to a place in the log.
func (m *Model) expire(bucket int, by *Record, e forget.Expiry) *Violation {
	b := m.buckets[bucket]
	last := m.entryAt(bucket, e.Through)
	for r := range b.events {
		if r.Index > last || r.Append == nil || r.trimmed.holds() || !strings.HasPrefix(r.Stream, e.Prefix) {
			continue
		}
		if v := m.checkExpired(bucket, by, r); v != nil {
			return v
		}
		r.trimmed.note(by)
	}
	return nil
}

// checkExpired checks that an event which a record deletes for its age is too old for one of its rules.
func (m *Model) checkExpired(bucket int, by, r *Record) *Violation {
	b := m.buckets[bucket]
	age, maxAge := m.latestWall()-b.storedAt(r), int64(math.MaxInt64)
	for _, rule := range b.rulesNow() {
		if rule.MaxAge > 0 && limitsStream(rule, r.Stream) {
			maxAge = min(maxAge, rule.MaxAge)
		}
	}
	if age < maxAge {
		return violated("D11 asked", "entry %d of bucket %d lets %s expire, which is %d ms old at most; the rules are %+v",
			by.Index, bucket, r, age, b.rulesNow())
	}
	return m.trueAge(r, maxAge)
}

// storedAt is when the age of an event begins, in a bucket that has own events.
func (b *bucketLog) storedAt(r *Record) int64 { return cmp.Or(r.commit, b.own[0].commit) }

// undoDeletions is called when the end of a log is given up.
func (m *Model) undoDeletions(bucket int) {
	b := m.buckets[bucket]
	last := uint64(len(b.entries))
	b.rules = slices.DeleteFunc(b.rules, func(r rule) bool { return r.by.Index > last })
	for r := range b.events {
		r.erased.undone = r.erased.undone || r.erased.entry > last
		r.trimmed.undone = r.trimmed.undone || r.trimmed.entry > last
	}
}
