package coordinator

import (
	"errors"
	"maps"
	"math"
	"slices"
	"strconv"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/internal/base/progress"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// newBatchRig returns a rig with some groups, which have acknowledged all events.
func newBatchRig(t *testing.T, n int) (*rig, []*event.Group) {
	r := newRig(t)
	groups := []*event.Group{r.group}
	for len(groups) < n {
		groups = r.create("g"+strconv.Itoa(len(groups)), 5).Groups
	}
	r.work(groups...)
	return r, groups
}

// work lets some groups acknowledge all that they get, and then a second pass.
func (r *rig) work(groups ...*event.Group) {
	r.Helper()
	for _, r.group = range groups {
		a := r.ask(dealing(1000)).Answer
		if len(a.Dealt) == 0 {
			r.Fatalf("group %s gets nothing: %v", r.group.Name, a.Err)
		}
		r.ask(about(wire.OpAck, a.Dealt[len(a.Dealt)-1]))
	}
	r.pass(saveEvery)
}

// keepBusy gives some groups an event a second.
func (r *rig) keepBusy(seconds int, groups ...*event.Group) {
	r.Helper()
	for range seconds {
		r.appendTo("s")
		r.work(groups...)
	}
}

// keptBatches returns the first version that is not trimmed, and the next one.
func (r *rig) keptBatches() (first, next event.Version) {
	next, _ = r.log.NextVersion(1, progress.Key)
	first, _ = r.log.FirstVersion(1, progress.Key, next)
	return first, next
}

// noteBatches collects the batches that coordinators append from now on.
func (r *rig) noteBatches() *[]progress.Batch {
	noted := new([]progress.Batch)
	r.intercept = func(m actor.Tell) bool {
		if appendedName(m) == progress.EventName {
			*noted = append(*noted, batchOf(&m.Ev.Body.(*event.Append).Transaction))
		}
		return false
	}
	return noted
}

func batchOf(txn *event.Transaction) progress.Batch {
	batch, _ := progress.Decode(&event.Event{Version: math.MaxInt32, Payload: txn.Events[0].Payload})
	return batch
}

// wantNext demands that the next event of a group has a sequence.
func (r *rig) wantNext(g *event.Group, want event.Sequence) {
	r.Helper()
	r.group = g
	if a := r.ask(dealing(1)).Answer; len(a.Dealt) != 1 || a.Dealt[0].Sequence != want {
		r.Errorf("group %s gets %+v, %v; want sequence %d", g.Name, a.Dealt, a.Err, want)
	}
}

// storeOwn appends an event to a stream of the own partition, as another leader would.
func (r *rig) storeOwn(stream string, payload []byte) {
	r.Helper()
	id := event.NewTransactionID(r.env.Rand)
	own := r.leader().ownStream(stream)
	a := &event.Append{Transaction: event.Transaction{
		ID: id, Key: own.Stream.Key, Partition: own.Partition,
		Events: []event.NewEvent{{ID: id, Stream: stream, Name: "progress", Payload: payload}},
	}}
	r.tell(replica.ID(0), event.AppendRequest, a)
	if a.Err != nil {
		r.Fatal(a.Err)
	}
}

func (r *rig) storeBatch(b progress.Batch) {
	r.Helper()
	r.storeOwn(progress.Stream, b.Encode())
}

// storeInOwnStream stores a progress as a store before format 7 did, in the group's own stream. The group is done with
// the events before a sequence.
func (r *rig) storeInOwnStream(g *event.Group, next event.Sequence) {
	r.Helper()
	twin := newRig(r.T) // its events are in the same places
	twin.ask(about(wire.OpAck, twin.deal(0, 1, 2)[next-1]))
	twin.pass(2 * saveEvery)
	r.storeOwn(group.ProgressStream(g), twin.leader().batches.newest[twin.group.ID].Progress)
}

func TestBatches_OneASecondForAllGroups(t *testing.T) {
	for _, n := range []int{2, 200} {
		r, groups := newBatchRig(t, n)
		_, before := r.keptBatches()
		r.keepBusy(10, groups...)
		if _, next := r.keptBatches(); next-before != 10 {
			t.Errorf("%d groups have stored %d batches in 10 seconds", n, next-before)
		}
		r.appendTo("s")
		r.startCoordinator(ID(0))
		for _, g := range groups {
			r.wantNext(g, 13)
		}
	}
}

func TestBatches_IdleGroupIsRepeated(t *testing.T) {
	r, groups := newBatchRig(t, 2)
	r.keepBusy(3*repeatAfter, groups[0])
	if first, next := r.keptBatches(); next-first > repeatAfter+2 {
		t.Errorf("the batches from %d to %d are kept", first, next)
	}
	r.startCoordinator(ID(0))
	r.wantNext(groups[1], 3)
}

func TestBatches_DroppedGroupNeedsNone(t *testing.T) {
	r, groups := newBatchRig(t, 2)
	r.tell(ID(0), CatalogRequest, &Catalog{Drop: groups[1].ID})
	r.keepBusy(int(checkEvery/saveEvery)+3, groups[0])
	r.pass(2 * actor.Second)
	if first, next := r.keptBatches(); next-first != 1 {
		t.Errorf("the batches from %d to %d are kept", first, next)
	}
}

func TestBatches_OnlyOneOfTwoCoordinatorsGoesOn(t *testing.T) {
	r, groups := newBatchRig(t, 2)
	r.appendTo("s")
	other := ID(1)
	r.startCoordinator(other)
	r.askAt(other, about(wire.OpAck, r.askAt(other, dealing(1)).Answer.Dealt[0]))
	r.pass(2 * saveEvery)
	r.work(groups[0]) // its batch is refused, and the other group is loaded again, too
	r.appendTo("s")
	r.wantNext(groups[1], 4)
}

// The second table of a group is loaded before the batch with the progress of the first one is committed.
func TestBatches_TableClosesWhileItsBatchIsUnderWay(t *testing.T) {
	r, groups := newBatchRig(t, 2)
	r.appendTo("s")
	r.slow = true
	r.work(groups[1])
	r.actors[ID(0)].(*Coordinator).tableOf(groups[1].ID).reopen(&r.env)
	r.deal(3)
	r.slow = false
	r.run(r.unsynced...)
	r.ask(wire.GroupAsk{Op: wire.OpLeave})
	r.deal()
}

func TestBatches_CorruptOneStopsOnlyTheGroupsThatNeedIt(t *testing.T) {
	r, groups := newBatchRig(t, 2)
	_, next := r.keptBatches()
	r.keepBusy(2, groups[0])
	r.gateway.lostBatch = uint64(next - 1)
	r.startCoordinator(ID(0))
	r.keepBusy(2*repeatAfter, groups[0])
	r.group = groups[1]
	if err := r.ask(dealing(1)).Answer.Err; !errors.Is(err, event.ErrCorrupt) {
		t.Errorf("the group of the corrupt batch gets %v", err)
	}
	r.gateway.lostBatch = 0
	r.wantNext(groups[1], 3)
	r.keepBusy(3, groups[0])
	if first, _ := r.keptBatches(); first < next {
		t.Errorf("after the repair, the batches from %d on are kept", first)
	}
}

func TestBatches_FoundGroupDoesNotWaitForOlderOnes(t *testing.T) {
	r, groups := newBatchRig(t, 2)
	_, next := r.keptBatches()
	r.keepBusy(2, groups[0])
	r.gateway.lostBatch, r.gateway.stalls = uint64(next-1), true
	r.appendTo("s")
	r.startCoordinator(ID(0))
	r.wantNext(groups[0], 5)
}

// loseLastBatch accepts the loss of the last batch, and starts the coordinator again.
func (r *rig) loseLastBatch() {
	_, next := r.keptBatches()
	r.gateway.lostBatch, r.gateway.givenUp = uint64(next-1), true
	r.startCoordinator(ID(0))
}

func TestBatches_AcceptedLossSparesOwnStreams(t *testing.T) {
	r := newRig(t)
	groups := r.create("idle", 5).Groups
	r.storeInOwnStream(groups[1], 2)
	r.keepBusy(3, groups[0])
	r.loseLastBatch()
	r.wantNext(groups[1], 2)
}

func TestBatches_AcceptedLossSparesLaterGroups(t *testing.T) {
	r, groups := newBatchRig(t, 1)
	r.keepBusy(2, groups[0])
	r.create("h", 5)
	r.loseLastBatch()
	r.pass(actor.Second)
	groups = r.create("later", 5).Groups
	r.wantNext(groups[2], 0)
	r.group = groups[1]
	if err := r.ask(dealing(1)).Answer.Err; !errors.Is(err, event.ErrCorrupt) {
		t.Errorf("a group from before the loss, without a progress, gets %v", err)
	}
}

func TestBatches_RefusedOneIsNotRepeated(t *testing.T) {
	for _, refusal := range []error{event.ErrTooLarge, event.ErrIDConflict} {
		r, groups := newBatchRig(t, 2)
		r.pass(2 * saveEvery)
		r.appendTo("s")
		r.gateway.refusal = refusal
		r.work(groups[0])
		r.work(groups[1])
		r.pass(2 * saveEvery)
		r.appendTo("s")
		r.startCoordinator(ID(0))
		r.wantNext(groups[1], 4)
	}
}

func TestBatches_GroupOfAnOlderFormatGoesOnFromItsOwnStream(t *testing.T) {
	r := newRig(t)
	groups := r.create("idle", 5).Groups
	r.storeInOwnStream(groups[0], 1)
	r.storeInOwnStream(groups[0], 2)
	r.storeInOwnStream(groups[1], 1)
	r.startCoordinator(ID(0))
	batches := r.noteBatches()
	r.ask(about(wire.OpAck, r.deal(2)[0]))
	r.pass(2 * saveEvery)
	if got := *batches; len(got) != 1 || len(got[0].Entries) != 1 || got[0].Entries[0].Group != groups[0].ID {
		t.Errorf("the batches are %+v, want one with the group", got)
	}
	own := r.leader().ownStream(group.ProgressStream(groups[0]))
	if next, err := r.log.NextVersion(own.Partition, own.Stream); next != 2 || err != nil {
		t.Errorf("the group's own stream has %d events, want the 2 old ones: %v", next, err)
	}
	r.appendTo("s")
	r.startCoordinator(ID(0))
	r.wantNext(groups[0], 3)
	r.wantNext(groups[1], 1)
}

// The table is loaded and has stored nothing, when another leader accepts the loss of a batch.
func TestBatches_AcceptedLossFailsAnOpenTable(t *testing.T) {
	r := newRig(t)
	release := r.hold(func(m actor.Tell) bool { return appendedName(m) != "" })
	r.deal(0, 1, 2)
	r.storeBatch(progress.Batch{LostBefore: r.env.Wall + 1})
	release()
	req := r.ask(wire.GroupAsk{Op: wire.OpReplay})
	r.pass(2 * retryAfter)
	if !errors.Is(req.Answer.Err, event.ErrCorrupt) {
		t.Errorf("the answer is %+v, if any", req.Answer)
	}
}

func TestBatches_CountInTheMemory(t *testing.T) {
	r, groups := newBatchRig(t, 100)
	r.startCoordinator(ID(0))
	r.deal()
	if queued := r.actors[ID(0)].(*Coordinator).eventsInMemory; queued < len(groups)*storedBytes/eventBytes {
		t.Errorf("the progress of %d groups counts as %d events", len(groups), queued)
	}
}

// TestCompose_Properties: a batch has no group twice, and is as full as its room allows. It keeps the order of the
// tables and of the repeats, and its From spares the newest progress of each group, but nothing older.
func TestCompose_Properties(t *testing.T) {
	const groups = 8
	for seed := range uint64(30) {
		rand := actor.NewRand(seed)
		c := New(Options{})
		b := &batches{newest: make(map[uint32]storedProgress), batchReading: batchReading{hasEnd: true}}
		c.batches = b
		for range 40 {
			c.active = nil
			for id := range uint32(groups) {
				p := &group.Progress{Open: make([]group.Open, rand.Intn(3))}
				if rand.Chance(1, 4) {
					s := saving{progress: p, savedAt: actor.Instant(rand.Intn(100))}
					c.active = append(c.active, &table{Coordinator: c, id: id, saving: s})
				}
			}
			tables := c.awaitingBatch()
			room, repeatAge := rand.Intn(120), rand.Uint64n(6)+1
			b.sent = b.compose(tables, room, repeatAge)
			checkBatch(t, b, tables, room, repeatAge)
			for _, t := range b.sent.tables {
				t.closed = true // it has no group that could be told
			}
			from := b.sent.From
			c.batchCommitted(nil)
			oldest := b.next - 1
			for id := range uint32(groups) {
				if stored, ok := b.newest[id]; ok {
					oldest = min(oldest, stored.version)
				}
			}
			if from != oldest || b.from != from {
				t.Fatalf("seed %d: the batches from %d and %d on count as needed, want %d", seed, from, b.from, oldest)
			}
		}
	}
}

func checkBatch(t *testing.T, b *batches, tables []*table, room int, repeatAge uint64) {
	t.Helper()
	has := make(map[uint32]bool)
	for _, e := range b.sent.Entries {
		if has[e.Group] {
			t.Fatalf("group %d is twice in the batch", e.Group)
		}
		has[e.Group] = true
		room -= e.Size()
	}
	if room < 0 && len(has) > 1 {
		t.Fatalf("the batch is %d bytes too large", -room)
	}
	taken := len(b.sent.tables)
	byWait := func(x, y *table) int { return int(x.savedAt - y.savedAt) }
	if !slices.IsSortedFunc(tables, byWait) || !slices.Equal(b.sent.tables, tables[:taken]) {
		t.Fatal("a table has overtaken one that has waited longer")
	}
	fits := func(e progress.Entry) bool { return len(has) == 0 || e.Size() <= room }
	if taken < len(tables) && fits(progress.Entry{Progress: tables[taken].progress.Encode()}) {
		t.Fatal("the batch has room for the next table")
	}
	var left []storedProgress
	for _, id := range slices.Sorted(maps.Keys(b.newest)) {
		i := slices.IndexFunc(tables, func(t *table) bool { return t.id == id })
		isDue := i < 0 && b.next-b.newest[id].version >= repeatAge
		if isNew := i >= 0 && i < taken; has[id] && !isDue && !isNew {
			t.Fatalf("group %d is repeated without need", id)
		}
		if isDue && !has[id] {
			left = append(left, b.newest[id])
		}
	}
	byAge := func(x, y storedProgress) int { return int(x.version) - int(y.version) }
	if len(left) > 0 && fits(slices.MinFunc(left, byAge).Entry) {
		t.Fatal("the batch has room for the next repeat")
	}
}

// The group of a batch that is too large gets the error, and the other groups need not wait.
func TestBatches_TooLargeOneFailsOnlyItsGroups(t *testing.T) {
	r, groups := newBatchRig(t, 2)
	r.pass(2 * saveEvery)
	r.gateway.refusal = event.ErrTooLarge
	for i, want := range []error{event.ErrTooLarge, nil} {
		r.group = groups[i]
		if req := r.ask(wire.GroupAsk{Op: wire.OpRetry}); !req.answered || !errors.Is(req.Answer.Err, want) {
			t.Errorf("group %d is answered: %t, with %v; want %v", i, req.answered, req.Answer.Err, want)
		}
	}
}

func TestCompose_LargeChangesAndRepeatsTakeTurns(t *testing.T) {
	b := &batches{next: 100, newest: make(map[uint32]storedProgress), batchReading: batchReading{hasEnd: true}}
	for id := range uint32(3) {
		b.keep(progress.Entry{Group: id}, uint64(id))
	}
	busy := []*table{{id: 7, saving: saving{progress: new(group.Progress)}}}
	var got []uint32
	var from []uint64
	for range 4 {
		s := b.compose(busy, 0, 1)
		for _, e := range s.Entries {
			b.keep(e, b.next)
			got = append(got, e.Group)
		}
		from = append(from, s.From)
		b.next++
	}
	if !slices.Equal(got, []uint32{0, 7, 1, 7}) || !slices.Equal(from, []uint64{1, 1, 2, 2}) {
		t.Errorf("the batches have the groups %v, and need those from %v on", got, from)
	}
}
