package group

import (
	"math"

	"sierradb/core/event"
	"sierradb/internal/base/varint"
)

// This file encodes and decodes the optional fields for the moves and the history of a group.

// The flags of a stored move.
const (
	flagAgain = 1 << iota
	flagDiscards
)

func encodeMove(g *event.Group) []byte {
	m := &g.Move
	if m.Number == 0 {
		return nil
	}
	flags := flagIf(m.Again, flagAgain) | flagIf(m.Discards, flagDiscards)
	return varint.AppendBytes(varint.Append(nil, m.Number, uint64(max(m.At, 0)), flags, m.RunNumber), m.Run)
}

func (d *decoder) move(g *event.Group) {
	m := &g.Move
	m.Number = d.Uint()
	m.At = int64(d.AtMost(math.MaxInt64))
	flags := d.AtMost(flagAgain | flagDiscards)
	m.Again = flags&flagAgain != 0
	m.Discards = flags&flagDiscards != 0
	m.RunNumber = d.AtMost(m.Number)
	m.Run = d.text()
}

func appendBoundary(b []byte, at Boundary) []byte {
	b = varint.Append(appendPlace(b, at.Place), uint64(at.Due.Time))
	if at.Due.Time == 0 {
		return b
	}
	return varint.Append(b, uint64(at.Due.Partition), uint64(at.Due.Sequence))
}

func (d *decoder) boundary() (at Boundary) {
	at.Place = d.place()
	at.Due.Time = int64(d.AtMost(math.MaxInt64))
	if at.Due.Time > 0 {
		at.Due.Ref = d.ref()
	}
	return at
}

func encodeMoves(p *Progress) []byte {
	m := &p.Moves
	if *m == (Moves{}) {
		return nil
	}
	b := appendBoundary(varint.Append(nil, m.Number, m.Parked, m.Run.Number), m.Reached)
	if m.Run.Number > 0 {
		b = appendBoundary(appendBoundary(b, m.Run.From), m.Run.To)
	}
	if m.Target != nil {
		b = appendPlace(b, *m.Target)
	}
	return b
}

func (d *decoder) moves(p *Progress) {
	m := &p.Moves
	m.Number = d.Uint()
	m.Parked = d.AtMost(p.Recorded + uint64(len(p.Parking)))
	m.Run.Number = d.Uint()
	m.Reached = d.boundary()
	if m.Run.Number > 0 {
		m.Run.From = d.boundary()
		m.Run.To = d.boundary()
	}
	if len(d.Rest) > 0 {
		m.Target = new(d.place())
	}
}

func encodeHistory(p *Progress) []byte {
	h := &p.History
	if !h.IsKept {
		return nil
	}
	return appendSpans(varint.Append(appendBoundary(nil, h.Skipped), h.KnownFrom), h.Discarded, h.KnownFrom)
}

func (d *decoder) history(p *Progress) {
	end := p.Recorded + uint64(len(p.Parking))
	p.History = History{IsKept: true, Skipped: d.boundary(), KnownFrom: d.AtMost(end)}
	p.History.Discarded = d.spans(Span{p.History.KnownFrom, end})
}
