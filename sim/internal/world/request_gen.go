package world

import (
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/plan"
)

// Gen makes requests. It draws from its client's own random stream, and uses only what
// a client could know or guess.
type Gen struct {
	*actor.Rand
	World  *World
	Client *Client
	Knobs  *plan.Knobs

	Carrier *TickCarrier // nil: appends name no tick

	AppendsFirst int    // appends to make next, so that they share a sync
	onlyStream   string // the only stream of a burst, "" for all
}

// Choose returns one of the values.
func Choose[T any](r *actor.Rand, values ...T) T { return values[r.Intn(len(values))] }

// FreshID makes an event id as clients do: a random one, or one that names the
// partition.
func (g *Gen) FreshID(key uuid.UUID) uuid.UUID {
	if g.Chance(1, 2) {
		return event.NewID(g.Rand, WallStart+int64(g.Intn(1000)), key)
	}
	return event.NewTransactionID(g.Rand)
}

// Blob makes up to n bytes of anything.
func (g *Gen) Blob(n int) []byte {
	p := make([]byte, g.Intn(n+1))
	if g.Chance(1, 4) {
		return p // zeros, as in a hole of a sparse file
	}
	_, _ = g.Read(p)
	return p
}

// ExpectNext expects the state in which the next version is n.
func ExpectNext(n event.Version) event.Expected {
	if n == 0 {
		return event.Expected{Kind: event.Empty}
	}
	return event.At(n - 1)
}

// options writes the options of an event in random order and case.
func (g *Gen) options(ev *event.NewEvent) [][]byte {
	var opts [][2]string
	if ev.GivenID {
		opts = append(opts, [2]string{"EVENT_ID", g.UUIDText(ev.ID)})
	}
	if ev.Expected.Kind != event.Any || g.Chance(1, 10) {
		opts = append(opts, [2]string{"EXPECTED_VERSION", g.MixCase(ev.Expected.String())})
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
	return g.withTags(g.Shuffled(opts), ev.Tags)
}

// Shuffled returns options and their values in a random order.
func (g *Gen) Shuffled(opts [][2]string) [][]byte {
	for i := len(opts) - 1; i > 0; i-- {
		j := g.Intn(i + 1)
		opts[i], opts[j] = opts[j], opts[i]
	}
	var out [][]byte
	for _, o := range opts {
		out = append(out, []byte(g.MixCase(o[0])), []byte(o[1]))
	}
	return out
}

// MixCase sometimes writes a keyword in lower case.
func (g *Gen) MixCase(s string) string {
	if g.Chance(1, 10) {
		return strings.ToLower(s)
	}
	return s
}

// UUIDText writes an id in one of the forms that nodes accept.
func (g *Gen) UUIDText(id uuid.UUID) string {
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

// ScanRange is a range as a scan asks for it, with its words.
type ScanRange struct {
	From, To uint64
	Reverse  bool
	Words    [2][]byte
}

// RangeUpwards is the range from one number to another, or to the end.
func RangeUpwards(from, to uint64) ScanRange {
	last := []byte("+")
	if to != event.NoVersion {
		last = strconv.AppendUint(nil, to, 10)
	}
	return ScanRange{from, to, false, [2][]byte{strconv.AppendUint(nil, from, 10), last}}
}

// MayTurn makes every other range one that is read backwards. It needs no draw.
func (r *ScanRange) MayTurn(g *Gen) {
	r.Reverse = len(g.World.Model.Appends)%2 == 1
	if r.Reverse {
		slices.Reverse(r.Words[:])
	}
}

// Stream draws a stream id. With Skew some streams are used far more often than others,
// about as in Zipf's law.
func (g *Gen) Stream() string {
	if g.onlyStream != "" {
		return g.onlyStream
	}
	n := g.Intn(g.Knobs.Streams)
	for range g.Knobs.Skew {
		n = g.Intn(n + 1)
	}
	return StreamID(n)
}

// StreamID is the id of stream n. Some have bytes that are easy to get wrong.
func StreamID(n int) string {
	switch n % 10 {
	case 1:
		return "{s0}/" + strconv.Itoa(n)
	case 3:
		return "line\r\nbreak " + strconv.Itoa(n)
	case 5:
		return strings.Repeat("long", 63) + strconv.Itoa(n)
	case 6:
		return "{}{x}" + strconv.Itoa(n)
	case 7:
		return "стрим/" + strconv.Itoa(n)
	case 8:
		return "a{b}c}" + strconv.Itoa(n)
	}
	return "s" + strconv.Itoa(n)
}

// Hello makes a HELLO for a version of the protocol.
func (g *Gen) Hello(proto int) *Request {
	return &Request{Workload: g.WorkloadOf("HELLO"), Args: Argv(g.MixCase("HELLO"), strconv.Itoa(proto))}
}

// StreamLength is how many events a stream has.
func (g *Gen) StreamLength(name event.StreamKey) int {
	if s := g.World.Model.Streams[name]; s != nil {
		return len(s.Records)
	}
	return 0
}

// Esver makes an ESVER.
func (g *Gen) Esver(name event.StreamKey, keyed bool) *Request {
	args := Argv(g.MixCase("ESVER"), name.ID)
	if g.GivesKey(name, keyed) {
		args = append(args, []byte("PARTITION_KEY"), []byte(g.KeyText(name.Key, name.ID)))
	}
	return g.NewRead("ESVER", event.Selection{Kind: event.LastVersion,
		Partition: route.PartitionOf(name.Key, g.Knobs.Partitions), Stream: name}, args...)
}

// Epscan makes an EPSCAN.
func (g *Gen) Epscan(p event.PartitionID, selector string, r ScanRange, limit int, count [][]byte) *Request {
	args := append(Argv(g.MixCase("EPSCAN"), selector), r.Words[:]...)
	selection := event.Selection{
		Kind: event.ScanPartition, Partition: p, From: r.From, To: r.To, Reverse: r.Reverse, Limit: limit,
	}
	return g.NewRead("EPSCAN", selection, append(args, count...)...)
}

// SubscriptionsKept is how many subscriptions a client keeps on its connection.
func SubscriptionsKept(k *plan.Knobs) int { return max(1, k.ClientSubscriptions) }

// Subscribe makes a request for a subscription of its words.
func (g *Gen) Subscribe(args [][]byte) *Request {
	name := "EPSUB"
	if IsOption(args[0], "ESUB") {
		name = "ESUB"
	}
	sub := SubscriptionOf(args, g.Knobs.Partitions)
	if sub == nil {
		panic("sim: a subscription is malformed: " + (&Request{Args: args}).String())
	}
	if sub.From != "" {
		sub.beginAt(g.World.Positions.Best(sub.From), g.World.Model)
	}
	return &Request{Workload: g.WorkloadOf(name), Args: args, Sub: sub}
}

// Eack acknowledges a subscription up to a cursor.
func (g *Gen) Eack(sub *Subscription, cursor uint64) *Request {
	req := &Request{
		Workload: g.WorkloadOf("EACK"), Cursor: cursor,
		Args: Argv(g.MixCase("EACK"), g.UUIDOf(sub.ID), strconv.FormatUint(cursor, 10)),
	}
	if sub.Conn == g.Client.Conn {
		req.AcksSub = sub
	}
	return req
}

// UUIDOf writes an id in any of the forms that the node accepts.
func (g *Gen) UUIDOf(id string) string { return g.UUIDText(IDIn(id)) }

// NotARequest makes bytes that are no request, or exceed the node's limits: the
// connection ends with an error.
func (g *Gen) NotARequest() *Request {
	raw := Choose(g.Rand, notRequests...)
	switch g.Intn(6) {
	case 0:
		if n := g.Knobs.BulkMax; n > 0 {
			raw = "*2\r\n$4\r\nECHO\r\n$" + strconv.Itoa(n+1) + "\r\n"
			if g.Chance(1, 2) {
				raw += string(make([]byte, n+1)) + "\r\n"
			}
		}
	case 1:
		if n := g.Knobs.ArgsMax; n > 0 {
			raw = "*" + strconv.Itoa(n+1) + "\r\n$4\r\nECHO\r\n"
		}
	}
	return &Request{Raw: []byte(raw), Bad: true}
}

// notRequests are bytes that are no request.
var notRequests = []string{
	"*1\r\n$-5\r\nPING\r\n", "*99999999999999999999\r\n", "*2\r\n$4\r\nECHO\r\n$10737418240\r\n",
	"*2000000000\r\n$3\r\nfoo\r\n",
	"*1\r\n*1\r\n$4\r\nPING\r\n", "*1\r\n$4\r\nPINGxx", "*1\r\n$x\r\n", "*-7\r\n", ">1\r\n+PING\r\n", "%1\r\n+a\r\n+b\r\n",
}

// lateAppend makes an append that the session must never read: it comes after QUIT,
// after bytes that are no request, or is cut short by the end of the client's side. No
// client registered it, so it counts as a phantom if it ever lands.
func (g *Gen) lateAppend() []byte {
	return encodeRequest(Argv("EAPPEND", g.Stream(), "unheard"))
}

// isPlain says whether a request can be sent as an inline command.
func isPlain(args [][]byte) bool {
	if len(args) > 100 {
		return false // beyond the limit for a line
	}
	for _, a := range args {
		if len(a) == 0 || len(a) > 200 {
			return false
		}
		for _, c := range a {
			if c <= ' ' || c > '~' || c == '"' || c == '\'' || c == '\\' {
				return false
			}
		}
	}
	return true
}

// inlineRequest encodes a request as people type it.
func inlineRequest(args [][]byte) []byte {
	var b []byte
	for i, a := range args {
		if i > 0 {
			b = append(b, ' ')
		}
		b = append(b, a...)
	}
	return append(b, "\r\n"...)
}
