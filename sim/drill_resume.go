package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// A read model is ahead of what a restore or ECLUSTER RECOVER keeps. With RESUME it learns exactly what to discard, and
// then gets each event of the new history once. If the store can't know that, the reader is refused.

// readModel is a reader that keeps the events that it gets.
type readModel struct {
	partitions []event.PartitionID
	stream     *event.StreamKey // nil: it reads all streams of its partitions
	filter     *model.Filter
	position   string
	held       map[event.PartitionID][]heldEvent // by ascending sequence
	step       uint64                            // in which it stopped reading before the loss
	// isInDoubt says that the store may not know the reader's fork. It may then refuse the reader, or take it back
	// further.
	isInDoubt bool
}

type heldEvent struct {
	sequence uint64
	id       string
}

// resumeWork leaves pages and WRONGPOS to the drill. A bucket may be unavailable when the reader is ahead of others.
var resumeWork = &world.Workload{
	Name:  "EPREAD",
	Fails: func(req *world.Request) bool { return req.Code() == "UNAVAILABLE" || req.Code() == "WRONGPOS" },
	Check: func(*world.World, *world.Request) *model.Violation { return nil },
}

// canRestoreOlder says whether a backup of the single server would have all of the model's logs.
func (w *runner) canRestoreOlder() bool {
	return !w.Model.SkipsAfterLoss() && !w.Machines[0].SkipsCopy()
}

// restoreOlder restores a single server from a backup that its readers have passed. It may do that a second time,
// while the first readers sleep.
func (w *runner) restoreOlder(c *world.Client) {
	var readers []*readModel
	var kept []uint64
	m := w.Machines[0]
	for left := w.Rand.Intn(2); left >= 0; left-- {
		for _, r := range readers {
			r.isInDoubt = true
		}
		restore := w.Restores.BackUpAlone()
		for n := range 1 + 3*left { // the places of sleeping readers lie beyond the second fork
			if !w.AppendThrough(c, m, fmt.Sprintf("lost-%d-%d-", left, n)) {
				return
			}
		}
		if w.Rand.Chance(1, 2) && !w.restart() {
			return
		}
		readers = append(readers, w.readAhead(m, w.Rand.Intn(w.Knobs.Buckets))...)
		if w.Over() {
			return
		}
		w.Counters.Add("servers restored from an older backup", 1)
		kept = restore()
		if !w.AwaitStart() {
			return
		}
		for n := range w.Rand.Intn(4) { // the new log is shorter than the lost one, or longer
			if !w.AppendThrough(c, m, fmt.Sprintf("restored-%d-%d-", left, n)) || w.Rand.Chance(1, 3) && !w.restart() {
				return
			}
		}
	}
	w.resumeAll(readers, kept)
}

// readAhead returns read models that have read through a machine: of all partitions, of those of a bucket with a
// filter, and of the stream that has the last event of one of these partitions. No log may have corruption.
func (w *runner) readAhead(m *world.Machine, bucket int) []*readModel {
	all, some := new(readModel), new(readModel)
	readers := []*readModel{all, some}
	var last *model.Record
	for i, p := range w.Model.Partitions {
		all.partitions = append(all.partitions, event.PartitionID(i))
		if p.Bucket != bucket {
			continue
		}
		some.partitions = append(some.partitions, event.PartitionID(i))
		if n := len(p.Records); n > 0 && (last == nil || p.Records[n-1].Index > last.Index) {
			last = p.Records[n-1]
		}
	}
	some.filter = &model.Filter{Prefixes: []string{"lost-", "re"}, Items: []model.FilterItem{{}}}
	if last != nil {
		key := last.StreamKey()
		readers = append(readers, &readModel{partitions: []event.PartitionID{last.Partition}, stream: &key})
	}
	c := w.AddClient(m.Index)
	defer c.Disconnect()
	return slices.DeleteFunc(readers, func(r *readModel) bool {
		r.held = make(map[event.PartitionID][]heldEvent)
		page, ok := w.askPage(c, world.Argv("EPREAD", r.selector(), "FROM", "0", "COUNT", "0"))
		for more := ok; more; {
			r.position = world.FieldText(page, "position")
			page, ok = w.askPage(c, r.read(1000))
			more = ok && w.take(r, page)
		}
		r.step = w.Model.Step
		return !ok
	})
}

func (r *readModel) selector() string {
	ids := []string{strconv.Itoa(int(r.partitions[0]))} // a list has positions, even if it names one partition
	for _, p := range r.partitions {
		ids = append(ids, strconv.Itoa(int(p)))
	}
	return strings.Join(ids, ",")
}

// read returns the request for the next page.
func (r *readModel) read(count int) [][]byte {
	words := []string{"EPREAD", r.selector()}
	if r.stream != nil {
		words = []string{"EREAD", r.stream.ID, "PARTITION_KEY", r.stream.Key.String()}
	}
	words = append(words, "FROM", r.position, "COUNT", strconv.Itoa(count), "RESUME")
	if r.filter != nil {
		for _, prefix := range r.filter.Prefixes {
			words = append(words, "PREFIX", prefix)
		}
	}
	return world.Argv(words...)
}

// askPage sends a read, and returns false if it gets no page.
func (w *runner) askPage(c *world.Client, args [][]byte) (*resp3.Value, bool) {
	req := &world.Request{
		Workload: resumeWork, Args: args, Selection: event.Selection{Kind: event.PullEvents}, Pulled: new(world.Pulled),
	}
	c.Queue = []*world.Request{req}
	return &req.Reply, w.RunClient(c, "D8 liveness", "a read with RESUME is not answered") && req.Outcome == model.Done
}

// take adds the events of a page to a read model, and returns whether there are more.
func (w *runner) take(r *readModel, page *resp3.Value) (more bool) {
	for _, e := range world.FieldList(page, "events") {
		p, sequence := event.PartitionID(world.Field64(&e, "partition_id")), world.Field64(&e, "partition_sequence")
		if held := r.held[p]; len(held) > 0 && held[len(held)-1].sequence >= sequence {
			w.Violate(model.Violated("D5 resume", "a reader gets sequence %d of partition %d, and still has %d",
				sequence, p, held[len(held)-1].sequence))
		}
		r.held[p] = append(r.held[p], heldEvent{sequence, world.FieldText(&e, "event_id")})
	}
	r.position = world.FieldText(page, "position")
	hasMore, _ := page.Get("has_more")
	return hasMore.Int != 0 && !w.Over()
}

// resumeRecovered is resumeAll after ECLUSTER RECOVER. If an attempt at that was interrupted, the log may not say where
// it has forked.
func (w *runner) resumeRecovered(readers []*readModel) bool {
	var kept []uint64
	for _, g := range w.Checkers.Placement.Groups {
		for _, r := range readers {
			r.isInDoubt = r.isInDoubt || g.ForcedAgain
		}
		kept = append(kept, g.Shared)
	}
	if len(readers) > 0 && readers[0].isInDoubt {
		w.Counters.Add("readers that resume after an interrupted recovery", uint64(len(readers)))
	}
	return w.resumeAll(readers, kept)
}

// resumeAll lets the read models catch up after a loss. kept says for each bucket that has forked behind which entry.
// It returns false when the run is over.
func (w *runner) resumeAll(readers []*readModel, kept []uint64) bool {
	for _, r := range readers {
		if w.Over() {
			break
		}
		w.resume(r, kept)
	}
	return !w.Over()
}

func (w *runner) resume(r *readModel, kept []uint64) {
	c, began := w.AddClient(w.AnyMachine().Index), w.Model.Step
	defer c.Disconnect()
	lostFrom := make(map[event.PartitionID]uint64)
	count := world.Choose(w.Rand, 0, 1, 1000)
	for pages, failures, more := 0, 0, true; more; {
		page, ok := w.askPage(c, r.read(count))
		if !ok && world.ErrorCode(*page) == "WRONGPOS" {
			w.Counters.Add("readers that RESUME has refused", 1)
			if pages > 0 || !(r.isInDoubt && w.Excuse("fork that the store does not know")) {
				w.Violate(model.Violated("D5 resume", "page %d of a reader with RESUME is answered %s", pages+1, page))
			}
			return
		}
		if !ok {
			failures++
			if failures == 10 {
				w.Violate(model.Violated("D8 liveness", "a read with RESUME is answered %s again and again", page))
			}
			if w.Over() {
				return
			}
			w.Pass(500 * actor.Millisecond)
			continue
		}
		for _, l := range world.FieldList(page, "lost") {
			p, from := event.PartitionID(world.Field64(&l, "partition_id")), world.Field64(&l, "sequence")
			w.Violate(w.checkLost(r, p, from, kept, pages))
			w.Counters.Add("sequences reported as lost", 1)
			lostFrom[p] = from
			r.held[p] = slices.DeleteFunc(r.held[p], func(e heldEvent) bool { return e.sequence >= from })
		}
		more = w.take(r, page) || count == 0
		count = 1000
		pages++
	}
	w.Checked("D5 resume")
	for _, p := range r.partitions {
		w.Violate(w.checkHeld(r, p, lostFrom, began))
	}
}

// checkLost checks one element of lost, in the page with a number.
func (w *runner) checkLost(r *readModel, p event.PartitionID, from uint64, kept []uint64, page int) *model.Violation {
	if page > 0 || !slices.Contains(r.partitions, p) {
		return model.Violated("D5 resume", "page %d of a reader of partitions %v reports a loss in partition %d",
			page+1, r.partitions, p)
	}
	log := w.Model.Partitions[p]
	want := len(model.RecordsUpTo(log.Records, kept[log.Bucket]))
	// If the fork is in doubt, checkHeld shows whether the reader was taken back far enough.
	if from != uint64(want) && !(r.isInDoubt && w.Excuse("fork that the store does not know")) {
		return model.Violated("D5 resume", "partition %d is said to be lost from sequence %d, expected %d", p, from, want)
	}
	return nil
}

// checkHeld demands that a read model which has caught up has no lost event of a partition, and lacks none of those
// that it was to get anew, as far as they were visible before a step.
func (w *runner) checkHeld(
	r *readModel, p event.PartitionID, lostFrom map[event.PartitionID]uint64, step uint64,
) *model.Violation {
	records, has := w.Model.Partitions[p].Records, make(map[uint64]bool)
	for _, e := range r.held[p] {
		if e.sequence >= uint64(len(records)) || records[e.sequence].ID.String() != e.id {
			return model.Violated("D5 resume", "a reader keeps the lost event %s at sequence %d of partition %d",
				e.id, e.sequence, p)
		}
		has[e.sequence] = true
	}
	from, discarded := lostFrom[p]
	for _, rec := range records {
		isNew := rec.Step > r.step || discarded && uint64(rec.Sequence) >= from
		wanted := r.filter.Wants(rec) && (r.stream == nil || *r.stream == rec.StreamKey())
		if isNew && wanted && rec.Step < step && !has[uint64(rec.Sequence)] {
			return model.Violated("D5 resume", "a reader that has resumed never gets %s", rec)
		}
	}
	return nil
}
