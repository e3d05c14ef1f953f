package sim

import (
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core/event"
)

// subscription is one ESUB or EPSUB of a client: what it selects, what left the session
// for it, and what reached the client.
type subscription struct {
	request          *Request
	conn             *conn
	number           int // index among those of its client
	id               string
	sources          []*source
	from             string        // the position after FROM, "" if it is none
	at               *pullPosition // behind the last event that was sent, if it began at a position
	position         string        // that was sent last
	filter           *filter
	since            int64  // of FROM TIME, else 0
	ownPosition      bool   // it has positions, and begins at none that it was given
	cursorIsPosition bool   // the selector names a single source: cursors are its positions
	window           uint64 // 0: none
	state            subState

	sent          uint64    // messages that left the session
	last          []*Record // by bucket: the event that was sent last
	cursors       []uint64  // of all of them
	ackedMin      uint64    // messages that are surely acknowledged
	ackedMax      uint64    // messages that may be acknowledged
	newAcks       []uint64  // cursors of the EACKs that ran in the present output
	received      uint64    // messages that reached the client
	lastCursor    uint64    // cursor of the last of them
	endedAt       uint64    // step at which it ended, or was refused
	waits         bool      // it must outlast the time in which a bucket is unavailable
	lostAlive     bool      // it was alive when its connection was lost
	known         bool      // its reply reached the client
	ackQueued     bool      // the client will send an EACK later
	givenUp       bool      // an EUNSUB or RESET that ends it was sent
	lastAcked     bool      // this round of random EACKs has included the last message
	selectorWords int       // words of the request up to the end of the selector
	ackPolicy     ackPolicy
}

// subState is the state of a subscription.
type subState uint8

const (
	subAsked   subState = iota // its reply has not left the session
	subReplied                 // its reply has left, its announcement has not
	subLive                    // both have left
	subClosed                  // ended by the node, with a push that says so
	subEnded                   // ended by EUNSUB, RESET, or with its connection
	subRefused                 // the request failed
)

// source is one stream or partition of a subscription.
type source struct {
	name           string // as in FROM MAP
	partition      event.PartitionID
	stream         event.StreamKey // unless it is a whole partition
	wholePartition bool
	filter         *filter
	latest         bool   // it starts after what is there, or at a time
	starts         []int  // positions at which it may start, until its first event decides; nil if that is known
	from           uint64 // start position, unless it is LATEST
	next           uint64 // position that the session must send next, if decided
	clientNext     uint64 // position that the client expects next
	received       bool   // the client got an event of it
}

// decided says whether it is known which position comes next.
func (s *source) decided() bool { return s.starts == nil }

// records returns what is in the source's stream or partition.
func (s *source) records(m *Model) []*Record {
	if s.wholePartition {
		return m.partitions[s.partition].records
	}
	if l := m.streams[s.stream]; l != nil {
		return l.records
	}
	return nil
}

// visible returns what of the source is visible on a node.
func (s *source) visible(m *Model, node int) []*Record {
	return m.visibleOn(node, m.bucketOf(s.partition), s.records(m))
}

// rest returns the events of the source that the session certainly has to send or to pass over.
func (s *source) rest(m *Model, node int) []*Record {
	visible, next := s.visible(m, node), s.next
	if !s.decided() {
		next = uint64(slices.Max(s.starts))
	}
	return visible[min(next, uint64(len(visible))):]
}

// due returns those of them that it has to send.
func (s *source) due(m *Model, node int) []*Record { return s.filter.of(s.rest(m, node)) }

// wantedFrom returns the first position from n on that is not passed over.
func (s *source) wantedFrom(n uint64, m *Model) uint64 {
	for records := s.records(m); n < uint64(len(records)) && !s.filter.wants(records[n]); {
		n++
	}
	return n
}

// undelivered is how many events the session would have to send without a window.
func (sub *subscription) undelivered(m *Model) (n uint64) {
	for _, s := range sub.sources {
		n += uint64(len(s.due(m, sub.conn.machine.index)))
	}
	return n
}

// room is how many more events the window certainly allows.
func (sub *subscription) room() uint64 {
	if sub.window == 0 {
		return 1 << 60
	}
	return sub.window - min(sub.window, sub.sent-sub.ackedMin)
}

// overdue is how many events the session should have sent and has not.
func (sub *subscription) overdue(m *Model) uint64 { return min(sub.undelivered(m), sub.room()) }

// alive says whether events are to be sent.
func (sub *subscription) alive() bool { return sub.state == subReplied || sub.state == subLive }

// source finds the source of an event, nil when it was not asked for.
func (sub *subscription) source(partition uint64, name event.StreamKey) *source {
	for _, s := range sub.sources {
		if uint64(s.partition) == partition && (s.wholePartition || s.stream == name) {
			return s
		}
	}
	return nil
}

// countUpTo is how many of the messages that were sent have this cursor or a lower one.
func (sub *subscription) countUpTo(cursor uint64) uint64 {
	n, found := slices.BinarySearch(sub.cursors, cursor)
	if found {
		n++
	}
	return uint64(n)
}

// concerns says whether a source lies in a bucket.
func (sub *subscription) concerns(m *Model, bucket int) bool {
	for _, s := range sub.sources {
		if m.bucketOf(s.partition) == bucket {
			return true
		}
	}
	return false
}

// cursorOf is the cursor that the next message must have if it holds the event at
// position.
func (sub *subscription) cursorOf(position uint64) uint64 {
	if sub.cursorIsPosition {
		return position
	}
	return sub.sent
}

// mayBeNextCursor says whether a push without an event may have a cursor.
func (sub *subscription) mayBeNextCursor(cursor uint64, m *Model) bool {
	if sub.cursorIsPosition {
		return sub.sources[0].mayResumeAt(cursor, m)
	}
	return cursor == sub.sent
}

// subscriptionOf returns the subscription with an id, nil when this connection had
// none.
func (cn *conn) subscriptionOf(id string) *subscription {
	for _, sub := range cn.subs {
		if sub.id == id && sub.state != subAsked {
			return sub
		}
	}
	return nil
}

// liveSubscriptions counts the subscriptions that are alive.
func (cn *conn) liveSubscriptions() (n int) {
	for _, sub := range cn.subs {
		if sub.alive() {
			n++
		}
	}
	return n
}

// pushForm is how pushes are encoded.
type pushForm struct {
	proto resp3.Proto
	array bool // as an array, for clients that know no push frames
}

// pushForm is the form that pushes must have now: that of the last reply. A HELLO that
// is not answered yet has no effect.
func (cn *conn) pushForm() pushForm {
	return pushForm{cn.protoNow, cn.protoNow == resp3.RESP2 && !cn.pushFrames}
}
