package group

import (
	"math"
	"slices"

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
	encode: encodeHolds,
	decode: (*decoder).holds,
}, {
	tag: 3,
	encode: func(p *Progress) []byte {
		k := p.DueHead
		return numbersIf(k != event.DueKey{}, uint64(k.Time), uint64(k.Partition), uint64(k.Sequence))
	},
	decode: func(d *decoder, p *Progress) {
		p.DueHead = event.DueKey{Time: int64(d.AtMost(event.TimestampMax)), Ref: d.ref()}
	},
}, {
	tag:    4,
	encode: encodeMoves,
	decode: (*decoder).moves,
}, {
	tag:    5,
	encode: encodeHistory,
	decode: (*decoder).history,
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
	b = appendSpans(varint.Append(b, p.Missed), p.Removed, p.Replayed)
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
	p.Removed = d.spans(Span{p.Replayed, end})
	if len(d.Rest) > 0 {
		p.Revision = d.Uint()
	}
	decodeFields(&d, progressFields, p)
	return p, d.err()
}

// appendSpans appends spans that begin at first or later.
func appendSpans(b []byte, list []Span, first uint64) []byte {
	b = varint.Append(b, uint64(len(list)))
	previousEnd := first
	for _, s := range list {
		b = varint.Append(b, s.From-previousEnd, s.To-s.From)
		previousEnd = s.To
	}
	return b
}

func (d *decoder) spans(within Span) (list []Span) {
	previousEnd := within.From
	for range d.Count(2) {
		from := previousEnd + d.AtMost(within.To-previousEnd)
		to := from + d.AtMost(within.To-from)
		list = append(list, Span{from, to})
		previousEnd = to
	}
	return list
}

func encodeHolds(p *Progress) []byte {
	if p.HoldsFrom == 0 && !slices.ContainsFunc(p.Parking, func(r Parked) bool { return r.Stream != StreamHash{} }) {
		return nil
	}
	b := appendSpans(varint.Append(nil, p.HoldsFrom), p.Releasing, 0)
	for i := range p.Parking {
		b = varint.AppendBytes(b, p.Parking[i].storedStream())
	}
	return b
}

func (d *decoder) holds(p *Progress) {
	end := p.Recorded + uint64(len(p.Parking))
	p.HoldsFrom = d.AtMost(end)
	p.Releasing = d.spans(Span{0, end})
	for i := range p.Parking {
		d.setStream(&p.Parking[i], d.Bytes())
	}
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
func (p *Parked) Encode() []byte {
	return append(p.appendFailure(p.appendEvent(nil)), p.storedStream()...)
}

// DecodeParked is the reverse of [Parked.Encode].
func DecodeParked(b []byte) (Parked, error) {
	d := newDecoder(b)
	parked := d.parkedEvent()
	if len(d.Rest) > 0 {
		d.failure(&parked)
	}
	d.setStream(&parked, d.Rest)
	return parked, d.err()
}

// storedStream returns the hash of the stream that the event holds, or nil.
func (p *Parked) storedStream() []byte {
	if p.Stream == (StreamHash{}) {
		return nil
	}
	return p.Stream[:]
}

func (d *decoder) setStream(p *Parked, stored []byte) {
	if len(stored) != 0 && len(stored) != len(p.Stream) {
		d.Fail()
	}
	copy(p.Stream[:], stored)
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
