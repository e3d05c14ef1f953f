package group

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// What groups keep in the buckets' own partitions: docs/format.md has the bytes.

// CatalogStream is the stream of bucket 0 whose last event has all groups.
const CatalogStream = "latest/groups"

// ProgressStream is the stream of each bucket whose last event is the Progress of a group.
func ProgressStream(g *event.Group) string { return fmt.Sprintf("latest/group/%s/%08x", g.Name, g.ID) }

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
	isSuspect
	hasGap
	isRest
	isDelayed
	flagBits = iota
)

// Encode returns the progress as it is stored.
func (p *Progress) Encode() []byte {
	b := numbers(place(nil, p.Head), uint64(max(p.Saved, 0)), p.Recorded, p.Replayed, p.ReplayTo, uint64(len(p.Open)))
	for i := range p.Open {
		o := &p.Open[i]
		millis := uint64((o.Delay + actor.Millisecond - 1) / actor.Millisecond)
		flags := uint64(o.Tries) << flagBits
		for bit, set := range [flagBits]bool{o.Replayed, o.Suspect, o.Gap, o.Rest, millis > 0} {
			if set {
				flags |= 1 << bit
			}
		}
		if b = numbers(b, uint64(o.Partition), uint64(o.Sequence), flags); o.Rest {
			b = numbers(b, uint64(o.From))
		} else if millis > 0 {
			b = numbers(b, millis)
		}
	}
	b = numbers(b, uint64(len(p.Parking)))
	for _, d := range p.Parking {
		b = AppendParked(b, d)
	}
	return b
}

// DecodeProgress is the reverse of [Progress.Encode].
func DecodeProgress(b []byte) (*Progress, error) {
	d := decoder{b: b}
	p := &Progress{Head: d.place(), Saved: int64(d.number(math.MaxInt64))}
	p.Recorded, p.Replayed, p.ReplayTo = d.number(event.NoVersion), d.number(event.NoVersion), d.number(event.NoVersion)
	for range d.count() {
		o, flags := Open{Ref: d.ref()}, d.number(math.MaxInt32)
		o.Tries, o.Replayed, o.Suspect = int(flags>>flagBits), flags&isReplayed != 0, flags&isSuspect != 0
		if o.Gap, o.Rest = flags&hasGap != 0, flags&isRest != 0; o.Rest {
			o.From = event.Version(d.number(event.NoVersion))
		} else if flags&isDelayed != 0 {
			o.Delay = d.millis()
		}
		p.Open = append(p.Open, o)
	}
	for range d.count() {
		p.Parking = append(p.Parking, d.parked())
	}
	if p.Replayed > min(p.Recorded, p.ReplayTo) || p.ReplayTo > p.Recorded+uint64(len(p.Parking)) {
		d.err = ErrMalformed
	}
	return p, d.err
}

// AppendParked appends the record of a parked event.
func AppendParked(b []byte, d event.Dealt) []byte {
	return numbers(b, uint64(d.Partition), uint64(d.Sequence), uint64(d.Tries))
}

// DecodeParked is the reverse of [AppendParked].
func DecodeParked(b []byte) (event.Dealt, error) {
	d := decoder{b: b}
	parked := d.parked()
	return parked, d.err
}

// EncodeCatalog returns groups as they are stored.
func EncodeCatalog(groups []*event.Group) []byte {
	b := numbers(nil, uint64(len(groups)))
	for _, g := range groups {
		b = text(text(b, g.Name), g.Filter.Prefix)
		b = numbers(b, uint64(g.ID), uint64(g.Timeout/actor.Millisecond), uint64(g.Tries), uint64(max(g.Created, 0)))
		b = numbers(b, uint64(len(g.Filter.Names)))
		for _, name := range g.Filter.Names {
			b = text(b, name)
		}
		b = numbers(b, uint64(len(g.Start)))
		for _, p := range g.Start {
			b = place(b, p)
		}
	}
	return b
}

// DecodeCatalog is the reverse of [EncodeCatalog]. The groups share no memory with b.
func DecodeCatalog(b []byte) (groups []*event.Group, err error) {
	d := decoder{b: b}
	for range d.count() {
		g := &event.Group{Name: d.text(), Filter: event.Filter{Prefix: d.text()}}
		g.ID, g.Timeout = uint32(d.number(math.MaxUint32)), d.millis()
		g.Tries, g.Created = int(d.number(event.TriesMax)), int64(d.number(math.MaxInt64))
		for range d.count() {
			g.Filter.Names = append(g.Filter.Names, d.text())
		}
		for range d.count() {
			g.Start = append(g.Start, d.place())
		}
		if d.err != nil {
			break
		}
		groups = append(groups, g)
	}
	return groups, d.err
}

func numbers(b []byte, list ...uint64) []byte {
	for _, n := range list {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func text(b []byte, s string) []byte { return append(numbers(b, uint64(len(s))), s...) }

func place(b []byte, p event.Place) []byte {
	return numbers(b, p.Segment, uint64(p.Offset), uint64(p.Item), uint64(p.CRC))
}

// decoder returns zeros after the first fault. What is left over at the end came with a later version.
type decoder struct {
	b   []byte
	err error
}

func (d *decoder) number(most uint64) uint64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 || v > most {
		d.b, d.err = nil, ErrMalformed
		return 0
	}
	d.b = d.b[n:]
	return v
}

// count reads the length of a list or a text, which can't exceed the bytes behind it.
func (d *decoder) count() uint64 {
	_, n := binary.Uvarint(d.b)
	return d.number(uint64(len(d.b) - max(n, 0)))
}

func (d *decoder) text() (s string) {
	n := d.count()
	s, d.b = string(d.b[:n]), d.b[n:]
	return s
}

func (d *decoder) millis() actor.Instant {
	return actor.Instant(d.number(math.MaxUint32)) * actor.Millisecond
}

func (d *decoder) place() (p event.Place) {
	p.Segment, p.Offset = d.number(math.MaxUint64), int64(d.number(math.MaxInt64))
	p.Item, p.CRC = uint16(d.number(math.MaxUint16)), uint32(d.number(math.MaxUint32))
	return p
}

func (d *decoder) ref() event.Ref {
	return event.Ref{
		Partition: event.PartitionID(d.number(math.MaxUint16)), Sequence: event.Sequence(d.number(event.NoVersion)),
	}
}

func (d *decoder) parked() event.Dealt {
	return event.Dealt{Receipt: event.Receipt{Ref: d.ref()}, Tries: int(d.number(math.MaxInt32))}
}
