package world

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/damage"
	"sierradb/sim/internal/model"
)

// errorCauses says which errors the faults of one machine explain. The checker of errors asks each machine that may
// have served a request.
type errorCauses struct {
	*checker.Run
	m *Machine

	corruptUntil []actor.Instant // by bucket: end of the last life in which its log was corrupt
}

// noteEndOfLife notes which logs are corrupt when the process ends.
func (ec *errorCauses) noteEndOfLife() {
	for b := range ec.corruptUntil {
		if ec.m.Disk.LogIsCorrupt(b) {
			ec.corruptUntil[b] = ec.Sched.Now()
		}
	}
}

func (ec *errorCauses) faultExplains(req *Request, code string) bool {
	m, w := ec.m, ec.m.World
	touched := func(flags []bool) bool {
		for i, yes := range flags {
			if yes && req.concerns(ec.Model, i) {
				return true
			}
		}
		return false
	}
	write := req.Append != nil
	// A full disk and a halted bucket hold up appends. Reads go on.
	slow := req.ReturnAt-req.CallAt > ec.Knobs.AppendTimeout || m.StalledUntil > req.CallAt ||
		write && ec.spaceWasShort(req.CallAt)
	switch code {
	case "BUSY":
		return write && w.Checkers.Errors.QueueWasFull(req)
	case "DISKFULL":
		return ec.spaceWasShort(req.CallAt) && (write || touched(m.CorruptBuckets))
	case "READONLY":
		return write && (touched(m.IsHalted) || m.Checkers.Ranges.CorruptRangeIn(req.Append.Partition))
	case "TIMEOUT":
		// Unless the bucket has halted, nobody may give up before the timeout.
		return write && (touched(m.IsHalted) || slow && req.ReturnAt-req.CallAt >= ec.Knobs.AppendTimeout)
	case "UNAVAILABLE":
		return touched(m.CorruptBuckets) || write && touched(m.IsHalted) || m.Stopping || ec.failuresExplainRead(req) ||
			ec.badSectorExplains(req) || slow && req.ReturnAt-req.CallAt >= ec.Knobs.AppendTimeout ||
			(ec.rebuildExplains(req) || ec.missingTermsExplain(req)) && ec.Excuse("file being rebuilt")
	case "READERR":
		return touched(m.CorruptBuckets) || ec.failuresExplainRead(req) || ec.corruptionExplains(req) ||
			req.Code() == code && (req.Sub != nil || req.Pulled != nil) && ec.logIsCorrupt(req) &&
				ec.Excuse("position in a damaged log")
	case "DBOPFAILED":
		return ec.failuresExplainRead(req) || touched(m.CorruptBuckets)
	}
	return false
}

// rebuildExplains says whether a request may have needed a corrupt file that the log can rebuild, or one that has just
// been repaired.
func (ec *errorCauses) rebuildExplains(req *Request) bool {
	logs := ec.Model
	if slices.ContainsFunc(ec.m.Disk.CorruptIndexes(),
		func(name string) bool { return req.concerns(logs, damage.BucketOf(name)) }) {
		return true
	}
	for i := -1; i < len(logs.Buckets); i++ {
		if ec.m.Disk.RepairedSince(i, req.CallAt) && req.concerns(logs, i) {
			return true
		}
	}
	return false
}

// missingTermsExplain says whether a condition has waited for a terms file that the start has removed as corrupt, or
// could not compare with the log because a read failed.
func (ec *errorCauses) missingTermsExplain(req *Request) bool {
	if req.Unless == nil || !ec.MarkedSince("replica: condition waits for a terms file", req.CallAt) {
		return false
	}
	bucket := ec.Model.Partitions[req.Append.Partition].Bucket
	return ec.m.Disk.TermsWereCorruptSince(bucket, ec.m.downSince) ||
		ec.m.failures.of(bucket).reads && ec.MarkedSince("recovery: index file knows a later deletion", 0)
}

// corruptionExplains says whether corruption explains that a request is answered with READERR: what it
// asks for first is corrupt, or may be.
func (ec *errorCauses) corruptionExplains(req *Request) bool {
	m := ec.m
	logs := ec.Model
	switch {
	case ec.rebuildExplains(req):
		return true
	case req.Append != nil:
		return ec.logIsCorrupt(req) // a retry reads its original
	case req.Deletion != nil || req.Listing != nil:
		return ec.logIsCorrupt(req) || m.Checkers.Ranges.hasCorruptRangesFor(req)
	case req.Sub != nil && req.Sub.since != 0 && req.Sub.State == subRefused && ec.logIsCorrupt(req):
		return true // the search for the time reads entries all over the log
	case req.Sub != nil:
		for _, s := range req.Sub.Sources {
			records := s.records(logs)
			read := records[min(s.next, uint64(len(records))):min(s.wantedFrom(s.next, logs)+1, uint64(len(records)))]
			isHidden := func(r *model.Record) bool { return m.Checkers.Ranges.isHidden(logs.BucketOf(s.Partition), r.Index) }
			if m.Checkers.Ranges.CorruptRangeIn(s.Partition) || !s.decided() || slices.ContainsFunc(read, isHidden) {
				return true
			}
		}
		return false
	case req.Selection.Kind == event.ListStreams:
		return false // what is not lost can be listed
	case req.Pulled != nil:
		for i := range logs.Buckets {
			if m.Checkers.Ranges.HasCorruptRanges(i) || m.Disk.IsCorrupt(i) {
				return true
			}
		}
		return false
	case req.Selection.Kind == event.GetEvent:
		whole := false
		for _, r := range logs.Candidates(&req.Selection) {
			if m.Checkers.Ranges.isHidden(logs.BucketOf(r.Partition), r.Index) {
				return true
			}
			whole = whole || r.Step <= req.Call && !r.Trimmed.Happened()
		}
		return !whole && slices.ContainsFunc(logs.Buckets, func(b *model.BucketLog) bool {
			return m.Checkers.Ranges.HasCorruptRanges(slices.Index(logs.Buckets, b))
		})
	}
	records := logs.RecordsOf(&req.Selection)
	if model.CountTrimmed(records) > 0 && (ec.logIsCorrupt(req) || m.Checkers.Ranges.hasCorruptRangesFor(req)) {
		return true // it may have passed over any number of events before
	}
	first := req.Selection.From
	if req.Selection.Reverse && len(records) > 0 {
		// It began with what was the last event then.
		first = min(req.Selection.To, uint64(len(records))-1)
		for ; first > req.Selection.From && records[first].Step > req.Call; first-- {
			if m.Checkers.Ranges.isHidden(logs.BucketOf(req.Selection.Partition), records[first].Index) {
				return true
			}
		}
	}
	if trimmed := uint64(model.CountTrimmed(records)); req.Selection.Kind == event.ScanStream && !req.Selection.Reverse {
		first = max(first, trimmed) // it begins with the first version that is kept
	}
	if first < uint64(len(records)) && req.Selection.Kind != event.LastVersion &&
		req.Selection.Kind != event.LastSequence {
		if m.Checkers.Ranges.isHidden(logs.BucketOf(req.Selection.Partition), records[first].Index) {
			return true
		}
		if !req.Selection.Reverse && records[first].Step <= req.Call {
			return false
		}
	}
	return m.Checkers.Ranges.CorruptRangeIn(req.Selection.Partition)
}

// excusesMovedPosition excuses a request that reads from a position in a log that has gone on behind a misdirected
// write. The end of the faults does not repair that.
func (ec *errorCauses) excusesMovedPosition(req *Request) bool {
	for b := range ec.Knobs.Buckets {
		isRead := (req.Sub != nil || req.Pulled != nil) && req.concerns(ec.Model, b)
		if isRead && slices.Contains(ec.m.Corrupter.StrayIn, b) && ec.m.Disk.IsBeyondRepair(b) &&
			ec.Excuse("position in a damaged log") {
			return true
		}
	}
	return false
}

// logIsCorrupt says whether a log that a request may need is corrupt.
func (ec *errorCauses) logIsCorrupt(req *Request) bool {
	for i := range ec.m.CorruptBuckets {
		if ec.m.Disk.LogIsCorrupt(i) && req.concerns(ec.Model, i) {
			return true
		}
	}
	return false
}

// spaceWasShort says whether space was short at t or shortly before: a replica that waits for space checks the free
// space only when its timer fires.
func (ec *errorCauses) spaceWasShort(t actor.Instant) bool {
	m := ec.m
	return m.SpaceShort || m.spaceShortAt > 0 && max(m.spaceShortAt, m.StalledUntil)+600*actor.Millisecond > t
}

// badSectorExplains says whether a request may have needed a file with a bad sector.
func (ec *errorCauses) badSectorExplains(req *Request) bool {
	return ec.m.BadSectors.hadBadSectors() && ec.m.AnyFile(func(bucket int) bool {
		return bucket >= 0 && req.concerns(ec.Model, bucket) && ec.m.BadSectors.hadBadSector(bucket, req.CallAt)
	})
}

// failuresExplainRead says whether a read that failed since the request was sent
// explains an error.
func (ec *errorCauses) failuresExplainRead(req *Request) bool {
	for i := range ec.m.CorruptBuckets {
		if f := ec.m.failures.of(i); f.ever && f.readAt >= req.CallAt && req.concerns(ec.Model, i) {
			return true
		}
	}
	return false
}
