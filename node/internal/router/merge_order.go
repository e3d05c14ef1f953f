package router

import (
	"container/heap"

	"sierradb/core/segment"
)

// mergeOrder lets a merge deliver an event without looking at the cursors that have not changed.
type mergeOrder struct {
	ranked  rankHeap        // the cursors that know the rank of their next event
	due     []*bucketCursor // those that have changed since the merge has last refilled and ranked them
	cleared int64           // if not 0, all cursors that are neither ranked nor due have caught up, and are cleared so far
}

// markDue has the next merge refill the cursor, and find the rank of its next event.
func (c *bucketCursor) markDue() {
	if !c.due {
		c.due = true
		c.sub.due = append(c.sub.due, c)
	}
}

// dropDue removes the first n cursors from those that are due.
func (o *mergeOrder) dropDue(n int) {
	for _, c := range o.due[:n] {
		c.due = false
		switch {
		case c.ranked:
		case c.caughtUp:
			o.cleared = min(o.cleared, c.cleared)
		default:
			o.cleared = 0
		}
	}
	o.due = o.due[:copy(o.due, o.due[n:])]
}

// setRank gives a cursor the rank of its next event.
func (c *bucketCursor) setRank(rank segment.Rank) {
	switch {
	case !c.ranked:
		c.rank, c.ranked = rank, true
		heap.Push(&c.sub.ranked, c)
	case c.rankedAt == 0:
		c.rank = rank
		c.sub.ranked.fixFirst()
	case c.rank != rank:
		c.rank = rank
		heap.Fix(&c.sub.ranked, int(c.rankedAt))
	}
}

// unrank notes that a cursor does not know its next event. The caller has to mark the cursor as due.
func (c *bucketCursor) unrank() {
	if c.ranked {
		c.ranked = false
		heap.Remove(&c.sub.ranked, int(c.rankedAt))
	}
}

// rankHeap has the cursor with the lowest rank first.
type rankHeap []*bucketCursor

func (h rankHeap) Len() int { return len(h) }

// Less decides between equal ranks by the bucket, so that all readers agree.
func (h rankHeap) Less(i, j int) bool {
	a, b := h[i], h[j]
	return a.rank < b.rank || a.rank == b.rank && a.bucket < b.bucket
}

func (h rankHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].rankedAt, h[j].rankedAt = int32(i), int32(j)
}

// fixFirst is heap.Fix for the first cursor. It runs for each event, and so makes no calls through an interface.
func (h rankHeap) fixFirst() {
	for parent, child := 0, 1; child < len(h); parent, child = child, 2*child+1 {
		if child+1 < len(h) && h.Less(child+1, child) {
			child++
		}
		if !h.Less(child, parent) {
			return
		}
		h.Swap(parent, child)
	}
}

// Push adds a cursor.
func (h *rankHeap) Push(x any) {
	c := x.(*bucketCursor)
	c.rankedAt = int32(len(*h))
	*h = append(*h, c)
}

// Pop takes the last one.
func (h *rankHeap) Pop() any {
	last := len(*h) - 1
	c := (*h)[last]
	*h = (*h)[:last]
	return c
}
