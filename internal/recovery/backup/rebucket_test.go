package backup_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"pgregory.net/rapid"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/recovery/repair"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// drawStore makes a store with all shapes of transactions, and other entries between them. Its last entries are not
// known to be committed.
func drawStore(t *rapid.T, buckets, partitions int) *vfs.Mem {
	fs, r := newDisk(), actor.NewRand(rapid.Uint64().Draw(t, "seed"))
	s, err := core.Open(fs, core.Options{Buckets: buckets, Partitions: partitions, SegmentSize: segment.SizeMin, Rand: r})
	if err != nil {
		t.Fatal(err)
	}
	versions, sequences := make(map[event.StreamKey]event.Version), make([]event.Sequence, partitions)
	stream := rapid.SampledFrom([]string{"a", "b", "c", "d", "e", "x{a}", "y{a}", "\x00\xff", strings.Repeat("l", 255)})
	term := uint64(1)
	for range rapid.IntRange(0, 60).Draw(t, "entries") {
		var txn event.Transaction
		for range rapid.IntRange(1, 3).Draw(t, "events") {
			ev := event.NewEvent{Stream: stream.Draw(t, "stream"), Name: fmt.Sprint("Did", r.Intn(9)),
				Metadata: make([]byte, r.Intn(3)*70), Payload: make([]byte, rapid.IntRange(0, 800).Draw(t, "payload"))}
			ev.Tags, _ = event.NewTags(rapid.SliceOfN(rapid.StringMatching("[a-z]{1,9}"), 0, 2).Draw(t, "tags")...)
			r.Read(ev.Metadata)
			r.Read(ev.Payload)
			txn.Events = append(txn.Events, ev)
		}
		txn.Key = route.HomeOf(txn.Events[0].Stream)
		if rapid.Bool().Draw(t, "own key") {
			txn.Key = route.KeyOf(fmt.Sprint(r.Intn(20)))
		}
		txn.ID, txn.Partition = event.NewTransactionID(r), route.PartitionOf(txn.Key, partitions)
		b, _ := s.Bucket(route.BucketOf(txn.Partition, buckets))
		e := segment.Entry{Kind: rapid.SampledFrom([]segment.EntryKind{
			segment.Transaction, segment.Transaction, segment.Transaction, segment.Empty, segment.ConfChange,
		}).Draw(t, "kind"), Term: term, Index: b.LastIndex() + 1}
		term += uint64(r.Intn(2))
		if e.Kind == segment.Transaction {
			var assigned []event.Assigned
			for _, ev := range txn.Events {
				name := event.StreamKey{Key: txn.Key, ID: ev.Stream}
				assigned = append(assigned, event.Assigned{
					ID: event.NewTransactionID(r), Version: versions[name], Timestamp: int64(r.Uint64n(1 << 48)),
				})
				versions[name]++
			}
			if len(assigned) == 1 && rapid.Bool().Draw(t, "id of the event") {
				txn.ID = assigned[0].ID
			}
			e.Data = segment.AppendBody(nil, &txn, sequences[txn.Partition], assigned, e.Index, r.Uint64n(e.Index))
			sequences[txn.Partition] += event.Sequence(len(assigned))
		}
		if err := errors.Join(b.SaveState(segment.State{Term: e.Term}, false), b.Append([]segment.Entry{e})); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return fs
}

// readAll opens a store as a server would, and returns the answer to each read: of a partition, of a stream that the
// list of streams has, and by id.
func readAll(t *rapid.T, fs vfs.FS, buckets, partitions int) map[string]string {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	s, err := core.Open(fs, core.Options{Buckets: buckets, Partitions: partitions, Rand: actor.NewRand(1)})
	check(err)
	defer s.Close()
	answers := make(map[string]string)
	for id := range buckets {
		b, err := s.Bucket(event.BucketID(id))
		check(err)
		for _, e := range b.Unapplied() {
			check(b.Apply(e))
		}
		read := func(question string, positions []segment.Position, err error) (ids []uuid.UUID) {
			check(err)
			for _, at := range positions {
				body, err := b.Transaction(at)
				check(err)
				var ev event.Event
				for range at.Item + 1 {
					body.Next(&ev)
				}
				answers[question] += fmt.Sprintln(ev.ID, ev.Key, ev.Transaction, at.Item, body.Count, ev.Partition, ev.Sequence,
					ev.Stream, ev.Version, ev.Timestamp, ev.Name, string(ev.Metadata), string(ev.Payload), ev.Tags)
				ids = append(ids, ev.ID)
			}
			return ids
		}
		for p := event.PartitionID(id); int(p) < partitions; p += event.PartitionID(buckets) {
			answers[fmt.Sprint("next sequence ", p)] = fmt.Sprint(b.NextSequence(p))
			positions, err := b.PartitionPositions(nil, p, 0, event.NoVersion, math.MaxInt32, false)
			for _, id := range read(fmt.Sprint("partition ", p), positions, err) {
				at, found, err := b.Find(id, p, false)
				if !found {
					t.Fatalf("event %s is not found: %v", id, err)
				}
				read(fmt.Sprint("id ", id), []segment.Position{at}, err)
			}
		}
		for !b.SortStreams(100) {
		}
		streams, err := b.Streams(nil, "", event.StreamKey{}, 1000)
		check(err)
		for _, end := range streams {
			positions, err := b.StreamPositions(nil, end.Partition, end.Stream, 0, event.NoVersion, math.MaxInt32, false)
			read(fmt.Sprint("stream ", end), positions, err)
		}
	}
	return answers
}

// TestRestore_OtherBucketCount: all that can be read is the same with any other number of buckets.
func TestRestore_OtherBucketCount(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		partitions := rapid.IntRange(2, 20).Draw(t, "partitions")
		counts := rapid.SliceOfNDistinct(rapid.IntRange(1, partitions), 2, 2, rapid.ID).Draw(t, "buckets")
		from, to := drawStore(t, counts[0], partitions), newDisk()
		p, err := backup.NewPlan([]backup.Source{{Name: "old", FS: from}}, backup.PlanOptions{Buckets: counts[1]})
		if err == nil {
			_, _, err = p.Restore(to, actor.NewRand(7), nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		to.PowerCut(actor.NewRand(1), vfs.CutLosesAll)
		was, _, _ := core.ReadIdentity(from)
		if is, _, err := core.ReadIdentity(to); err != nil || is.Format != was.Format {
			t.Fatalf("the store had format %d, and has %d: %v", was.Format, is.Format, err)
		}
		before, after := readAll(t, from, counts[0], partitions), readAll(t, to, counts[1], partitions)
		if !maps.Equal(before, after) {
			t.Fatalf("other answers to %q", storetest.Differences(before, after))
		}
	})
}

// TestRestore_OtherBucketCountIsOtherStore: nothing of the old store is taken for a part of the new one, and that
// starts from its index.
func TestRestore_OtherBucketCountIsOtherStore(t *testing.T) {
	c := newCluster(t, []int{0}, []int{1}, []int{1})
	sources := backUp(t, c.Nodes...)
	for _, version := range []byte{4, 8} {
		for _, s := range sources {
			id, _, err := core.ReadIdentity(s.FS)
			id.Cluster[6] = version << 4
			id.Complete = false
			must(t, err, core.WriteIdentity(s.FS, id))
		}
		p, to := restore(t, backup.PlanOptions{Buckets: 2}, sources...)
		id, _, err := core.ReadIdentity(to)
		if old := p.Identity; err != nil || event.ClusterOf(id.Cluster) == event.ClusterOf(old.Cluster) ||
			int(id.Cluster.Version()) != int(version) || id.Salt == old.Salt || id.HasPeers() || !id.Complete ||
			id.Node == old.Node {
			t.Errorf("the identity is %+v, %v; it was %+v", id, err, old)
		}
		verified(t, to)
		if fmt.Sprint(openCopy(t, to, nil)) != "[true true]" {
			t.Error("a bucket has no index")
		}
	}
}

// TestRestore_OtherBucketCountLargestEvent: an event that fills a segment fits wherever it comes to stand.
func TestRestore_OtherBucketCountLargestEvent(t *testing.T) {
	c := newCluster(t, []int{0}, []int{0})
	key := uuid.UUID{10: 1 << 6} // of partition 1
	txn := event.Transaction{Key: key, Partition: 1, Events: []event.NewEvent{{Stream: "large", Name: "Filled"}}}
	body := func() []byte { return segment.AppendBody(nil, &txn, 0, []event.Assigned{{ID: key}}, 1, 0) }
	txn.Events[0].Payload = bytes.Repeat([]byte{'x'}, bucket.DataMax(storetest.SegmentSize)-len(body()))
	long := withTerms(nil, 1)
	for first := range 200 { // behind these, a distance to the commit index may take two bytes
		small := event.Transaction{Events: []event.NewEvent{{Stream: "small", Name: "Came"}}}
		index := uint64(len(long)) + 1
		long = append(long, segment.Entry{Kind: segment.Transaction, Term: 1, Index: index, Data: segment.AppendBody(nil,
			&small, event.Sequence(first), []event.Assigned{{ID: uuid.UUID{byte(first)}, Version: event.Version(first)}},
			index, 0)})
	}
	must(t, c.Nodes[0].Get(0, long, len(long)),
		c.Nodes[0].Get(1, []segment.Entry{{Kind: segment.Transaction, Term: 1, Index: 1, Data: body()}}, 1))
	_, to := restore(t, backup.PlanOptions{Buckets: 1}, backUp(t, c.Nodes...)...)
	if log := entries(t, to)[0]; len(log) != 202 || !bytes.Equal(log[201].Data, body()) {
		t.Errorf("the log has %d entries", len(log))
	}
}

// TestRestore_OtherBucketCountOfCorruption: events that are missing, or were given up, are not passed over in silence.
func TestRestore_OtherBucketCountOfCorruption(t *testing.T) {
	s := newStore(t)
	must(t, s.SaveCommits())
	f := func(what string, fs vfs.FS) (loss *backup.LossError) {
		t.Helper()
		p, err := backup.NewPlan([]backup.Source{{Name: "old", FS: fs}}, backup.PlanOptions{Buckets: 4})
		must(t, err)
		to := newDisk()
		if _, _, err = p.Restore(to, actor.NewRand(1), nil); err != nil && (!errors.As(err, &loss) || len(to.Names()) > 0) {
			t.Errorf("%s: %v, and there are %q", what, err, to.Names())
		}
		return loss
	}
	fs, name := s.FS.Clone(), inspect.SegmentPath(1, 2)
	must(t, fs.FlipBit(name, 30, 1))
	if f("a header", fs) != nil {
		t.Error("a damaged header costs no event")
	}
	fs = s.FS.Clone()
	must(t, fs.Corrupt(name, 2000, []byte{1, 2, 3}))
	if loss := f("an event", fs); loss == nil || loss.Corruption == nil || loss.Corruption.File != name ||
		!strings.Contains(loss.Error(), name) {
		t.Errorf("an event is damaged: %v", loss)
	}
	p, err := repair.New(fs, repair.Options{AcceptLoss: true})
	must(t, err, p.Apply())
	if loss := f("given up", fs); loss == nil || loss.Corruption != nil || !strings.Contains(loss.Error(), "given up") {
		t.Errorf("an event is given up: %v", loss)
	}
}

// The new logs are written a few at a time, and those of one old log together, so that it is not read for each round.
func TestRestore_OtherBucketCountReadsNoLogForNothing(t *testing.T) {
	s, err := storetest.New(1, 2, 16)
	must(t, err)
	must(t, s.Append(20, 10), s.Close())
	operations := func(buckets int) int {
		var count vfs.Counter
		restore(t, backup.PlanOptions{Buckets: buckets}, backup.Source{FS: vfs.Inject(s.FS, &count)})
		return count.Ops
	}
	if few, many := operations(4), operations(16); many > few {
		t.Errorf("the source gets %d operations for 4 buckets, and %d for 16", few, many)
	}
}

// So many streams are trimmed that their records fill several segments. Only two of three buckets have some policies.
func TestRestore_OtherBucketCountKeepsAllRecords(t *testing.T) {
	h := newHistory(t, 3)
	var streams []storetest.Written
	for n := range 50 {
		w := h.append(fmt.Sprintf("%0200d", n), 1)
		w.Stream = fmt.Sprintf("%0200d", n)
		h.trim(1, w.Stream)
		streams = append(streams, w)
	}
	exact, left := event.Rule{Prefix: "x", Exact: true, MaxLength: 1}, []event.Rule{{Prefix: "a"}, {Prefix: "b"}}
	h.keep(exact)
	for b := range event.BucketID(2) {
		for _, rule := range left {
			rule.MaxLength = 1
			h.record(b, *deletion.RuleRecord(rule))
		}
	}
	must(t, h.SaveProgress(1, event.LatestPrefix+"group/g"))
	p, to := restore(t, backup.PlanOptions{Buckets: 1}, h.sources()...)
	if !slices.Equal(p.LeftRules, []string{left[0].Scope(), left[1].Scope()}) || !p.LeftGroups {
		t.Errorf("left out are the policies %q, and groups: %t", p.LeftRules, p.LeftGroups)
	}
	log := readLogs(t, to)[0]
	for _, w := range streams {
		if log.First(w.Partition, event.StreamKey{Key: w.Key, ID: w.Stream}) != 1 {
			t.Fatalf("stream %s is no longer trimmed", w.Stream)
		}
	}
	// An older release would take the policy for one of a prefix.
	if format := segment.FormatOf(entries(t, to)[0]...); format != segment.Format6 {
		t.Errorf("the frames with the policies %v need format %d", log.Rules(), format)
	}
}
