package coordinator

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/node/internal/await"
	"sierradb/node/replica"
)

// A reason is what a consumer has said about a failure. The reason of an open event stays in memory. The reason of a
// parked event is stored before the progress and the record that refer to it. Package deletion explains how stored
// reasons are deleted.

const (
	// reasonOverhead is more than a reason takes in a transaction in addition to its text, in bytes.
	reasonOverhead = 128 + event.StreamMax
	// reasonTries is how often an append of reasons may fail before the events are recorded without their reasons.
	reasonTries = 10
	// reasonBytesMin is how many bytes of reasons a coordinator may keep, however little memory it has.
	reasonBytesMin = 256 << 10
)

// reasonBytesMax returns how many bytes of reasons all tables may keep in memory.
func (c *Coordinator) reasonBytesMax() int64 { return max(c.opts.Memory, reasonBytesMin) }

// fitReason returns the part of a reason that fits into a transaction, or "" if the memory for reasons is used up.
func (t *table) fitReason(text string) string {
	t.parkedReasonBytes += len(text)
	if int64(t.parkedReasonBytes+t.openReasonBytes) > t.reasonBytesMax() {
		return ""
	}
	return event.CutText(text, t.opts.DataMax-2*reasonOverhead)
}

// takeFailure takes one receipt of an OpFail, and reports whether the failure has counted. The reasons of open events
// may stay for hours, so these reasons get only half of the memory for reasons.
func (t *table) takeFailure(r event.Receipt, again actor.Instant, req *Request) bool {
	reason := t.fitReason(req.Reason)
	if !t.group.Fail(r, again, req.Park, reason) {
		return false
	}
	if int64(t.openReasonBytes+len(reason)) <= t.reasonBytesMax()/2 {
		before := t.group.ReasonBytes()
		t.group.Explain(r.Ref, reason)
		t.openReasonBytes += t.group.ReasonBytes() - before
	}
	return true
}

// storeReasons stores some of the reasons of parked events. A survey first shows which reasons to drop.
func (t *table) storeReasons(k *await.Task) {
	t.isWriting = true
	s := t.askGateway(k, nil)
	t.isWriting = false
	if stream, reasons := t.nextReasons(s); len(reasons) > 0 {
		t.appendReasons(k, stream, reasons)
	} else {
		t.reasonFailures = 0
	}
}

// nextReasons returns the reasons for one transaction, and their stream. Each segment has a stream for the reasons of
// its events. The reasons that must not be stored are dropped.
func (t *table) nextReasons(s *replica.Survey) (stream event.StreamKey, reasons []group.Reason) {
	room := t.opts.DataMax - reasonOverhead
	for _, r := range slices.Clone(t.group.Reasons()) {
		if t.mustDrop(&r, s) {
			t.group.Settled(r.Number, 0)
			continue
		}
		own := deletion.ReasonStream(r.Subject.At.Segment())
		if len(reasons) > 0 && own != stream {
			continue
		}
		room -= reasonOverhead + len(r.Text)
		if room < 0 {
			break
		}
		stream = own
		reasons = append(reasons, r)
	}
	return stream, reasons
}

// mustDrop reports whether an event has to be recorded without its reason.
func (t *table) mustDrop(r *group.Reason, s *replica.Survey) bool {
	if t.reasonFailures >= reasonTries {
		return true
	}
	isDeleted, _ := r.Subject.IsDeletedIn(s.Deletions.Fate) // after an error, the leader refuses the append
	return isDeleted
}

func (t *table) appendReasons(k *await.Task, stream event.StreamKey, reasons []group.Reason) {
	events := make([]event.NewEvent, len(reasons))
	for i, r := range reasons {
		events[i] = event.NewEvent{Name: "reason", Metadata: r.Subject.Append(nil), Payload: []byte(r.Text)}
	}
	t.isWriting = true
	a := t.appendEvents(k, t.opts.Bucket, stream.ID, event.NewTransactionID(k.Rand), events)
	t.isWriting = false
	if a.Err != nil {
		t.reasonFailures++
		t.reasonsPausedUntil = k.Now + retryAfter
		return
	}
	k.Hooks.Sometimes("coordinator: reason stored")
	t.reasonFailures = 0
	for i, r := range reasons {
		sequence := uint64(a.First) + uint64(i)
		t.group.Settled(r.Number, sequence+1)
	}
}
