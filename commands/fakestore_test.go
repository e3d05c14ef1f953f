package commands

import (
	"cmp"
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/route"
	"sierradb/core/status"
	"sierradb/internal/base/flow"
	"sierradb/internal/base/load"
)

const (
	fakeAnswer actor.Kind = 200 // an answer of the fake store to a query
	fakeCommit actor.Kind = 201 // another session has appended something
)

// fakeStore is a [Store] in memory. Requests wait in pending until a test
// delivers their answers, in whatever order it likes; they take effect then.
type fakeStore struct {
	partitions, buckets int

	streams map[event.StreamKey][]*event.Event
	parts   [][]*event.Event
	pending []actor.Event // answers on their way, oldest first

	fail      error // the next request is answered with it
	failAfter int   // once the sink of a failing query took so many events
	sections  []InfoSection
	cluster   *status.Cluster // nil: this node alone
	rules     []event.ShownRule
	changes   []placement.Change // that were requested
	recovered []status.Recovery  // the answer to each

	follows []*event.Subscription // that may go on
	waits   []*event.Query        // reads that wait for events
	hurried bool
	ended   map[*event.Query]bool // waits that were canceled

	started []string // what was asked, for tests of order
	idled   int      // calls of Idle

	scale        flow.Scale
	queue        *flow.Queue // knows the credits that are owed
	gateway      actor.Env
	holdsCredits bool // the test returns them itself
}

var _ Store = (*fakeStore)(nil)

func newFakeStore() *fakeStore {
	return &fakeStore{
		partitions: 32,
		buckets:    4,
		streams:    make(map[event.StreamKey][]*event.Event),
		parts:      make([][]*event.Event, 32),
		queue:      flow.NewQueue(1, 0, actor.Second),
	}
}

func (f *fakeStore) Scale() flow.Scale { return f.scale }

// takeCredits returns the events by which a gateway returns the credits that it owes. They are valid until the next
// call.
func (f *fakeStore) takeCredits() []actor.Tell {
	f.gateway.Out.Reset()
	f.queue.Flush(&f.gateway)
	return f.gateway.Out.Tells
}

func (f *fakeStore) AppendWith(env *actor.Env, a *event.Append, note flow.Note) {
	f.oweCredits(a, note)
	t := &a.Transaction
	for i := range t.Events {
		n := &t.Events[i]
		if !n.GivenTime {
			n.Timestamp = env.Wall
		}
		if !n.GivenID {
			n.ID = event.NewID(env.Rand, n.Timestamp, t.Key)
		}
	}
	t.ID = t.Events[0].ID
	if len(t.Events) > 1 {
		t.ID = event.NewTransactionID(env.Rand)
	}
	f.started = append(f.started, "append "+t.Events[0].Stream)
	f.pending = append(f.pending, actor.Event{Kind: event.AppendReply, Body: a})
}

func (f *fakeStore) oweCredits(a *event.Append, note flow.Note) {
	f.queue.ReturnCredits(&flow.Request{Note: note, Append: a})
}

func (f *fakeStore) Query(_ *actor.Env, q *event.Query) {
	f.started = append(f.started, "query "+q.Stream.ID)
	f.pending = append(f.pending, actor.Event{Kind: fakeAnswer, Body: q})
}

func (f *fakeStore) Bucket(p event.PartitionID) event.BucketID { return route.BucketOf(p, f.buckets) }

func (f *fakeStore) Info() Info {
	return Info{
		Version: "1.0.0", PeerID: "sdb-0001", Partitions: f.partitions, Buckets: f.buckets, Mode: "standalone",
		Sections: f.sections,
	}
}

func (f *fakeStore) Deliver(_ *actor.Env, ev *actor.Event) (*event.Append, *event.Query) {
	fail := f.fail
	if ev.Kind == fakeCommit {
		for _, fo := range f.follows {
			f.pump(fo)
		}
	}
	switch b := ev.Body.(type) {
	case *event.Append:
		f.fail = nil
		b.Err = fail
		if fail == nil {
			f.commit(b)
		}
		for _, fo := range f.follows {
			f.pump(fo)
		}
		for _, q := range f.waits {
			f.pending = append(f.pending, actor.Event{Kind: fakeAnswer, Body: q})
		}
		f.waits = nil
		return b, nil
	case *event.Query:
		f.fail = nil
		f.answer(b, fail)
		if b.Wait && b.Err == nil && b.Limit > 0 && !b.Found && !f.hurried && !f.ended[b] {
			f.waits = append(f.waits, b)
			return nil, nil
		}
		delete(f.ended, b)
		return nil, b
	}
	return nil, nil
}

// events are those of a source.
func (f *fakeStore) events(src event.Source) []*event.Event {
	if src.Stream != nil {
		return f.streams[*src.Stream]
	}
	return f.parts[src.Partition]
}

func (f *fakeStore) Resume(_ *actor.Env, fo *event.Subscription) {
	if !slices.Contains(f.follows, fo) {
		f.follows = append(f.follows, fo)
	}
	f.pump(fo)
}

func (f *fakeStore) pump(fo *event.Subscription) {
	for i, src := range fo.Sources {
		for list := f.events(src); fo.Next[i] < uint64(len(list)); fo.Next[i]++ {
			if fo.Sink.Room() == 0 || !fo.Sink.Event(i, list[fo.Next[i]], nil) {
				return
			}
		}
	}
}

func (f *fakeStore) Unsubscribe(_ *actor.Env, fo *event.Subscription) {
	f.follows = slices.DeleteFunc(f.follows, func(o *event.Subscription) bool { return o == fo })
}

func (f *fakeStore) Idle() { f.idled++ }

func (f *fakeStore) Meter() *load.Meter { return load.NewLedger(nil).Open(0, "") }

// The store has no usage, no buckets that answer separately, and no memory for subscriptions.

func (f *fakeStore) Usage() []InfoSection                                                { return nil }
func (f *fakeStore) Stopping()                                                           {}
func (f *fakeStore) InputClosed()                                                        {}
func (f *fakeStore) AbandonReads(*actor.Env)                                             {}
func (f *fakeStore) CheckAnswers(func(*event.Query, uint64) bool)                        {}
func (f *fakeStore) CheckSearches(func(*event.Query, int) bool, func(*event.Query) bool) {}
func (f *fakeStore) Charge(*actor.Env, *event.Subscription, int, func())                 {}

func (f *fakeStore) CancelWaits(_ *actor.Env, forGood bool) {
	f.hurried = f.hurried || forGood
	if f.ended == nil {
		f.ended = make(map[*event.Query]bool)
	}
	for _, q := range f.waits {
		f.ended[q] = true
		f.pending = append(f.pending, actor.Event{Kind: fakeAnswer, Body: q})
	}
	f.waits = nil
}

func (f *fakeStore) commit(a *event.Append) {
	t := &a.Transaction
	if c := t.Unless; c != nil {
		for _, ev := range f.parts[t.Partition] {
			if ev.Sequence >= c.From && c.Filter.Wants(ev) {
				a.Err = &event.MatchedError{Sequence: ev.Sequence}
				return
			}
		}
	}
	added := make(map[event.StreamKey]int)
	for i := range t.Events {
		n := &t.Events[i]
		key := event.StreamKey{Key: t.Key, ID: n.Stream}
		next := event.Version(len(f.streams[key]) + added[key])
		if !n.Expected.Holds(next) {
			a.Err = &event.VersionError{Stream: key, Next: next, Expected: n.Expected}
			return
		}
		added[key]++
	}
	a.First = event.Sequence(len(f.parts[t.Partition]))
	a.Place = event.Place{Segment: 1, Offset: 72, Item: uint16(len(t.Events) - 1), CRC: 7}
	for i := range t.Events {
		n := &t.Events[i]
		stored := event.Event{
			ID: n.ID, Key: t.Key, Transaction: t.ID, Partition: t.Partition,
			Sequence: a.First + event.Sequence(i), Timestamp: n.Timestamp,
			Stream: n.Stream, Name: n.Name, Metadata: n.Metadata, Payload: n.Payload, Tags: n.Tags,
		}
		stored = stored.Clone()
		key := event.StreamKey{Key: t.Key, ID: stored.Stream}
		stored.Version = event.Version(len(f.streams[key]))
		f.streams[key] = append(f.streams[key], &stored)
		f.parts[t.Partition] = append(f.parts[t.Partition], &stored)
		a.Assigned = append(a.Assigned, event.Assigned{ID: n.ID, Version: stored.Version, Timestamp: n.Timestamp})
	}
}

func (f *fakeStore) answer(q *event.Query, fail error) {
	if fail != nil {
		q.Err = fail
		if q.Sink != nil {
			for i := range f.failAfter {
				q.Sink.Event(&event.Event{Sequence: event.Sequence(i)})
			}
		}
		return
	}
	switch q.Kind {
	case event.ListClients, event.KillClients:
		request := status.ClientsOf(q)
		request.Clients = slices.DeleteFunc([]status.Client{
			{ID: 3, Address: "10.0.0.5:4711", User: "app", Proto: 3, Subscriptions: make([]status.Progress, 2), Behind: 17},
			{ID: 7, Address: "10.0.0.6:4712", User: "default", Proto: 2},
		}, func(c status.Client) bool {
			return request.Kill != nil && !request.Kill.Matches(&c)
		})
	case event.SurveyCluster, event.AcceptLoss:
		survey := status.SurveyOf(q)
		for b := range f.buckets {
			survey.Buckets = append(survey.Buckets, status.BucketState{Bucket: event.BucketID(b), Served: true})
		}
		survey.Cluster = f.cluster
		if survey.Cluster == nil {
			survey.Cluster = clusterOfOne(survey.Buckets)
		}
	case event.UseGroup:
		answerGroup(q)
	case event.ChangeCluster:
		f.changes, status.ChangeOf(q).Recovered = append(f.changes, *status.ChangeOf(q).Change), f.recovered
	case event.Delete:
		f.deleteEvents(q)
	case event.GetEvent:
		for _, part := range f.parts {
			for _, ev := range part {
				if ev.ID == q.ID {
					q.Found = true
					q.Sink.Event(ev)
					return
				}
			}
		}
	case event.ScanStream:
		scanFake(q, f.streams[q.Stream])
	case event.ScanPartition:
		scanFake(q, f.parts[q.Partition])
	case event.LastVersion:
		q.Found, q.Last = len(f.streams[q.Stream]) > 0, uint64(len(f.streams[q.Stream])-1)
	case event.ListStreams:
		q.From, q.To = 0, event.NoVersion
		scanFake(q, f.listStreams(q))
	case event.Subscribe:
		for i, src := range q.Subscription.Sources {
			if q.Subscription.Next[i] == event.Latest {
				q.Subscription.Next[i] = uint64(len(f.events(src)))
			}
		}
	case event.LastSequence:
		q.Found, q.Last = len(f.parts[q.Partition]) > 0, uint64(len(f.parts[q.Partition])-1)
	}
}

// deleteEvents answers as a store with two nodes does, of which one compacts only in a hurry. It deletes nothing.
func (f *fakeStore) deleteEvents(q *event.Query) {
	d, length := q.Deletion, uint64(len(f.streams[q.Stream]))
	d.Partition, d.Place = q.Partition, event.Place{Segment: 1, Offset: 144, CRC: 9}
	switch d.Kind {
	case event.TrimToLength, event.TrimToVersion:
		d.Trimmed = min(d.Number, length)
		if d.Kind == event.TrimToLength {
			d.Trimmed = length - d.Trimmed
		}
		q.Found, d.Version = length > 0, event.Version(d.Trimmed)
	case event.EraseEvent:
		for _, ev := range slices.Concat(f.parts...) {
			if ev.ID == q.ID {
				q.Found, d.Stream, d.Version, d.Partition = true, ev.Stream, ev.Version, ev.Partition
			}
		}
	case event.SetRule:
		others := slices.DeleteFunc(slices.Clone(f.rules), func(r event.ShownRule) bool {
			return r.CompareScope(d.Rule) == 0
		})
		q.Found, f.rules = d.Rule.Limits() || len(others) < len(f.rules), others
		if d.Rule.Limits() {
			f.rules = append(f.rules, event.ShownRule{Rule: d.Rule, Complete: true})
		}
	case event.ShowRules:
		d.Rules = f.rules
	case event.TryRule:
		d.Rules = f.rules
		d.DryRun = event.DryRun{Matched: 3, Streams: 2, Events: 9, Examples: []string{"a", "b", "c"}, Complete: true}
		if d.Rule.MaxAge > 0 {
			d.MissedBy = []*event.Group{{Name: "expire", Filter: event.Filter{Prefix: "a"}}}
		}
	case event.ProveCompacted:
		d.Nodes = []event.CompactedNode{{Node: 0}, {Node: 1}}
		if !d.Hurry {
			d.Nodes[1].Left = "bucket 2: segments to sweep: 1"
		}
		if d.Purge {
			d.Archive = &event.ArchivedDeletions{Left: "bucket 3: it is being removed"}
		}
	}
}

// listStreams returns the last events of the streams that a query wants, in order.
func (f *fakeStore) listStreams(q *event.Query) (list []*event.Event) {
	order := func(id string, key uuid.UUID) string { return id + "\x00" + key.String() }
	for key, events := range f.streams { //det:ok sorted below
		if strings.HasPrefix(key.ID, q.Prefix) && order(key.ID, key.Key) > order(q.Stream.ID, q.Stream.Key) {
			list = append(list, events[len(events)-1])
		}
	}
	slices.SortFunc(list, func(a, b *event.Event) int {
		return strings.Compare(order(a.Stream, a.Key), order(b.Stream, b.Key))
	})
	return list
}

func scanFake(q *event.Query, list []*event.Event) {
	q.Found = q.From < uint64(len(list))
	taken := 0
	for i := range list {
		n := i
		if q.Reverse {
			n = len(list) - 1 - i
		}
		if uint64(n) < q.From || uint64(n) > q.To {
			continue
		}
		if taken == q.Limit || !q.Sink.Event(list[n]) {
			q.More = true
			return
		}
		taken++
	}
}

// answerGroup plays a store in which each group has the prefix order-, and one event.
func answerGroup(q *event.Query) {
	r := q.Group
	g := &event.Group{Name: cmp.Or(r.Group.Name, "billing"), Filter: event.Filter{Prefix: "order-"}, Timeout: actor.Second}
	if g.Name == "tagged" {
		g.Filter.Tags, g.Filter.OtherItems = []string{"eu"}, []event.FilterItem{{Names: []string{"!a,b", ",c"}}}
	}
	q.Err = r.Refusal(g.Filter.Prefix)
	if q.Err != nil {
		return
	}
	r.Groups, r.Count, r.Dealt, q.Next = []*event.Group{g}, uint64(len(r.Receipts)), event.Dealt{Tries: 2}, 1
	r.State = event.GroupState{Lag: 4, Pending: 3, Delayed: 1, Consumers: []event.Consumer{{Name: "w", Pending: 3}}}
	if r.Op == event.ExtendLeases {
		r.Held, r.Group.Timeout = r.Receipts[:1], g.Timeout
	}
	if r.Op == event.ReadGroup {
		r.Dealt.Lease = 1
	}
	if r.Op == event.ListPending {
		r.Dealt = event.Dealt{Tries: 2, Cause: event.Failed, Reason: "no", Pending: true, Consumer: "w", Due: actor.Second}
	}
	if q.Sink != nil {
		q.Sink.Event(&event.Event{Stream: "order-7", Name: "Placed"})
	}
}
