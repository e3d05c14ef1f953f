package router

import (
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/internal/base/allowance"
	"sierradb/node/feed"
	"sierradb/node/internal/remote"
)

// The frames that other nodes have sent for subscriptions are in the memory of the session until they are delivered.

// sharedRoom returns how many bytes of those any cursor may fill. The last eighth of the session's room is for cursors
// whose event comes next.
func (r *Router) sharedRoom() int { return r.fetchRoom() / 8 * 7 }

const (
	// firstRoom is what a session expects to keep before it has an allowance.
	firstRoom = 256 << 10
	// previewMin is the size up to which a frame costs less than the round trip after its preview.
	previewMin = 512
)

// setShare tells a fetch how many bytes it should bring. Two of each bucket have to fit beside what the session holds
// for other subscriptions. A merge needs only the preview of a large event until that event comes next.
func (c *bucketCursor) setShare(r *Router, f *feed.Fetch, mayWait bool) {
	room := r.fetchRoom()
	merges := len(c.sub.cursors) > 1
	f.BytesMax = 0
	f.PreviewAbove = 0
	f.Preview = nil
	if !merges && room == allowance.Max {
		return
	}
	if r.o.HasBudget && r.allowed == nil {
		room = firstRoom
	}
	f.BytesMax = int32(max((room/4*3-(r.fetched-int(c.sub.held)))/(2*len(c.sub.cursors)), 1))
	needsOnlyRank := !c.ranked && !c.wantsFrame && c.remaining() == 0
	if merges && !mayWait && needsOnlyRank {
		f.PreviewAbove = max(2*f.BytesMax, previewMin)
	}
}

// takePreview ranks a cursor by the preview that a fetch may have brought. If that is not of its next event, the frame
// has to show what is wrong.
func (c *bucketCursor) takePreview(r *Router, env *actor.Env, f *feed.Fetch) {
	p := f.Preview
	c.wantsFrame, f.Preview = false, nil
	if p == nil {
		return
	}
	env.Hooks.Sometimes("subscription: preview")
	r.useAllowance(env) // it may be large enough for such frames
	c.wantsFrame = !c.isNext(f.PreviewSource, f.PreviewSkipped, p.Partition, p.Sequence)
	if !c.wantsFrame {
		frame := deletion.MarkOf(p.Place)
		c.noteRank(p.Rank, frame, frame, f.Seen)
		c.passable, c.dropped = false, true
	}
}

// fetchDropped asks again for the events that a cursor has given up, or has got a preview of. It returns false if the
// sink has no room.
func (r *Router) fetchDropped(env *actor.Env, c *bucketCursor) bool {
	if c.subscriber == nil {
		r.reopen(env, c)
		return true
	}
	c.dropped = false
	c.markDue()
	return r.fetchMore(env, c)
}

// mayReadAhead reports whether a cursor that has events may fetch the next ones. A fetch brings at least one frame,
// however small its share is.
func (c *bucketCursor) mayReadAhead(r *Router) bool {
	return c.held == 0 || r.fetched-int(c.sub.held)+2*int(c.held)*len(c.sub.cursors) <= r.sharedRoom()
}

// countHeld brings the session's count of those up to date.
func (c *bucketCursor) countHeld(r *Router) {
	held := int32(0)
	if c.remaining() > 0 {
		held += c.fetch.Bytes
	} else if c.fetch != nil && c.fetch.Bytes > 0 {
		clear(c.fetch.Events) // they refer to the frames
	}
	if c.ahead != nil {
		held += c.ahead.Bytes
	}
	r.fetched += int(held - c.held)
	c.sub.held += held - c.held
	c.held = held
	r.noteHolding(c.sub)
}

// limitHeld gives up the events of a cursor if the session keeps too many.
func (c *bucketCursor) limitHeld(r *Router, env *actor.Env) {
	c.countHeld(r)
	if c.held == 0 {
		return
	}
	if r.fetched > r.sharedRoom() {
		r.dropKept(env)
	}
	if env.Hooks.Buggify("subscription/keep-nothing") || c.exceedsRoom(r) {
		c.giveUp(r, env)
	}
	if r.fetched > r.o.FetchedFree {
		r.useAllowance(env)
	}
}

// exceedsRoom reports whether the session keeps too many frames for this cursor to keep its own.
func (c *bucketCursor) exceedsRoom(r *Router) bool {
	return r.fetched > r.sharedRoom() && (r.fetched > allowance.Max || !c.isFirst())
}

// giveUp drops the events of a cursor. The cursor keeps the rank of the next one, and fetches them again when that is
// the lowest.
func (c *bucketCursor) giveUp(r *Router, env *actor.Env) {
	c.advance()
	if !c.ranked && c.remaining() > 0 {
		m := merge{r: r, env: env, sub: c.sub}
		_ = m.look(c, false) // the error comes again with the frame
		m.giveBack()
	}
	if !c.ranked {
		c.reopenLater(r, env)
		return
	}
	c.release(r, env)
	c.requested, c.dropped = false, true
}

// reopenLater drops the events of a cursor. It subscribes anew as soon as its subscription continues.
func (c *bucketCursor) reopenLater(r *Router, env *actor.Env) {
	c.release(r, env)
	c.requested, c.fetch = false, &feed.Fetch{Err: remote.Moved(c.bucket)}
	c.markDue()
}

// isFirst reports whether no other cursor shows an event that comes before the next one of c.
func (c *bucketCursor) isFirst() bool {
	return len(c.sub.cursors) == 1 || c.ranked && c.sub.ranked[0].rank == c.rank
}

// heldMax is how long frames of another node may wait for a client. They don't show what is deleted meanwhile.
const heldMax = actor.Second

// isStale reports whether the events of a cursor have waited longer.
func (c *bucketCursor) isStale(now actor.Instant) bool {
	holdsFrames := c.remaining() > 0 && c.fetch.Bytes > 0
	return c.sub.page == nil && holdsFrames && now-c.fetch.Came > heldMax
}

// refetchStale fetches the stale events of all cursors again. One by one, each would wait for the one before it.
func (r *Router) refetchStale(env *actor.Env, sub *subscription) {
	for i := range sub.cursors {
		if c := &sub.cursors[i]; c.isStale(env.Now) {
			r.reopen(env, c)
		}
	}
}
