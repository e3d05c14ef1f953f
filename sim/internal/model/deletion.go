package model

import (
	"math"
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/deletion"
	"sierradb/core/event"
)

// Deletion is what ETRIM, EERASE, EKEEP, EDELETED or ECLUSTER asks for.
type Deletion struct {
	Stream event.StreamKey // of ETRIM
	MaxLen bool            // number is how many events stay, and not the first of them
	Number uint64
	Erases bool        // ETRIM has ERASE
	ID     *uuid.UUID  // of EERASE
	Rule   *event.Rule // of an EKEEP that sets one
	Tried  *event.Rule // of an EKEEP with DRYRUN
	Strict bool        // EKEEP has STRICT, or STREAM
	Force  bool        // EKEEP has FORCE
	UpTo   []uint64    // of EDELETED, by bucket: an entry that its position has reached

	Writes       bool // it may append to the log
	Purges       bool // it is EDELETED with BACKUP
	PurgesErased bool // it is EDELETED with ERASED
	SetsTime     bool // it is ECLUSTER ACCEPT-CLOCK or REWIND
}

// FirstOf returns the version at which ETRIM lets a stream with so many events begin.
func (d *Deletion) FirstOf(length uint64) uint64 {
	if d.MaxLen {
		return length - min(length, d.Number)
	}
	return min(length, d.Number)
}

// The model notes in each event which entry has deleted it, and lets a deletion record land only if a client or a
// retention policy asks for it (rule D11). Of package deletion it uses the decoding of single records, and nothing that
// adds them up.

// Deleter is the first record that has erased an event, or trimmed it. The zero value means that there is none.
type Deleter struct {
	Entry uint64
	Step  uint64 // when it was first visible
	// undone says that the record was given up with the majority of its bucket. What was compacted is gone all the same.
	undone bool
}

// Happened says whether some entry has deleted the event.
func (d Deleter) Happened() bool { return d.Entry > 0 }

// Holds says whether the deletion is in the log.
func (d Deleter) Holds() bool { return d.Happened() && !d.undone }

// note takes a record that deletes the event, unless an earlier one has.
func (d *Deleter) note(by *Record) {
	if !d.Holds() {
		*d = Deleter{Entry: by.Index, Step: by.Step}
	}
}

// IsDeleted says whether the event was erased or trimmed.
func (r *Record) IsDeleted() bool { return r.Erased.Happened() || r.Trimmed.Happened() }

// Rule is a record that sets a retention policy, or ends it.
type Rule struct {
	event.Rule
	By *Record
}

// SameScope says whether one of two policies replaces the other.
func SameScope(a, b event.Rule) bool { return a.Prefix == b.Prefix && a.Exact == b.Exact }

// LimitsStream says whether a policy is for the streams with an id.
func LimitsStream(r event.Rule, id string) bool {
	if r.Exact {
		return id == r.Prefix
	}
	return strings.HasPrefix(id, r.Prefix)
}

// ruleAt returns the policy with the scope of another that a bucket had at a step. It has no limits if there was none.
func (b *BucketLog) ruleAt(scope event.Rule, step uint64) event.Rule {
	for _, r := range slices.Backward(b.Rules) {
		if SameScope(r.Rule, scope) && r.By.Step <= step {
			return r.Rule
		}
	}
	return event.Rule{Prefix: scope.Prefix, Exact: scope.Exact}
}

// HadRule says whether a bucket had a policy at some time since a step.
func (b *BucketLog) HadRule(want event.Rule, since uint64) bool {
	return b.ruleAt(want, since) == want ||
		slices.ContainsFunc(b.Rules, func(r Rule) bool { return r.Rule == want && r.By.Step > since })
}

// RulesNow returns the policies that a bucket has.
func (b *BucketLog) RulesNow() (rules []event.Rule) {
	for i, r := range b.Rules {
		if r.Limits() && !slices.ContainsFunc(b.Rules[i+1:], func(o Rule) bool { return SameScope(o.Rule, r.Rule) }) {
			rules = append(rules, r.Rule)
		}
	}
	return rules
}

// Events yields all events of a bucket, in the order of its log.
func (b *BucketLog) Events(yield func(*Record) bool) {
	for i := range b.Entries {
		for _, r := range b.Entries[i].Records {
			if !yield(r) {
				return
			}
		}
	}
}

// landRecord applies a new event of a bucket's own partition, if it is a record.
func (m *Model) landRecord(bucket int, by *Record) *Violation {
	if !deletion.IsRecord(&by.Event) {
		return nil
	}
	m.Checked("D11 asked")
	rec := deletion.Decode(&by.Event)
	m.countDeletion(bucket, by, &rec)
	switch rec.Kind {
	case deletion.Trim:
		for _, f := range rec.Firsts {
			if v := m.trimOrExpire(bucket, by, &rec, f); v != nil {
				return v
			}
		}
	case deletion.TrimErase:
		return m.trimErase(bucket, by, rec.Firsts)
	case deletion.PurgeErased:
		return m.purgeErased(bucket, by, rec.Archival.Erased)
	case deletion.Erase:
		return m.erase(bucket, by, rec.Event)
	case deletion.Expire:
		return m.expire(bucket, by, rec.Expiry)
	case deletion.Keep, deletion.KeepStream:
		m.Buckets[bucket].Rules = append(m.Buckets[bucket].Rules, Rule{rec.Rule, by})
		if !m.isAsked(func(d *Deletion) bool { return d.Rule != nil && *d.Rule == rec.Rule }) {
			return Violated("D11 asked", "entry %d of bucket %d sets the rule %+v, and no client has asked for that",
				by.Index, bucket, rec.Rule)
		}
	case deletion.Purge:
		m.Buckets[bucket].purges = append(m.Buckets[bucket].purges, purge{by.Index, m.EntryAt(bucket, rec.Archival.Purged)})
		if !m.isAsked(func(d *Deletion) bool { return d.Purges }) {
			return Violated("D11 asked", "entry %d of bucket %d purges the archive, and no client has asked for that",
				by.Index, bucket)
		}
	case "":
		return Violated("D11 asked", "entry %d of bucket %d is a record that can't be decoded", by.Index, bucket)
	}
	return nil
}

// isAsked says whether a request that fits was sent, and not answered that nothing was done.
func (m *Model) isAsked(fits func(*Deletion) bool) bool {
	return slices.ContainsFunc(m.Deletions, func(req Attempt) bool {
		facts := req.Facts()
		return facts.Outcome != NotDone && fits(facts.Deletion)
	})
}

// trimOrExpire takes a part of a trim record.
func (m *Model) trimOrExpire(bucket int, by *Record, rec *deletion.Record, f deletion.First) *Violation {
	if rec.OfSnapshots {
		return m.expireSnapshots(bucket, by, rec.Expiry.Prefix, f)
	}
	return m.trim(bucket, by, f)
}

// trim lets a stream begin at a version.
func (m *Model) trim(bucket int, by *Record, f deletion.First) *Violation {
	var records []*Record
	if m.isOwn(f.Partition) {
		records = m.Buckets[bucket].ownStream(f.Stream.ID)
	} else if s := m.Streams[f.Stream]; s != nil && s.Partition == f.Partition && m.BucketOf(s.Partition) == bucket {
		records = s.Records
	}
	first, length := uint64(f.Version), uint64(len(records))
	isAsked := first <= length && (first == 0 || records[first-1].Trimmed.Holds() || m.mayTrim(bucket, f, length))
	if !isAsked && first <= length && m.hasExactAge(bucket, f) {
		// The events are in the order of their ages, and the last one is beyond the lengths of all policies.
		if v := m.checkExpired(bucket, by, records[first-1]); v != nil {
			return v
		}
	} else if !isAsked {
		return Violated("D11 asked", "entry %d of bucket %d lets stream %q begin at version %d of %d, and no request and "+
			"none of the rules %+v asks for that", by.Index, bucket, f.Stream.ID, first, length, m.Buckets[bucket].RulesNow())
	}
	for _, r := range records[:first] {
		r.Trimmed.note(by)
	}
	return nil
}

// mayTrim says whether anybody wants a stream with so many events trimmed that far.
func (m *Model) mayTrim(bucket int, f deletion.First, length uint64) bool {
	first := uint64(f.Version)
	if m.isOwn(f.Partition) {
		return strings.HasPrefix(f.Stream.ID, "latest/") && first < length
	}
	return m.isAsked(func(d *Deletion) bool { return d.Stream == f.Stream && first <= d.FirstOf(length) }) ||
		slices.ContainsFunc(m.Buckets[bucket].RulesNow(), func(r event.Rule) bool {
			return r.MaxLength > 0 && LimitsStream(r, f.Stream.ID) && length-first >= r.MaxLength
		})
}

// hasExactAge says whether a stream of a client has a policy with MAXAGE of its own, which is applied by trims.
func (m *Model) hasExactAge(bucket int, f deletion.First) bool {
	return !m.isOwn(f.Partition) && slices.ContainsFunc(m.Buckets[bucket].RulesNow(), func(r event.Rule) bool {
		return r.Exact && r.MaxAge > 0 && LimitsStream(r, f.Stream.ID)
	})
}

// erase takes the content of an event.
func (m *Model) erase(bucket int, by *Record, n deletion.Numbered) *Violation {
	if int(n.Partition) < m.PartitionCount && m.BucketOf(n.Partition) == bucket {
		if records := m.Partitions[n.Partition].Records; int(n.Sequence) < len(records) {
			r := records[n.Sequence]
			if m.isAsked(func(d *Deletion) bool { return d.ID != nil && *d.ID == r.ID }) {
				r.Erased.note(by)
				return m.checkSnapshotsWentFirst(by, r.StreamKey())
			}
		}
	}
	return Violated("D11 asked", "entry %d of bucket %d erases sequence %d of partition %d, which nobody wants",
		by.Index, bucket, n.Sequence, n.Partition)
}

// expire trims the streams with a prefix up to a place in the log.
func (m *Model) expire(bucket int, by *Record, e deletion.Expiry) *Violation {
	b := m.Buckets[bucket]
	last := m.EntryAt(bucket, e.Through)
	for r := range b.Events {
		if r.Index > last || r.Append == nil || r.Trimmed.Holds() || !strings.HasPrefix(r.Stream, e.Prefix) {
			continue
		}
		if v := m.checkExpired(bucket, by, r); v != nil {
			return v
		}
		r.Trimmed.note(by)
	}
	return nil
}

// checkExpired checks that an event which a record deletes for its age is too old for one of its policies.
func (m *Model) checkExpired(bucket int, by, r *Record) *Violation {
	b := m.Buckets[bucket]
	age, maxAge := m.LatestWall()-b.StoredAt(r), int64(math.MaxInt64)
	for _, rule := range b.RulesNow() {
		if rule.MaxAge > 0 && LimitsStream(rule, r.Stream) {
			maxAge = min(maxAge, rule.MaxAge)
		}
	}
	if age < maxAge && (m.LatestReading()-b.StoredAt(r) < maxAge || !m.Excuse("clock set back since its report")) {
		return Violated("D11 asked", "entry %d of bucket %d lets %s expire, which is %d ms old at most; the rules are %+v",
			by.Index, bucket, r, age, b.RulesNow())
	}
	return m.TrueAge(r, maxAge)
}

// StoredAt is when the age of an event begins, in a bucket that has own events.
func (b *BucketLog) StoredAt(r *Record) int64 {
	if r.Commit != 0 {
		return r.Commit
	}
	return b.Own[0].Commit
}

// HasTime says whether [BucketLog.StoredAt] knows a time for an event yet.
func (b *BucketLog) HasTime(r *Record) bool { return r.Commit != 0 || len(b.Own) > 0 }

// Purged returns the entry up to which deletions have to leave the archive at once, and can't be undone.
func (b *BucketLog) Purged() (entry uint64) {
	for _, p := range b.purges {
		entry = max(entry, p.through)
	}
	return entry
}

// IsPurged says whether an event is a trim or an expiry that a purge record covers.
func (b *BucketLog) IsPurged(r *Record) bool {
	kind := kindOf(r)
	return (kind == deletion.Trim || kind == deletion.Expire) && r.Index <= b.Purged()
}

// purge is a record of EDELETED with BACKUP or ERASED: its entry, and the last one that it covers.
type purge struct{ entry, through uint64 }

// undoDeletions is called when the end of a log is given up.
func (m *Model) undoDeletions(bucket int) {
	b := m.Buckets[bucket]
	last := uint64(len(b.Entries))
	b.Rules = slices.DeleteFunc(b.Rules, func(r Rule) bool { return r.By.Index > last })
	b.purges = slices.DeleteFunc(b.purges, func(p purge) bool { return p.entry > last })
	b.erasurePurges = slices.DeleteFunc(b.erasurePurges, func(p purge) bool { return p.entry > last })
	for r := range b.Events {
		r.TrimErased.undone = r.TrimErased.undone || r.TrimErased.Entry > last
		r.Erased.undone = r.Erased.undone || r.Erased.Entry > last
		r.Trimmed.undone = r.Trimmed.undone || r.Trimmed.Entry > last
	}
}

// KeptRule says whether a bucket has had a policy all the time since a step.
func (b *BucketLog) KeptRule(want event.Rule, since uint64) bool {
	return b.ruleAt(want, since) == want && !slices.ContainsFunc(b.Rules, func(r Rule) bool {
		return SameScope(r.Rule, want) && r.Rule != want && r.By.Step > since
	})
}

// Policy returns the policy that an EKEEP sets, removes or tries, nil for any other request.
func (d *Deletion) Policy() *event.Rule {
	if d.Tried != nil {
		return d.Tried
	}
	return d.Rule
}

// ErasedName is the name of an event without its content, as docs/reference/commands.md has it.
const ErasedName = "$erased"

// Tombstone returns the record as it is shown once it is erased.
func (r *Record) Tombstone() *Record {
	tombstone := *r
	tombstone.Name = ErasedName
	tombstone.Timestamp = 0
	tombstone.Metadata = nil
	tombstone.Payload = nil
	tombstone.Tags = ""
	tombstone.Due = 0
	return &tombstone
}

// CountTrimmed is how many of some records a reader may pass over because they are trimmed.
func CountTrimmed(records []*Record) (n int) {
	for _, r := range records {
		if r.Trimmed.Happened() {
			n++
		}
	}
	return n
}

// Repeated returns the append that an attempt is taken to repeat although its content is another one, or nil: what is
// deleted can't be compared.
func (m *Model) Repeated(ap *Append) *Append {
	for _, first := range m.ByID[ap.Events[0].ID] {
		same := slices.EqualFunc(first.Append.Landed, ap.Events, func(r *Record, ev event.NewEvent) bool {
			return ev.GivenID && r.ID == ev.ID && r.Key == ap.Key && r.Stream == ev.Stream &&
				(r.IsDeleted() || r.hasContentOf(&ev))
		})
		if same && slices.ContainsFunc(first.Append.Landed, (*Record).IsDeleted) {
			return first.Append
		}
	}
	return nil
}

func (r *Record) hasContentOf(ev *event.NewEvent) bool {
	return r.Name == ev.Name && string(r.Payload) == string(ev.Payload) && string(r.Metadata) == string(ev.Metadata) &&
		r.Tags.Equal(ev.Tags) && r.Due == ev.Due && (!ev.GivenTime || r.Timestamp == ev.Timestamp)
}

// SecretTag returns the tag that only this event has, or nil.
func (r *Record) SecretTag() []byte {
	for tag := range r.Tags.All() {
		if len(tag) == SecretTagLength {
			return []byte(tag)
		}
	}
	return nil
}
