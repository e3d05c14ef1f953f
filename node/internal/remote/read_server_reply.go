package remote

import (
	"cmp"
	"errors"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/node/wire"
	"sierradb/vfs"
)

// reply reads and sends what the replica has answered for a conversation, as far as its window allows.
func (rs *ReadServer) reply(env *actor.Env, in *inbound) {
	most, window := packetBytes, int(min(max(cmp.Or(rs.Share, windowBytes), packetBytes), windowBytes))
	if in.waiting() > 0 && env.Hooks.Buggify("guest/small-replies") {
		most, window = 1, 1
	}
	for in.waiting() > 0 && in.unackedBytes < window {
		var body []byte
		for in.waiting() > 0 && len(body) < most {
			req := in.next()
			events := rs.readEvents(env, req, min(most, cmp.Or(req.bytesMax, most)))
			if rs.mustLoad(req) {
				req.awaitLoad(env, rs.attempt)
				continue
			}
			body = wire.AppendItem(body, wire.AppendReply(make([]byte, 0, len(events)+64), &req.reply, events))
		}
		if body == nil {
			break
		}
		in.send(env, body)
		in.owesWord = false
	}
	if cap(rs.events) > 2*packetBytes {
		rs.events = nil
	}
	if in.owesWord || in.waiting() > 0 && in.nudged < in.sent {
		// A packet without a body makes the reader say how far it is, which opens the window.
		in.send(env, nil)
		in.owesWord, in.nudged = false, in.sent
	}
}

// mustLoad says whether readEvents has come upon a cold frame, and has left the request as it was.
func (rs *ReadServer) mustLoad(req *request) bool { return rs.attempt.Misses() > 0 && !req.hasWaited }

// readEvents encodes the first events of a request with their frames: about so many bytes, and one event at least. A
// scan asks for the others itself; those of a subscriber are kept for its next fetch. After a load, the reply ends
// before the next cold frame.
func (rs *ReadServer) readEvents(env *actor.Env, req *request, most int) []byte {
	rs.plan, rs.events = rs.plan[:0], rs.events[:0]
	req.reply.OnlyTrimmed = nil
	for i := range req.events {
		rs.plan = append(rs.plan, req.events[i].Position)
	}
	rs.cursor.Plan(rs.plan)
	defer rs.cursor.Plan(nil)
	rs.attempt, rs.cursor.Attempt = vfs.Attempt{}, nil
	if !req.hasWaited {
		rs.cursor.Attempt = &rs.attempt
	}
	if req.previewAbove > 0 && req.subscriber != nil && len(rs.plan) > 0 {
		if p := rs.cursor.Preview(rs.plan[0], int64(req.previewAbove)); rs.mustLoad(req) {
			return nil
		} else if p != nil {
			req.reply.Preview, req.reply.PreviewSource = p, req.events[0].Source
			req.noteSkips(1)
			req.keep(req.events)
			return nil
		}
		rs.cursor.Plan(rs.plan)
	}
	sent := 0
	mayBeTrimmed := false // the events of the last frame, if the subscriber wants to know
	for i, p := range rs.plan {
		located := wire.Located{Segment: p.Segment.Number(), Offset: p.Offset, Item: p.Item, Source: req.events[i].Source}
		if i == 0 || p.Segment != rs.plan[i-1].Segment || p.Offset != rs.plan[i-1].Offset {
			if len(rs.events) >= most {
				req.keep(req.events[i:])
				break
			}
			var err error
			located.Frame, err = rs.cursor.Frame(p)
			rs.cursor.Attempt = &rs.attempt
			if rs.mustLoad(req) {
				return nil
			}
			if err != nil {
				rs.endBefore(env, req, i, err)
				break
			}
			mayBeTrimmed = req.subscriber != nil && req.subscriber.withTrimmed && segment.FrameHasTombstones(located.Frame)
		}
		withEvent := wire.AppendLocated(rs.events, located) // the next read takes the memory of the frame
		if mayBeTrimmed {
			if err := rs.noteOnlyTrimmed(req, i); err != nil {
				rs.endBefore(env, req, i, err)
				break
			}
		}
		rs.events, sent = withEvent, i+1
	}
	req.noteSkips(sent)
	req.reply.Timeline, req.reply.HasTimeline = timelineOf(rs.plan[:sent])
	return rs.events
}

// timelineOf returns the part of the bucket's timeline that decides the commit times of some events.
func timelineOf(events []segment.Position) (_ deletion.Timeline, ok bool) {
	if len(events) == 0 {
		return nil, false
	}
	current, ok := events[0].Segment.Timeline.(*deletion.Current)
	if !ok {
		return nil, false
	}
	first, last := deletion.Never, deletion.Mark(0)
	for _, p := range events {
		at := deletion.MarkOf(p.Place(0))
		first, last = min(first, at), max(last, at)
	}
	return current.Timeline().Between(first, last), true
}

// endBefore ends a reply before the event of a request that can't be read. Only a reply without events has the error.
func (rs *ReadServer) endBefore(env *actor.Env, req *request, i int, err error) {
	req.keep(req.events[i:])
	if i == 0 {
		req.fail(rs.unreadable(env, err))
	}
}

// noteOnlyTrimmed adds an event of a request to the reply's list of that name, if it belongs there. The event's frame
// has just been read, so this makes no attempt.
func (rs *ReadServer) noteOnlyTrimmed(req *request, i int) error {
	rs.cursor.Attempt = nil
	defer func() { rs.cursor.Attempt = &rs.attempt }()
	var ev event.Event
	if err := rs.cursor.Event(rs.plan[i], &ev); err != nil {
		return err
	}
	isOnlyTrimmed, err := rs.cursor.IsOnlyTrimmed(rs.plan[i], &ev)
	if isOnlyTrimmed {
		req.reply.OnlyTrimmed = append(req.reply.OnlyTrimmed, uint64(i))
	}
	return err
}

// noteSkips adds to the reply how the first n events were found, unless all came one after another.
func (req *request) noteSkips(n int) {
	if slices.ContainsFunc(req.events[:n], func(e feed.FetchedEvent) bool { return e.Skipped > 0 || e.Lookups > 0 }) {
		for _, e := range req.events[:n] {
			req.reply.Skips = append(req.reply.Skips, wire.Skip{Events: e.Skipped, Lookups: e.Lookups})
		}
	}
}

// keep gives events back to the subscriber, if there is one.
func (req *request) keep(events []feed.FetchedEvent) {
	if s := req.subscriber; s != nil {
		s.rest, req.reply.Broken = slices.Concat(events, s.rest), true
	}
}

func (req *request) fail(err error) {
	if req.fetch {
		req.reply.FetchErr = err
	} else {
		req.reply.Err = err
	}
}

// unreadable reports that a frame can't be read, and returns what the other node is told.
func (rs *ReadServer) unreadable(env *actor.Env, err error) error {
	if errors.Is(err, vfs.ErrClosed) {
		return Moved(rs.Bucket)
	}
	env.Hooks.Sometimes("remote: a read server can't read a frame")
	replica.ReportUnreadable(env, rs.Bucket, err)
	return err
}
