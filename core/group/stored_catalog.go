package group

import (
	"math"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/varint"
)

// This file encodes and decodes the catalog: the settings of all groups. Some settings follow after all groups, in one
// extension for each group that has such settings.

// groupFields are the optional fields of a group's extension.
var groupFields = []field[event.Group]{{
	tag:    1,
	encode: func(g *event.Group) []byte { return numbersIf(g.PausedUntil > 0, uint64(g.PausedUntil)) },
	decode: func(d *decoder, g *event.Group) { g.PausedUntil = int64(d.AtMost(math.MaxInt64)) },
}, {
	tag:    2,
	encode: func(g *event.Group) []byte { return numbersIf(g.OnPark != 0, uint64(g.OnPark)) },
	decode: func(d *decoder, g *event.Group) { g.OnPark = event.OnPark(d.AtMost(uint64(event.Overtake))) },
}, {
	tag:    3,
	encode: func(g *event.Group) []byte { return numbersIf(g.AfterDue, uint64(g.DueStart)) },
	decode: func(d *decoder, g *event.Group) { g.AfterDue, g.DueStart = true, int64(d.AtMost(event.TimestampMax)) },
}, {
	tag:    4,
	encode: encodeMove,
	decode: (*decoder).move,
}}

func hasExtension(g *event.Group) bool {
	return g.After > 0 || !g.Filter.IsSimple() || g.Revision > 0 || encodeFields(groupFields, g) != nil
}

// EncodeCatalog returns groups as they are stored.
func EncodeCatalog(groups []*event.Group) []byte {
	b := varint.Append(nil, uint64(len(groups)))
	for _, g := range groups {
		b = varint.AppendBytes(b, g.Name)
		b = varint.AppendBytes(b, g.Filter.Prefix)
		b = varint.Append(b, uint64(g.ID), uint64(g.Timeout/actor.Millisecond), uint64(g.Tries), uint64(max(g.Created, 0)))
		b = appendTexts(b, g.Filter.Names)
		b = varint.Append(b, uint64(len(g.Start)))
		for _, p := range g.Start {
			b = appendPlace(b, p)
		}
	}
	for i, g := range groups {
		if hasExtension(g) {
			b = varint.Append(b, uint64(i))
			b = varint.AppendBytes(b, encodeExtension(g))
		}
	}
	return b
}

// DecodeCatalog is the reverse of [EncodeCatalog]. The groups share no memory with b.
func DecodeCatalog(b []byte) (groups []*event.Group, err error) {
	d := newDecoder(b)
	for range d.Count(1) {
		g := &event.Group{Name: d.text()}
		g.Filter.Prefix = d.text()
		g.ID = uint32(d.AtMost(math.MaxUint32))
		g.Timeout = d.millis()
		g.Tries = int(d.AtMost(event.TriesMax))
		g.Created = int64(d.AtMost(math.MaxInt64))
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

func encodeExtension(g *event.Group) []byte {
	f := &g.Filter
	b := varint.Append(nil, g.Revision)
	b = appendTexts(b, f.OtherPrefixes)
	b = appendTexts(b, f.Tags)
	b = varint.Append(b, uint64(len(f.OtherItems)))
	for _, item := range f.OtherItems {
		b = appendTexts(b, item.Names)
		b = appendTexts(b, item.Tags)
	}
	fields := encodeFields(groupFields, g)
	if g.After > 0 || fields != nil {
		b = varint.Append(b, uint64(g.After/actor.Millisecond))
	}
	return append(b, fields...)
}

func decodeExtension(b []byte, g *event.Group) error {
	d := newDecoder(b)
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
	decodeFields(&d, groupFields, g)
	return d.err()
}

// WithoutLost returns a stored catalog without the groups whose progress is lost, and the names of these groups.
// isLost gets the ID of a group and its ProgressStream. A nil catalog stands for a catalog that is lost.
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
