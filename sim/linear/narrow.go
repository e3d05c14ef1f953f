package linear

import (
	"fmt"
	"slices"
)

// narrow moves calls and returns towards each other as far as every order demands that
// explains the answers. Appends come in the order of their places; an answer that
// holds from a length on comes after the append that made that length, and before the
// append that ends it. Porcupine tries operations in the order of their calls: on a
// narrowed history its first try succeeds, on another it may search for hours. Nothing
// that porcupine would accept is lost, and an operation whose return comes before its
// call proves that there is no order.
func (p *Partition) narrow() error {
	var appends []*operation
	for _, op := range p.ops {
		if op.events > 0 {
			appends = append(appends, op)
		}
	}
	slices.SortFunc(appends, func(a, b *operation) int { return a.first - b.first })
	by := make([]*operation, 0, p.length) // by sequence
	for _, op := range appends {
		for range op.events {
			by = append(by, op)
		}
	}
	for _, op := range p.ops {
		for i, h := range op.holds {
			op.holds[i] = outsideTransactions(by, h)
		}
	}
	// around are the appends that an answer must stand between.
	around := func(op *operation) (after, before *operation) {
		if op.events > 0 {
			return nil, nil
		}
		lo, hi := p.length, 0
		for _, h := range op.holds {
			if h.lo <= h.hi {
				lo, hi = min(lo, h.lo), max(hi, h.hi)
			}
		}
		if lo > 0 && lo <= len(by) {
			after = by[lo-1]
		}
		if hi < len(by) {
			before = by[hi]
		}
		return after, before
	}
	for _, op := range p.ops {
		if op.events == 0 && !op.possible() {
			return fmt.Errorf("in partition %d no order explains the answers: %s", p.partition, op)
		}
		after, before := around(op)
		if after != nil {
			after.ret = min(after.ret, op.ret)
		}
		if before != nil {
			before.call = max(before.call, op.call)
		}
	}
	for i := 1; i < len(appends); i++ {
		appends[i].call = max(appends[i].call, appends[i-1].call)
	}
	for i := len(appends) - 1; i > 0; i-- {
		appends[i-1].ret = min(appends[i-1].ret, appends[i].ret)
	}
	for _, op := range p.ops {
		after, before := around(op)
		if after != nil {
			op.call = max(op.call, after.call)
		}
		if before != nil {
			op.ret = min(op.ret, before.ret)
		}
		if op.call > op.ret {
			return fmt.Errorf("in partition %d no order explains the answers: %s has no place, "+
				"it must come after tick %d and before tick %d", p.partition, op, op.call, op.ret)
		}
	}
	return nil
}

// outsideTransactions leaves out the lengths at the ends of a range at which a transaction
// would be there in part. by names the append of each sequence.
func outsideTransactions(by []*operation, h lengths) lengths {
	if h.lo > 0 && h.lo < len(by) && by[h.lo-1] == by[h.lo] {
		h.lo = by[h.lo].first + by[h.lo].events
	}
	if h.hi > 0 && h.hi < len(by) && by[h.hi-1] == by[h.hi] {
		h.hi = by[h.hi].first
	}
	return h
}

// possible says whether an answer holds at any length.
func (op *operation) possible() bool {
	return slices.ContainsFunc(op.holds, func(h lengths) bool { return h.lo <= h.hi })
}
