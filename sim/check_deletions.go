package sim

import (
	"slices"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/event"
)

// A deletion that is acknowledged is in the log, and has deleted what it says (rule D11).

// checkTrim checks the reply to ETRIM.
func (w *World) checkTrim(req *Request) *Violation {
	if v := wantMap(req, &req.Reply, 3); v != nil {
		return v
	}
	w.checked("D11 acknowledged")
	d, records := req.Deletion, w.model.recordsOf(&req.Selection)
	lengths := lengthsIn(records, req.stepRange(w.model))
	before, after := req.firstVersions(d.stream)
	first, trimmed := field64(&req.Reply, "first_version"), field64(&req.Reply, "trimmed")
	least, most := d.firstOf(uint64(lengths[0])), d.firstOf(uint64(lengths[len(lengths)-1]))
	if len(records) == 0 || !d.maxLen && most < d.number || first < max(before, least) || first > after ||
		trimmed > max(most, before)-before {
		return violated("D11 acknowledged", "%s is answered %s, but there were %v events, and the stream began at "+
			"version %d before and at %d afterwards", req, &req.Reply, lengths, before, after)
	}
	var by deletion
	if first > 0 {
		by = records[first-1].trimmed
	}
	if own := ownShare(req, records[:first], w.model); trimmed < own {
		return violated("D11 acknowledged", "%s is answered %s, and has trimmed %d events", req, &req.Reply, own)
	}
	return w.noteProof(req, req.Selection.Partition, by)
}

// ownShare is how many of some trimmed events nobody but a request can have trimmed.
func ownShare(req *Request, records []*Record, m *Model) (n uint64) {
	if len(m.buckets[m.bucketOf(req.Selection.Partition)].rules) > 0 ||
		anyRequest(m.deletions, func(o *Request) bool {
			return o != req && o.Deletion.stream == req.Deletion.stream && (o.Outcome != Done || o.Return >= req.Call)
		}) {
		return 0
	}
	for _, r := range records {
		if r.trimmed.step > req.Call {
			n++
		}
	}
	return n
}

// checkErase checks the reply to EERASE.
func (w *World) checkErase(req *Request) *Violation {
	if v := wantMap(req, &req.Reply, 3); v != nil {
		return v
	}
	w.checked("D11 acknowledged")
	var found *Record
	for _, r := range w.model.byID[*req.Deletion.id] {
		if r.erased.happened() && fieldText(&req.Reply, "stream_id") == r.Stream &&
			field64(&req.Reply, "stream_version") == uint64(r.Version) && !req.horizonOf(r.Partition).sees(r.trimmed) {
			if found != nil {
				return nil // nobody knows which of several with the id the position is of
			}
			found = r
		}
	}
	if found == nil {
		return violated("D11 acknowledged", "%s is answered %s, but no such event is erased, or it was trimmed before",
			req, &req.Reply)
	}
	return w.noteProof(req, found.Partition, found.erased)
}

// noteProof takes the position in the reply to a deletion. Later reads of the connection must show that.
func (w *World) noteProof(req *Request, p event.PartitionID, by deletion) *Violation {
	position, _ := req.Reply.Get("position")
	if position.Kind != resp3.KindBulk || position.Text() == "" {
		return violated("replies", "%s is answered without a position: %s", req, &req.Reply)
	}
	bucket, upTo := w.model.bucketOf(p), make([]uint64, w.knobs.Buckets)
	upTo[bucket], req.Conn.ackedStep[bucket] = by.entry, max(req.Conn.ackedStep[bucket], by.step)
	w.proofs = append(w.proofs, proof{position.Text(), upTo})
	return nil
}

// checkNotFound checks the answer that there is nothing to delete.
func (w *World) checkNotFound(req *Request) *Violation {
	switch d := req.Deletion; {
	case d.id != nil:
		return w.checkAbsent(req, w.model.byID[*d.id])
	case d.stream.ID != "" && lengthsIn(w.model.recordsOf(&req.Selection), req.stepRange(w.model))[0] == 0:
		return w.checkEmpty(req)
	case d.rule != nil && !d.rule.Limits() && (w.holesFor(req) ||
		!slices.ContainsFunc(w.model.buckets, func(b *bucketLog) bool { return !b.hadRule(*d.rule, req.Call) })):
		return nil
	}
	return violated("D11 acknowledged", "%s is answered %s, though there was what it names", req, &req.Reply)
}

// checkDeletionError checks an error of a command that reads and then appends to a bucket's own partition: it needs
// what would excuse a read or an append there.
func (w *World) checkDeletionError(req *Request) *Violation {
	if req.code() == "NOTFOUND" {
		return w.checkNotFound(req)
	}
	if d := req.Deletion; req.errorBegins("INVALIDARG MINVERSION must be at most") && !d.maxLen &&
		d.number > uint64(lengthsIn(w.model.recordsOf(&req.Selection), req.stepRange(w.model))[0]) {
		return nil
	}
	if req.errorBegins("INVALIDARG STRICT:") {
		return w.checkStrictRefusal(req)
	}
	if w.format6MayLack(req) {
		return nil
	}
	v := w.checkError(req)
	if v == nil || !req.Deletion.writes || req.code() == "WRONGKEY" {
		return v
	}
	if isClockRefusal(req) || w.isAtDeletionLimit(req) {
		return nil
	}
	if w.gateMayBeClosed(req) || strings.Contains(req.Reply.Text(), event.ErrReadOnly.Error()) && w.holesFor(req) {
		return nil
	}
	codes := []string{req.code()}
	if req.errorBegins("TIMEOUT outcome unknown: only some buckets have it") { // another one has said something else
		codes = []string{"TIMEOUT", "BUSY", "DISKFULL", "READONLY", "UNAVAILABLE", "READERR", "DBOPFAILED"}
	}
	for p, part := range w.model.partitions {
		for _, code := range codes {
			write := *req
			write.Deletion, write.Append = nil, &Append{Partition: event.PartitionID(p)}
			if code != req.code() {
				write.Reply.Str = []byte(code)
			}
			if req.concerns(w.model, part.bucket) && w.checkError(&write) == nil {
				return nil
			}
		}
	}
	return v
}

// holesFor says whether some node lacks entries of a bucket that a request touches. Records may be among them.
func (w *World) holesFor(req *Request) bool {
	return slices.ContainsFunc(w.machines, func(m *machine) bool { return m.hasHolesFor(req) })
}

// checkUpgrade checks the reply to ECLUSTER UPGRADE, ACCEPT-CLOCK or REWIND.
func (w *World) checkUpgrade(req *Request) *Violation {
	w.checked("D11 stamps")
	for i, b := range w.model.buckets {
		if len(b.own) == 0 && !req.Deletion.setsTime {
			return violated("D11 stamps", "%s is answered %s, and bucket %d has no own event", req, &req.Reply, i)
		}
	}
	allAreNew := !w.hasVersion6() && !w.hasOldVersions() && w.settledSince(req.CallAt-heardWithin)
	if !req.Deletion.setsTime && allAreNew && w.upgradedAt == 0 {
		w.upgradedAt = req.Return
	}
	return wantOK(w, req)
}
