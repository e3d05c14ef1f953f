package coordinator

import (
	"slices"

	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/node/internal/await"
	"sierradb/node/wire"
)

// This file reads the records of parked events, to list these events or to find the events of some receipts.

const (
	recordsMax = 1024 // how many records are read at a time
	reasonsMax = 64   // how many reasons one answer has
)

// readParked reads at least one and at most n records of parked events, beginning with the number from.
func (t *table) readParked(k *await.Task, from uint64, n int) (records []group.Parked, err error) {
	s := t.ownStream(group.ParkedStream(t.def))
	s.From = from
	s.Limit = n
	l := t.scan(k, t.opts.Bucket, s, func(ev group.Event) bool {
		record, err := group.DecodeParked(ev.Payload)
		if err == nil {
			records = append(records, record)
		}
		return err == nil
	})
	if l.Err == nil && len(records) == 0 {
		return nil, group.ErrMalformed
	}
	return records, l.Err
}

// readRecentParked reads the last records for a group that is being loaded. An error is ignored: without the records,
// the group only misses late acknowledgements of these events.
func (t *table) readRecentParked(k *await.Task, g *group.Group) {
	numbers := g.MissingRecords()
	if n := int(numbers.To - numbers.From); n > 0 {
		if records, _ := t.readParked(k, numbers.From, n); len(records) == n {
			g.Remember(records)
		}
	}
}

// readLateReasons completes a progress by the reasons that were stored and recorded after it. An error is ignored: the
// list then lacks these reasons until the group has found the records.
func (t *table) readLateReasons(k *await.Task, p *group.Progress) {
	if !slices.ContainsFunc(p.Parking, func(record group.Parked) bool { return record.Reason == 0 }) {
		return
	}
	records, _ := t.readParked(k, p.Recorded, len(p.Parking))
	for i := range min(len(records), len(p.Parking)) {
		p.Parking[i].Reason = records[i].Reason
	}
}

// visitParked goes through the beginning of a span of numbers, and passes the events that are still parked to visit,
// whether or not they are recorded. It returns the first number that was not looked at.
func (t *table) visitParked(
	k *await.Task, numbers group.Span, visit func(number uint64, p *group.Parked),
) (next uint64, err error) {
	var records []group.Parked
	_, _, recorded := t.group.Parked()
	if recordedTo := min(numbers.To, recorded); numbers.From < recordedTo {
		if records, err = t.readParked(k, numbers.From, int(min(recordedTo-numbers.From, recordsMax))); err != nil {
			return 0, err
		}
	}
	records = append(records, t.group.ParkedFrom(numbers.From+uint64(len(records)))...)
	records = records[:min(uint64(len(records)), numbers.To-numbers.From)]
	for i := range records {
		if number := numbers.From + uint64(i); t.group.IsParked(number) {
			visit(number, &records[i])
		}
	}
	return numbers.From + uint64(len(records)), nil
}

// A parkedPage collects the answer to an OpParked.
type parkedPage struct {
	events  []event.Dealt
	reasons int // how many of the events have a reason
	// The reasons that have to be read from the log, and for each of these reasons the index of its event.
	reasonRefs    []event.Ref
	reasonIndexes []int
}

// listParked answers an OpParked, perhaps with fewer events than the request asks for.
func (t *table) listParked(k *await.Task, req *Request) error {
	count, _, _ := t.group.Parked()
	before := t.group.ParkedBefore(req.Call)
	first := before + min(req.Skip, count-before)
	numbers := group.Span{From: t.group.NthParked(first), To: t.group.NthParked(first + uint64(req.Count))}
	var page parkedPage
	add := func(number uint64, p *group.Parked) { t.addToPage(&page, number, p) }
	if _, err := t.visitParked(k, numbers, add); err != nil {
		return err
	}
	t.readReasons(k, &page)
	req.Answer = wire.GroupAnswer{Count: count - before, Dealt: page.events, IsDone: true}
	return nil
}

// readReasons reads the stored reasons of a page. A corrupt reason must not hide the list.
func (t *table) readReasons(k *await.Task, page *parkedPage) {
	_ = t.recall(k, page.reasonRefs, func(i int, ev group.Event) {
		page.events[page.reasonIndexes[i]].Reason = string(ev.Payload)
	})
}

// addToPage adds a parked event to a page, unless the page has its limit of reasons.
func (t *table) addToPage(page *parkedPage, number uint64, p *group.Parked) {
	if page.reasons == reasonsMax {
		return
	}
	d := event.Dealt{Receipt: event.Receipt{Ref: p.Ref}, Tries: p.Tries, Number: number + 1, Cause: p.Cause}
	d.Reason = t.group.ReasonOf(number)
	if p.Reason > 0 {
		ref := event.Ref{Partition: t.ownPartition(), Sequence: event.Sequence(p.Reason - 1)}
		page.reasonRefs = append(page.reasonRefs, ref)
		page.reasonIndexes = append(page.reasonIndexes, len(page.events))
	}
	page.events = append(page.events, d)
	if p.Reason > 0 || d.Reason != "" {
		page.reasons++
	}
}

// findParked searches a span of numbers for the parked events that some receipts name, and returns them without their
// content. It compares their checksums, because after a restore another event may have the sequence of a receipt.
func (t *table) findParked(
	k *await.Task, receipts []event.Receipt, among group.Span,
) (numbers []uint64, events []group.Event, err error) {
	wanted := make(map[event.Ref]event.Receipt, len(receipts))
	for _, r := range receipts {
		wanted[r.Ref] = r
	}
	var refs []event.Ref // of the candidates, in the order of numbers and events
	for among.From < among.To && len(refs) < len(wanted) {
		among.From, err = t.visitParked(k, among, func(number uint64, p *group.Parked) {
			if _, ok := wanted[p.Ref]; ok {
				refs = append(refs, p.Ref)
				numbers = append(numbers, number)
			}
		})
		if err != nil {
			return nil, nil, err
		}
	}
	if err := t.recall(k, refs, func(_ int, ev group.Event) { events = append(events, ev.Bare()) }); err != nil {
		return nil, nil, err
	}
	matches := 0
	for i, ev := range events {
		if t.group.IsReceiptFor(wanted[refs[i]], ev.Place) && t.group.IsParked(numbers[i]) {
			numbers[matches] = numbers[i]
			events[matches] = ev
			matches++
		}
	}
	return numbers[:matches], events[:matches], nil
}
