package backup

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math"

	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/inspect"
	"sierradb/core/segment"
)

// An oldLog is one of those from which a store with another number of buckets is made.
type oldLog struct {
	*Choice
	identity core.Identity
	bucket   event.BucketID

	// What the first reading has found. The others end where that did, even if a server goes on.
	deletions         *inspect.Deletions
	timeline          deletion.Timeline
	first             int64 // the commit time of the first transaction that has one, else 0
	last              uint64
	withoutCommitTime bool // it has transactions without a commit time
}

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

// survey reads the log for the first time.
func (o *oldLog) survey() error {
	o.deletions = inspect.NewDeletions(o.identity)
	var first deletion.Mark
	err := o.walk(func(at event.Place, e *segment.Entry) error {
		o.last = e.Index
		if e.Kind != segment.Transaction {
			return nil
		}
		body, err := segment.DecodeBody(e.Index, e.Data)
		if o.first == 0 {
			o.first, first = body.Stored, deletion.MarkOf(at)
		}
		o.Stored, o.withoutCommitTime = body.Stored, o.withoutCommitTime || body.Stored == 0
		var ev event.Event
		if err == nil && event.IsOwn(body.Partition, o.identity.Partitions) && body.Next(&ev) && deletion.IsRecord(&ev) {
			o.timeline = o.timeline.With(deletion.Kind(ev.Name), deletion.MarkOf(at), body.Stored)
		}
		return errors.Join(err, o.deletions.Take(e))
	})
	o.first = o.timeline.Time(first, o.first)
	return err
}

var errEnough = errors.New("no more entries are wanted")

// frames returns the transactions of the log.
func (o *oldLog) frames(keys *segment.KeyCache) iter.Seq2[*oldFrame, error] {
	return func(yield func(*oldFrame, error) bool) {
		f, stopped := oldFrame{log: o}, false
		err := o.walk(func(at event.Place, e *segment.Entry) (err error) {
			if e.Index > o.last {
				return errEnough
			}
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
		if err != nil && !stopped && !errors.Is(err, errEnough) {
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

// walk calls each with all entries of the log, which may lack none.
func (o *oldLog) walk(each func(event.Place, *segment.Entry) error) error {
	log, err := inspect.Open(o.FS, o.identity, o.bucket)
	if err == nil {
		err = log.Walk(&gapless{log: o, each: each})
	}
	return cmp.Or(checkLook(o.FS, o.id, o.bucket, o.look), err)
}

// gapless visits an old log. A new one could not say that events are missing in it.
type gapless struct {
	log     *oldLog
	each    func(event.Place, *segment.Entry) error
	segment uint64
	last    uint64 // index of the last entry that was read
}

// Segment implements [inspect.Visitor].
func (g *gapless) Segment(s *inspect.Segment) error {
	g.segment = s.Number
	return nil
}

// Corruption implements [inspect.Visitor].
func (g *gapless) Corruption(corruption *inspect.Corruption) error {
	if corruption.Segment == 0 || corruption.Header != nil {
		return nil // all entries are there
	}
	return &LossError{Choice: g.log.Choice, Corruption: &corruption.CorruptionError}
}

// Frame implements [inspect.Visitor].
func (g *gapless) Frame(off int64, f *segment.Frame) error {
	g.last++
	if f.Entry.Index != g.last {
		return &LossError{Choice: g.log.Choice}
	}
	return g.each(event.Place{Segment: g.segment, Offset: off}, &f.Entry)
}

// LossError says that the number of buckets can't be changed, because a log lacks entries.
type LossError struct {
	Choice     *Choice
	Corruption *event.CorruptionError // nil: an operator has given the entries up
}

func (e *LossError) Error() string {
	if e.Corruption == nil {
		return fmt.Sprintf("%s has given up lost events, and a new log can't have gaps", e.Choice.Name)
	}
	return fmt.Sprintf("%s: %v", e.Choice.Name, e.Corruption)
}
