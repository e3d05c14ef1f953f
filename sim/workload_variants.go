package sim

import (
	"bytes"
	"slices"

	"sierradb/core/event"
	"sierradb/sim/plan"
)

// A variant is an append with the event ids and names of another one, but with one
// difference, such as a payload. It is no retry: only one of an append and its variants
// may land.

// variant makes a variant of an earlier append, which is often still in flight.
func (g *Gen) variant() *Request {
	m := g.w.model
	if len(m.appends) == 0 || !g.Chance(1, 18) {
		return nil
	}
	near := len(m.appends)
	if g.Chance(1, 2) {
		near = min(near, 4)
	}
	of := m.appends[len(m.appends)-1-g.Intn(near)]
	if !of.HasAllIDs() {
		return nil
	}
	ap := &Append{Key: of.Key, Multi: of.Multi, Events: slices.Clone(of.Events)}
	if !g.vary(ap, of.N) {
		return nil
	}
	g.w.counters.Add("appends varied", 1)
	return g.attempt(m.registerVariant(of, ap))
}

// vary changes one thing of an append. It returns false if the drawn change is
// impossible.
func (g *Gen) vary(ap *Append, n int) bool {
	i := g.Intn(len(ap.Events))
	ev := &ap.Events[i]
	last := len(ap.Events) - 1
	if g.knobs.Tags > 0 && g.Chance(1, 4) {
		ev.Tags = g.tags()
		return !g.w.model.appends[n].hasVariantWith(i, ev.Tags)
	}
	switch g.Intn(6) {
	case 0:
		ev.Payload = g.changedBytes(ev.Payload)
	case 1, 2:
		ev.Metadata = g.changedBytes(ev.Metadata)
	case 3:
		if !ev.GivenTime {
			return false // without a time of its own a retry gets that of the first attempt
		}
		ev.Timestamp ^= 1
	case 4:
		if last == 0 {
			return false
		}
		j := (i + g.Range(1, last)) % (last + 1)
		ap.Events[i], ap.Events[j] = ap.Events[j], ap.Events[i]
	default:
		switch {
		case !ap.Multi:
			return false
		case last > 0 && g.Chance(1, 2):
			ap.Events = ap.Events[:last]
		default:
			more := event.NewEvent{Stream: ev.Stream, Name: plan.EventName(n, last+1), ID: g.freshID(ap.Key), GivenID: true}
			ap.Events = append(ap.Events, more)
		}
	}
	return true
}

// hasVariantWith says whether an append or one of its variants has some tags at an event, perhaps in another order.
func (ap *Append) hasVariantWith(i int, tags event.Tags) bool {
	for known := range ap.withVariants {
		if i < len(known.Events) && known.Events[i].Tags.Equal(tags) {
			return true
		}
	}
	return false
}

// changedBytes changes a byte, or appends one.
func (g *Gen) changedBytes(b []byte) []byte {
	b = bytes.Clone(b)
	if len(b) == 0 || g.Chance(1, 2) {
		return append(b, byte(g.Intn(256)))
	}
	b[g.Intn(len(b))] ^= 1 << g.Intn(8)
	return b
}

// registerVariant registers a variant of an append. If one with the same content is
// known already, it returns that: then this is a retry.
func (m *Model) registerVariant(of, ap *Append) *Append {
	for known := range of.withVariants {
		if known.sameContent(ap) {
			return known
		}
	}
	ap.N, ap.Partition, ap.variant = of.N, of.Partition, len(of.Variants)+1
	of.Variants = append(of.Variants, ap)
	m.noteNames(ap)
	return ap
}

// sameContent says whether two appends differ in nothing but their expectations.
func (ap *Append) sameContent(other *Append) bool {
	return ap.Key == other.Key && ap.Multi == other.Multi &&
		slices.EqualFunc(ap.Events, other.Events, func(a, b event.NewEvent) bool {
			return a.Stream == b.Stream && a.Name == b.Name && a.ID == b.ID && a.GivenID == b.GivenID &&
				a.Timestamp == b.Timestamp && a.GivenTime == b.GivenTime && a.Tags == b.Tags &&
				bytes.Equal(a.Payload, b.Payload) && bytes.Equal(a.Metadata, b.Metadata)
		})
}

// whichLanded is the variant that is in the log, or the append itself when none is.
func (ap *Append) whichLanded() *Append {
	for known := range ap.withVariants {
		if known.Landed != nil {
			return known
		}
	}
	return ap
}

// withVariants yields an append and its variants.
func (ap *Append) withVariants(yield func(*Append) bool) {
	if !yield(ap) {
		return
	}
	for _, v := range ap.Variants {
		if !yield(v) {
			return
		}
	}
}

// allAppends yields all that clients wanted to append.
func (m *Model) allAppends(yield func(*Append) bool) {
	for _, ap := range m.appends {
		for v := range ap.withVariants {
			if !yield(v) {
				return
			}
		}
	}
}
