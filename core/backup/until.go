package backup

import (
	"bytes"
	"slices"
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"

	"github.com/google/uuid"
)

// Until is the moment at which the logs of a restore end. No effect is kept without its cause, and later erasures are
// applied.
type Until struct {
	Time   int64      // in milliseconds since 1970
	Before *uuid.UUID // the id of an event, just before whose transaction the logs end; it takes the place of Time
	// DropGroups takes the groups whose progress is lost out of their stored list. It is group.WithoutLost, since the
	// store does not know what groups are.
	DropGroups func(catalog []byte, lostStreams []string) (edited []byte, dropped []string, err error)
}

// LastEvent is the latest event that a restore keeps.
type LastEvent struct {
	ID      uuid.UUID
	Stream  string
	Version event.Version
	Time    int64 // its commit time, which may be 0 or deletion.Unknown

	tick int64
}

// groupsEarlier is how long before the moment, in milliseconds, the progress of groups is cut off. The commit times of
// two buckets may differ a little, and a progress must not outlive the append that its handler has made.
const groupsEarlier = 2000

// catalogStream is the stream of bucket 0 whose last event has all groups.
const catalogStream = event.LatestPrefix + "groups"

// planUntil decides where the logs end.
func (p *Plan) planUntil(logs []*revision, u *Until) error {
	m, err := findMoment(logs, u)
	if err != nil {
		return err
	}
	p.Revised.TickIsTime = m.tickIsTime
	p.until = m.time
	var lost []string
	var catalog []byte
	for _, r := range logs {
		c := &cutter{revision: r, moment: m, report: p.Revised}
		if err := c.cut(); err != nil {
			return err
		}
		var isLost []string // the streams whose last event so far is a tombstone
		err := r.review(p.Revised, func(ev *event.Event, _ event.Place, _ uint64, _ int64) {
			if r.isOfClient(ev) || !strings.HasPrefix(ev.Stream, event.LatestPrefix) {
				return
			}
			isLost = slices.DeleteFunc(isLost, func(id string) bool { return id == ev.Stream })
			if ev.Fate != event.Kept {
				isLost = append(isLost, strings.Clone(ev.Stream))
			} else if ev.Stream == catalogStream {
				catalog = bytes.Clone(ev.Payload)
			}
		})
		if err != nil {
			return err
		}
		lost = append(lost, isLost...)
	}
	return p.dropGroups(logs, u, catalog, lost)
}

// dropGroups ends bucket 0 with a list of groups that lacks those whose progress is lost.
func (p *Plan) dropGroups(logs []*revision, u *Until, catalog []byte, lostStreams []string) error {
	all := slices.Contains(lostStreams, catalogStream)
	if len(lostStreams) == 0 || catalog == nil && !all || p.Buckets != p.Identity.Buckets {
		return nil // another number of buckets leaves out all groups
	}
	edited, dropped, err := u.DropGroups(catalog, lostStreams)
	if err != nil || len(dropped) == 0 && !all {
		return err
	}
	p.Revised.Lost.Groups, p.Revised.Lost.AllGroups = dropped, all
	logs[0].added = append(logs[0].added, event.Transaction{
		Key: route.HomeOf(catalogStream), Partition: event.PartitionID(p.Identity.Partitions),
		Events: []event.NewEvent{{Stream: catalogStream, Name: "groups", Payload: edited}},
	})
	return nil
}

// A cutter finds the end of one log at a moment. The log ends before its first transaction of a client above the tick.
// Entries of the system partition repeat an older tick, so those behind the last transaction of a client go by their
// commit times.
type cutter struct {
	*revision
	*moment
	report *Revised

	next    map[event.PartitionID]event.Sequence // of the events that stay
	pending []Reviewed                           // the records behind the end so far
	isLate  bool                                 // an entry behind the end so far came after the moment
	isOver  bool                                 // the end is final
}

func (c *cutter) cut() error {
	c.next = make(map[event.PartitionID]event.Sequence)
	if err := c.source.walkBodies(c.take); err != nil {
		return err
	}
	partitions := c.source.identity.Partitions
	for _, r := range c.pending {
		if r.Kind == deletion.Erase {
			if r.Event.Sequence >= c.next[r.Event.Partition] {
				continue
			}
			// The record is appended again. Without it, a repair from an older backup would bring the content back.
			r.Verdict = SparedErasure
			c.kept.Apply(&r.Record)
			c.added = append(c.added, r.Transaction(event.PartitionID(partitions)))
		}
		if isOfClients(&r.Record, partitions) {
			c.report.Records = append(c.report.Records, r)
		}
	}
	return nil
}

// take reads the next entry of the source.
func (c *cutter) take(at event.Place, f *segment.Frame, body *segment.Body) error {
	switch {
	case body == nil:
	case c.source.isOwn(body):
		time := c.source.timeOf(at, body)
		if record, isRecord := c.source.recordOf(body); isRecord {
			c.pending = append(c.pending, Reviewed{Record: record, Bucket: c.source.bucket, Time: time})
			c.isLate = c.isLate || time > c.time && c.source != c.logOfEvent
		} else {
			c.isLate = c.isLate || time > c.time-groupsEarlier
		}
	case c.isOver || body.Tick > c.tick:
		c.isOver = true
	default:
		c.isLate = false
		c.next[body.Partition] = body.First + event.Sequence(body.Count)
		c.noteLast(at, body)
	}
	if c.isLate || c.isOver {
		return nil
	}
	c.end = endAt(at, f)
	for i := range c.pending {
		c.kept.Apply(&c.pending[i].Record)
	}
	c.pending = c.pending[:0]
	return nil
}

// noteLast notes the last event of a transaction that stays, unless one with a higher tick is known.
func (c *cutter) noteLast(at event.Place, body *segment.Body) {
	if body.Tick == 0 || c.report.Last != nil && c.report.Last.tick > body.Tick {
		return
	}
	var ev event.Event
	for range body.Count {
		body.Next(&ev)
	}
	c.report.Last = &LastEvent{
		ID: ev.ID, Stream: strings.Clone(ev.Stream), Version: ev.Version, Time: c.source.timeOf(at, body), tick: body.Tick,
	}
}
