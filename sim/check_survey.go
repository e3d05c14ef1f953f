package sim

import (
	"strconv"
	"strings"

	"sierradb/core/event"
)

// checkSurvey checks what INFO says about the buckets (rule S26).
func (w *World) checkSurvey(req *Request, info string) *Violation {
	w.checked("S26 survey")
	field := func(name string) int {
		_, rest, _ := strings.Cut(info, "\r\n"+name+":")
		text, _, _ := strings.Cut(rest, "\r\n")
		n, err := strconv.Atoi(text)
		if err != nil {
			return -1
		}
		return n
	}
	m := req.Conn.machine
	all, readOnly, readOnlyMax, damaged := 0, 0, 0, 0
	for b := range m.isHalted {
		switch {
		case m.isDamaged[b]:
			damaged++
		case m.isHalted[b] && m.haltedStep[b] < req.Call:
			readOnly++
			readOnlyMax++
		case m.isHalted[b] || m.hasHoles(b):
			readOnlyMax++ // it halted meanwhile, or its log can't go on after the damage
		}
	}
	for _, state := range []string{"ok", "full", "read_only", "damaged", "unavailable"} {
		all += field("buckets_" + state)
	}
	least, most := 0, 0
	for p := range w.model.partitions {
		if m.isDamaged[w.model.bucketOf(event.PartitionID(p))] {
			continue
		}
		if w.isSpread() && !w.settledSince(req.CallAt) { // copies come and go
			most += len(w.model.partitions[p].records)
			continue
		}
		if len(w.machines) > 1 {
			b, records := w.model.bucketOf(event.PartitionID(p)), w.model.partitions[p].records
			if most += len(recordsUpTo(records, m.log(b).visibleAt(req.Return))); !m.hadHoles(b, req.CallAt) {
				least += len(recordsUpTo(records, m.log(b).visibleAt(req.Call)))
			}
			continue
		}
		lengths := lengthsIn(w.model.partitions[p].records, stepRange{from: req.Call, to: req.Return + 1})
		if most += lengths[len(lengths)-1]; !m.hadHoles(w.model.bucketOf(event.PartitionID(p)), req.CallAt) {
			least += lengths[0] // where the end of a log is damaged, nobody knows how many are lost
		}
	}
	unserved := field("buckets_damaged") + field("buckets_unavailable")
	switch events, halted := field("events"), field("buckets_read_only"); {
	case all != len(m.isHalted):
		return violated("S26 survey", "%s tells the states of %d buckets, but there are %d: %s",
			req, all, len(m.isHalted), info)
	case unserved < damaged || unserved > damaged && w.settledSince(req.CallAt): // a bucket may have no leader
		return violated("S26 survey", "%s hides or invents damage, %d buckets are not served: %s", req, damaged, info)
	case halted < readOnly || halted > readOnlyMax:
		return violated("S26 survey", "%s counts %d read-only buckets, but %d to %d are: %s",
			req, halted, readOnly, readOnlyMax, info)
	case events < least || events > most:
		return violated("S26 survey", "%s counts %d events, but between call and return there were %d to %d",
			req, events, least, most)
	}
	return nil
}
