package sim

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/forget"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/sim/damage"
)

// Model is what the checkers compare with: for each bucket the log as the nodes made it
// visible, and from that all partitions, streams and event ids. Nodes state each entry that
// they apply; the model checks it first. There is one log for each bucket, whichever node
// shows it.
//
// Times are counted in steps of the scheduler. They order what happens
// at the same virtual time.
type Model struct {
	partitionCount int
	step           uint64
	ordered        bool // the store was founded in format 5
	orderLost      bool // a tick has gone back, because damage hid the last one
	lostOwn        bool // damage has taken events of a bucket's own partition
	takesAny       bool // the run has a scenario, whose appends the model does not know beforehand
	buckets        []*bucketLog
	partitions     []*partitionLog
	streams        map[event.StreamKey]*streamLog
	namesakes      map[string]bool         // ids of streams that a client gave a key of their own
	byID           map[uuid.UUID][]*Record // in the order of the log
	appends        []*Append               // by number
	deletionLimit  deletionLimit
	deletions      []Attempt              // that delete something, or set a rule
	checked        func(property string)  // counts a check of a property
	excuse         func(name string) bool // see World.excuse
	sizes          sizes

	now           func() actor.Instant // nil in tests without a clock
	lastVisibleAt actor.Instant        // when the last entry became visible

	// clockShowed says whether the wall clock showed this time, in milliseconds, since
	// some instant.
	clockShowed func(millis int64, since actor.Instant) bool
	wasDamaged  func() bool // the disk of some node; nil in tests without disks
	// latestWall is the highest time that any wall clock has shown, in milliseconds.
	latestWall func() int64
	// trueStamp and trueAge judge a new entry, and an event that a rule lets expire, by the true time.
	trueStamp func(*Record) *Violation
	trueAge   func(r *Record, maxAge int64) *Violation
	// admits judges an append that is about to land; nil in tests without clients.
	admits func(*Append) *Violation
	// entryAt returns the last entry up to a place in the files of the node that shows the next entry.
	entryAt func(bucket int, at forget.Mark) uint64
}

// bucketLog is the log of one bucket.
type bucketLog struct {
	entries []logEntry // entry i has index i+1
	nodes   []*nodeLog // what each node shows of it
	leaders []leader   // by term: one that is slow may say later that it led
	own     []*Record  // of its own partition, by sequence
	rules   []rule     // as they were set and ended
	held    bool       // the commit times at its end are open
}

type logEntry struct {
	term    uint64
	led     uint64 // highest term with a leader when it became visible: in that or an earlier one it was committed
	kind    uint8
	data    []byte
	step    uint64 // when it was first visible
	append  *Append
	records []*Record // of a transaction
}

type partitionLog struct {
	bucket     int
	records    []*Record // by sequence
	lostEvents bool      // a corruption cost entries: the history has a gap
	hadHole    bool      // in some life events of it were hidden, or might have been
}

type streamLog struct {
	partition event.PartitionID
	records   []*Record // by version
}

// Record is one event as it stands in the log.
type Record struct {
	event.Event
	Index  uint64        // of its entry
	Step   uint64        // when it was first visible
	At     actor.Instant // time at which it was first visible
	Stored int64         // the stamp of its entry, in milliseconds; 0: it has none
	Append *Append       // nil in a bucket's own partition

	ordering
	subject         *Record // of a reason
	erased, trimmed deletion
	commit          int64  // its commit time: Stored, or what a record has made of that
	correctedAt     uint64 // the step at which one did so last
}

func newModel(nodes, buckets, partitions int) *Model {
	m := &Model{
		partitionCount: partitions, checked: func(string) {}, excuse: func(string) bool { return true },
		streams:   make(map[event.StreamKey]*streamLog),
		namesakes: make(map[string]bool), byID: make(map[uuid.UUID][]*Record),
	}
	for range buckets {
		b := new(bucketLog)
		for range nodes {
			b.nodes = append(b.nodes, &nodeLog{next: 1, loss: new(damage.Loss)})
		}
		m.buckets = append(m.buckets, b)
	}
	for p := range partitions {
		m.partitions = append(m.partitions, &partitionLog{bucket: int(route.BucketOf(event.PartitionID(p), buckets))})
	}
	return m
}

// bucketOf is the bucket of a partition.
func (m *Model) bucketOf(p event.PartitionID) int { return m.partitions[p].bucket }

// register gives an append its number, before it is sent.
func (m *Model) register(ap *Append) *Append {
	ap.N = len(m.appends)
	ap.Partition = route.PartitionOf(ap.Key, m.partitionCount)
	m.appends = append(m.appends, ap)
	m.noteNames(ap)
	return ap
}

// Apply checks an entry that became visible on a node, and adds it if no other node has shown it
// before.
func (m *Model) Apply(node int, f *event.Applied) *Violation {
	b := m.buckets[f.Bucket]
	n := b.nodes[node]
	if m.now != nil {
		m.lastVisibleAt = m.now()
	}
	if n.unwritten > 0 && f.Index >= n.unwritten {
		return violated("D9 failed sync", "bucket %d makes entry %d visible after a sync found no space, "+
			"and has neither cut nor written anything since", f.Bucket, f.Index)
	}
	if n.syncFailed {
		return violated("D9 failed sync", "bucket %d makes entry %d visible after a sync failed in this life",
			f.Bucket, f.Index)
	}
	if f.Index != n.next {
		return violated("D3 gapless", "bucket %d makes entry %d visible, expected entry %d", f.Bucket, f.Index, n.next)
	}
	n.next++
	n.steps = append(n.steps, m.step)
	m.checked("D3 gapless")
	if known := int(f.Index) - 1; known < len(b.entries) {
		m.checked("D3 immutable")
		if f.Index > n.shown() {
			m.checked("D3 same everywhere")
		}
		e := &b.entries[known]
		if e.term == f.Term && e.kind == f.Kind && m.isEntry(e, f.Index, f.Data) {
			n.show(f.Index, m)
			return nil
		}
		if f.Index > n.shown() {
			return violated("D3 same everywhere",
				"bucket %d entry %d has term %d and %s on node %d, and term %d and %s on another one",
				f.Bucket, f.Index, f.Term, m.describe(f.Index, f.Data), node, e.term, m.describe(f.Index, e.data))
		}
		if !n.loss.Possible || f.Index <= n.loss.MustKeep || len(b.nodes) > 1 || !m.excuse("last batches lost") {
			return violated("D3 immutable",
				"bucket %d entry %d was visible with term %d and %s, and comes back with term %d and %s",
				f.Bucket, f.Index, e.term, m.describe(f.Index, e.data), f.Term, m.describe(f.Index, f.Data))
		}
		m.loseFrom(int(f.Bucket), known)
	}
	n.loss.Settle()
	v := m.add(b, f)
	n.show(f.Index, m)
	return v
}

// skip notes that a node begins behind entries which it has shown in an earlier life.
func (m *Model) skip(node int, f *event.Skipped) *Violation {
	b := m.buckets[f.Bucket]
	n := b.nodes[node]
	m.checked("D3 skipped")
	if n.next != 1 || f.Last > uint64(len(b.entries)) {
		return violated("D3 skipped", "bucket %d begins behind entry %d, but %d entries were visible, "+
			"and the node has shown %d in this life", f.Bucket, f.Last, len(b.entries), n.next-1)
	}
	for n.next <= f.Last {
		n.next++
		n.steps = append(n.steps, m.step)
	}
	n.show(f.Last, m)
	return nil
}

// stepOver notes that recovery steps over entries that are damaged. They are still in the log,
// and come back when that is repaired. stored is the log without damage, if the model has not
// seen all of them.
func (m *Model) stepOver(node int, f *event.EntriesLost, stored []damage.Frame) *Violation {
	b := m.buckets[f.Bucket]
	n := b.nodes[node]
	if f.First != n.next {
		return violated("D3 gapless", "bucket %d steps over entry %d, expected entry %d", f.Bucket, f.First, n.next)
	}
	for uint64(len(b.entries)) < f.Last {
		next := uint64(len(b.entries)) + 1
		i := slices.IndexFunc(stored, func(s damage.Frame) bool { return s.Entry.Index == next })
		if i < 0 {
			return violated("D6 holes", "bucket %d steps over entries %d to %d, but nobody wrote entry %d",
				f.Bucket, f.First, f.Last, next)
		}
		e := &stored[i].Entry
		a := &event.Applied{Bucket: f.Bucket, Index: e.Index, Term: e.Term, Kind: uint8(e.Kind), Data: e.Data}
		if v := m.add(b, a); v != nil {
			return v
		}
	}
	for n.next <= f.Last {
		n.next++
		n.steps = append(n.steps, m.step)
	}
	n.show(f.Last, m)
	return nil
}

// add adds a new entry.
func (m *Model) add(b *bucketLog, f *event.Applied) *Violation {
	b.entries = append(b.entries, logEntry{
		term: f.Term, led: b.lastLed(), kind: f.Kind, data: bytes.Clone(f.Data), step: m.step,
	})
	if segment.EntryKind(f.Kind) != segment.Transaction {
		return nil
	}
	return m.land(b, int(f.Bucket), f)
}

// land adds the events of a new entry.
func (m *Model) land(b *bucketLog, bucket int, f *event.Applied) *Violation {
	body, err := segment.DecodeBody(f.Index, b.entries[f.Index-1].data)
	if err != nil {
		return violated("D2 whole", "bucket %d entry %d is visible and can't be decoded: %v", bucket, f.Index, err)
	}
	m.checked("S2 hint")
	if body.Commit >= f.Index {
		return violated("S2 hint", "bucket %d entry %d names commit index %d, which is not below it",
			bucket, f.Index, body.Commit)
	}
	var records []*Record
	var ev event.Event
	for body.Next(&ev) {
		records = append(records, &Record{
			Event: ev.Clone(), Index: f.Index, Step: m.step, At: m.lastVisibleAt, Stored: body.Stored,
			ordering: ordering{rank: body.Tick},
		})
	}
	if len(records) == 0 {
		return violated("D2 whole", "bucket %d entry %d is a transaction without events", bucket, f.Index)
	}
	b.landTime(records)
	b.entries[f.Index-1].records = records
	if v := cmp.Or(m.checkStamp(bucket, records[0]), m.checkTick(b, records[0])); v != nil {
		return v
	}
	if m.isOwn(body.Partition) {
		return m.landOwn(bucket, records)
	}
	ap, v := m.findAppend(records)
	if v != nil {
		return v
	}
	b.entries[f.Index-1].append = ap
	if m.admits != nil {
		if v := m.admits(ap); v != nil {
			return v
		}
	}
	if v := m.addRecords(records, ap); v != nil {
		return v
	}
	ap.Landed, ap.Index, ap.Step = records, f.Index, m.step
	m.checked("D4 refused")
	if ap.allRefused() {
		return violated("D4 refused",
			"%s landed in bucket %d at entry %d though every attempt was answered that it was not done: %s",
			ap, bucket, f.Index, ap.Attempts[len(ap.Attempts)-1].Facts().Reply)
	}
	return nil
}

// addRecords adds records to their partition and streams, and checks that they belong
// there.
func (m *Model) addRecords(records []*Record, ap *Append) *Violation {
	part := m.partitions[ap.Partition]
	for i, r := range records {
		m.checked("routing")
		m.checked("D4 expected version")
		m.checked("D4 once")
		if r.Partition != ap.Partition || r.Key != ap.Key {
			return violated("routing", "%s landed in partition %d with key %s, expected partition %d",
				ap, r.Partition, r.Key, ap.Partition)
		}
		if want := event.Sequence(len(part.records)); r.Sequence != want {
			return violated("D3 gapless", "%s event %d got sequence %d in partition %d, expected %d",
				ap, i, r.Sequence, r.Partition, want)
		}
		s := m.stream(r.Key, r.Stream)
		next := event.Version(len(s.records))
		if r.Version != next {
			return violated("D3 gapless", "%s event %d got version %d in stream %q, expected %d",
				ap, i, r.Version, r.Stream, next)
		}
		if want := ap.Events[i].Expected; !want.Holds(next) {
			return violated("D4 expected version",
				"%s event %d landed in stream %q at version %d, but expected the stream at %s", ap, i, r.Stream, r.Version, want)
		}
		for _, other := range m.byID[r.ID] {
			if other.Partition == r.Partition {
				return violated("D4 once", "event id %s is in partition %d twice: %s and %s", r.ID, r.Partition, other.Append, ap)
			}
		}
		r.Append = ap
		part.records = append(part.records, r)
		s.records = append(s.records, r)
		m.byID[r.ID] = append(m.byID[r.ID], r)
	}
	return nil
}

// stream returns the log of a stream, which may be empty.
func (m *Model) stream(key uuid.UUID, id string) *streamLog {
	name := event.StreamKey{Key: key, ID: id}
	s := m.streams[name]
	if s == nil {
		s = &streamLog{partition: route.PartitionOf(key, m.partitionCount)}
		m.streams[name] = s
	}
	return s
}

// recovered is called when a bucket of a node alone is served again and takes appends. All
// entries that it has are visible then, and reads are served: what is missing at the end is lost.
func (m *Model) recovered(bucket int) *Violation {
	b := m.buckets[bucket]
	n := b.nodes[0]
	have := int(n.next) - 1
	if have >= len(b.entries) {
		return nil
	}
	if !n.loss.Possible || n.next <= n.loss.MustKeep || !m.excuse("last batches lost") {
		return violated("D1 acknowledged", "bucket %d comes back with %d entries, but %d were visible: %s is missing",
			bucket, have, len(b.entries), m.describe(n.next, b.entries[have].data))
	}
	m.loseFrom(bucket, have)
	return nil
}

// loseFrom forgets the entries of a bucket from position at on: a corruption cost them,
// and it was allowed to.
func (m *Model) loseFrom(bucket, at int) {
	b := m.buckets[bucket]
	for _, e := range b.entries[at:] {
		if e.append == nil {
			continue
		}
		e.append.Landed, e.append.LostToDamage = nil, true
		m.partitions[e.append.Partition].lostEvents = true
	}
	own := recordsUpTo(b.own, uint64(at))
	m.lostOwn = m.lostOwn || len(own) < len(b.own)
	b.entries, b.own = b.entries[:at], own
	m.undoDeletions(bucket)
	for _, n := range b.nodes {
		n.seen = n.seen[:min(at, len(n.seen))]
	}
	from := uint64(at) + 1
	for _, p := range m.partitions {
		if p.bucket != bucket {
			continue
		}
		n := len(p.records)
		for n > 0 && p.records[n-1].Index >= from {
			n--
			r := p.records[n]
			s := m.stream(r.Key, r.Stream)
			s.records = s.records[:len(s.records)-1]
			m.byID[r.ID] = removeRecord(m.byID[r.ID], r)
		}
		p.records = p.records[:n]
	}
}

func removeRecord(list []*Record, r *Record) []*Record {
	var out []*Record
	for _, o := range list {
		if o != r {
			out = append(out, o)
		}
	}
	return out
}

// describe shows the data of an entry.
func (m *Model) describe(index uint64, data []byte) string {
	if len(data) == 0 {
		return "no data"
	}
	body, err := segment.DecodeBody(index, data)
	if err != nil {
		return fmt.Sprintf("%d bytes that can't be decoded (%v)", len(data), err)
	}
	s := fmt.Sprintf("transaction %s in partition %d from sequence %d:", body.Transaction, body.Partition, body.First)
	var ev event.Event
	for body.Next(&ev) {
		s += fmt.Sprintf(" %s@%d=%s", streamText(ev.Stream), ev.Version, ev.Name)
	}
	return s
}

// streamText returns a stream id, in quotes if it would break a line.
func streamText(id string) string {
	if q := strconv.Quote(id); len(q) != len(id)+2 {
		return q
	}
	return id
}
