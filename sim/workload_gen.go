package sim

import (
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/plan"
)

// Gen makes requests. It draws from its client's own random stream, and uses only what
// a client could know or guess.
type Gen struct {
	*actor.Rand
	w     *World
	c     *Client
	knobs *plan.Knobs

	appendsFirst int    // appends to make next, so that they share a sync
	onlyStream   string // the only stream of a burst, "" for all
}

// choose returns one of the values.
func choose[T any](r *actor.Rand, values ...T) T { return values[r.Intn(len(values))] }

// request makes the next request that the client draws.
func (g *Gen) request() *Request {
	if n := g.knobs.MalformedOneIn; n > 0 && g.Chance(1, n) {
		return g.malformed()
	}
	if g.appendsFirst == 0 && g.Chance(1, 40) {
		g.appendsFirst = g.Range(2, 2+g.knobs.Depth)
	}
	if g.appendsFirst > 0 {
		g.appendsFirst--
		return choose(g.Rand, eappendWork, eappendWork, emappendWork).Gen(g)
	}
	total := 0
	for _, n := range g.knobs.Weights {
		total += n
	}
	at := g.Intn(total)
	for i, n := range g.knobs.Weights {
		if at -= n; at < 0 {
			if req := g.w.traffic.Workloads[i].Gen(g); req != nil {
				return req
			}
			return g.workloadOf("PING").Gen(g)
		}
	}
	panic("sim: weights don't add up")
}

// freshID makes an event id as clients do: a random one, or one that names the
// partition.
func (g *Gen) freshID(key uuid.UUID) uuid.UUID {
	if g.Chance(1, 2) {
		return event.NewID(g.Rand, wallStart+int64(g.Intn(1000)), key)
	}
	return event.NewTransactionID(g.Rand)
}

// knownID returns the id of an event that somebody appended, or an unknown one.
func (g *Gen) knownID() uuid.UUID {
	m := g.w.model
	for range 5 {
		if len(m.appends) == 0 || g.Chance(1, 10) {
			break
		}
		ap := m.appends[g.Intn(len(m.appends))].whichLanded()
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
	return g.freshID(g.explicitKey())
}

// event makes one event of an append.
func (g *Gen) event(key uuid.UUID, stream string) event.NewEvent {
	ev := event.NewEvent{Stream: stream, Expected: g.expected(key, stream)}
	if g.Chance(3, 4) {
		ev.ID, ev.GivenID = g.freshID(key), true
	}
	if g.Chance(1, 4) {
		ev.GivenTime = true
		ev.Timestamp = choose(g.Rand, 0, event.TimestampMax, wallStart, int64(g.Intn(1<<40)))
	}
	if g.Chance(2, 3) {
		ev.Payload = g.blob(g.knobs.PayloadMax)
	}
	if g.Chance(1, 4) {
		ev.Metadata = g.blob(g.knobs.PayloadMax / 4)
	}
	ev.Tags = g.tags()
	if g.Chance(1, 50) {
		// About the size of a segment: the log rolls, or the event does not fit at all.
		ev.Payload = g.blob(int(g.knobs.SegmentSize) + 200)
	}
	return ev
}

// blob makes up to n bytes of anything.
func (g *Gen) blob(n int) []byte {
	p := make([]byte, g.Intn(n+1))
	if g.Chance(1, 4) {
		return p // zeros, as in a hole of a file
	}
	_, _ = g.Read(p)
	return p
}

// expected draws an expected version: mostly none, often the present one, sometimes an
// old or future one.
func (g *Gen) expected(key uuid.UUID, stream string) event.Expected {
	next := event.Version(0)
	if s := g.w.model.streams[event.StreamKey{Key: key, ID: stream}]; s != nil {
		next = event.Version(len(s.records))
	}
	switch g.Intn(12) {
	case 0, 1, 2:
		return expectNext(next)
	case 10: // the version that this client knows, which may be old
		if told, ok := g.c.knownVersions[event.StreamKey{Key: key, ID: stream}]; ok {
			return expectNext(told)
		}
	case 11: // the version of the same stream id under another key
		if s := g.w.model.streams[event.StreamKey{Key: g.explicitKey(), ID: stream}]; s != nil {
			return expectNext(event.Version(len(s.records)))
		}
	case 3:
		return event.At(next + event.Version(g.Intn(3)))
	case 4:
		return event.At(event.Version(g.Uint64n(uint64(next) + 1)))
	case 5:
		return event.Expected{Kind: choose(g.Rand, event.Exists, event.Empty)}
	}
	return event.Expected{}
}

// expectNext expects the state in which the next version is n.
func expectNext(n event.Version) event.Expected {
	if n == 0 {
		return event.Expected{Kind: event.Empty}
	}
	return event.At(n - 1)
}

// options writes the options of an event in random order and case.
func (g *Gen) options(ev *event.NewEvent) [][]byte {
	var opts [][2]string
	if ev.GivenID {
		opts = append(opts, [2]string{"EVENT_ID", g.uuidText(ev.ID)})
	}
	if ev.Expected.Kind != event.Any || g.Chance(1, 10) {
		opts = append(opts, [2]string{"EXPECTED_VERSION", g.mixCase(ev.Expected.String())})
	}
	if ev.GivenTime {
		opts = append(opts, [2]string{"TIMESTAMP", strconv.FormatInt(ev.Timestamp, 10)})
	}
	if len(ev.Payload) > 0 || g.Chance(1, 20) {
		opts = append(opts, [2]string{"PAYLOAD", string(ev.Payload)})
	}
	if len(ev.Metadata) > 0 {
		opts = append(opts, [2]string{"METADATA", string(ev.Metadata)})
	}
	return g.withTags(g.shuffled(opts), ev.Tags)
}

func (g *Gen) shuffled(opts [][2]string) [][]byte {
	for i := len(opts) - 1; i > 0; i-- {
		j := g.Intn(i + 1)
		opts[i], opts[j] = opts[j], opts[i]
	}
	var out [][]byte
	for _, o := range opts {
		out = append(out, []byte(g.mixCase(o[0])), []byte(o[1]))
	}
	return out
}

func (g *Gen) mixCase(s string) string {
	if g.Chance(1, 10) {
		return strings.ToLower(s)
	}
	return s
}

func (g *Gen) uuidText(id uuid.UUID) string {
	switch g.Intn(20) {
	case 0:
		return strings.ToUpper(id.String())
	case 1:
		return "{" + id.String() + "}"
	case 2:
		return strings.ReplaceAll(id.String(), "-", "")
	}
	return id.String()
}

// scanRange is a range as a scan asks for it, with its words.
type scanRange struct {
	from, to uint64
	reverse  bool
	words    [2][]byte
}

// upwards is the range from one number to another, or to the end.
func upwards(from, to uint64) scanRange {
	last := []byte("+")
	if to != event.NoVersion {
		last = strconv.AppendUint(nil, to, 10)
	}
	return scanRange{from, to, false, [2][]byte{strconv.AppendUint(nil, from, 10), last}}
}

// bounds draws a range for a scan of something with n events: all, a part, beyond the
// end, or empty. With an open end it may be read backwards.
func (g *Gen) bounds(n int) scanRange {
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
	r := scanRange{from, to, false, [2][]byte{a, b}}
	if string(a) == "-" || string(b) == "+" {
		r.mayTurn(g)
	}
	return r
}

// mayTurn makes every other range one that is read backwards. It needs no draw.
func (r *scanRange) mayTurn(g *Gen) {
	if r.reverse = len(g.w.model.appends)%2 == 1; r.reverse {
		slices.Reverse(r.words[:])
	}
}

// limit draws a COUNT.
func (g *Gen) limit() (n int, args [][]byte) {
	switch g.Intn(5) {
	case 0:
		n = g.Intn(2)
	case 1, 2:
		n = g.Range(1, 10)
	case 3:
		n = 1_000_000
	default:
		return g.knobs.ScanCount, nil
	}
	return n, [][]byte{[]byte(g.mixCase("COUNT")), strconv.AppendInt(nil, int64(n), 10)}
}
