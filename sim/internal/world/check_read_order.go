package world

import (
	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
)

// A read sees all that the earlier reads of its pipeline have shown of a partition (contract D4).

// shownKey keeps apart what EGETs have shown, since that binds no later EGET.
type shownKey struct {
	partition event.PartitionID
	isByID    bool
}

// shownEntry is the latest entry that the replies of a connection have shown, and the step of that reply.
type shownEntry struct{ index, step uint64 }

func (req *Request) isOrderedRead() bool {
	isRead := req.Selection.Kind != 0 || req.Pulled != nil
	return isRead && req.Append == nil && req.Deletion == nil && req.Sub == nil && !req.Blocks
}

// entryShownBefore returns up to which entry a read must see a partition because of the earlier reads of its pipeline.
func (req *Request) entryShownBefore(p event.PartitionID) (index uint64) {
	if !req.isOrderedRead() {
		return 0
	}
	for _, isByID := range []bool{false, true} {
		shown := req.Conn.shownEntries[shownKey{p, isByID}]
		if shown.step > req.Call && !(isByID && req.Selection.Kind == event.GetEvent) {
			index = max(index, shown.index)
		}
	}
	return index
}

// checkInOrder checks a successful reply, and notes what it has shown.
func (ck *ReplyChecker) checkInOrder(req *Request) *model.Violation {
	v := req.Workload.Check(ck.w, req)
	if !req.isOrderedRead() {
		return v
	}
	if req.entryShownBefore(req.Selection.Partition) > 0 {
		ck.Checked("D4 read order")
	}
	if v == nil {
		ck.noteShownEntries(req)
		return nil
	}
	clear(req.Conn.shownEntries)
	if req.Workload.Check(ck.w, req) == nil {
		return model.Violated("D4 read order", "%s is answered %s, which is older than an earlier reply of its pipeline",
			req, Shorten(req.Reply.String()))
	}
	return v
}

func (ck *ReplyChecker) noteShownEntries(req *Request) {
	events := FieldList(&req.Reply, "events")
	switch last, isNumber := IsInt(&req.Reply); {
	case req.Selection.Kind == event.GetEvent && !req.Reply.IsNull():
		events = []resp3.Value{req.Reply}
	case isNumber && (req.Selection.Kind == event.LastVersion || req.Selection.Kind == event.LastSequence):
		req.noteShownEntry(ck.Model.RecordsOf(&req.Selection), last)
	}
	for i := range events {
		p := ck.Model.Partitions[Field64(&events[i], "partition_id")]
		req.noteShownEntry(p.Records, Field64(&events[i], "partition_sequence"))
	}
}

func (req *Request) noteShownEntry(records []*model.Record, n uint64) {
	if n >= uint64(len(records)) { // the event has been lost since
		return
	}
	cn, r := req.Conn, records[n]
	if cn.Usual != nil { // a routed read of a version tells of that event, too
		noteShown(r, cn)
	}
	if cn.shownEntries == nil {
		cn.shownEntries = make(map[shownKey]shownEntry)
	}
	if key := (shownKey{r.Partition, req.Selection.Kind == event.GetEvent}); r.Index > cn.shownEntries[key].index {
		cn.shownEntries[key] = shownEntry{r.Index, req.Return}
	}
}
