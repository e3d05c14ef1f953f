package coordinator

import (
	"cmp"
	"math"
	"slices"

	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/node/feed"
	"sierradb/node/internal/await"
	"sierradb/node/replica"
)

// previewEventsMax is how many events a bucket reads for the dry run of a move.
const previewEventsMax = 100_000

// previewMove answers an OpPreview. The group goes on meanwhile, so the counts are exact only if it is paused or idle.
func (t *table) previewMove(k *await.Task, req *Request) error {
	if req.Target.Filter != nil {
		return t.previewFilter(k, req)
	}
	target := group.Boundary{Place: req.Target.Place, Due: event.DueKey{Time: req.Target.DueStart}}
	preview := new(event.MovePreview)
	preview.Parked, _, _ = t.group.Parked()
	numbers := make(map[event.Ref][]uint64)
	listed := func() group.Span {
		_, numbers, _ := t.group.Parked()
		return numbers
	}
	err := t.visitRecords(k, t.group, listed, func(number uint64, record *group.Parked) {
		numbers[record.Ref] = append(numbers[record.Ref], number)
	})
	if err != nil {
		return err
	}
	from := target.Earlier(group.Boundary{Place: t.group.Through()}).Place
	givesUp := !req.Target.Again
	if t.def.AfterDue || givesUp && req.Target.Discard && preview.Parked > 0 { // their jobs may be anywhere in the log
		from = event.Place{}
	}
	to := target.Later(group.Boundary{Place: t.group.Head()}).Place
	preview.More, err = t.visitLog(k, req, from, to, func(ev group.Event) {
		if ev.Fate != event.Kept || !t.def.Filter.Wants(ev.Event) {
			return
		}
		state := t.group.JobState(ev, numbers[event.Ref{Partition: ev.Partition, Sequence: ev.Sequence}])
		switch isBefore := t.group.IsBefore(ev, target); {
		case state == event.JobParked:
			preview.Repeated += countIf(req.Target.Discard && !isBefore)
		case state == event.JobAwaitsParked:
			preview.Skipped += countIf(req.Target.Discard && isBefore && givesUp)
		case state.IsFinished():
			preview.Repeated += countIf(!isBefore)
		default:
			preview.Skipped += countIf(isBefore && givesUp)
		}
	})
	req.Answer.Preview = preview
	return err
}

// previewFilter counts the unfinished jobs that a new filter does not select. Parked events count as unfinished.
func (t *table) previewFilter(k *await.Task, req *Request) error {
	from := t.group.BeforeUnfinished(nil) // a job that is parked meanwhile may be missing from the records
	numbers := make(map[event.Ref][]uint64)
	var parked []event.Ref
	err := t.visitRecords(k, t.group, t.group.Listed, func(number uint64, record *group.Parked) {
		numbers[record.Ref] = append(numbers[record.Ref], number)
		parked = append(parked, record.Ref)
	})
	if err != nil {
		return err
	}
	slices.SortFunc(parked, func(a, b event.Ref) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Sequence, b.Sequence))
	})
	firsts := slices.CompactFunc(parked, func(a, b event.Ref) bool { return a.Partition == b.Partition })
	var places []event.Place
	if err := t.recall(k, firsts, func(_ int, ev group.Event) { places = append(places, ev.Place) }); err != nil {
		return err
	}
	from = slices.MinFunc([]event.Place{from, t.group.BeforeUnfinished(places)}, event.Place.Compare)
	preview := new(event.MovePreview)
	preview.More, err = t.visitLog(k, req, from, event.Place{Segment: math.MaxUint64}, func(ev group.Event) {
		if ev.Fate == event.Kept && t.def.Filter.Wants(ev.Event) && !req.Target.Filter.Wants(ev.Event) {
			state := t.group.JobState(ev, numbers[event.Ref{Partition: ev.Partition, Sequence: ev.Sequence}])
			preview.Skipped += countIf(state == event.JobParked || !state.IsFinished())
		}
	})
	req.Answer.Preview = preview
	return err
}

func countIf(counts bool) uint64 {
	if counts {
		return 1
	}
	return 0
}

// visitLog passes the events after one place and up to another to visit. It may leave out those that the group does not
// select. isCut says that it has stopped early, because the events are too many or the request would be overdue.
func (t *table) visitLog(
	k *await.Task, req *Request, from, to event.Place, visit func(group.Event),
) (isCut bool, _ error) {
	k.IsObsolete = nil // the subscription has to be ended
	l := t.subscription(from)
	l.Filter = &t.def.Filter
	l.CountsMissed = false
	lookUp(k, t.opts.Bucket, l)
	if l.Err != nil {
		return false, l.Err
	}
	next := append([]uint64(nil), l.Next...)
	isDone, err := false, error(nil)
	for read := 0; !isDone && !isCut && err == nil; {
		f := &feed.Fetch{Owner: k, Subscriber: l.Subscriber, Limit: min(fetchMax, previewEventsMax-read), AtOnce: true}
		k.Ask(replica.ID(t.opts.Bucket), feed.FetchRequest, f)
		if err = f.Err; err == nil {
			isDone, err = t.visitFetched(f, next, to, visit)
		}
		read += len(f.Events)
		isLate := !t.awaitsGateway(req) || k.Now-req.arrivedAt > t.opts.Timeout/2
		isCut = !isDone && (read >= previewEventsMax || isLate)
	}
	t.dropSubscriber(k.Env, l.Subscriber)
	return isCut, err
}

// visitFetched is visitLog for the answer to one fetch. next has the next sequence of each source.
func (t *table) visitFetched(
	f *feed.Fetch, next []uint64, to event.Place, visit func(group.Event),
) (isDone bool, _ error) {
	defer t.cursor.Plan(nil)
	var stored event.Event
	for i := range f.Events {
		fetched := &f.Events[i]
		sequence := next[fetched.Source] + fetched.Skipped
		ev, err := readEvent(&t.cursor, fetched.Position, &stored, func() bool {
			return t.sources[fetched.Source].Has(&stored, sequence)
		})
		if err != nil || ev.Place.Compare(to) > 0 {
			return true, err
		}
		visit(ev)
		next[fetched.Source] = sequence + 1
	}
	return f.HasAll(), nil
}
