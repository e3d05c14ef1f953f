package sim

import (
	"slices"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// An append that was acknowledged is in the log, in the place that the reply names
// (rule D1). Appends of one connection to one bucket land in the order in which they were
// sent (rule S15).

// checkLanded checks what the replies to EAPPEND and EMAPPEND have in common.
func (w *World) checkLanded(req *Request) *Violation {
	w.takeAsRetry(req)
	ap, cn := req.Append, req.Conn
	w.counters.Add("appends acknowledged", 1)
	w.counters.Add("events acknowledged", uint64(len(ap.Events)))
	w.checked("D1 acknowledged")
	if ap.Landed == nil {
		return violated("D1 acknowledged", "%s is acknowledged before it is visible", ap)
	}
	if v := w.checkAppendPosition(req); v != nil {
		return v
	}
	b := w.model.bucketOf(ap.Partition)
	if len(ap.Attempts) == 1 {
		w.checked("S15 order")
		if ap.Index < cn.ackedIndex[b] {
			return violated("S15 order", "%s landed at entry %d, but an earlier append of its connection at entry %d",
				ap, ap.Index, cn.ackedIndex[b])
		}
		cn.ackedIndex[b] = ap.Index
	} else {
		w.counters.Add("retries acknowledged", 1)
	}
	cn.ackedStep[b] = max(cn.ackedStep[b], ap.Step)
	if len(ap.Attempts) == 1 && ap.Landed[0].Version == 0 {
		return w.checkEmpty(req)
	}
	return nil
}

// tooLarge says whether an append may be refused for its size: with the table of a new
// segment its frame does not fit, or hardly.
func (w *World) tooLarge(ap *Append) bool {
	t := event.Transaction{ID: uuid.Max, Key: ap.Key, Events: ap.Events}
	return segment.FrameSize(segment.BodyMax(&t))+segment.HeaderSize+
		segment.TableSize(w.knobs.Partitions) > w.knobs.SegmentSize
}

// An append is refused for a taken event id only when the partition has an event with
// this id and other content (rules D4, S13).

// checkConflict checks IDCONFLICT.
func (w *World) checkConflict(req *Request) *Violation {
	m, ap := w.model, req.Append
	if ap == nil {
		return violated("D4 once", "%s is answered %s, but appends nothing", req, req.Reply)
	}
	w.checked("D4 once")
	for i := range ap.Events {
		id := ap.Events[i].ID
		if !ap.Events[i].GivenID || req.Reply.Text() != conflictText(id.String()) {
			continue
		}
		for _, r := range m.byID[id] {
			if r.Partition == ap.Partition && r.Append != ap {
				return nil
			}
		}
	}
	return violated("D4 once", "%s is answered %s, but no such event id of it is in partition %d with other content",
		req, req.Reply, ap.Partition)
}

// conflictText is the error for an event id that is taken.
func conflictText(id string) string {
	return "IDCONFLICT event id " + id + " is taken by another event or another transaction"
}

// A bucket whose queue has a limit of a few bytes answers an append with BUSY only
// while another one waits there (rule D7). One that is answered or visible has left the
// queue.

// settleMax is how long an append may stay in the queue after its client has given it
// up, when nothing is paused.
const settleMax = 2 * actor.Second

// queueWasFull says whether BUSY is right: another append may have waited in the
// bucket's queue between call and return.
func (w *World) queueWasFull(req *Request) bool {
	if w.knobs.QueueBytes >= 1<<20 {
		return false
	}
	bucket := w.model.bucketOf(req.Append.Partition)
	if slices.ContainsFunc(w.machines, func(m *machine) bool { return m.stalledUntil > req.CallAt }) ||
		len(w.model.buckets[bucket].own) > 0 || w.hasGroups || // its leader appends whenever it likes
		w.hasScenario {
		return true
	}
	for i := len(w.history) - 1; i >= 0; i-- {
		a := w.history[i]
		if a.Conn.life != req.Conn.life && len(w.machines) == 1 {
			break
		}
		if a == req || a.Append == nil && a.Deletion == nil || !a.concerns(w.model, bucket) {
			continue
		}
		// Another node may count an append until it has heard that it is committed.
		if !a.overBefore(req) || len(w.machines) > 1 && a.ReturnAt+linksMax(w.knobs) > req.CallAt {
			return true
		}
	}
	return false
}

// overBefore says whether an append had certainly left the queue when a later one was
// sent.
func (req *Request) overBefore(later *Request) bool {
	switch ap := req.Append; req.Outcome {
	case Pending:
		return false
	case Unknown:
		// It waits until it is visible, even when its client has given it up. One that
		// repeats a visible append leaves when it is evaluated.
		return ap != nil && ap.Landed != nil && ap.Step < later.Call && req.ReturnAt+settleMax < later.CallAt
	}
	return req.Return < later.Call
}
