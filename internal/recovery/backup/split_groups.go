package backup

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/core/route"
	"sierradb/internal/base/progress"
	"sierradb/internal/base/split"
	"sierradb/internal/base/varint"
)

// A split gives each new log its share of each consumer group. Open events are named by their sequences, and delays by
// commit times, which both stay. Only the head, the numbers of parked events and their reasons depend on the log.

// batchMax is the largest size in bytes of a batch with the progress of several groups.
const batchMax = 256 << 10

// storedGroups is what an old log has of consumer groups.
type storedGroups struct {
	atEnd      groupsAtEnd
	inBatches  map[uint32][]byte         // the newest progress, by the ID of its group
	inStreams  map[string][]byte         // the same from before format 7, by stream
	parked     map[string][]group.Parked // by stream
	reasons    map[uint64]extent         // by [group.Parked.Reason]
	lostGroups []string
}

func newStoredGroups() storedGroups {
	return storedGroups{
		inBatches: make(map[uint32][]byte), inStreams: make(map[string][]byte),
		parked: make(map[string][]group.Parked), reasons: make(map[uint64]extent),
	}
}

// takeOfGroup reads the next event of the own partition.
func (s *splitSource) takeOfGroup(ev *event.Event) (err error) {
	s.atEnd.take(ev)
	switch {
	case ev.Fate != event.Kept:
	case ev.Stream == progress.Stream:
		var batch progress.Batch
		batch, err = progress.Decode(ev)
		for _, e := range batch.Entries {
			s.inBatches[e.Group] = bytes.Clone(e.Progress)
		}
	case group.IsProgressStream(ev.Stream):
		s.inStreams[strings.Clone(ev.Stream)] = bytes.Clone(ev.Payload)
	case group.IsParkedStream(ev.Stream):
		var record group.Parked
		record, err = group.DecodeParked(ev.Payload)
		s.parked[strings.Clone(ev.Stream)] = append(s.parked[ev.Stream], record)
	case deletion.IsReason(ev.Stream):
		s.reasons[uint64(ev.Sequence)+1], err = s.scratch.add(append(varint.AppendBytes(nil, ev.Metadata), ev.Payload...))
	}
	return err
}

// readCatalog finds the groups, and makes the catalog of the new store. Each group gets a progress in each bucket, so
// the new catalog needs no starts, which would take most of its room.
func (s *splitter) readCatalog() error {
	first := &s.sources[0].atEnd
	s.plan.LeftGroups = slices.Contains(first.lost, group.CatalogStream)
	if first.catalog == nil || s.plan.LeftGroups {
		return nil
	}
	groups, err := group.DecodeCatalog(first.catalog)
	if err != nil {
		return err
	}
	var moved []*event.Group
	for _, g := range groups {
		if len(g.Start) != len(s.sources) {
			return group.ErrMalformed
		}
		without := *g
		without.Start = make([]event.Place, s.id.Buckets)
		moved = append(moved, &without)
	}
	catalog := group.EncodeCatalog(moved)
	s.plan.LeftGroups = len(catalog) > s.plan.payloadMax()
	if !s.plan.LeftGroups {
		s.groups, s.catalog = groups, catalog
	}
	return nil
}

// An oldGroup is the state of a group in an old log.
type oldGroup struct {
	*event.Group
	progress *group.Progress // nil: it is lost
	head     split.Sequences
	byTime   bool           // the log lacks the group's start, so the group begins at the time of its creation
	parked   []group.Parked // by number
}

func (s *splitSource) readGroups(groups []*event.Group) (all []oldGroup, _ error) {
	for _, g := range groups {
		old, err := s.readGroup(g)
		if err != nil {
			return nil, err
		}
		if old.progress == nil {
			s.lostGroups = append(s.lostGroups, g.Name)
		}
		all = append(all, old)
	}
	return all, nil
}

// readGroup finds the state of a group as a coordinator would.
func (s *splitSource) readGroup(g *event.Group) (_ oldGroup, err error) {
	lost := oldGroup{Group: g}
	stored := s.inBatches[g.ID]
	if stored == nil {
		stored = s.inStreams[group.ProgressStream(g)]
	}
	if s.atEnd.isLost(g.ID, group.ProgressStream(g)) || stored == nil && g.Created < s.atEnd.last.LostBefore {
		return lost, nil
	}
	was := &group.Progress{Head: g.Start[s.bucket], DueHead: event.DueKey{Time: g.DueStart}}
	was.Moves.Number = g.Move.Number
	if stored != nil {
		if was, err = group.DecodeProgress(stored); err != nil {
			return lost, err
		}
	}
	records := s.parked[group.ParkedStream(g)]
	recorded := min(uint64(len(records)), was.Recorded+uint64(len(was.Parking)))
	if recorded < was.Recorded {
		return lost, nil
	}
	old := oldGroup{Group: g, progress: was, parked: append(records[:recorded], was.Parking[recorded-was.Recorded:]...)}
	old.head, err = s.outlineOf(event.ClusterOf(s.identity.Cluster)).Behind(was.Head)
	switch {
	case !errors.Is(err, split.ErrUnknownPlace):
		return old, err
	case was.Head != g.Start[s.bucket]:
		return lost, nil
	}
	old.byTime = true
	return old, nil
}

// addGroups adds the part's share of all groups. A group whose progress is lost gets none, and LostBefore makes the
// coordinator refuse it, because it could only begin anew in silence.
func (p *part) addGroups(groups []oldGroup) error {
	var batch progress.Batch
	size := 0
	flush := func() error {
		payload := batch.Encode()
		batch.Entries, size = nil, 0
		return p.addEvent(event.NewEvent{Stream: progress.Stream, Name: progress.EventName, Payload: payload})
	}
	for _, g := range groups {
		if g.progress == nil {
			batch.LostBefore = max(batch.LostBefore, g.Created+1)
			continue
		}
		share, err := p.shareOf(&g)
		if err != nil {
			return err
		}
		e := progress.Entry{Group: g.ID, Progress: share.Encode()}
		if size > 0 && size+e.Size() > min(batchMax, p.splitter.plan.payloadMax()) {
			if err := flush(); err != nil {
				return err
			}
		}
		batch.Entries = append(batch.Entries, e)
		size += e.Size()
	}
	if len(groups) == 0 {
		return nil
	}
	if err := flush(); err != nil || p.id != 0 {
		return err
	}
	return p.addEvent(event.NewEvent{Stream: group.CatalogStream, Name: "groups", Payload: p.splitter.catalog})
}

func (p *part) has(id event.PartitionID) bool {
	return route.BucketOf(id, p.splitter.id.Buckets) == p.id
}

// shareOf returns the progress of a group in the part, and adds the records of its parked events.
func (p *part) shareOf(g *oldGroup) (_ *group.Progress, err error) {
	was := g.progress
	share := &group.Progress{Saved: was.Saved, Revision: was.Revision, DueHead: was.DueHead}
	if share.Head, err = p.headOf(g); err != nil {
		return nil, err
	}
	share.Open = slices.DeleteFunc(slices.Clone(was.Open), func(o group.Open) bool { return !p.has(o.Partition) })
	if p.id == p.from.bucket {
		share.Missed = was.Missed
	}
	if err := p.addMoves(g, share); err != nil {
		return nil, err
	}
	if err := p.addDiscarded(g, share); err != nil {
		return nil, err
	}
	if err := p.addReleasing(g, share); err != nil {
		return nil, err
	}
	for n := was.Replayed; n < uint64(len(g.parked)); n++ {
		record := g.parked[n]
		if !p.has(record.Partition) || !was.IsListed(n) {
			continue
		}
		if record.Reason, err = p.addReason(&record); err != nil {
			return nil, err
		}
		if err := p.addParked(g, share, record); err != nil {
			return nil, err
		}
		if n < was.ReplayTo {
			share.ReplayTo++
		}
		if n < was.Moves.Parked {
			share.Moves.Parked = share.Recorded
		}
	}
	return share, nil
}

// addReleasing adds the records of the discarded events that still hold their streams. They get the first numbers, so
// that they leave no gaps between the parked events.
func (p *part) addReleasing(g *oldGroup, share *group.Progress) error {
	for _, numbers := range g.progress.Releasing {
		for _, record := range g.parked[numbers.From:numbers.To] {
			if !p.has(record.Partition) || record.Stream == (group.StreamHash{}) {
				continue
			}
			record.Reason = 0
			if err := p.addParked(g, share, record); err != nil {
				return err
			}
			share.Releasing = []group.Span{{From: share.HoldsFrom - 1, To: share.Recorded}}
		}
	}
	share.Replayed = share.Recorded
	share.ReplayTo = share.Recorded
	return nil
}

// addParked adds the next record of a parked event.
func (p *part) addParked(g *oldGroup, share *group.Progress, record group.Parked) error {
	share.Recorded++
	if share.HoldsFrom == 0 && record.Stream != (group.StreamHash{}) {
		share.HoldsFrom = share.Recorded
	}
	return p.addEvent(event.NewEvent{Stream: group.ParkedStream(g.Group), Name: "parked", Payload: record.Encode()})
}

// headOf returns the place behind the last event of the part that stood before the head of a group.
func (p *part) headOf(g *oldGroup) (head event.Place, _ error) {
	if g.byTime {
		return p.bucket.Before(g.StartTime())
	}
	for id := int(p.id); id < p.splitter.id.Partitions; id += p.splitter.id.Buckets {
		last, found := g.head.Last(event.PartitionID(id), len(p.splitter.sources))
		if !found {
			continue
		}
		at, _, err := p.find(last)
		if err != nil {
			return head, err
		}
		if at.Compare(head) > 0 {
			head = at
		}
	}
	return head, nil
}

// addReason copies the reason of a parked event unless that event is deleted, and returns the new value of its Reason.
func (p *part) addReason(record *group.Parked) (uint64, error) {
	e, found := p.from.reasons[record.Reason]
	if !found {
		return 0, nil
	}
	at, isKept, err := p.find(record.Ref)
	if err != nil || !isKept {
		return 0, err
	}
	data, err := p.from.scratch.read(e)
	if err != nil {
		return 0, err
	}
	r := varint.Reader{Rest: data}
	subject, ok := deletion.DecodeSubject(r.Bytes())
	if !ok {
		return 0, group.ErrMalformed
	}
	subject.At = deletion.MarkOf(at) // a later deletion finds the reason by the place of its event
	stream := deletion.ReasonStream(subject.At.Segment()).ID
	err = p.addEvent(event.NewEvent{Stream: stream, Name: "reason", Metadata: subject.Append(nil), Payload: r.Rest})
	return uint64(p.ownEvents), err
}

// find returns the place of an event in the part, and whether the part has its content.
func (p *part) find(r event.Ref) (_ event.Place, isKept bool, _ error) {
	found, err := p.bucket.PartitionPositions(nil, r.Partition, uint64(r.Sequence), uint64(r.Sequence), 1, false)
	if len(found) == 0 {
		return event.Place{}, false, err
	}
	var ev event.Event
	p.cursor.Plan(found)
	err = p.cursor.Event(found[0], &ev)
	return found[0].Place(p.cursor.CRC()), ev.Fate == event.Kept, err
}
