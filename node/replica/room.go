package replica

import "sierradb/internal/base/flow"

// BUSY goes to the clients that fill a queue. A full queue still takes the appends of light senders, which have few
// bytes in flight, into a headroom beyond its limit.

const (
	// QueueHeadroom is the size of the headroom, as a divisor of the queue's limit.
	QueueHeadroom = 8
	// A light sender has at most lightBytes in flight, and at most half of the headroom.
	lightBytes = 64 << 10
)

// Room decides which appends a queue takes. The zero value is for an empty queue.
type Room struct {
	filled int64 // the bytes in the queue after the last append that needed no headroom
}

// Takes says whether a queue with so many bytes takes an append.
func (m *Room) Takes(o *Options, queued int64, r *flow.Request) bool {
	return m.takes(o, queued, flow.SizeOf(r.Append), o.isHeavy(int64(r.SenderBytes)))
}

// takes always admits a single append, however large it is. The headroom then begins behind that append.
func (m *Room) takes(o *Options, queued, size int64, hasHeavySender bool) bool {
	limit := o.queueMax()
	if queued+size <= limit || queued == 0 {
		m.filled = queued + size
		return true
	}
	isLight := !hasHeavySender && !o.isHeavy(size)
	return isLight && queued+size <= max(limit, m.filled)+limit/QueueHeadroom
}

// isHeavy says whether so many bytes in flight are too many for a light sender.
func (o *Options) isHeavy(bytes int64) bool {
	return bytes > min(lightBytes, o.QueueBytes/QueueHeadroom/2)
}
