package group

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/core/varint"
)

// What groups keep in the buckets' own partitions: docs/internals/format.md has the bytes.

// CatalogStream is the stream of bucket 0 whose last event has all groups.
const CatalogStream = "latest/groups"

const progressPrefix = "latest/group/"

// IsProgressStream says whether a stream of an own partition is the ProgressStream of some group.
func IsProgressStream(id string) bool { return strings.HasPrefix(id, progressPrefix) }

// ProgressStream is a group's own stream in each bucket. Its last event is the group's Progress, unless a batch of
// format 7 has a later one.
func ProgressStream(g *event.Group) string {
	return fmt.Sprintf("%s%s/%08x", progressPrefix, g.Name, g.ID)
}

// ParkedStream is the stream of each bucket that has a record for each event that a group has parked.
func ParkedStream(g *event.Group) string { return fmt.Sprintf("parked/%s/%08x", g.Name, g.ID) }

const (
	windowMax = 4096
	entryMax  = 28  // bytes of an entry of a Progress
	fixedMax  = 512 // bytes of its other fields, and of the event and the transaction around it
)

// WindowFor returns the Window with which a Progress fits a transaction of so many bytes.
func WindowFor(dataMax int) int { return min(max((dataMax-fixedMax)/(2*entryMax), 2), windowMax) }

// ErrMalformed is returned for what no version that this one knows has stored.
var ErrMalformed = errors.New("what is stored of a group can't be decoded")

// The flags of an Open.
const (
	isReplayed = 1 << iota
	isSuspect  // a delayed event is never suspect, so beside isDelayed this flag stands for Open.Waits
	hasGap
	isRest
	isDelayed
	flagBits = iota
)

// Encode returns the progress as it is stored.
func (p *Progress) Encode() []byte {
	b := varint.Append(place(nil, p.Head), uint64(max(p.Saved, 0)), p.Recorded, p.Replayed, p.ReplayTo)
	b = varint.Append(b, uint64(len(p.Open)))
	for i := range p.Open {
		o := &p.Open[i]
		millis := uint64((o.Delay + actor.Millisecond - 1) / actor.Millisecond)
		flags := uint64(o.Tries) << flagBits
		for bit, set := range [flagBits]bool{o.Replayed, o.Suspect || o.Waits, o.Gap, o.Rest, millis > 0} {
			if set {
				flags |= 1 << bit
			}
		}
		b = varint.Append(b, uint64(o.Partition), uint64(o.Sequence), flags)
		if o.Rest {
			b = varint.Append(b, uint64(o.From))
		} else if millis > 0 {
			b = varint.Append(b, millis)
		}
	}
	b = varint.Append(b, uint64(len(p.Parking)))
	for i := range p.Parking {
		b = p.Parking[i].appendEvent(b)
	}
	// Older releases pass over the rest.
	for i := range p.Parking {
		b = p.Parking[i].appendWhy(b)
	}
	b = varint.Append(b, p.Missed, uint64(len(p.Removed)))
	at := p.Replayed
	for _, s := range p.Removed {
		b, at = varint.Append(b, s.From-at, s.To-s.From), s.To
	}
	if p.Revision > 0 {
		b = varint.Append(b, p.Revision)
	}
	return b
}

// DecodeProgress is the reverse of [Progress.Encode].
func DecodeProgress(b []byte) (*Progress, error) {
	d := decoder{varint.Reader{Rest: b}}
	p := &Progress{Head: d.place(), Saved: int64(d.AtMost(math.MaxInt64))}
	p.Recorded, p.Replayed, p.ReplayTo = d.AtMost(event.NoVersion), d.AtMost(event.NoVersion), d.AtMost(event.NoVersion)
	for range d.Count(1) {
		o, flags := Open{Ref: d.ref()}, d.AtMost(math.MaxInt32)
		o.Tries, o.Replayed, o.Suspect = int(flags>>flagBits), flags&isReplayed != 0, flags&isSuspect != 0
		o.Gap, o.Rest = flags&hasGap != 0, flags&isRest != 0
		if o.Rest {
			o.From = event.Version(d.AtMost(event.NoVersion))
		} else if flags&isDelayed != 0 {
			o.Delay = d.millis()
			o.Waits = o.Suspect
			o.Suspect = false
		}
		p.Open = append(p.Open, o)
	}
	for range d.Count(1) {
		p.Parking = append(p.Parking, d.parked())
	}
	end := p.Recorded + uint64(len(p.Parking))
	if p.Replayed > min(p.Recorded, p.ReplayTo) || p.ReplayTo > end {
		d.Fail()
	}
	if len(d.Rest) == 0 || d.Bad {
		return p, d.err()
	}
	for i := range p.Parking {
		d.why(&p.Parking[i])
	}
	p.Missed = d.Uint()
	at := p.Replayed
	for range d.Count(2) {
		from := at + d.AtMost(end-at)
		at = from + d.AtMost(end-from)
		p.Removed = append(p.Removed, Span{from, at})
	}
	if len(d.Rest) > 0 {
		p.Revision = d.Uint()
	}
	return p, d.err()
}

// Encode returns the record as it is stored.
func (p *Parked) Encode() []byte { return p.appendWhy(p.appendEvent(nil)) }

func (p *Parked) appendEvent(b []byte) []byte {
	return varint.Append(b, uint64(p.Partition), uint64(p.Sequence), uint64(p.Tries))
}

func (p *Parked) appendWhy(b []byte) []byte { return varint.Append(b, p.Reason<<2|uint64(p.Cause)) }

// DecodeParked is the reverse of [Parked.Encode].
func DecodeParked(b []byte) (Parked, error) {
	d := decoder{varint.Reader{Rest: b}}
	parked := d.parked()
	if len(d.Rest) > 0 {
		d.why(&parked)
	}
	return parked, d.err()
}

// EncodeCatalog returns groups as they are stored.
func EncodeCatalog(groups []*event.Group) []byte {
	b := varint.Append(nil, uint64(len(groups)))
	for _, g := range groups {
		b = varint.AppendBytes(varint.AppendBytes(b, g.Name), g.Filter.Prefix)
		b = varint.Append(b, uint64(g.ID), uint64(g.Timeout/actor.Millisecond), uint64(g.Tries), uint64(max(g.Created, 0)))
		b = appendTexts(b, g.Filter.Names)
		b = varint.Append(b, uint64(len(g.Start)))
		for _, p := range g.Start {
			b = place(b, p)
		}
	}
	for i, g := range groups {
		if FormatOf(g) > 0 {
			b = appendExtension(varint.Append(b, uint64(i)), g)
		}
	}
	return b
}

// FormatOf returns the format that a store needs for a group, 0 if any will do. Releases before that format would
// deliver the wrong events, or deliver them early, and drop the rest of the settings when they edit the catalog.
func FormatOf(g *event.Group) segment.StoreFormat {
	switch {
	case g.After > 0:
		return segment.Format7
	case !g.Filter.IsSimple() || g.Revision > 0:
		return segment.Format6
	}
	return 0
}

// appendExtension appends the settings of a group that need such a format, with their length before them.
func appendExtension(b []byte, g *event.Group) []byte {
	f := &g.Filter
	part := appendTexts(appendTexts(varint.Append(nil, g.Revision), f.OtherPrefixes), f.Tags)
	part = varint.Append(part, uint64(len(f.OtherItems)))
	for _, item := range f.OtherItems {
		part = appendTexts(appendTexts(part, item.Names), item.Tags)
	}
	if g.After > 0 {
		part = varint.Append(part, uint64(g.After/actor.Millisecond))
	}
	return varint.AppendBytes(b, part)
}

func decodeExtension(b []byte, g *event.Group) error {
	d := decoder{varint.Reader{Rest: b}}
	f := &g.Filter
	g.Revision = d.Uint()
	f.OtherPrefixes = d.texts()
	f.Tags = d.texts()
	for range d.Count(2) {
		f.OtherItems = append(f.OtherItems, event.FilterItem{Names: d.texts(), Tags: d.texts()})
	}
	if len(d.Rest) > 0 {
		g.After = actor.Instant(d.AtMost(uint64(event.AfterMax/actor.Millisecond))) * actor.Millisecond
	}
	return d.err()
}

func appendTexts(b []byte, texts []string) []byte {
	b = varint.Append(b, uint64(len(texts)))
	for _, text := range texts {
		b = varint.AppendBytes(b, text)
	}
	return b
}

// DecodeCatalog is the reverse of [EncodeCatalog]. The groups share no memory with b.
func DecodeCatalog(b []byte) (groups []*event.Group, err error) {
	d := decoder{varint.Reader{Rest: b}}
	for range d.Count(1) {
		g := &event.Group{Name: d.text(), Filter: event.Filter{Prefix: d.text()}}
		g.ID, g.Timeout = uint32(d.AtMost(math.MaxUint32)), d.millis()
		g.Tries, g.Created = int(d.AtMost(event.TriesMax)), int64(d.AtMost(math.MaxInt64))
		g.Filter.Names = d.texts()
		slices.Sort(g.Filter.Names) // release 0.2.0 stored the names of a module's group in any order
		for range d.Count(1) {
			g.Start = append(g.Start, d.place())
		}
		if d.Bad {
			break
		}
		groups = append(groups, g)
	}
	for len(d.Rest) > 0 && !d.Bad {
		i := d.Uint()
		if i >= uint64(len(groups)) || decodeExtension(d.Bytes(), groups[i]) != nil {
			d.Fail()
		}
	}
	return groups, d.err()
}

// WithoutLost returns a stored catalog without the groups whose progress is lost, and the names of these groups.
// isLost gets the ID of a group and its ProgressStream. A nil catalog stands for one that is lost.
func WithoutLost(catalog []byte, isLost func(id uint32, stream string) bool) (_ []byte, dropped []string, _ error) {
	if catalog == nil {
		return EncodeCatalog(nil), nil, nil
	}
	groups, err := DecodeCatalog(catalog)
	groups = slices.DeleteFunc(groups, func(g *event.Group) bool {
		lost := isLost(g.ID, ProgressStream(g))
		if lost {
			dropped = append(dropped, g.Name)
		}
		return lost
	})
	return EncodeCatalog(groups), dropped, err
}

func place(b []byte, p event.Place) []byte {
	return varint.Append(b, p.Segment, uint64(p.Offset), uint64(p.Item), uint64(p.CRC))
}

// decoder returns zeros after the first fault. What is left over at the end came with a later version.
type decoder struct{ varint.Reader }

func (d *decoder) err() error {
	if d.Bad {
		return ErrMalformed
	}
	return nil
}

func (d *decoder) text() string { return string(d.Bytes()) }

// texts returns nil for an empty list.
func (d *decoder) texts() (texts []string) {
	for range d.Count(1) {
		texts = append(texts, d.text())
	}
	return texts
}

func (d *decoder) millis() actor.Instant {
	return actor.Instant(d.AtMost(math.MaxUint32)) * actor.Millisecond
}

func (d *decoder) place() (p event.Place) {
	p.Segment, p.Offset = d.Uint(), int64(d.AtMost(math.MaxInt64))
	p.Item, p.CRC = uint16(d.AtMost(math.MaxUint16)), uint32(d.AtMost(math.MaxUint32))
	return p
}

func (d *decoder) ref() event.Ref {
	return event.Ref{
		Partition: event.PartitionID(d.AtMost(math.MaxUint16)), Sequence: event.Sequence(d.AtMost(event.NoVersion)),
	}
}

func (d *decoder) parked() Parked { return Parked{Ref: d.ref(), Tries: int(d.AtMost(math.MaxInt32))} }

func (d *decoder) why(p *Parked) {
	n := d.Uint()
	p.Reason, p.Cause = n>>2, event.Cause(n&3)
}
