package sim

import (
	"fmt"
	"slices"
	"strings"

	"sierradb/core/event"
)

// An append with a condition lands only where no event matches it, and is refused only for an event that does (contract
// D14).

// checkCondition judges an append that lands behind the records that its partition has. Attempts may have different
// conditions, and any that is not refused may be the one that has landed.
func (w *World) checkCondition(ap *Append) (v *Violation) {
	for _, req := range requestsOf(ap.Attempts) {
		if req.Outcome == NotDone {
			continue
		}
		if v = w.checkConditionOf(req); v == nil {
			return nil
		}
	}
	return v
}

func (w *World) checkConditionOf(req *Request) *Violation {
	if req.Unless == nil {
		return nil
	}
	c, part := req.Unless, w.model.partitions[req.Append.Partition]
	w.checked("D14 condition")
	if c.strict && w.isBlind(req) {
		return violated("D14 strict", "%s lands, though its condition is blind to its own rule", req)
	}
	if c.from > uint64(len(part.records)) {
		return violated("D14 condition", "%s lands at sequence %d, which is below its FROM", req, len(part.records))
	}
	isLost := func(entry uint64) bool { return w.mayLack(req, part.bucket, entry) }
	for _, r := range part.records[c.from:] {
		shown := r
		if r.erased.holds() {
			shown = r.shell()
		}
		if !r.trimmed.holds() && c.filter.takes(shown) && !isLost(r.Index) && !(shown != r && isLost(r.erased.entry)) {
			return violated("D14 condition", "%s lands at sequence %d, though %s with the tags %q matches its condition",
				req, len(part.records), r, shown.Tags.List())
		}
	}
	return nil
}

// isBlind says whether STRICT has to refuse the condition of a request.
func (w *World) isBlind(req *Request) bool {
	w.checked("D14 strict")
	ap, f := req.Append, req.Unless.filter
	if slices.ContainsFunc(ap.Events, func(ev event.NewEvent) bool { return homeOf(ev.Stream) != ap.Key }) {
		return true
	}
	leavesPartition := func(prefix string) bool { return !tagPattern.MatchString(prefix) || homeOf(prefix) != ap.Key }
	if w.model.partitionCount > 1 && (f == nil || f.prefixes == nil || slices.ContainsFunc(f.prefixes, leavesPartition)) {
		return true
	}
	return !slices.ContainsFunc(ap.Events, func(ev event.NewEvent) bool {
		return f.takes(&Record{Event: event.Event{Stream: ev.Stream, Name: ev.Name, Tags: ev.Tags}})
	})
}

// checkBlind checks the refusal of a condition by STRICT.
func (w *World) checkBlind(req *Request) *Violation {
	if !req.Unless.strict || !w.isBlind(req) {
		return violated("D14 strict", "%s is answered %s, though it is not strict, or sees its own rule", req, req.Reply)
	}
	return nil
}

const matchedText = "MATCHED the event with sequence %d matches the condition"

// matchedSequence returns the sequence that the reply MATCHED names.
func matchedSequence(req *Request) (sequence uint64, ok bool) {
	_, err := fmt.Sscanf(req.Reply.Text(), matchedText, &sequence)
	return sequence, err == nil && req.Reply.IsError()
}

// checkMatched checks MATCHED: the event that it names is committed, matches, and was not deleted before the request.
func (w *World) checkMatched(req *Request) *Violation {
	w.checked("D14 matched")
	sequence, ok := matchedSequence(req)
	if !ok || req.Unless == nil {
		return violated("D14 matched", "%s is answered %s", req, req.Reply)
	}
	ap, c := req.Append, req.Unless
	records := w.model.partitions[ap.Partition].records
	if sequence < c.from || sequence >= uint64(len(records)) {
		return violated("D14 matched", "%s is answered %s, but FROM is %d, and %d events are committed",
			req, req.Reply, c.from, len(records))
	}
	r := records[sequence]
	if r.Append == ap && ap.HasAllIDs() {
		return violated("D14 matched", "%s is answered %s, which is its own event", req, req.Reply)
	}
	h := req.horizonOf(ap.Partition)
	h.step = req.Call // unlike a retry, a condition waits for the deletions that other nodes may have applied
	if h.sees(r.trimmed) || !(c.filter.takes(r) && !h.sees(r.erased) || r.erased.happened() && c.filter.takes(r.shell())) {
		return violated("D14 matched", "%s is answered %s, but %s with the tags %q is deleted or does not match",
			req, req.Reply, r, r.Tags.List())
	}
	return w.checkNoRetry(req)
}

// checkWrongFrom checks WRONGPOS in reply to a condition.
func (w *World) checkWrongFrom(req *Request) *Violation {
	w.checked("D14 matched")
	records := w.model.partitions[req.Append.Partition].records
	if from := req.Unless.from; from == 0 || from <= uint64(len(records)) && records[from-1].Step <= req.Call {
		return violated("D14 matched", "%s is answered %s, but the partition had reached its FROM", req, req.Reply)
	}
	return w.checkNoRetry(req)
}

// searchWasLong says whether a request is refused for the work that its condition needs, and there was any.
func (w *World) searchWasLong(req *Request) bool {
	return req.Unless != nil && strings.Contains(req.Reply.Text(), "give next_sequence as FROM") &&
		req.Unless.from < uint64(len(w.model.partitions[req.Append.Partition].records))
}

// tagsHadToWait says whether an append is refused because some node may not have said that it knows tags: it has an old
// program, or the node that decides has not met it.
func (w *World) tagsHadToWait(req *Request) bool {
	if req.Append == nil || req.Unless == nil && !req.Append.hasTags() ||
		!strings.Contains(req.Reply.Text(), "tags and conditions need format 5") {
		return false
	}
	return !w.settledSince(req.CallAt-heardWithin) || slices.ContainsFunc(w.machines, (*machine).isOld)
}

// checkTagsGate checks that no leader has stored a tag while another node has an old program. As in checkGate, the
// leader may have one, and then it has raised the format for all.
func (w *World) checkTagsGate(ap *Append) *Violation {
	if w.hasTags || !ap.hasTags() {
		return nil
	}
	w.hasTags = true
	old := slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return !m.isOld() || m.wasNew })
	if len(old) > 1 {
		return violated("versions", "%s has tags, and nodes %d and %d were never upgraded", ap, old[0].index, old[1].index)
	}
	return nil
}
