package group

import (
	"math"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/varint"
)

// This file encodes and decodes a Progress, and the record of a parked event.

const (
	windowMin = 2
	windowMax = 4096
	// entryBytesMax is the largest size of an entry of a Progress.
	entryBytesMax = 28
	// fixedBytesMax is the largest size of the other fields, with the event and the transaction around the Progress.
	fixedBytesMax = 512
)

// WindowFor returns the Window with which a Progress fits into a transaction of dataMax bytes.
func WindowFor(dataMax int) int {
	entries := (dataMax - fixedBytesMax) / entryBytesMax
	return min(max(entries/2, windowMin), windowMax)
}

// The flags of a stored Open. The tries are stored above these bits, in the same number.
const (
	flagReplayed = 1 << iota
	flagSuspect  // a delayed event is never suspect, so together with flagDelayed this flag stands for Open.Waits
	flagGap
	flagRest
	flagDelayed
	flagBits = iota
)

// causeBits is how many low bits Parked.Cause takes of the number that also has Parked.Reason.
const causeBits = 2

// progressFields are the optional fields of a Progress.
var progressFields = []field[Progress]{{
	tag:    1,
	encode: func(p *Progress) []byte { return numbersIf(p.HoldsFrom > 0, p.HoldsFrom) },
	decode: func(d *decoder, p *Progress) { p.HoldsFrom = d.AtMost(p.Recorded + uint64(len(p.Parking))) },
}}

// Encode returns the progress as it is stored.
func (p *Progress) Encode() []byte {
	b := appendPlace(nil, p.Head)
	b = varint.Append(b, uint64(max(p.Saved, 0)), p.Recorded, p.Replayed, p.ReplayTo)
	b = varint.Append(b, uint64(len(p.Open)))
	for i := range p.Open {
		b = p.Open[i].appendTo(b)
	}
	b = varint.Append(b, uint64(len(p.Parking)))
	for i := range p.Parking {
		b = p.Parking[i].appendEvent(b)
	}
	// Older releases ignore the following fields.
	for i := range p.Parking {
		b = p.Parking[i].appendFailure(b)
	}
	b = varint.Append(b, p.Missed, uint64(len(p.Removed)))
	previousEnd := p.Replayed
	for _, s := range p.Removed {
		b = varint.Append(b, s.From-previousEnd, s.To-s.From)
		previousEnd = s.To
	}
	fields := encodeFields(progressFields, p)
	if p.Revision > 0 || fields != nil {
		b = varint.Append(b, p.Revision)
	}
	return append(b, fields...)
}

// DecodeProgress is the reverse of [Progress.Encode].
func DecodeProgress(b []byte) (*Progress, error) {
	d := newDecoder(b)
	p := &Progress{Head: d.place()}
	p.Saved = int64(d.AtMost(math.MaxInt64))
	p.Recorded = d.AtMost(event.NoVersion)
	p.Replayed = d.AtMost(event.NoVersion)
	p.ReplayTo = d.AtMost(event.NoVersion)
	for range d.Count(1) {
		p.Open = append(p.Open, d.open())
	}
	for range d.Count(1) {
		p.Parking = append(p.Parking, d.parkedEvent())
	}
	end := p.Recorded + uint64(len(p.Parking))
	if p.Replayed > min(p.Recorded, p.ReplayTo) || p.ReplayTo > end {
		d.Fail()
	}
	if len(d.Rest) == 0 || d.Bad {
		return p, d.err()
	}
	for i := range p.Parking {
		d.failure(&p.Parking[i])
	}
	p.Missed = d.Uint()
	previousEnd := p.Replayed
	for range d.Count(2) {
		from := previousEnd + d.AtMost(end-previousEnd)
		to := from + d.AtMost(end-from)
		p.Removed = append(p.Removed, Span{from, to})
		previousEnd = to
	}
	if len(d.Rest) > 0 {
		p.Revision = d.Uint()
	}
	decodeFields(&d, progressFields, p)
	return p, d.err()
}

func (o *Open) appendTo(b []byte) []byte {
	millis := uint64((o.Delay + actor.Millisecond - 1) / actor.Millisecond)
	flags := flagIf(o.Replayed, flagReplayed) | flagIf(o.Suspect || o.Waits, flagSuspect) | flagIf(o.Gap, flagGap) |
		flagIf(o.Rest, flagRest) | flagIf(millis > 0, flagDelayed)
	b = varint.Append(b, uint64(o.Partition), uint64(o.Sequence), uint64(o.Tries)<<flagBits|flags)
	if o.Rest {
		b = varint.Append(b, uint64(o.From))
	} else if millis > 0 {
		b = varint.Append(b, millis)
	}
	return b
}

func flagIf(isSet bool, flag uint64) uint64 {
	if isSet {
		return flag
	}
	return 0
}

func (d *decoder) open() Open {
	ref := d.ref()
	flags := d.AtMost(math.MaxInt32)
	o := Open{
		Ref: ref, Tries: int(flags >> flagBits), Replayed: flags&flagReplayed != 0, Suspect: flags&flagSuspect != 0,
		Gap: flags&flagGap != 0, Rest: flags&flagRest != 0,
	}
	if o.Rest {
		o.From = event.Version(d.AtMost(event.NoVersion))
	} else if flags&flagDelayed != 0 {
		o.Delay = d.millis()
		o.Waits = o.Suspect
		o.Suspect = false
	}
	return o
}

// Encode returns the record as it is stored.
func (p *Parked) Encode() []byte { return p.appendFailure(p.appendEvent(nil)) }

// DecodeParked is the reverse of [Parked.Encode].
func DecodeParked(b []byte) (Parked, error) {
	d := newDecoder(b)
	parked := d.parkedEvent()
	if len(d.Rest) > 0 {
		d.failure(&parked)
	}
	return parked, d.err()
}

func (p *Parked) appendEvent(b []byte) []byte {
	return varint.Append(b, uint64(p.Partition), uint64(p.Sequence), uint64(p.Tries))
}

func (d *decoder) parkedEvent() Parked {
	return Parked{Ref: d.ref(), Tries: int(d.AtMost(math.MaxInt32))}
}

func (p *Parked) appendFailure(b []byte) []byte {
	return varint.Append(b, p.Reason<<causeBits|uint64(p.Cause))
}

func (d *decoder) failure(p *Parked) {
	n := d.Uint()
	p.Reason = n >> causeBits
	p.Cause = event.Cause(n & (1<<causeBits - 1))
}

func (d *decoder) ref() event.Ref {
	return event.Ref{
		Partition: event.PartitionID(d.AtMost(math.MaxUint16)), Sequence: event.Sequence(d.AtMost(event.NoVersion)),
	}
}
