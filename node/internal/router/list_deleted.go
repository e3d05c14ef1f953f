package router

import (
	"errors"
	"fmt"
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/base/bisect"
	"sierradb/node/internal/await"
	"sierradb/node/replica"
)

// What was deleted behind a position follows from the records behind it, which ordinary lookups find (decision 0131).
// A trim names its streams. An erasure names only a sequence, and an expiry only a prefix and a place, so the listing
// reads those events, whose tombstones keep their streams.

const (
	// deletedLookupsMax ends a page that has not become full, so that its reply comes soon.
	deletedLookupsMax = 128
	// recordsAtOnce is small, because each erasure and each expiry leaves the rest of a lookup's records unread.
	recordsAtOnce = 32
)

// deletedPage makes one page of an [event.DeletedListing].
type deletedPage struct {
	*event.Query
	r       *Router
	k       *await.Task
	at      event.DeletedCursor
	lookups int // that the page may still begin
	listed  int
	isFull  bool
}

func (r *Router) listDeleted(k *await.Task, q *event.Query) {
	p := &deletedPage{Query: q, r: r, k: k, at: q.Deleted.At, lookups: deletedLookupsMax}
	if k.Hooks.Buggify("router/deleted-few-lookups") {
		p.lookups = 1
	}
	q.More = true
	for q.Err = nil; q.More && q.Err == nil && p.mayGoOn(); {
		q.Err = p.step()
		q.More = p.at.Bucket < uint64(r.o.Buckets)
	}
	q.Deleted.Next = p.at
	r.completed = q
}

func (p *deletedPage) mayGoOn() bool { return !p.isFull && p.lookups > 0 }

func (p *deletedPage) bucket() event.BucketID { return event.BucketID(p.at.Bucket) }

// step lists some records of the present bucket, or goes on to the next bucket.
func (p *deletedPage) step() error {
	if p.at.Record == 0 {
		return p.findFirstRecord()
	}
	var record deletion.Record
	needsEvents := false
	err := p.read(p.records(p.at.Record-1, event.NoVersion), func(ev *event.Event, _ event.Place) bool {
		record = deletion.Decode(ev)
		needsEvents = record.Kind == deletion.Erase || record.Kind == deletion.Expire
		return !needsEvents && p.listTrims(&record)
	})
	switch {
	case errors.Is(err, errLacksEvent):
		p.at = event.DeletedCursor{Bucket: p.at.Bucket + 1}
		return nil
	case err != nil || !needsEvents:
		return err
	case record.Kind == deletion.Erase:
		return p.listErased(record.Event)
	}
	return p.listExpired(record.Expiry)
}

func (p *deletedPage) endRecord() {
	p.at = event.DeletedCursor{Bucket: p.at.Bucket, Record: p.at.Record + 1}
}

func (p *deletedPage) findFirstRecord() error {
	since := p.Deleted.Since.Place(p.bucket())
	if since.Segment > 0 {
		l := &replica.Lookup{Owner: p.k, Selection: askDeletions}
		l.Behind = &since
		p.k.Ask(replica.ID(p.bucket()), replica.LookupRequest, l)
		if errors.Is(l.Err, event.ErrWrongPosition) {
			return fmt.Errorf("%w: the store was restored or has given up events since this position, so it can't tell "+
				"what was deleted: read all events again", event.ErrWrongPosition)
		} else if l.Err != nil {
			return l.Err
		}
	}
	first, err := p.firstBehind(p.records(0, 0), deletion.MarkOf(since))
	p.at = event.DeletedCursor{Bucket: p.at.Bucket, Record: first + 1}
	return err
}

// listTrims reports whether all streams of a record have fitted into the page.
func (p *deletedPage) listTrims(record *deletion.Record) bool {
	for w := &p.at.Within; w.Number < uint64(len(record.Firsts)); w.Number++ {
		f := &record.Firsts[w.Number]
		last := event.Event{Partition: f.Partition, Key: f.Stream.Key, Stream: f.Stream.ID, Version: f.Version - 1}
		if f.Version > 0 && !p.list(&last, record.Kind) {
			return false
		}
	}
	p.endRecord()
	return true
}

func (p *deletedPage) listErased(n deletion.Numbered) error {
	s := event.Selection{Kind: event.RecallEvents, Partition: n.Partition, From: uint64(n.Sequence), Limit: 1}
	s.To = s.From
	err := p.read(s, func(ev *event.Event, _ event.Place) bool { return p.list(ev, deletion.Erase) })
	if err == nil && !p.isFull {
		p.endRecord()
	}
	return err
}

// listExpired lists the events between the previous expiry of a prefix and this one. It takes at least one step, since
// each page begins by reading the record again.
func (p *deletedPage) listExpired(e deletion.Expiry) (err error) {
	w := &p.at.Within
	for isFirst := true; err == nil && (isFirst || p.mayGoOn()); isFirst = false {
		for w.Partition < uint64(p.r.o.Partitions) && p.r.Bucket(event.PartitionID(w.Partition)) != p.bucket() {
			w.Partition++
		}
		switch {
		case w.Searched < p.at.Record-1:
			err = p.searchPrevious(e.Prefix)
		case w.Partition < uint64(p.r.o.Partitions):
			err = p.listExpiredIn(event.PartitionID(w.Partition), e)
		default:
			p.endRecord()
			return nil
		}
	}
	return err
}

// searchPrevious looks at some more of the records before an expiry.
func (p *deletedPage) searchPrevious(prefix string) error {
	w, earlier := &p.at.Within, p.at.Record-1
	s := p.records(0, earlier-w.Searched-1)
	s.Reverse, s.Limit = true, pieceMax
	return p.read(s, func(ev *event.Event, _ event.Place) bool {
		w.Searched++
		if deletion.Kind(ev.Name) != deletion.Expire {
			return true
		}
		previous := deletion.Decode(ev).Expiry
		if previous.Prefix != prefix {
			return true
		}
		w.Searched, w.Previous = earlier, uint64(previous.Through)
		return false
	})
}

// listExpiredIn lists some more of the events that a partition has lost by an expiry.
func (p *deletedPage) listExpiredIn(partition event.PartitionID, e deletion.Expiry) error {
	w := &p.at.Within
	s := event.Selection{Kind: event.RecallEvents, Partition: partition, To: event.NoVersion, Limit: pieceMax}
	if w.Number == 0 {
		first, err := p.firstBehind(s, deletion.Mark(w.Previous))
		w.Number = first + 1
		return err
	}
	s.From = w.Number - 1
	isDone := false
	err := p.read(s, func(ev *event.Event, at event.Place) bool {
		isDone = deletion.MarkOf(at) > e.Through
		if isDone || strings.HasPrefix(ev.Stream, e.Prefix) && !p.list(ev, deletion.Expire) {
			return false
		}
		w.Number++
		return true
	})
	if !isDone && !errors.Is(err, errLacksEvent) {
		return err
	}
	w.Partition++
	w.Number = 0
	return nil
}

// list passes a deleted event to the sink, unless the query leaves it out. It returns false if the page is full. The
// user's right to read was checked for the prefix.
func (p *deletedPage) list(ev *event.Event, by deletion.Kind) bool {
	if event.IsOwn(ev.Partition, p.r.o.Partitions) || !strings.HasPrefix(ev.Stream, p.Prefix) {
		return true
	}
	named := event.Event{Partition: ev.Partition, Key: ev.Key, Stream: ev.Stream, Version: ev.Version}
	if by.Erases() {
		named.Name = event.ErasedName
	}
	p.isFull = p.listed == p.Limit || !p.Sink.Event(&named)
	p.listed++
	return !p.isFull
}

// records selects some records of the present bucket by their versions.
func (p *deletedPage) records(from, to uint64) event.Selection {
	s := p.r.ownEvent(deletion.Stream.ID, 0)
	s.From, s.To, s.Limit = from, to, recordsAtOnce
	return s
}

// firstBehind returns the first version of a stream, or sequence of a partition, that stands behind a mark. That may be
// the number of the next event.
func (p *deletedPage) firstBehind(s event.Selection, mark deletion.Mark) (first uint64, err error) {
	p.lookups--
	s.Limit = 0
	l := p.r.awaitLookup(p.k, s, p.bucket())
	if l.Err != nil || !l.Found || mark == 0 {
		return 0, l.Err
	}
	first = bisect.First(0, l.Last+1, func(n uint64) bool {
		var at event.Place
		if err == nil {
			p.lookups--
			s.From = n
			at, _, err = p.r.readOne(p.k, p.bucket(), s)
		}
		return deletion.MarkOf(at) > mark
	})
	return first, err
}

func (p *deletedPage) read(s event.Selection, visit func(*event.Event, event.Place) bool) error {
	p.lookups--
	return p.r.readSome(p.k, p.bucket(), s, visit)
}
