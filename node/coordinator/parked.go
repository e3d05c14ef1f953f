package coordinator

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/group"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// This file reads the records of parked events, to list these events or to find the events of some receipts.

const (
	recordsMax = 1024 // how many records are read at a time
	reasonsMax = 64   // how many reasons one answer has
)

// readParked reads at least one and at most n records of parked events, beginning with the number from.
func (t *table) readParked(env *actor.Env, from uint64, n int, then func(*actor.Env, []group.Parked, error)) {
	s := t.ownStream(group.ParkedStream(t.def))
	s.From = from
	s.Limit = n
	var records []group.Parked
	visit := func(ev group.Event) bool {
		record, err := group.DecodeParked(ev.Payload)
		if err == nil {
			records = append(records, record)
		}
		return err == nil
	}
	t.scan(env, t.opts.Bucket, s, visit, func(env *actor.Env, l *replica.Lookup) {
		if l.Err == nil && len(records) == 0 {
			l.Err = group.ErrMalformed
		}
		then(env, records, l.Err)
	})
}

// readRecentParked reads the last records for a group that is being loaded. An error is ignored: without the records,
// the group only misses late acknowledgements of these events.
func (t *table) readRecentParked(env *actor.Env, g *group.Group, then func(*actor.Env)) {
	numbers := g.MissingRecords()
	n := int(numbers.To - numbers.From)
	if n == 0 {
		then(env)
		return
	}
	t.readParked(env, numbers.From, n, func(env *actor.Env, records []group.Parked, _ error) {
		if len(records) == n {
			g.Remember(records)
		}
		if !t.closed {
			then(env)
		}
	})
}

// visitParked goes through the beginning of a span of numbers for a request, and passes the events that are still
// parked to visit, whether or not they are recorded. The callback gets the first number that was not looked at.
func (t *table) visitParked(
	env *actor.Env, req *Request, numbers group.Span, visit func(number uint64, p *group.Parked),
	then func(env *actor.Env, next uint64),
) {
	visitAll := func(env *actor.Env, records []group.Parked, err error) {
		if !t.mayContinue(env, req, err) {
			return
		}
		records = append(records, t.group.ParkedFrom(numbers.From+uint64(len(records)))...)
		records = records[:min(uint64(len(records)), numbers.To-numbers.From)]
		for i := range records {
			if number := numbers.From + uint64(i); t.group.IsParked(number) {
				visit(number, &records[i])
			}
		}
		then(env, numbers.From+uint64(len(records)))
	}
	_, _, recorded := t.group.Parked()
	if recordedTo := min(numbers.To, recorded); numbers.From < recordedTo {
		t.readParked(env, numbers.From, int(min(recordedTo-numbers.From, recordsMax)), visitAll)
	} else {
		visitAll(env, nil, nil)
	}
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
func (t *table) listParked(env *actor.Env, req *Request) {
	t.awaitGateway(req)
	req.Answer = wire.GroupAnswer{}
	count, _, _ := t.group.Parked()
	before := t.group.ParkedBefore(req.Call)
	first := before + min(req.Skip, count-before)
	numbers := group.Span{From: t.group.NthParked(first), To: t.group.NthParked(first + uint64(req.Count))}
	var page parkedPage
	add := func(number uint64, p *group.Parked) { t.addToPage(&page, number, p) }
	takeReason := func(_ *actor.Env, ev group.Event) {
		page.events[page.reasonIndexes[0]].Reason = string(ev.Payload)
		page.reasonIndexes = page.reasonIndexes[1:]
	}
	answer := func(env *actor.Env, _ error) { // a corrupt reason must not hide the list
		if t.mayContinue(env, req, nil) {
			req.Answer.Count = count - before
			req.Answer.Dealt = page.events
			req.Answer.Upgraded = t.upgraded
			t.complete(env, req, nil)
		}
	}
	t.visitParked(env, req, numbers, add, func(env *actor.Env, _ uint64) {
		t.recall(env, page.reasonRefs, takeReason, answer)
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

// afterParked gets the numbers of some parked events, and these events without their content.
type afterParked func(env *actor.Env, numbers []uint64, events []group.Event)

// findParked searches a span of numbers for the parked events that some receipts name. It reads the events to compare
// their checksums, because after a restore another event may have the sequence of a receipt.
func (t *table) findParked(env *actor.Env, req *Request, receipts []event.Receipt, among group.Span, then afterParked) {
	wantedCRC := make(map[event.Ref]uint32, len(receipts))
	for _, r := range receipts {
		wantedCRC[r.Ref] = r.CRC
	}
	// The candidates. The three lists have the same order.
	var refs []event.Ref
	var numbers []uint64
	var events []group.Event
	takeRecord := func(number uint64, p *group.Parked) {
		if _, ok := wantedCRC[p.Ref]; ok {
			refs = append(refs, p.Ref)
			numbers = append(numbers, number)
		}
	}
	takeEvent := func(_ *actor.Env, ev group.Event) { events = append(events, ev.Bare()) }
	compare := func(env *actor.Env, err error) {
		if !t.mayContinue(env, req, err) {
			return
		}
		matches := 0
		for i, ev := range events {
			if ev.Place.CRC == wantedCRC[refs[i]] && t.group.IsParked(numbers[i]) {
				numbers[matches] = numbers[i]
				events[matches] = ev
				matches++
			}
		}
		then(env, numbers[:matches], events[:matches])
	}
	var searchFrom func(*actor.Env, uint64)
	searchFrom = func(env *actor.Env, from uint64) {
		if from < among.To && len(refs) < len(wantedCRC) {
			t.visitParked(env, req, group.Span{From: from, To: among.To}, takeRecord, searchFrom)
		} else {
			t.recall(env, refs, takeEvent, compare)
		}
	}
	searchFrom(env, among.From)
}
