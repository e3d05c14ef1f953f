package world

import (
	"slices"
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
)

// Subscription is one ESUB or EPSUB of a client: what it selects, what left the session
// for it, and what reached the client.
type Subscription struct {
	Request          *Request
	Conn             *Conn
	number           int // index among those of its client
	ID               string
	Sources          []*source
	From             string        // the position after FROM, "" if it is none
	at               *PullPosition // behind the last event that was sent, if it began at a position
	position         string        // that was sent last
	filter           *model.Filter
	since            int64  // of FROM TIME, else 0
	ownPosition      bool   // it has positions, and begins at none that it was given
	cursorIsPosition bool   // the selector names a single source: cursors are its positions
	window           uint64 // 0: none
	State            subState

	sent          uint64          // messages that left the session
	last          []*model.Record // by bucket: the event that was sent last
	cursors       []uint64        // of all of them
	ackedMin      uint64          // messages that are surely acknowledged
	ackedMax      uint64          // messages that may be acknowledged
	newAcks       []uint64        // cursors of the EACKs that ran in the present output
	received      uint64          // messages that reached the client
	lastCursor    uint64          // cursor of the last of them
	endedAt       uint64          // step at which it ended, or was refused
	waits         bool            // it must outlast the time in which a bucket is unavailable
	lostAlive     bool            // it was alive when its connection was lost
	Known         bool            // its reply reached the client
	ackQueued     bool            // the client will send an EACK later
	givenUp       bool            // an EUNSUB or RESET that ends it was sent
	lastAcked     bool            // this round of random EACKs has included the last message
	selectorWords int             // words of the request up to the end of the selector
	ackPolicy     ackPolicy
}

// subState is the state of a subscription.
type subState uint8

const (
	SubAsked   subState = iota // its reply has not left the session
	subReplied                 // its reply has left, its announcement has not
	subLive                    // both have left
	subClosed                  // ended by the node, with a push that says so
	subEnded                   // ended by EUNSUB, RESET, or with its connection
	subRefused                 // the request failed
)

// source is one stream or partition of a subscription.
type source struct {
	name           string // as in FROM MAP
	Partition      event.PartitionID
	stream         event.StreamKey // unless it is a whole partition
	wholePartition bool
	filter         *model.Filter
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
func (s *source) records(m *model.Model) []*model.Record {
	if s.wholePartition {
		return m.Partitions[s.Partition].Records
	}
	if l := m.Streams[s.stream]; l != nil {
		return l.Records
	}
	return nil
}

// visible returns what of the source is visible on a node.
func (s *source) visible(m *model.Model, node int) []*model.Record {
	return m.VisibleOn(node, m.BucketOf(s.Partition), s.records(m))
}

// rest returns the events of the source that the session certainly has to send or to pass over.
func (s *source) rest(m *model.Model, node int) []*model.Record {
	visible, next := s.visible(m, node), s.next
	if !s.decided() {
		next = uint64(slices.Max(s.starts))
	}
	return visible[min(next, uint64(len(visible))):]
}

// due returns those of them that it has to send.
func (s *source) due(m *model.Model, node int) []*model.Record { return s.filter.Of(s.rest(m, node)) }

// wantedFrom returns the first position from n on that is not passed over.
func (s *source) wantedFrom(n uint64, m *model.Model) uint64 {
	for records := s.records(m); n < uint64(len(records)) && !s.filter.Wants(records[n]); {
		n++
	}
	return n
}

// undelivered is how many events the session would have to send without a window.
func (sub *Subscription) undelivered(m *model.Model) (n uint64) {
	for _, s := range sub.Sources {
		n += uint64(len(s.due(m, sub.Conn.Machine.Index)))
	}
	return n
}

// room is how many more events the window certainly allows.
func (sub *Subscription) room() uint64 {
	if sub.window == 0 {
		return 1 << 60
	}
	return sub.window - min(sub.window, sub.sent-sub.ackedMin)
}

// overdue is how many events the session should have sent and has not.
func (sub *Subscription) overdue(m *model.Model) uint64 { return min(sub.undelivered(m), sub.room()) }

// Alive says whether events are to be sent.
func (sub *Subscription) Alive() bool { return sub.State == subReplied || sub.State == subLive }

// source finds the source of an event, nil when it was not asked for.
func (sub *Subscription) source(partition uint64, name event.StreamKey) *source {
	for _, s := range sub.Sources {
		if uint64(s.Partition) == partition && (s.wholePartition || s.stream == name) {
			return s
		}
	}
	return nil
}

// countUpTo is how many of the messages that were sent have this cursor or a lower one.
func (sub *Subscription) countUpTo(cursor uint64) uint64 {
	n, found := slices.BinarySearch(sub.cursors, cursor)
	if found {
		n++
	}
	return uint64(n)
}

// concerns says whether a source lies in a bucket.
func (sub *Subscription) concerns(m *model.Model, bucket int) bool {
	for _, s := range sub.Sources {
		if m.BucketOf(s.Partition) == bucket {
			return true
		}
	}
	return false
}

// cursorOf is the cursor that the next message must have if it holds the event at
// position.
func (sub *Subscription) cursorOf(position uint64) uint64 {
	if sub.cursorIsPosition {
		return position
	}
	return sub.sent
}

// mayBeNextCursor says whether a push without an event may have a cursor.
func (sub *Subscription) mayBeNextCursor(cursor uint64, m *model.Model) bool {
	if sub.cursorIsPosition {
		return sub.Sources[0].mayResumeAt(cursor, m)
	}
	return cursor == sub.sent
}

// subscriptionOf returns the subscription with an id, nil when this connection had
// none.
func (cn *Conn) subscriptionOf(id string) *Subscription {
	for _, sub := range cn.Subs {
		if sub.ID == id && sub.State != SubAsked {
			return sub
		}
	}
	return nil
}

// LiveSubscriptions counts the subscriptions that are alive.
func (cn *Conn) LiveSubscriptions() (n int) {
	for _, sub := range cn.Subs {
		if sub.Alive() {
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
func (cn *Conn) pushForm() pushForm {
	return pushForm{cn.protoNow, cn.protoNow == resp3.RESP2 && !cn.pushFrames}
}

// Where a subscription is whose pushes have positions.

// beginAt lets a subscription begin behind a position.
func (sub *Subscription) beginAt(at *PullPosition, m *model.Model) {
	sub.at = sub.pulled(len(m.Partitions)).At(slices.Clone(at.Places))
	for _, s := range sub.Sources {
		starts := s.startsIn(at.Places[m.BucketOf(s.Partition)], m)
		s.next = uint64(slices.Max(starts))
		s.from = s.next
		if len(starts) > 1 { // behind corruption: what was lost next to it may be back
			s.starts = starts
		}
	}
}

// startsIn returns where the source may go on behind a place that is only known to be in a range.
func (s *source) startsIn(from PlaceRange, m *model.Model) (starts []int) {
	for n, last := s.countUpTo(from.Lo, m), s.countUpTo(from.Hi, m); n <= last; n++ {
		starts = append(starts, n)
	}
	return starts
}

// countUpTo is how many events of the source come before a place.
func (s *source) countUpTo(at LogPlace, m *model.Model) int {
	records := s.records(m)
	return len(records) - len(at.Rest(records))
}

// opened notes where a subscription may have begun that has positions without having been given one.
func (sub *Subscription) opened(w *World) {
	p := sub.pulled(w.Knobs.Partitions)
	p.Since, p.Latest = sub.since, sub.Sources[0].latest
	sub.at = p.At(make([]PlaceRange, w.Knobs.Buckets))
	for b := range sub.at.Places {
		sub.at.Places[b] = w.Checkers.Positions.PullFrom(sub.Request, p, b, w.Sched.Steps())
	}
	if sub.since == 0 {
		return
	}
	for _, s := range sub.Sources {
		s.starts = s.startsIn(sub.at.Places[w.Model.BucketOf(s.Partition)], w.Model)
	}
}

// ArgsWithoutPosition returns the words of its request. A position differs from run to run: what it stands for is
// written as FROM MAP.
func (sub *Subscription) ArgsWithoutPosition(args [][]byte) [][]byte {
	if sub.From == "" {
		return args
	}
	words := Argv("MAP")
	for _, s := range sub.Sources {
		words = append(words, []byte(s.name+"="+strconv.FormatUint(s.from, 10)))
	}
	i := slices.IndexFunc(args, func(word []byte) bool { return string(word) == sub.From })
	return slices.Concat(args[:i], words, args[i+1:])
}

// passed notes that an event was sent with a position.
func (sub *Subscription) passed(w *World, r *model.Record, text string) {
	sub.at, sub.position = sub.at.clone(), text
	sub.at.Places[w.Model.BucketOf(r.Partition)] = PlaceRange{PlaceBehind(r), PlaceBehind(r)}
	w.Positions.Note(text, sub.at)
}

// pulled is what a subscription reads, in a store with so many partitions. Of several streams it has the first.
func (sub *Subscription) pulled(partitions int) *Pulled {
	p := &Pulled{Filter: sub.filter}
	for _, s := range sub.Sources {
		p.Partitions = append(p.Partitions, s.Partition)
	}
	slices.Sort(p.Partitions)
	if s := sub.Sources[0]; !s.wholePartition {
		p.Stream = &s.stream
	} else if len(p.Partitions) == partitions {
		p.Partitions = nil
	}
	return p
}
