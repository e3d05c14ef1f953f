package completeness

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/internal/base/wording"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

const buckets, partitions = 2, 4

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// A moment is the model of a store after a step, with a copy of the store.
type moment struct {
	fs      *vfs.Mem
	entries []uint64 // by bucket

	// What the step was.
	name    string
	events  int
	isOther bool
	trims   []deletion.First
	time    int64

	rules     map[string]event.Rule    // by scope
	times     map[string][]int64       // of each stream's events; 0: before the first own event of the bucket
	firsts    map[string]event.Version // by stream
	firstOwn  [buckets]int64
	isHeld    [buckets]bool
	hasTables bool
	hasGroups bool
}

func firstOf(stream string, version int) deletion.First {
	key := route.HomeOf(stream)
	return deletion.First{
		Partition: route.PartitionOf(key, partitions), Stream: event.StreamKey{Key: key, ID: stream},
		Version: event.Version(version),
	}
}

func bucketOf(stream string) event.BucketID {
	return route.BucketOf(firstOf(stream, 0).Partition, buckets)
}

// repeats reports whether the policies of the moment delete all that a trim of some time has deleted.
func (m *moment) repeats(f deletion.First, time int64) bool {
	times := m.times[f.Stream.ID]
	for _, r := range m.rules {
		if f.Stream.ID != r.Prefix && (r.Exact || !strings.HasPrefix(f.Stream.ID, r.Prefix)) {
			continue
		}
		deleted := 0
		for v, stored := range times {
			isTooOld := r.MaxAge > 0 && cmp.Or(stored, m.firstOwn[bucketOf(f.Stream.ID)]) < time-r.MaxAge
			if isTooOld || r.MaxLength > 0 && v < len(times)-int(r.MaxLength) {
				deleted++
			}
		}
		if int(f.Version) <= deleted {
			return true
		}
	}
	return false
}

// A script writes a store at random. The same seed gives the same bytes.
type script struct {
	*testing.T
	moment
	store *storetest.Store
	rand  *actor.Rand
}

func newScript(t *testing.T, seed uint64) *script {
	store, err := storetest.New(seed, buckets, partitions)
	must(t, err)
	t.Cleanup(func() { store.Close() })
	return &script{T: t, store: store, rand: actor.NewRand(seed), moment: moment{
		rules: map[string]event.Rule{}, times: map[string][]int64{}, firsts: map[string]event.Version{},
	}}
}

func pick[T any](r *actor.Rand, from ...T) T { return from[r.Intn(len(from))] }

func (s *script) noteOwn(b event.BucketID) { s.firstOwn[b] = cmp.Or(s.firstOwn[b], s.store.Now()) }

func (s *script) record(b event.BucketID, r deletion.Record) {
	_, err := s.store.Delete(b, r)
	must(s.T, err)
	s.noteOwn(b)
	s.name += fmt.Sprintf(" %s %v %+v in %d;", r.Kind, r.Firsts, r.Rule, b)
	if r.Kind == deletion.Hold {
		s.isHeld[b] = true
	}
	if !r.Kind.SetsTime() {
		return
	}
	s.isHeld[b] = false
	for stream, times := range s.times {
		for v := range times {
			if times[v] == deletion.Unknown && bucketOf(stream) == b {
				times[v] = s.store.Now()
			}
		}
	}
}

func (s *script) append(stream string) {
	_, err := s.store.AppendEvent(event.NewEvent{Stream: stream, Name: "E", Payload: make([]byte, s.rand.Intn(2000))})
	must(s.T, err)
	var time int64
	if b := bucketOf(stream); s.isHeld[b] {
		time = deletion.Unknown
	} else if s.firstOwn[b] > 0 {
		time = s.store.Now()
	}
	s.times[stream] = append(s.times[stream], time)
	s.events++
}

var streams = []string{"a", "a1", "a2", "b", "b1"}

// trim trims some streams of a bucket, mostly about as far as a policy would.
func (s *script) trim(b event.BucketID, kind deletion.Kind) {
	var firsts []deletion.First
	for _, stream := range streams {
		if bucketOf(stream) != b || len(s.times[stream]) == 0 || s.rand.Chance(1, 3) {
			continue
		}
		version := len(s.times[stream])
		for version > 0 && !s.repeats(firstOf(stream, version), s.store.Now()+1) {
			version--
		}
		f := firstOf(stream, min(version+pick(s.rand, 0, 0, 0, 1), len(s.times[stream])))
		s.firsts[stream] = max(s.firsts[stream], f.Version)
		firsts = append(firsts, f)
	}
	s.record(b, deletion.Record{Kind: kind, Firsts: firsts})
	s.trims, s.isOther = firsts, kind == deletion.TrimErase
}

// change does something that a client would miss in any case.
func (s *script) change(b event.BucketID) {
	switch s.rand.Intn(12) {
	case 0:
		s.trim(b, deletion.TrimErase)
	case 1:
		s.record(b, deletion.Record{Kind: pick(s.rand, deletion.Erase, deletion.Accept, "of a later release")})
	case 2:
		if s.hasGroups {
			return
		}
		must(s.T, s.store.AppendOwn(0, group.CatalogStream, nil))
		s.noteOwn(0)
		s.hasGroups = true
	case 3, 4, 5, 6:
		s.setRule()
	default:
		s.append(pick(s.rand, streams...))
		return
	}
	s.isOther = true
}

func (s *script) setRule() {
	r := event.Rule{
		Prefix: pick(s.rand, "a", "a", "b", "a1"), Exact: s.rand.Chance(1, 3),
		MaxLength: pick[uint64](s.rand, 0, 1, 2), MaxAge: pick[int64](s.rand, 0, 0, 8, 25),
	}
	s.rules[r.Scope()] = r
	if !r.Limits() {
		delete(s.rules, r.Scope())
	}
	for b := range event.BucketID(buckets) {
		s.record(b, *deletion.RuleRecord(r))
	}
}

// upkeep does what a server does by itself.
func (s *script) upkeep(b event.BucketID) {
	switch progress := fmt.Sprintf("latest/%d", s.store.Now()); s.rand.Intn(8) {
	case 0:
		must(s.T, s.store.WriteIndex())
	case 1:
		if !s.hasTables {
			must(s.T, s.store.SaveDeletions())
			s.hasTables = true
		}
	case 2, 3:
		must(s.T, s.store.AppendOwn(b, progress, make([]byte, 3000)))
		s.noteOwn(b)
		own := deletion.First{Partition: partitions, Stream: firstOf(progress, 0).Stream}
		s.record(b, deletion.Record{Kind: deletion.Trim, Firsts: []deletion.First{own}})
	case 4:
		s.record(b, deletion.Record{Kind: pick(s.rand, deletion.Hold, deletion.Clock, deletion.Clock)})
	default:
		s.record(b, deletion.Record{Kind: pick(s.rand, deletion.Seal, deletion.Seal, deletion.Expire, deletion.Applied,
			deletion.Upgrade, deletion.History, deletion.Hurry, deletion.Purge, deletion.PurgeErased)})
	}
}

// step takes the step with a number.
func (s *script) step(n int) {
	s.name, s.events, s.isOther, s.trims = fmt.Sprint("step ", n), 0, false, nil
	switch b, kind := event.BucketID(s.rand.Intn(buckets)), s.rand.Intn(10); {
	case n == 0: // the store is empty
	case n == 1 || n == 3: // events without commit times, and with them
		for range 12 {
			s.append(pick(s.rand, streams...))
		}
	case n < 5:
		s.setRule()
		s.isOther = true
	case kind < 3:
		s.change(b)
	case kind < 6:
		s.trim(b, deletion.Trim)
	default:
		s.upkeep(b)
	}
}

func (s *script) now() *moment {
	m := s.moment
	m.fs, m.entries, m.time = s.store.FS.Clone(), s.store.Commits(), s.store.Now()
	m.rules, m.firsts, m.times = maps.Clone(m.rules), maps.Clone(m.firsts), maps.Clone(m.times)
	for stream, times := range m.times {
		m.times[stream] = slices.Clone(times)
	}
	return &m
}

// A store is a directory with its ends.
type store struct {
	fs   *vfs.Mem
	id   core.Identity
	ends Directory
}

func readStore(t *testing.T, fs *vfs.Mem) store {
	t.Helper()
	id, _, err := core.ReadIdentity(fs)
	must(t, err)
	d, err := Read(fs, id)
	must(t, err)
	return store{fs, id, d}
}

func (s store) prove(old Directory) error { return Prove(s.fs, s.id, s.ends, []Directory{old}) }

// restore restores a store, and adds what some starts of a server add.
func restore(t *testing.T, from *vfs.Mem, buckets, starts int) store {
	t.Helper()
	p, err := backup.NewPlan([]backup.Source{{Name: "old", FS: from}}, backup.PlanOptions{Buckets: buckets, Now: 1})
	must(t, err)
	fs := vfs.NewMem(vfs.MemOptions{})
	_, _, err = p.Restore(fs, actor.NewRand(7), nil)
	must(t, err)
	o := core.Options{Buckets: buckets, Partitions: partitions, Owner: "a test", Rand: actor.NewRand(8)}
	s, err := core.Open(fs, o)
	must(t, err)
	for i := range starts * buckets {
		b, err := s.Bucket(event.BucketID(i % buckets))
		must(t, err)
		state := b.HardState()
		state.Term++
		first := segment.Entry{Kind: segment.Empty, Term: state.Term, Index: b.LastIndex() + 1}
		must(t, b.SaveState(state, true), b.Append([]segment.Entry{first}))
	}
	must(t, s.Close())
	return readStore(t, fs)
}

// countMissed returns how many events and other changes some steps have, without the trims that are repeated.
func countMissed(steps []*moment, isRepeated func(deletion.First, int64) bool) (events, changes int) {
	for _, m := range steps {
		events += m.events
		if m.isOther || slices.ContainsFunc(m.trims, func(f deletion.First) bool { return !isRepeated(f, m.time) }) {
			changes++
		}
	}
	return events, changes
}

// Each moment of a store is restored, and compared with the ends of each later moment.
func TestProve_Model(t *testing.T) {
	const steps = 20
	seen := make(map[string]int)
	for seed := range uint64(30) {
		s := newScript(t, seed)
		var moments []*moment
		var olds []store
		for n := range steps {
			s.step(n)
			moments = append(moments, s.now())
			olds = append(olds, readStore(t, moments[n].fs))
		}
		logs, err := storetest.Entries(s.now().fs)
		must(t, err)
		for i, source := range moments {
			count := pick(s.rand, buckets, buckets, 2*buckets)
			if source.hasGroups {
				count = buckets // the catalog is made up
			}
			isSibling := s.rand.Chance(1, 4)
			from := source.fs
			if isSibling {
				from = sibling(t, seed, i)
			}
			restored := restore(t, from, count, pick(s.rand, 0, 4))
			for j := i; j < steps; j++ {
				name := fmt.Sprintf("seed %d, %d buckets, from step %d to %s", seed, count, i, moments[j].name)
				events, changes := countMissed(moments[i+1:j+1], moments[j].repeats)
				proofs := []error{restored.prove(olds[j].ends)}
				if !isSibling {
					proofs = append(proofs, olds[i].prove(olds[j].ends))
				}
				for n, err := range proofs {
					want := "<nil>"
					if events > 0 {
						want = "lacks " + wording.Plural(events, "event")
					} else if changes > 0 {
						want = "lacks a deletion"
					}
					if !strings.Contains(fmt.Sprint(err), want) {
						t.Fatalf("%s: proof %d gives %v, want %s", name, n, err, want)
					}
				}
				checkLacking(t, name, restored, moments[i:j+1], logs)
				if len(moments[j].trims) > 0 && j == i+1 && !moments[j].isOther {
					seen[fmt.Sprint("trim alone, missed: ", changes)]++
				}
			}
		}
		if numbers, _ := inspect.Segments(s.store.FS, 0); len(numbers) > 2 {
			seen["several segments"]++
		}
	}
	if len(seen) != 3 || slices.Min(slices.Collect(maps.Values(seen))) < 10 {
		t.Errorf("the scripts have reached only %v", seen)
	}
}

// sibling returns a store that has the steps up to one, and then other entries, like the log of a deposed leader.
func sibling(t *testing.T, seed uint64, last int) *vfs.Mem {
	s := newScript(t, seed)
	for n := range last + 1 {
		s.step(n)
	}
	for i := range 6 * buckets {
		s.record(event.BucketID(i%buckets), deletion.Record{Kind: deletion.History, Archival: deletion.Archival{History: 9}})
	}
	return s.now().fs
}

// checkLacking counts the entries behind the first of some moments, as prune does.
func checkLacking(t *testing.T, name string, kept store, moments []*moment, logs [][]segment.Entry) {
	t.Helper()
	source, later := moments[0], moments[1:]
	var l Lacking
	for b, log := range logs {
		for _, e := range log[source.entries[b]:moments[len(later)].entries[b]] {
			l.Add(&e, partitions)
		}
	}
	must(t, l.LeaveOutRepeated(kept.fs, kept.id))
	events, most := countMissed(later, source.repeats)
	_, least := countMissed(later, func(f deletion.First, time int64) bool {
		isDone := len(source.times[f.Stream.ID]) > 0 && f.Version <= source.firsts[f.Stream.ID]
		return isDone || source.repeats(f, time)
	})
	if !source.hasTables {
		most = least
	}
	if events > 0 || slices.ContainsFunc(later, func(m *moment) bool { return m.isOther }) {
		most = 2 * len(later) // no trim is judged, and a policy has a record in each bucket
		_, least = countMissed(later, func(deletion.First, int64) bool { return false })
	}
	if l.Events != events || l.Changes < least || l.Changes > most {
		t.Fatalf("%s: %d events and %d changes are lacking, want %d, and %d to %d", name, l.Events, l.Changes, events,
			least, most)
	}
}

// A store that was restored once is the old one. Its own entries have later terms than those of its source.
func TestProve_EndsOfTheDirectoryItself(t *testing.T) {
	s := newScript(t, 1)
	s.step(1)
	once := restore(t, s.now().fs, buckets, 2)
	own := once.ends
	must(t, once.prove(own), restore(t, once.fs, buckets, 1).prove(own), restore(t, once.fs, 2*buckets, 1).prove(own))
	must(t, readStore(t, s.now().fs).prove(own))
}

// A missing checksum is 0, and so is that of a frame which the restored log lacks.
func TestProve_EndsWithoutAChecksum(t *testing.T) {
	s := newScript(t, 1)
	s.step(1)
	restored := restore(t, s.now().fs, buckets, 0)
	s.record(0, deletion.Record{Kind: deletion.Erase})
	old := readStore(t, s.now().fs).ends
	old.Replicas[0].LastChangeCRC = 0
	if err := restored.prove(old); !strings.Contains(fmt.Sprint(err), repeatAdvice) {
		t.Errorf("got %v, want %q", err, repeatAdvice)
	}
}

// A deposed leader has another event in the place of an acknowledged one.
func TestProve_OtherEventWithTheSameSequence(t *testing.T) {
	var stores []store
	for _, name := range []string{"Acknowledged", "Other"} {
		s := newScript(t, 1)
		s.step(1)
		_, err := s.store.AppendEvent(event.NewEvent{Stream: "a", Name: name})
		must(t, err)
		stores = append(stores, readStore(t, s.now().fs))
	}
	for _, count := range []int{buckets, 2 * buckets} {
		if restore(t, stores[1].fs, count, 0).prove(stores[0].ends) == nil {
			t.Errorf("the restore to %d buckets is proved", count)
		}
	}
}

// lacksTrim reports whether a store misses a trim of the stream "a".
func lacksTrim(t *testing.T, kept *vfs.Mem, version int) bool {
	t.Helper()
	id, _, err := core.ReadIdentity(kept)
	l := Lacking{Changes: 1, records: [][]*inspect.Trim{{{First: firstOf("a", version)}}}}
	must(t, err, l.LeaveOutRepeated(kept, id))
	return l.Changes > 0
}

// withPolicy returns a store whose bucket has a policy in an early segment, and three events in the stream "a".
func withPolicy(t *testing.T, length uint64) (_ *script, policy event.Place) {
	s := newScript(t, 1)
	policy, err := s.store.Delete(bucketOf("a"), *deletion.RuleRecord(event.Rule{Prefix: "a", MaxLength: length}))
	must(t, err)
	for i := range 3 {
		must(t, s.store.AppendOwn(bucketOf("a"), fmt.Sprint("latest/", i), make([]byte, 3000)))
		s.append("a")
	}
	s.record(bucketOf("a"), deletion.Record{Kind: deletion.Erase})
	must(t, s.store.WriteIndex())
	return s, policy
}

func TestLacking_SnapshotAndCorruption(t *testing.T) {
	s, policy := withPolicy(t, 2)
	name := inspect.SegmentPath(bucketOf("a"), policy.Segment)
	plain := s.now().fs
	if lacksTrim(t, plain, 1) || !lacksTrim(t, plain, 2) || !lacksTrim(t, plain, 4) {
		t.Error("the policy does not decide")
	}
	if !lacksTrim(t, newScript(t, 1).now().fs, 1) {
		t.Error("a store without the stream has the trim")
	}

	must(t, s.store.SaveDeletions())
	saved := s.now().fs
	must(t, saved.FlipBit(name, policy.Offset+40, 0))
	if lacksTrim(t, saved, 1) {
		t.Error("the records are read in spite of the snapshot")
	}

	other, _ := withPolicy(t, 1)
	must(t, other.store.SaveDeletions())
	snapshot := core.BucketDir(bucketOf("a")) + "/deletions"
	foreign, err := other.store.FS.ReadFile(snapshot)
	must(t, err, vfs.WriteFile(plain, snapshot, foreign))
	if !lacksTrim(t, plain, 2) {
		t.Error("the snapshot of another history counts")
	}

	s, _ = withPolicy(t, 2)
	removal, err := s.store.Delete(bucketOf("a"), *deletion.RuleRecord(event.Rule{Prefix: "a"}))
	must(t, err, s.store.WriteIndex())
	corrupt := s.now().fs
	must(t, corrupt.FlipBit(inspect.SegmentPath(bucketOf("a"), removal.Segment), removal.Offset+40, 0))
	if !lacksTrim(t, corrupt, 1) {
		t.Error("a policy counts whose removal is corrupt")
	}
}

func TestLacking_ChangeOfMembers(t *testing.T) {
	var l Lacking
	l.Add(&segment.Entry{Kind: segment.ConfChange, Data: []byte("a map")}, partitions)
	l.Add(&segment.Entry{Kind: segment.Transaction, Data: []byte("no body")}, partitions)
	if l.Changes != 1 {
		t.Errorf("got %d changes, want only the entry that can't be decoded", l.Changes)
	}
}

func TestProve_OnlyEventsWithoutASplit(t *testing.T) {
	s := newScript(t, 1)
	s.step(1)
	old := readStore(t, s.now().fs)
	for _, count := range []int{1, 3} {
		if err := restore(t, old.fs, count, 0).prove(old.ends); !errors.Is(err, ErrOnlyEvents) {
			t.Errorf("%d buckets: got %v", count, err)
		}
	}
}

func TestRead_Corruption(t *testing.T) {
	s := newScript(t, 1)
	s.step(1)
	must(t, s.store.SaveCommits())
	old := readStore(t, s.now().fs)
	numbers, err := inspect.Segments(old.fs, 1)
	must(t, err, old.fs.FlipBit(inspect.SegmentPath(1, numbers[0]), 300, 0))
	if _, err := Read(old.fs, old.id); !errors.Is(err, event.ErrCorrupt) || !strings.Contains(err.Error(), "bucket 1") {
		t.Errorf("got %v", err)
	}
}

// openCounter counts how often each file is opened.
type openCounter struct {
	vfs.FS
	opened map[string]int
}

func (c openCounter) Open(name string, flag vfs.Flag) (vfs.File, error) {
	c.opened[name]++
	return c.FS.Open(name, flag)
}

// A restore of an archive has no index, and with a retention policy its logs usually end with trims.
func TestReadRestored_TrimsCostNoFurtherReads(t *testing.T) {
	s, b := newScript(t, 1), bucketOf("a")
	s.record(b, *deletion.RuleRecord(event.Rule{Prefix: "a", MaxLength: 2}))
	for range 30 {
		s.append("a")
	}
	countOpens := func() int {
		old := readStore(t, s.now().fs)
		fs := openCounter{old.fs, make(map[string]int)}
		restored, err := ReadRestored(fs, old.id)
		must(t, err, Prove(fs, old.id, restored, []Directory{old.ends}))
		return fs.opened[inspect.SegmentPath(b, 2)]
	}
	without := countOpens()
	s.record(b, deletion.Record{Kind: deletion.Trim, Firsts: []deletion.First{firstOf("a", 28)}})
	if with := countOpens(); with != without || with == 0 {
		t.Errorf("an early segment is opened %d times with a trim, and %d times without", with, without)
	}
}

func TestRead_Cluster(t *testing.T) {
	founder, err := storetest.NewOfCluster(1, buckets, partitions, 3)
	must(t, err, founder.Close())
	got := readStore(t, founder.FS)
	if got.ends.Factor != 3 || got.ends.HasEvents() || len(got.ends.Replicas[1].Voters[0]) != 3 {
		t.Errorf("a founder has the ends %+v", got.ends)
	}
	s := newScript(t, 1)
	s.append("a")
	if alone := readStore(t, s.now().fs).ends; alone.Factor != 0 || !alone.HasEvents() {
		t.Errorf("a single server has the ends %+v", alone)
	}
	c, err := storetest.NewCluster(1, []int{0}, []int{0, 1})
	must(t, err, c.Nodes[0].Close(), c.Nodes[1].Close())
	d := readStore(t, c.Nodes[1].FS).ends
	if d.Node != 1 || d.Factor != 3 || d.Map != c.Map.Number || len(d.Replicas) != 1 || d.Replicas[0].Bucket != 1 {
		t.Errorf("a node with one of two buckets has the ends %+v", d)
	}
}
