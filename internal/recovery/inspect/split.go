package inspect

import (
	"errors"
	"slices"
	"sort"

	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/split"
	"sierradb/vfs"
)

// ReadOutline returns the ancestor of a store whose positions name a cluster, and the outline of one of its buckets.
// Both are zero if the store was not split from that cluster. Only the last segments of the split are read.
func ReadOutline(fs vfs.FS, id core.Identity, b event.BucketID, cluster uint32) (split.Ancestor, split.Outline, error) {
	l, err := Open(fs, id, b)
	if err != nil {
		return split.Ancestor{}, split.Outline{}, err
	}
	marker, err := l.readMarker()
	ancestor, found := marker.Find(cluster)
	if !found {
		return split.Ancestor{}, split.Outline{}, err
	}
	places, err := l.findBehindClients(split.OutlineStream(cluster), marker)
	read := func(n int) ([]byte, error) { return l.readPayload(places[n]) }
	return ancestor, split.Outline{Chunks: len(places), Read: read}, err
}

// ReadSplitTrims returns the store from which a store was last split, and the trims that this split has written into a
// bucket. Both are zero if there was no split.
func ReadSplitTrims(fs vfs.FS, id core.Identity, b event.BucketID) (_ split.Ancestor, trims []deletion.First, _ error) {
	l, err := Open(fs, id, b)
	if err != nil {
		return split.Ancestor{}, nil, err
	}
	marker, err := l.readMarker()
	if err != nil || len(marker.Ancestors) == 0 {
		return split.Ancestor{}, nil, err
	}
	places, err := l.findBehindClients(deletion.Stream.ID, marker)
	if err != nil {
		return split.Ancestor{}, nil, err
	}
	for _, at := range places {
		ev, err := l.readEvent(at)
		if err != nil {
			return split.Ancestor{}, nil, err
		}
		if r := deletion.Decode(&ev); r.Kind == deletion.Trim {
			trims = append(trims, r.Firsts...)
		}
	}
	return marker.Ancestors[len(marker.Ancestors)-1], trims, nil
}

// readMarker returns the marker of the split that has begun the log, or the zero value.
func (l *Log) readMarker() (split.Marker, error) {
	isAfterSplit := func(h segment.Header) bool { return h.PrevTerm > split.Term }
	places, err := l.findOwn(split.MarkerStream, isAfterSplit)
	if err != nil || len(places) == 0 {
		return split.Marker{}, err
	}
	payload, err := l.readPayload(places[0])
	if err != nil {
		return split.Marker{}, err
	}
	return split.DecodeMarker(payload)
}

// findBehindClients is findOwn for the events that follow the transactions of clients.
func (l *Log) findBehindClients(stream string, marker split.Marker) ([]place, error) {
	return l.findOwn(stream, func(h segment.Header) bool { return h.Base > marker.OutlinesFrom })
}

// findOwn returns where a split has written the events of a stream of the own partition. The search begins two segments
// before the first one for which isLate reports true, because the term in a header is that of the segment before it.
func (l *Log) findOwn(stream string, isLate func(segment.Header) bool) ([]place, error) {
	walk, err := Open(l.fs, l.identity, l.Bucket)
	if err != nil {
		return nil, err
	}
	late := sort.Search(len(walk.files), func(i int) bool {
		h, flaw, readErr := walk.headerOf(walk.files[i])
		err = errors.Join(err, readErr)
		return readErr != nil || flaw != nil || isLate(h)
	})
	if err == nil && late > 2 {
		err = walk.skipTo(walk.files[late-2])
	}
	f := &ownFinder{stream: stream, partitions: l.identity.Partitions}
	if err == nil {
		err = walk.Walk(f)
	}
	if errors.Is(err, errAfterSplit) {
		err = nil
	}
	return f.places, err
}

// readPayload returns the payload of the first event of a frame.
func (l *Log) readPayload(at place) ([]byte, error) {
	ev, err := l.readEvent(at)
	return ev.Payload, err
}

// readEvent returns the first event of a frame.
func (l *Log) readEvent(at place) (event.Event, error) {
	f, err := l.readFrame(at)
	if err != nil {
		return event.Event{}, err
	}
	return firstEvent(&f.Entry)
}

// readFrame returns the frame at a place. It shares no memory with the file.
func (l *Log) readFrame(at place) (f segment.Frame, err error) {
	file, s, err := l.open(at.segment)
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	f, flaw, err := s.scan.Frame(at.off)
	if err == nil && flaw != nil {
		err = &event.CorruptionError{File: s.Name, Offset: at.off, Reason: flaw.Error()}
	}
	f.Entry.Data = slices.Clone(f.Entry.Data)
	return f, err
}

func firstEvent(e *segment.Entry) (ev event.Event, _ error) {
	body, err := segment.DecodeBody(e.Index, e.Data)
	if err == nil {
		body.Next(&ev)
	}
	return ev, err
}

var errAfterSplit = errors.New("no split has written the later entries")

// ownFinder is the [Visitor] of findOwn.
type ownFinder struct {
	stream     string
	partitions int
	segment    uint64
	places     []place
}

func (o *ownFinder) Segment(s *Segment) error {
	o.segment = s.Number
	return nil
}

func (o *ownFinder) Corruption(c *Corruption) error { return &c.CorruptionError }

func (o *ownFinder) Frame(off int64, f *segment.Frame) error {
	if f.Entry.Term > split.Term {
		return errAfterSplit
	}
	if p, ok := f.Entry.Partition(); !ok || !event.IsOwn(p, o.partitions) {
		return nil
	}
	ev, err := firstEvent(&f.Entry)
	if ev.Stream == o.stream {
		o.places = append(o.places, place{o.segment, off})
	}
	return err
}
