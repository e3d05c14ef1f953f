package replica

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/feed"
)

// Lookup asks where committed events are. The replica answers with positions, and
// the asker reads the events itself, since applied frames never change (rule S20).
// The block goes to the replica and comes back. A scan sends it again for each further piece, with the last answer
// still in it; any other question begins with a block that holds no answer.
type Lookup struct {
	Owner any // the asker's own, untouched
	event.Selection
	AllPartitions     bool // GetEvent: search all partitions of the bucket from Partition on
	feed.Subscription      // Subscribe; its First also answers scans and LastVersion

	Err        error
	Found      bool               // the event, or at least one event of the stream or partition
	Last       uint64             // if Found: the last version of the stream, or sequence of the partition
	Subscriber *feed.Subscriber   // Subscribe
	Positions  []segment.Position // in the order asked for; reused when the block is
	Streams    []event.StreamEnd  // ListStreams; reused like Positions

	// Rules answer AskDeletions, and never change. Its Found says that the log has records, Last where the last hurry is,
	// and First up to where deletions count for Behind.
	Rules   []event.Rule
	Format6 bool // AskDeletions: the store has that format
	// EndLost is why events may follow the last one of a stream or partition that can't be
	// found, nil if Last is the last. Err says so where the answer itself depends on it.
	EndLost error
	By      *Replica // that has answered; nil: one of another node
}

// ReadIndex is the kind of a Lookup that asks for nothing. Its answer says that the replica has applied all that was
// committed when it was sent, and comes behind the answers to the fetches that those entries have woken.
const ReadIndex event.QueryKind = math.MaxUint8

// readBatch is a group of requests that share a read index.
type readBatch struct {
	attempt  uint64 // the first one to get it; the answer to any later one does as well
	asked    int64  // the tick of the node's clock at that attempt
	requests []request
	known    bool   // Raft has answered
	index    uint64 // if known: what must be applied
}

// stepLookup lets a lookup wait for a read index. A scan needs only one: all that it shows was applied here when its
// first piece was answered, unless another node answered that.
func (r *Replica) stepLookup(env *actor.Env, from actor.ID, l *Lookup, waited actor.Instant) {
	q := request{from: from, lookup: l, deadline: env.Now + r.o.Timeout - waited}
	if r.halted == "" && r.continuesScan(l) {
		r.answerLookup(env, q)
		return
	}
	r.pendingReads = append(r.pendingReads, q)
}

// continuesScan says whether the block asks for no events but those that its last answer knew of, and they are here.
func (r *Replica) continuesScan(l *Lookup) bool {
	isScan := l.Kind == event.ScanStream || l.Kind == event.ScanPartition
	if !isScan || !l.Found || l.To > l.Last {
		return false
	}
	return l.By == r
}

func (r *Replica) canRequestReadIndex() bool { return len(r.pendingReads) > 0 && r.canReadIndex() }

// canReadIndex says whether somebody may know a read index.
func (r *Replica) canReadIndex() bool {
	g := &r.group
	leadsAlone := r.isLeader && g.onlyVoter()
	wasNotAlone := g.hadOthers || len(g.newcomers) > 0 || len(g.left) > 0
	if leadsAlone && wasNotAlone && !r.canAppend() {
		return false // Raft would answer at once, and may not know yet all that is committed
	}
	return r.isLeader || r.followsLeader()
}

// requestReadIndex asks Raft for one read index for all that wait.
func (r *Replica) requestReadIndex(env *actor.Env) {
	if !r.canRequestReadIndex() {
		return
	}
	batch := readBatch{attempt: r.readID + 1, asked: env.NextTick(), requests: r.pendingReads}
	r.readBatches = append(r.readBatches, batch)
	r.pendingReads = r.spareReads
	r.spareReads = nil
	r.attemptReadIndex()
}

// attemptReadIndex asks Raft for a read index. Each attempt has a number of its own: an answer proves nothing to those
// who asked after it.
func (r *Replica) attemptReadIndex() {
	r.readID++
	r.readAskedAt = r.ticks
	context := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, r.readNonce), r.readID)
	r.raft.ReadIndex(context)
}

// repeatTicks is after how many ticks a read index is asked for again.
const repeatTicks = 3

// repeatReadIndex makes another attempt if no read index comes: a message of the last one may be lost. Or it is late,
// and then its answer counts as before.
func (r *Replica) repeatReadIndex() {
	if r.group.alone() {
		return
	}
	// A batch goes when all of its readers have given up.
	r.readBatches = slices.DeleteFunc(r.readBatches, func(b readBatch) bool { return !b.known && len(b.requests) == 0 })
	if r.ticks-r.readAskedAt >= repeatTicks && r.oldestAttempt() > 0 && r.canReadIndex() {
		r.attemptReadIndex()
	}
}

// oldestAttempt returns the first attempt that somebody still waits for, 0 if there is none.
func (r *Replica) oldestAttempt() uint64 {
	for i := range r.readBatches {
		if b := &r.readBatches[i]; !b.known {
			return b.attempt
		}
	}
	return 0
}

// handleReadState takes a read index for all that began to wait before its attempt.
func (r *Replica) handleReadState(st raft.ReadState) {
	if len(st.RequestCtx) != 16 || binary.BigEndian.Uint64(st.RequestCtx) != r.readNonce {
		return
	}
	attempt := binary.BigEndian.Uint64(st.RequestCtx[8:])
	for i := range r.readBatches {
		if b := &r.readBatches[i]; !b.known && b.attempt <= attempt {
			b.known, b.index = true, st.Index
		}
	}
}

// requeueReads lets requests begin again whose read index will not come any more:
// lookups ask for another, refusals are evaluated afresh.
func (r *Replica) requeueReads() {
	kept := r.readBatches[:0]
	for _, b := range r.readBatches {
		if b.known {
			kept = append(kept, b)
			continue
		}
		for _, q := range b.requests {
			if q.lookup != nil {
				r.pendingReads = append(r.pendingReads, q)
			} else {
				r.queue = append(r.queue, q)
			}
		}
	}
	clear(r.readBatches[len(kept):])
	r.readBatches = kept
}

// serveReads answers the batches whose index is applied. An answer that does not come holds up
// no other batch.
//
// A replica that has halted answers all: in a group of one nobody knows better. One whose disk is full does not wait
// for what it can't store.
func (r *Replica) serveReads(env *actor.Env) {
	kept := r.readBatches[:0]
	for _, b := range r.readBatches {
		switch waits := r.halted == "" && (!b.known || b.index > r.log.Applied()); {
		case waits && b.known && r.disk.lacksSpaceFor(b.index):
			env.Hooks.Sometimes("replica: reads sent elsewhere")
			r.refuseReads(env, b.requests, r.elsewhereError())
		case waits:
			kept = append(kept, b)
			continue
		default:
			if r.halted == "" {
				r.current = max(r.current, b.asked)
			}
			r.serveBatch(env, b.requests)
		}
		clear(b.requests)
		r.spareReads = b.requests[:0]
	}
	clear(r.readBatches[len(kept):])
	r.readBatches = kept
	if r.halted != "" {
		r.serveBatch(env, r.pendingReads)
		clear(r.pendingReads)
		r.pendingReads = r.pendingReads[:0]
	}
}

// publishCurrent tells sessions up to when the feed is current. Nothing is committed without a replica that is alone.
func (r *Replica) publishCurrent() {
	if r.group.alone() {
		r.feed.SetCurrent(math.MaxInt64)
	} else {
		r.feed.SetCurrent(r.current)
	}
}

// sortAtOnce is how many streams are sorted in one turn.
const sortAtOnce = 4096

// serveListings answers those who ask for lists of streams, once these are sorted. The first time this can take
// some turns.
func (r *Replica) serveListings(env *actor.Env) {
	if len(r.listings) == 0 {
		return
	}
	n := sortAtOnce
	if env.Hooks.Buggify("replica/sort-few-streams") {
		n = 1
	}
	if !r.log.SortStreams(n) {
		env.Hooks.Sometimes("replica: streams sorted in steps")
		r.scheduleResume(env)
		return
	}
	for _, q := range r.listings {
		r.answerLookup(env, q)
	}
	clear(r.listings)
	r.listings = r.listings[:0]
}

func (r *Replica) serveBatch(env *actor.Env, requests []request) {
	if r.halted != "" && !r.group.alone() {
		r.refuseReads(env, requests, r.haltedError())
		return
	}
	for _, q := range requests {
		if q.append != nil {
			r.replyAppend(env, q, q.append.Err)
			continue
		}
		r.unservedReads.Served()
		if q.lookup.Kind == event.ListStreams || q.lookup.Kind == CountExcess {
			r.listings = append(r.listings, q)
			continue
		}
		r.answerLookup(env, q)
	}
}

// refuseReads answers requests of a replica that can't go on while others do: what it has may
// be old.
func (r *Replica) refuseReads(env *actor.Env, requests []request, why error) {
	for _, q := range requests {
		r.refuse(env, q, why)
	}
}

func (r *Replica) answerLookup(env *actor.Env, q request) {
	r.lookUp(env, q.from, q.lookup)
	if err := cmp.Or(q.lookup.Err, q.lookup.EndLost); errors.Is(err, event.ErrCorrupt) {
		r.corruptionFound(env, err)
	}
	env.Tell(q.from, actor.Event{Kind: LookupReply, Body: q.lookup})
}

// lookUp answers from the applied state.
func (r *Replica) lookUp(env *actor.Env, from actor.ID, l *Lookup) {
	l.Err = nil
	l.Found = false
	l.Last = 0
	l.EndLost = nil
	l.By = r
	clear(l.Positions)
	l.Positions, l.First = l.Positions[:0], 0
	switch l.Kind {
	case ReadIndex:
		return
	case event.Subscribe:
		r.subscribe(env, from, l)
		return
	case event.ListStreams:
		l.Streams, l.Err = r.log.Streams(l.Streams[:0], l.Prefix, l.Stream, l.Limit)
		for i, s := range l.Streams {
			first, err := r.log.FirstVersion(s.Partition, s.Stream, s.Last+1)
			l.Err = cmp.Or(l.Err, err)
			if first > s.Last {
				l.Streams[i].Last = event.NoVersion // left out here, it would take any time to fill the list
			}
		}
		return
	case CountExcess:
		l.Err = r.countExcess(l)
		return
	case event.AskDeletions:
		l.Format6 = r.log.Format() >= segment.Format6
		_, left := r.log.Compacted() // corruption may hide all of its records
		l.Rules = r.log.Rules()
		l.Found = r.log.Stored() > 0 || left != ""
		l.Last = uint64(r.log.Hurried())
		if l.Behind != nil {
			l.First = uint64(r.log.EndOfRound(deletion.MarkOf(*l.Behind)))
			l.Err = r.log.CheckPlace(*l.Behind)
		}
		return
	case event.GetEvent:
		pos, ok, err := r.log.Find(l.ID, l.Partition, l.AllPartitions)
		l.Found, l.Err = ok, err
		if ok {
			l.Positions = append(l.Positions, pos)
		}
		return
	}
	if int(l.Partition) >= event.WithOwn(r.o.Partitions) {
		l.Err = fmt.Errorf("%w: partition %d is out of range 0..%d", event.ErrInvalid, l.Partition, r.o.Partitions-1)
		return
	}
	switch l.Kind {
	case event.LastVersion, event.ScanStream:
		l.end(r.feed.NextNumber(event.Source{Partition: l.Partition, Stream: &l.Stream}))
		if l.Found {
			first, err := r.log.FirstVersion(l.Partition, l.Stream, event.Version(l.Last+1))
			l.First, l.Err = uint64(first), err
			if err != nil {
				return
			}
		}
		if l.Home && !l.Found && l.EndLost == nil {
			l.Err = r.checkNoOtherKey(l.Stream.ID)
			if l.Err != nil {
				return
			}
		}
	case event.LastSequence, event.ScanPartition, event.RecallEvents:
		l.end(r.feed.NextNumber(event.Source{Partition: l.Partition}))
		if l.Kind == event.ScanPartition {
			first, _ := r.log.FirstSequence(l.Partition) // one that is too low costs a scan only time
			l.First = uint64(first)
		}
	default:
		l.Err = fmt.Errorf("%w: unknown kind of query %d", event.ErrInvalid, l.Kind)
		return
	}
	if l.Kind == event.LastVersion || l.Kind == event.LastSequence {
		l.Err = l.EndLost
		return
	}
	begin, to := max(l.From, l.First), min(l.To, l.Last)
	if l.Limit <= 0 || !l.Found || begin > to {
		return
	}
	var lost error
	switch l.Kind {
	case event.ScanStream:
		l.Positions, lost = r.log.StreamPositions(l.Positions, l.Partition, l.Stream, begin, to, l.Limit, l.Reverse)
	case event.ScanPartition, event.RecallEvents:
		l.Positions, lost = r.log.PartitionPositions(l.Positions, l.Partition, begin, to, l.Limit, l.Reverse)
	}
	if len(l.Positions) == 0 {
		l.Err = lost
	}
}

// end notes where the stream or partition ends: next is what its next event will
// be numbered, lost why there may be more.
func (l *Lookup) end(next uint64, lost error) {
	l.EndLost = lost
	l.Found = next > 0
	if l.Found {
		l.Last = next - 1
	}
}

// Release lets go of what an answer refers to, such as frames that another node has sent. The room for positions stays.
func (l *Lookup) Release() {
	clear(l.Positions)
	l.Positions, l.By = l.Positions[:0], nil
}
