package backup

import (
	"iter"
	"math"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// An oldFrame is a transaction of an old log. It is valid until the next one of that log is read.
type oldFrame struct {
	log  *oldLog
	at   event.Place
	body segment.Body
	time int64 // its commit time, 0 if it has none
}

// rank returns where readers get the transaction. Without a tick the rank follows from the commit time, which becomes
// the stored time in the new log.
func (f *oldFrame) rank() segment.Rank {
	switch {
	case f.body.Tick > 0:
	case f.time > 0:
		return segment.RankAt(f.time)
		// a timestamp in the future must not hold back the commit times behind it, which would then be raised
	case f.log.first > 0:
		return min(f.body.Rank(), segment.RankAt(f.log.first))
	}
	return f.body.Rank()
}

// frames returns the transactions of the log.
func (o *oldLog) frames(keys *segment.KeyCache) iter.Seq2[*oldFrame, error] {
	return func(yield func(*oldFrame, error) bool) {
		f, stopped := oldFrame{log: o}, false
		err := o.walk(func(at event.Place, frame *segment.Frame) (err error) {
			e := &frame.Entry
			if e.Kind != segment.Transaction {
				return nil
			}
			if f.body, err = segment.DecodeBodyWith(e.Index, e.Data, keys); err != nil {
				return err
			}
			f.at, f.time = at, o.timeline.Time(deletion.MarkOf(at), f.body.Stored)
			if !yield(&f, nil) {
				stopped = true
				return errEnough
			}
			return nil
		})
		if err != nil && !stopped {
			yield(nil, err)
		}
	}
}

// merge calls each with the transactions of some logs, which are in the order of their buckets, as readers get them.
func merge(logs []*oldLog, each func(*oldFrame) error) error {
	type head struct {
		next  func() (*oldFrame, error, bool)
		frame *oldFrame // nil: the log is not open yet
		rank  segment.Rank
	}
	keys := segment.NewKeyCache(4096)
	heads := make([]head, len(logs))
	for i, o := range logs {
		next, stop := iter.Pull2(o.frames(keys))
		defer stop()
		heads[i] = head{next: next, rank: math.MinInt64}
	}
	for len(heads) > 0 {
		first := 0
		for i := 1; i < len(heads); i++ {
			if heads[i].rank < heads[first].rank {
				first = i
			}
		}
		h := &heads[first]
		if h.frame != nil {
			if err := each(h.frame); err != nil {
				return err
			}
		}
		f, err, ok := h.next()
		switch {
		case err != nil:
			return err
		case ok:
			h.frame, h.rank = f, f.rank()
		default:
			heads = append(heads[:first], heads[first+1:]...)
		}
	}
	return nil
}
