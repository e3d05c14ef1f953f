package remote

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// Receive takes a packet of a read server.
func (r *Reader) Receive(env *actor.Env, node uint32, body []byte) {
	p, err := wire.DecodePacket(body)
	l := r.line
	if err != nil || l == nil || p.Conversation != l.head.Conversation || node != l.node {
		return
	}
	if r.readServer == 0 {
		r.readServer = p.ReadServer
	}
	if p.Over || p.ReadServer != r.readServer || p.Acked > l.sent {
		// the read server has lost the state of the conversation
		r.end(env)
		return
	}
	unacked, lacked := len(l.unacked), l.lacks()
	bodies := l.take(env, &p)
	if len(bodies) > 0 || len(l.unacked) < unacked || len(l.unacked) == 0 && !l.lacks() {
		r.quiet = 0
	}
	for _, body := range bodies {
		items, _ := wire.Items(body)
		for _, item := range items {
			if len(items) > 1 {
				item = bytes.Clone(item) // a session that keeps its frames would keep those of all others
			}
			r.takeReply(env, item)
			if r.line != l {
				return
			}
		}
	}
	// The read server asks only once how far the reader is. It may have done so during a gap, so the end of one is told.
	if l.untaken >= windowBytes/4 || len(p.Body) == 0 && l.untaken > 0 || l.lacks() != lacked {
		r.send(env)
	}
}

// takeReply answers a question, or goes on with another host.
func (r *Reader) takeReply(env *actor.Env, item []byte) {
	m := &r.reply
	defer func() { clear(m.Events) }()
	if err := wire.DecodeReply(item, m); err != nil {
		r.leave(env)
		return
	}
	q := r.questions[m.ID]
	switch {
	case q == nil: // it was given up
	case !r.fits(q, m):
		r.leave(env)
	case q.isAbandoned && errors.Is(m.Err, event.ErrUnavailable):
		r.remove(m.ID)
		q.lookup.Err = m.Err
		env.Tell(q.from, actor.Event{Kind: replica.LookupReply, Body: q.lookup})
	case q.lookup != nil && isHostsFault(m.Err):
		q.tries, q.why = q.tries+1, m.Err
		if q.tries >= len(r.hosts()) && (env.Now-q.came >= hopeMax || !errors.Is(m.Err, event.ErrUnavailable)) {
			r.refuse(env, r.remove(m.ID), m.Err)
		}
		r.leave(env)
	default:
		r.patience = 0
		r.answer(env, r.remove(m.ID), m, len(item))
		if isHostsFault(m.FetchErr) {
			r.leave(env)
		} else {
			r.failed = r.failed[:0]
		}
	}
}

// fits says whether a reply can be that to a question: a session indexes its own lists with what it says.
func (r *Reader) fits(q *question, m *wire.Reply) bool {
	sources := 1
	switch {
	case q.survey != nil:
		return len(m.Next) <= len(q.survey.Sources)
	case m.Err != nil:
		return q.lookup != nil
	case q.fetch != nil:
		sources = r.subscribers[q.fetch.Subscriber].sources
	case q.lookup.Kind == event.Subscribe:
		sources = len(q.lookup.Sources)
		if len(m.Next) != sources || len(m.Lost) > 0 && len(m.Lost) != sources {
			return false
		}
	case q.lookup.Kind == event.GetEvent && m.Found && len(m.Events) != 1:
		return false
	case q.lookup.Kind == event.ScanPartition && len(m.Next) > 0 && !fitsBackwardSearch(q.lookup, m):
		return false
	}
	if m.Preview != nil && (int(m.PreviewSource) >= sources || len(m.Events) > 0 || !m.Broken) {
		return false
	}
	return !slices.ContainsFunc(m.Events, func(e wire.Located) bool { return int(e.Source) >= sources })
}

// fitsBackwardSearch says whether the sequences in a reply descend within the range of a scan: see [replica.Lookup].
func fitsBackwardSearch(l *replica.Lookup, m *wire.Reply) bool {
	last := len(m.Next) - 1
	if !l.Reverse || l.Filter == nil || len(m.Events) > last || m.Next[0] > min(l.To, m.Last) || m.Next[last] < l.From {
		return false
	}
	for i := 1; i < last; i++ {
		if m.Next[i] >= m.Next[i-1] {
			return false
		}
	}
	return last == 0 || m.Next[last] <= m.Next[last-1]
}

// answer fills in the request behind a question as a replica does, and sends it back. size is that of the reply.
func (r *Reader) answer(env *actor.Env, q *question, m *wire.Reply, size int) {
	if q.survey != nil {
		q.survey.Next = m.Next
		env.Tell(q.from, actor.Event{Kind: replica.SurveyReply, Body: q.survey})
		return
	}
	if q.fetch != nil {
		r.subscribers[q.fetch.Subscriber].fetch = 0
		r.fill(env, q.fetch, m, size)
		env.Tell(q.from, actor.Event{Kind: feed.FetchReply, Body: q.fetch})
		return
	}
	env.Hooks.Sometimes("remote: lookup answered")
	r.unserved.Served()
	l := q.lookup
	l.Err = m.Err
	l.EndLost = m.EndLost
	l.Found = m.Found
	l.Last = m.Last
	l.Streams = m.Streams
	l.By = nil
	l.Applied = m.Applied
	l.First, l.Rules = m.First, m.Rules
	l.Format = m.Format
	l.Purged, l.Erased = m.Purged, m.Erased
	l.Lost = m.Lost
	clear(l.Positions)
	l.Positions = l.Positions[:0]
	switch {
	case l.Kind == replica.CountExcess:
		l.Next = m.Next
	case l.Kind != event.Subscribe:
		l.Next = m.Next
		r.eachEvent(m, func(_ *wire.Located, p segment.Position) { l.Positions = append(l.Positions, p) })
	case l.Err == nil:
		l.Subscriber = new(feed.Subscriber)
		r.subscribers[l.Subscriber] = &subscription{id: m.ID, session: q.from, sources: len(l.Sources)}
		r.count(q.from, 1)
		copy(l.Next, m.Next)
		if l.Behind != nil {
			*l.Behind = m.Behind
		}
		if l.Fetch != nil {
			l.Fetch.Subscriber = l.Subscriber
			r.fill(env, l.Fetch, m, size)
		}
	}
	env.Tell(q.from, actor.Event{Kind: replica.LookupReply, Body: l})
}

func (r *Reader) fill(env *actor.Env, f *feed.Fetch, m *wire.Reply, size int) {
	f.Seen = env.NextTick() // before any session of this turn can ask for a poll, so that all of them share one
	f.Applied = &feed.Applied{Point: m.Fetched, MayOutlastPage: m.MayOutlastPage}
	f.Events = f.Events[:0]
	f.Err = m.FetchErr
	f.Behind = m.FetchBehind
	f.Broken = m.Broken
	f.Bytes = int32(size)
	f.Preview = m.Preview
	f.PreviewSource = m.PreviewSource
	f.PreviewSkipped = m.SkipOf(0).Events
	r.eachEvent(m, func(e *wire.Located, p segment.Position) {
		s := m.SkipOf(len(f.Events))
		f.Events = append(f.Events, feed.FetchedEvent{Position: p, Source: e.Source, Skipped: s.Events, Lookups: s.Lookups})
	})
	for _, i := range m.OnlyTrimmed {
		f.Events[i].IsOnlyTrimmed = true
	}
}

// eachEvent shows where the events of a reply are: in segments that consist of the reply's frames.
func (r *Reader) eachEvent(m *wire.Reply, visit func(*wire.Located, segment.Position)) {
	for events := m.Events; len(events) > 0; {
		number, n := events[0].Segment, 0
		frames := make([]segment.Excerpt, 0, len(events))
		for ; n < len(events) && events[n].Segment == number; n++ {
			if e := &events[n]; e.Frame != nil {
				frames = append(frames, segment.Excerpt{Offset: e.Offset, Frame: e.Frame})
			}
		}
		if number != r.segment || r.name == "" {
			r.segment, r.name = number, fmt.Sprintf("buckets/%05d/%010d.seg of node %d", r.o.Bucket, number, r.line.node)
		}
		s := segment.NewExcerpts(frames, r.name, number, segment.Seed(r.salt, r.o.Bucket, number))
		if m.HasTimeline {
			s.Timeline = m.Timeline
		}
		for i := range events[:n] {
			visit(&events[i], segment.Position{Segment: s, Offset: events[i].Offset, Item: events[i].Item})
		}
		events = events[n:]
	}
}
