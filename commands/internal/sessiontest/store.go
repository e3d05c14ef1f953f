package sessiontest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/commands"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/route"
	"sierradb/core/status"
	"sierradb/internal/base/flow"
	"sierradb/internal/base/load"
)

const (
	Answer actor.Kind = 200 // an answer of the fake store to a query
	Commit actor.Kind = 201 // another session has appended something
)

// Store is the store of a session, in memory. Requests wait in pending until a test
// delivers their answers, in whatever order it likes; they take effect then.
type Store struct {
	Partitions, Buckets int
	StoreFormat         event.StoreFormat

	Streams map[event.StreamKey][]*event.Event
	Parts   [][]*event.Event
	Pending []actor.Event // answers on their way, oldest first

	Fail      error // the next request is answered with it
	FailAfter int   // once the sink of a failing query took so many events
	Tick      int64 // of all events
	Sections  []commands.InfoSection
	Cluster   *status.Cluster // nil: this node alone
	Rules     []event.ShownRule
	Changes   []placement.Change // that were requested
	Recovered []status.Recovery  // the answer to each

	Follows []*event.Subscription // that may go on
	Waits   []*event.Query        // reads that wait for events
	Hurried bool
	ended   map[*event.Query]bool // waits that were canceled

	Started []string // what was asked, for tests of order
	Idled   int      // calls of Idle

	WorkScale    flow.Scale
	Queue        *flow.Queue // knows the credits that are owed
	gateway      actor.Env
	HoldsCredits bool // the test returns them itself
}

func NewStore() *Store {
	return &Store{
		Partitions:  32,
		Buckets:     4,
		StoreFormat: event.FormatNewest,
		Streams:     make(map[event.StreamKey][]*event.Event),
		Parts:       make([][]*event.Event, 32),
		Queue:       flow.NewQueue(1, 0, actor.Second),
	}
}

func (f *Store) Scale() flow.Scale { return f.WorkScale }

// TakeCredits returns the events by which a gateway returns the credits that it owes. They are valid until the next
// call.
func (f *Store) TakeCredits() []actor.Tell {
	f.gateway.Out.Reset()
	f.Queue.Flush(&f.gateway)
	return f.gateway.Out.Tells
}

func (f *Store) AppendWith(env *actor.Env, a *event.Append, note flow.Note) {
	f.OweCredits(a, note)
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
	f.Started = append(f.Started, "append "+t.Events[0].Stream)
	f.Pending = append(f.Pending, actor.Event{Kind: event.AppendReply, Body: a})
}

func (f *Store) OweCredits(a *event.Append, note flow.Note) {
	f.Queue.ReturnCredits(&flow.Request{Note: note, Append: a})
}

func (f *Store) Query(_ *actor.Env, q *event.Query) {
	q.Tick = f.Tick
	f.Started = append(f.Started, "query "+q.Stream.ID)
	f.Pending = append(f.Pending, actor.Event{Kind: Answer, Body: q})
}

func (f *Store) Bucket(p event.PartitionID) event.BucketID { return route.BucketOf(p, f.Buckets) }

func (f *Store) Info() commands.Info {
	return commands.Info{
		Version: "1.0.0", PeerID: "sdb-0001", Partitions: f.Partitions, Buckets: f.Buckets, Mode: "standalone",
		Sections: f.Sections,
	}
}

func (f *Store) Deliver(_ *actor.Env, ev *actor.Event) (*event.Append, *event.Query) {
	fail := f.Fail
	if ev.Kind == Commit {
		for _, fo := range f.Follows {
			f.pump(fo)
		}
	}
	switch b := ev.Body.(type) {
	case *event.Append:
		f.Fail = nil
		b.Err = fail
		if fail == nil {
			f.commit(b)
		}
		for _, fo := range f.Follows {
			f.pump(fo)
		}
		for _, q := range f.Waits {
			f.Pending = append(f.Pending, actor.Event{Kind: Answer, Body: q})
		}
		f.Waits = nil
		return b, nil
	case *event.Query:
		f.Fail = nil
		f.answer(b, fail)
		if b.Wait && b.Err == nil && b.Limit > 0 && !b.Found && !f.Hurried && !f.ended[b] {
			f.Waits = append(f.Waits, b)
			return nil, nil
		}
		delete(f.ended, b)
		return nil, b
	}
	return nil, nil
}

// events are those of a source.
func (f *Store) events(src event.Source) []*event.Event {
	if src.Stream != nil {
		return f.Streams[*src.Stream]
	}
	return f.Parts[src.Partition]
}

func (f *Store) Resume(_ *actor.Env, fo *event.Subscription) {
	if !slices.Contains(f.Follows, fo) {
		f.Follows = append(f.Follows, fo)
	}
	f.pump(fo)
}

func (f *Store) pump(fo *event.Subscription) {
	for i, src := range fo.Sources {
		for list := f.events(src); fo.Next[i] < uint64(len(list)); fo.Next[i]++ {
			if fo.Sink.Room() == 0 || !fo.Sink.Event(i, list[fo.Next[i]], nil) {
				return
			}
		}
	}
}

func (f *Store) Unsubscribe(_ *actor.Env, fo *event.Subscription) {
	f.Follows = slices.DeleteFunc(f.Follows, func(o *event.Subscription) bool { return o == fo })
}

func (f *Store) Format() event.StoreFormat { return f.StoreFormat }

func (f *Store) Idle() { f.Idled++ }

func (f *Store) Meter() *load.Meter { return load.NewLedger(nil).Open(0, "") }

// The store has no usage, no buckets that answer separately, and no memory for subscriptions.

func (f *Store) Usage() []commands.InfoSection                                       { return nil }
func (f *Store) Stopping()                                                           {}
func (f *Store) InputClosed()                                                        {}
func (f *Store) AbandonReads(*actor.Env)                                             {}
func (f *Store) CheckAnswers(func(*event.Query, uint64) bool)                        {}
func (f *Store) CheckSearches(func(*event.Query, int) bool, func(*event.Query) bool) {}
func (f *Store) Charge(*actor.Env, *event.Subscription, int, func())                 {}

func (f *Store) CancelWaits(_ *actor.Env, forGood bool) {
	f.Hurried = f.Hurried || forGood
	if f.ended == nil {
		f.ended = make(map[*event.Query]bool)
	}
	for _, q := range f.Waits {
		f.ended[q] = true
		f.Pending = append(f.Pending, actor.Event{Kind: Answer, Body: q})
	}
	f.Waits = nil
}

func (f *Store) commit(a *event.Append) {
	t := &a.Transaction
	if c := t.Unless; c != nil {
		for _, ev := range f.Parts[t.Partition] {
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
		next := event.Version(len(f.Streams[key]) + added[key])
		if !n.Expected.Holds(next) {
			a.Err = &event.VersionError{Stream: key, Next: next, Expected: n.Expected}
			return
		}
		added[key]++
	}
	a.First = event.Sequence(len(f.Parts[t.Partition]))
	a.Place = event.Place{Segment: 1, Offset: 72, Item: uint16(len(t.Events) - 1), CRC: 7}
	for i := range t.Events {
		n := &t.Events[i]
		stored := event.Event{
			ID: n.ID, Key: t.Key, Transaction: t.ID, Partition: t.Partition,
			Sequence: a.First + event.Sequence(i), Timestamp: n.Timestamp,
			Stream: n.Stream, Name: n.Name, Metadata: n.Metadata, Payload: n.Payload, Tags: n.Tags, Due: n.Due,
		}
		stored = stored.Clone()
		key := event.StreamKey{Key: t.Key, ID: stored.Stream}
		stored.Version = event.Version(len(f.Streams[key]))
		f.Streams[key] = append(f.Streams[key], &stored)
		f.Parts[t.Partition] = append(f.Parts[t.Partition], &stored)
		a.Assigned = append(a.Assigned, event.Assigned{ID: n.ID, Version: stored.Version, Timestamp: n.Timestamp})
	}
}

func (f *Store) answer(q *event.Query, fail error) {
	if fail != nil {
		q.Err = fail
		if q.Sink != nil {
			for i := range f.FailAfter {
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
	case event.UseFailures:
		if request := status.FailuresOf(q); request.Failure.Name == "sales" {
			request.Found = []status.Failure{{Code: status.Inconsistent}}
		}
	case event.SurveyCluster, event.AcceptLoss:
		survey := status.SurveyOf(q)
		for b := range f.Buckets {
			survey.Buckets = append(survey.Buckets, status.BucketState{Bucket: event.BucketID(b), Served: true})
		}
		survey.Cluster = f.Cluster
		if survey.Cluster == nil {
			survey.Cluster = ClusterOfOne(survey.Buckets)
		}
	case event.UseGroup:
		answerGroup(q)
	case event.ChangeCluster:
		f.Changes, status.ChangeOf(q).Recovered = append(f.Changes, *status.ChangeOf(q).Change), f.Recovered
	case event.Delete:
		f.deleteEvents(q)
	case event.GetEvent:
		for _, part := range f.Parts {
			for _, ev := range part {
				if ev.ID == q.ID {
					q.Found = true
					q.Sink.Event(ev)
					return
				}
			}
		}
	case event.ScanStream:
		scanFake(q, f.Streams[q.Stream])
	case event.ScanPartition:
		scanFake(q, f.Parts[q.Partition])
	case event.LastVersion:
		q.Found, q.Last = len(f.Streams[q.Stream]) > 0, uint64(len(f.Streams[q.Stream])-1)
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
		q.Found, q.Last = len(f.Parts[q.Partition]) > 0, uint64(len(f.Parts[q.Partition])-1)
	}
}

// deleteEvents answers as a store with two nodes does, of which one compacts only in a hurry. It deletes nothing.
func (f *Store) deleteEvents(q *event.Query) {
	d, length := q.Deletion, uint64(len(f.Streams[q.Stream]))
	d.Partition, d.Place = q.Partition, event.Place{Segment: 1, Offset: 144, CRC: 9}
	switch d.Kind {
	case event.TrimToLength, event.TrimToVersion:
		d.Trimmed = min(d.Number, length)
		if d.Kind == event.TrimToLength {
			d.Trimmed = length - d.Trimmed
		}
		q.Found, d.Version = length > 0, event.Version(d.Trimmed)
	case event.EraseEvent:
		for _, ev := range slices.Concat(f.Parts...) {
			if ev.ID == q.ID {
				q.Found, d.Stream, d.Version, d.Partition = true, ev.Stream, ev.Version, ev.Partition
			}
		}
	case event.SetRule:
		others := slices.DeleteFunc(slices.Clone(f.Rules), func(r event.ShownRule) bool {
			return r.CompareScope(d.Rule) == 0
		})
		q.Found, f.Rules = d.Rule.Limits() || len(others) < len(f.Rules), others
		if d.Rule.Limits() {
			f.Rules = append(f.Rules, event.ShownRule{Rule: d.Rule, Complete: true})
		}
	case event.ShowRules:
		d.Rules = f.Rules
	case event.TryRule:
		d.Rules = f.Rules
		d.DryRun = event.DryRun{Matched: 3, Streams: 2, Events: 9, Examples: []string{"a", "b", "c"}, Complete: true}
		if d.Rule.MaxAge > 0 {
			d.MissedBy = []*event.Group{{Name: "expire", Filter: event.Filter{Prefix: "a"}}}
		}
	case event.ProveCompacted:
		d.Nodes = []event.CompactedNode{{Node: 0}, {Node: 1}}
		if !d.Hurry {
			d.Nodes[1].Left = "bucket 2: segments to compact: 1"
		}
		if d.Purge {
			d.Archive = &event.ArchivedDeletions{Left: "bucket 3: it is being removed"}
		}
	}
}

// listStreams returns the last events of the streams that a query wants, in order.
func (f *Store) listStreams(q *event.Query) (list []*event.Event) {
	order := func(id string, key uuid.UUID) string { return id + "\x00" + key.String() }
	for key, events := range f.Streams { //det:ok sorted below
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
	r.Position = new(event.Position)
	r.State = event.GroupState{Lag: 4, Pending: 3, Delayed: 1, Consumers: []event.Consumer{{Name: "w", Pending: 3}}}
	if r.Op == event.ExtendLeases {
		r.Held, r.Group.Timeout, r.Group.Tries = r.Receipts[:1], g.Timeout, g.Tries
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

// ClusterOfOne is a node alone, which leads all buckets.
func ClusterOfOne(buckets []status.BucketState) *status.Cluster {
	c := &status.Cluster{
		Nodes: []status.NodeState{
			{Condition: status.Up, ID: uuid.UUID{1}, Version: "1.0.0", Speaks: 2, Address: "127.0.0.1:9090",
				Up: 65 * actor.Second, Buckets: buckets},
		},
	}
	for b := range buckets {
		buckets[b].Format = int(event.FormatNewest)
		c.Leaders = append(c.Leaders, status.Leadership{Term: 3, For: 64 * actor.Second, Reason: "first start"})
	}
	return c
}

// Failures are what @fail may make the store answer.
var Failures = map[string]error{
	"damage": &event.CorruptionError{
		File: "bucket-03/0001.seg", Offset: 4096, Reason: "crc is 00000000, expected 12345678",
	},
	"idconflict":  &event.IDConflictError{},
	"toolarge":    fmt.Errorf("%w: transaction of 300 bytes, a segment takes 200", event.ErrTooLarge),
	"busy":        event.ErrBusy,
	"diskfull":    event.ErrDiskFull,
	"readonly":    event.ErrReadOnly,
	"unavailable": fmt.Errorf("%w: bucket 3", event.ErrUnavailable),
	"timeout":     event.ErrTimeout,
	"closed":      event.ErrClosed,
	"unknown":     fmt.Errorf("disk on fire\r\n+OK"),
}
