package workload

import (
	"encoding/binary"
	"strconv"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/internal/world"
)

// knownID returns the id of an event that somebody appended, or an unknown one.
func knownID(g *world.Gen) uuid.UUID {
	m := g.World.Model
	for range 5 {
		if len(m.Appends) == 0 || g.Chance(1, 10) {
			break
		}
		ap := m.Appends[g.Intn(len(m.Appends))].WhichLanded()
		i := g.Intn(len(ap.Events))
		if ap.Landed != nil {
			if g.Chance(1, 10) {
				return ap.Landed[i].Transaction // with several events no event has this id
			}
			return ap.Landed[i].ID
		}
		if ap.Events[i].GivenID {
			return ap.Events[i].ID
		}
	}
	return g.FreshID(explicitKey(g))
}

// drawEvent makes one event of an append.
func drawEvent(g *world.Gen, key uuid.UUID, stream string) event.NewEvent {
	ev := event.NewEvent{Stream: stream, Expected: drawExpected(g, key, stream)}
	if g.Chance(3, 4) {
		ev.ID, ev.GivenID = g.FreshID(key), true
	}
	if g.Chance(1, 4) {
		ev.GivenTime = true
		ev.Timestamp = world.Choose(g.Rand, 0, event.TimestampMax, world.WallStart, int64(g.Intn(1<<40)))
	}
	if g.Chance(2, 3) {
		ev.Payload = g.Blob(g.Knobs.PayloadMax)
	}
	if g.Chance(1, 4) {
		ev.Metadata = g.Blob(g.Knobs.PayloadMax / 4)
	}
	ev.Tags = drawTags(g)
	if g.Chance(1, 50) {
		// About the size of a segment: the log rolls, or the event does not fit at all.
		ev.Payload = g.Blob(int(g.Knobs.SegmentSize) + 200)
	}
	return ev
}

// drawExpected draws an expected version: mostly none, often the present one, sometimes an
// old or future one.
func drawExpected(g *world.Gen, key uuid.UUID, stream string) event.Expected {
	next := event.Version(0)
	if s := g.World.Model.Streams[event.StreamKey{Key: key, ID: stream}]; s != nil {
		next = event.Version(len(s.Records))
	}
	switch g.Intn(12) {
	case 0, 1, 2:
		return world.ExpectNext(next)
	case 10: // the version that this client knows, which may be old
		if told, ok := g.Client.KnownVersions[event.StreamKey{Key: key, ID: stream}]; ok {
			return world.ExpectNext(told)
		}
	case 11: // the version of the same stream id under another key
		if s := g.World.Model.Streams[event.StreamKey{Key: explicitKey(g), ID: stream}]; s != nil {
			return world.ExpectNext(event.Version(len(s.Records)))
		}
	case 3:
		return event.At(next + event.Version(g.Intn(3)))
	case 4:
		return event.At(event.Version(g.Uint64n(uint64(next) + 1)))
	case 5:
		return event.Expected{Kind: world.Choose(g.Rand, event.Exists, event.Empty)}
	}
	return event.Expected{}
}

// drawBounds draws a range for a scan of something with n events: all, a part, beyond the
// end, or empty. With an open end it may be read backwards.
func drawBounds(g *world.Gen, n int) world.ScanRange {
	point := func() uint64 { return g.Uint64n(uint64(n) + 3) }
	from, to := uint64(0), uint64(event.NoVersion)
	a, b := []byte("-"), []byte("+")
	if g.Chance(1, 2) {
		from = point()
		a = strconv.AppendUint(nil, from, 10)
	}
	if g.Chance(1, 2) {
		to = point()
		if g.Chance(1, 2) {
			to = from + g.Uint64n(5)
		}
		b = strconv.AppendUint(nil, to, 10)
		if g.Chance(1, 20) {
			to, b = event.NoVersion, []byte("18446744073709551615")
		}
	}
	r := world.ScanRange{From: from, To: to, Words: [2][]byte{a, b}}
	if string(a) == "-" || string(b) == "+" {
		r.MayTurn(g)
	}
	return r
}

// drawLimit draws a COUNT.
func drawLimit(g *world.Gen) (n int, args [][]byte) {
	switch g.Intn(5) {
	case 0:
		n = g.Intn(2)
	case 1, 2:
		n = g.Range(1, 10)
	case 3:
		n = 1_000_000
	default:
		return g.Knobs.ScanCount, nil
	}
	return n, [][]byte{[]byte(g.MixCase("COUNT")), strconv.AppendInt(nil, int64(n), 10)}
}

// explicitKey returns one of the run's partition keys.
func explicitKey(g *world.Gen) uuid.UUID {
	return keyNumber(g.World.Plan.Seed, g.Knobs.KeyShape, g.Intn(g.Knobs.Keys))
}

// keyNumber is the run's n-th partition key. The shapes are
//
//	apart       unrelated keys
//	together    different keys with the same hash, and so in the same partition
//	neighbours  keys that follow each other, and keys of neighbouring partitions
func keyNumber(seed uint64, shape string, n int) uuid.UUID {
	id := randomKey(seed, n)
	first := randomKey(seed, 0)
	switch shape {
	case "together":
		return withHash(id, route.HashOf(first))
	case "neighbours":
		if n%2 == 1 {
			return withHash(first, route.HashOf(first)+uint16(n))
		}
		first[15] += byte(n)
		return first
	}
	return id
}

func randomKey(seed uint64, n int) uuid.UUID {
	var id uuid.UUID
	binary.BigEndian.PutUint64(id[:], actor.Mix(seed+uint64(n)))
	binary.BigEndian.PutUint64(id[8:], actor.Mix(seed+uint64(n)+1<<32))
	return id
}

// withHash returns the key with another partition hash: see route.HashOf.
func withHash(key uuid.UUID, hash uint16) uuid.UUID {
	key[8] = key[8]&0xc0 | byte(hash>>10)
	key[9] = byte(hash >> 2)
	key[10] = key[10]&0x3f | byte(hash<<6)
	return key
}

// inAnyForm lets a generator of EREAD or EPREAD draw the form of the page.
func inAnyForm(gen func(*world.Gen) *world.Request) func(*world.Gen) *world.Request {
	return func(g *world.Gen) *world.Request {
		req := gen(g)
		req.Args = append(req.Args, world.Choose(g.Rand, nil, nil, world.Argv("PACKED"),
			world.Argv("packed", "WithPositions"))...)
		return req
	}
}
