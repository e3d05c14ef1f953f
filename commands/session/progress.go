package session

import (
	"slices"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
)

// How far the client is as a consumer. An event that was sent proves nothing, since a read model that keeps failing on
// a page has been sent all events. So an event counts as lag until the client confirms it, by EACK or by asking for the
// next page. Clients fetch ahead after a page with has_more, so only the second request after such a page confirms it.
//
// Confirming needs no command of its own, so the lag is also measured for plain Redis libraries. In return, a program
// that reads the same events again and again looks stuck, unless its client name ends with ":probe".

const (
	// pullExpiry is how long a connection has to do other things after a page until it is no consumer any more.
	// PING does not count, because some clients send it also while the handler of a page is blocked.
	pullExpiry = 60 * actor.Second
	// sentIDsMax is how many ids of its last events a subscription remembers.
	sentIDsMax = 128
	// ringsMax is how many subscriptions of a connection remember ids. Those would double the size of each of thousands.
	ringsMax = 16
)

// pageProgress is how far a client is that reads pages from positions.
type pageProgress struct {
	status.Progress
	end      uint64 // see status.Client.PulledTo, and its next two fields for these
	tookOver [4]uint64
	awaits   uint64
	sentAt   actor.Instant
	activeAt actor.Instant // when the last command began that was answered, except for PING
	hasMore  bool
	inHand   int       // the events of the last page that had some, while the client may be reading ahead of it
	inHandID uuid.UUID // of the first of them

	// A client may read several pages before it fails and returns to Origin. depth counts the pages since Origin, and
	// only a page beyond the deepest one of all tries is progress.
	depth, deepest int
}

// reportedProgress is what the reporter was told of a consumer without asking. A connection may end before any question
// and without a last word, and a message for each page would cost too much.
type reportedProgress uint8

const (
	reportedUnconfirmed reportedProgress = iota + 1 // it has got its first events
	reportedCaughtUp                                // and has confirmed all events once
)

func (s *Session) reportProgress(p reportedProgress) {
	if p == s.reported+1 {
		s.reported, s.hasNews = p, true
	}
}

func (s *Session) describeProgress(c *status.Client) {
	isProbe := c.IsProbe()
	c.TookOver, c.Awaits = s.pages.tookOver, s.pages.awaits
	if s.pages.activeAt-s.pages.sentAt < pullExpiry && !isProbe {
		c.Pulled, c.PulledTo = s.pages.Progress, s.pages.end
	}
	for _, u := range s.subs.list {
		p := status.Progress{
			Sources: u.request.Sources, Next: slices.Clone(u.request.Next), Origin: u.origin, Since: u.since,
		}
		if !isProbe && (u.window > 0 || u.acked > 0) { // other subscribers need not acknowledge anything
			p.Unacked = u.sent - u.acked
			p.Oldest = u.sentIDs.oldest
		}
		c.Subscriptions = append(c.Subscriptions, p)
	}
}

// notePageRequest takes a request for the next page as the confirmation of the last one. That can't wait for the
// reply, since the request may block.
func (s *Session) notePageRequest(p *event.Pull) {
	switch from := hashOf(&p.At); {
	case from != s.pages.end:
		s.pages.awaits = from
	case !s.pages.hasMore:
		s.pages.Unacked = 0
		s.reportProgress(reportedCaughtUp)
	}
}

// notePage remembers a page with a position, which has so many events and begins with the event first.
func (s *Session) notePage(p event.Pull, events int, first uuid.UUID, hasMore, isOfModule bool) {
	if isOfModule {
		unsharePull(&p)
	}
	at, from := &s.pages, hashOf(&p.At)
	if from != at.end && p.At.Places != nil {
		copy(at.tookOver[1:], at.tookOver[:])
		at.tookOver[0] = from
	}
	switch origin := from + uint64(p.Next.Streams); {
	case at.Unacked > 0 && origin == at.Origin:
		at.depth = 0
	case at.Unacked == 0 || from != at.end:
		at.Origin = origin
		at.depth, at.deepest = 0, 0
	}
	if from != at.end || !at.hasMore {
		at.inHand = 0
	}
	at.depth++
	if at.depth == 1 || at.depth > at.deepest { // a further try begins with its oldest event
		at.Oldest = first
		if at.inHand > 0 {
			at.Oldest = at.inHandID
		}
	}
	if at.depth > at.deepest {
		at.deepest, at.Since = at.depth, s.env.Now
	}
	s.hasNews = s.hasNews || at.Sources == nil
	at.Sources, at.Next = p.Sources, p.Numbers
	at.Unacked = uint64(at.inHand + events)
	at.end, at.awaits = hashOf(&p.Next), 0
	at.sentAt, at.hasMore = s.env.Now, hasMore
	if events > 0 {
		at.inHand = events
		at.inHandID = first
		s.reportProgress(reportedUnconfirmed)
	}
}

func hashOf(p *event.Position) uint64 {
	h := uint64(1)
	for _, at := range p.Places {
		h = actor.Mix(actor.Mix(h+uint64(at.Segment)) + uint64(at.Offset)<<16 + uint64(at.Item))
	}
	return h
}

// sentIDs knows the oldest event that a subscriber has not acknowledged. After an acknowledgement of only some events,
// it finds the next one among the last that were sent.
type sentIDs struct {
	oldest uuid.UUID
	last   []uuid.UUID // a ring, by the count of the events sent before; nil without a name, or without memory for it
}

// notePush is called before an event counts as sent.
func (u *subscription) notePush(ev *event.Event) {
	if u.sent == 0 && u.window > 1 && u.s.conn.Name != "" && u.index < ringsMax {
		u.sentIDs.last = make([]uuid.UUID, min(u.window, sentIDsMax))
		u.charge(len(u.sentIDs.last)*len(uuid.Nil), func() { u.sentIDs.last = nil })
	}
	if ring := u.sentIDs.last; ring != nil {
		ring[u.sent%uint64(len(ring))] = ev.ID
	}
	if u.sent == u.acked {
		u.sentIDs.oldest = ev.ID
		u.origin = uint64(ev.Sequence)<<16 + uint64(ev.Partition)
		u.since = u.s.env.Now
		u.s.reportProgress(reportedUnconfirmed)
	}
}

// noteAcked is called when the client has acknowledged further events.
func (u *subscription) noteAcked() {
	u.since = u.s.env.Now
	u.sentIDs.oldest = uuid.Nil
	if ring := u.sentIDs.last; ring != nil && u.sent-u.acked <= uint64(len(ring)) {
		u.sentIDs.oldest = ring[u.acked%uint64(len(ring))]
	}
	if u.sent == u.acked {
		u.s.reportProgress(reportedCaughtUp)
	}
}
