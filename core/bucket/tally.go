package bucket

import (
	"iter"
	"math"

	"sierradb/core/deletion"
)

// A bucket may have tens of thousands of segments, and each tick asks about all of them. So the bucket keeps a tree of
// sums over ranges of segments. A change only marks the sums above its segment, which the next question adds up anew.

// tally sums up a range of segments.
type tally struct {
	bytes, stored int64 // of their frames, and on the disk
	plain         int   // segments that are not packed
	plainIndebted int   // those of them that have a debt
	wasteful      int   // segments that are worth compacting before they are due

	// Of the segments with a debt. The other fields mean nothing while there is none.
	indebted       int
	indebtedBytes  int64
	first          deletion.Mark // the lowest debt.first
	oldest, newest int64         // the extremes of debt.since
	oldestKnown    int64         // the lowest debt.since above 0, or math.MaxInt64
}

func (t *tally) add(o *tally) {
	t.bytes += o.bytes
	t.stored += o.stored
	t.plain += o.plain
	t.plainIndebted += o.plainIndebted
	t.wasteful += o.wasteful
	if o.indebted == 0 {
		return
	}
	if t.indebted == 0 {
		t.first = o.first
		t.oldest = o.oldest
		t.newest = o.newest
		t.oldestKnown = o.oldestKnown
	}
	t.indebted += o.indebted
	t.indebtedBytes += o.indebtedBytes
	t.first = min(t.first, o.first)
	t.oldest, t.newest = min(t.oldest, o.oldest), max(t.newest, o.newest)
	t.oldestKnown = min(t.oldestKnown, o.oldestKnown)
}

// A node of the tree has 1<<tallyBits children, and those of the lowest level are segments.
const tallyBits, tallyLevels = 4, 4

// tallies is the tree.
type tallies struct {
	levels [tallyLevels][]tallyNode
	// Appends and truncations mark nothing, since they only change segments that are not applied to their end. At the
	// last question, these were segs[openFrom:openTo].
	openFrom, openTo int
}

type tallyNode struct {
	tally
	valid bool
}

// touch marks the sums that include segs[i].
func (t *tallies) touch(i int) {
	for _, level := range t.levels {
		i >>= tallyBits
		if i < len(level) {
			level[i].valid = false
		}
	}
}

// touchOpen marks the sums that appends and truncations may have changed.
func (b *Bucket) touchOpen() {
	t := &b.tallies
	for i := t.openFrom; i < max(t.openTo, len(b.segs)); i++ {
		t.touch(i)
	}
	t.openFrom, t.openTo = b.appliedSeg, len(b.segs)
}

// tallyOf returns the tally of segs[i].
func (b *Bucket) tallyOf(i int) tally {
	s := b.segs[i]
	t := tally{bytes: s.end, stored: s.end, plain: 1}
	if s.packedBytes > 0 {
		t.stored, t.plain = s.packedBytes, 0
	}
	if i >= len(b.deletions.debts) {
		return t
	}
	o := &b.deletions.debts[i]
	if i+1 < len(b.segs) && (o.expired || 2*o.dead > b.segs[i+1].before-s.before) {
		t.wasteful = 1
	}
	if o.first > 0 {
		t.indebted = 1
		t.plainIndebted = t.plain
		t.indebtedBytes = s.end
		t.first = o.first
		t.oldest = o.since
		t.newest = o.since
		t.oldestKnown = o.since
		if o.since <= 0 {
			t.oldestKnown = math.MaxInt64
		}
	}
	return t
}

// children returns the first segment of each child of the node that begins with segs[first]. The segments have level 0,
// and the root has the level above the stored ones.
func (b *Bucket) children(level, first int) iter.Seq[int] {
	end := len(b.segs)
	if level <= tallyLevels {
		end = min(end, first+1<<(tallyBits*level))
	}
	return func(yield func(int) bool) {
		for i := first; i < end && yield(i); {
			i += 1 << (tallyBits * (level - 1))
		}
	}
}

// tallyAt returns the tally of the node that begins with segs[first].
func (b *Bucket) tallyAt(level, first int) tally {
	if level == 0 {
		return b.tallyOf(first)
	}
	nodes, n := &b.tallies.levels[level-1], first>>(tallyBits*level)
	for len(*nodes) <= n {
		*nodes = append(*nodes, tallyNode{})
	}
	if !(*nodes)[n].valid {
		(*nodes)[n] = tallyNode{b.sumChildren(level, first), true}
	}
	return (*nodes)[n].tally
}

func (b *Bucket) sumChildren(level, first int) (sum tally) {
	for i := range b.children(level, first) {
		child := b.tallyAt(level-1, i)
		sum.add(&child)
	}
	return sum
}

// total returns the tally of all segments.
func (b *Bucket) total() tally {
	b.touchOpen()
	return b.sumChildren(tallyLevels+1, 0)
}

// findSegment returns the index of the first of segs[from:to] that is wanted, or -1. The search enters only the ranges
// for which may is true; may gets the index of the first segment of a range, and its tally.
func (b *Bucket) findSegment(from, to int, may func(first int, t tally) bool, wanted func(i int) bool) int {
	b.touchOpen()
	var find func(level, first int) int
	find = func(level, first int) int {
		for i := range b.children(level, first) {
			isOutside := i >= to || i+1<<(tallyBits*(level-1)) <= from
			if isOutside || !may(i, b.tallyAt(level-1, i)) {
				continue
			}
			if level == 1 && wanted(i) {
				return i
			}
			if level > 1 {
				if found := find(level-1, i); found >= 0 {
					return found
				}
			}
		}
		return -1
	}
	return find(tallyLevels+1, 0)
}
