package workload

import (
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

// newDialogue starts a dialogue of some kind.
func newDialogue(g *world.Gen) world.Dialogue {
	if len(g.Client.Conn.Machine.Checkers.Ranges.Lost) > 0 && g.Chance(1, 2) {
		return newProjection(g)
	}
	if g.Knobs.Tags > 0 && g.Chance(1, 3) {
		return newDecision(g)
	}
	switch g.Intn(6) {
	case 0:
		return newRace(g)
	case 2, 3:
		return newProjection(g)
	case 1:
		if p := newTransactionRead(g); p != nil {
			return p
		}
		return newRace(g)
	}
	return newPagedRead(g)
}

// disconnectSoon makes the client lose its connection while the next request or its
// reply is on the way. It connects again and goes on.
func disconnectSoon(g *world.Gen) { disconnectWithin(g, 2*g.Knobs.TransitMax) }

// disconnectWithin makes the client lose its connection after max at the latest.
func disconnectWithin(g *world.Gen, most actor.Instant) {
	if g.World.Healed {
		return
	}
	c, cn := g.Client, g.Client.Conn
	g.World.Sched.After(actor.Instant(g.Uint64n(uint64(most)+1)), func() {
		if c.Conn == cn && !g.World.Over() {
			if c.N < g.Knobs.Clients {
				g.World.Disconnects = append(g.World.Disconnects, plan.Fault{
					Kind: plan.ConnectionLoss, At: g.World.Sched.Now(), Arg: int64(c.N),
				})
			}
			c.Disconnect()
		}
	})
}

// race tests optimistic concurrency: the client reads a stream's version and appends
// with that expectation, while others may append first. A loser must be told the
// version that beat it, and must see that version or a later one when it reads again.
type race struct {
	name         event.StreamKey
	keyed        bool
	version      event.Version // of the stream, as far as the client knows
	known        bool          // version was read, or follows from the client's own append
	versionMin   event.Version // version that the stream has surely reached
	id           uuid.UUID     // of the event; kept after refusals
	requestsLeft int           // requests to make
	disconnects  bool          // it loses its connection after some appends, and tries again
}

func newRace(g *world.Gen) *race {
	r := &race{requestsLeft: g.Range(2, 10), disconnects: g.Chance(1, 5)}
	r.name, r.keyed = streamToRead(g)
	// In a stream of snapshots, the leader may append the event Reset, which only the drill of snapshots expects.
	if g.Chance(1, 2) || strings.HasPrefix(r.name.ID, "snapshot-") { // on the stream that others use most
		r.name.ID = world.StreamID(0)
		r.name.Key, r.keyed = model.HomeOf(r.name.ID), false
	}
	return r
}

func (r *race) Next(g *world.Gen) *world.Request {
	r.requestsLeft--
	if r.requestsLeft < 0 {
		return nil
	}
	if !r.known {
		return g.Esver(r.name, r.keyed)
	}
	ev := event.NewEvent{
		Stream: r.name.ID, Expected: world.ExpectNext(r.version), GivenID: true, ID: r.id,
		Payload: g.Blob(g.Knobs.PayloadMax),
	}
	if r.id == uuid.Nil || g.Chance(1, 2) {
		ev.ID = g.FreshID(r.name.Key)
		r.id = ev.ID
	}
	if r.disconnects && g.Chance(1, 3) {
		disconnectSoon(g)
	}
	ap := g.World.Model.Register(&model.Append{Key: r.name.Key, Events: []event.NewEvent{ev}})
	ap.Events[0].Name = plan.EventName(ap.N, 0)
	return g.Attempt(ap)
}

func (r *race) Answered(w *world.World, req *world.Request) *model.Violation {
	switch {
	case w.Model.SkipsAfterLossIn(route.PartitionOf(r.name.Key, w.Knobs.Partitions)):
		r.requestsLeft = 0 // what the client knows may be lost
		return nil
	case req.Append == nil && req.Succeeded():
		r.known, r.version = true, 0
		if last, some := world.IsInt(&req.Reply); some {
			r.version = event.Version(last) + 1
		}
		if r.version < r.versionMin {
			return model.Violated("D3 reads", "%s is answered %s, but the client was told of version %d before",
				req, &req.Reply, r.versionMin-1)
		}
		r.versionMin = r.version
		return nil
	case req.Succeeded() && len(req.Append.Attempts) > 1 && req.Append.Landed[0].IsDeleted():
		// It may be taken for a retry of another append with the id.
	case req.Succeeded():
		return r.won(w, req)
	case req.Code() == "WRONGVER":
		return r.lost(w, req)
	}
	r.requestsLeft = 0 // the reply says nothing about the stream
	return nil
}

// won checks an append that landed: it must have the expected version.
func (r *race) won(w *world.World, req *world.Request) *model.Violation {
	w.Counters.Add("races won", 1)
	got, _ := req.Reply.Get("stream_version")
	if v := world.WantValue(req, "stream_version", &got, world.NumberValue(uint64(r.version))); v != nil {
		return v
	}
	r.version++
	r.versionMin = r.version
	r.id = uuid.Nil
	return nil
}

// lost checks a refusal: it must name a version that somebody appended since the client
// looked.
func (r *race) lost(w *world.World, req *world.Request) *model.Violation {
	w.Counters.Add("races lost", 1)
	_, rest, _ := strings.Cut(req.Reply.Text(), "current stream version is ")
	word, _, _ := strings.Cut(rest, " ")
	current, err := strconv.ParseUint(word, 10, 63)
	if err != nil || event.Version(current) < r.version {
		return model.Violated("D4 expected version", "%s is answered %s, but the client had seen %d events before it asked",
			req, &req.Reply, r.version)
	}
	r.versionMin = event.Version(current) + 1
	r.known = false
	return nil
}

// transactionRead reads the events of one transaction by their ids, one after another,
// possibly while it lands. Once one event was found, all others must be found, too
// (rule D2).
type transactionRead struct {
	append *model.Append
	ids    []uuid.UUID // still to ask for
	found  bool
}

// newTransactionRead picks a recent transaction, or returns nil when none has ids that
// the client chose.
func newTransactionRead(g *world.Gen) *transactionRead {
	m := g.World.Model
	p := &transactionRead{}
	for i := len(m.Appends) - 1; i >= max(0, len(m.Appends)-50) && (p.append == nil || g.Chance(1, 2)); i-- {
		if ap := m.Appends[i]; len(ap.Events) > 1 && ap.HasAllIDs() {
			p.append = ap
		}
	}
	if p.append == nil {
		return nil
	}
	for i := range p.append.Events {
		p.ids = append(p.ids, p.append.Events[i].ID)
	}
	for i := len(p.ids) - 1; i > 0; i-- {
		j := g.Intn(i + 1)
		p.ids[i], p.ids[j] = p.ids[j], p.ids[i]
	}
	return p
}

func (p *transactionRead) Next(g *world.Gen) *world.Request {
	if len(p.ids) == 0 {
		return nil
	}
	id := p.ids[0]
	p.ids = p.ids[1:]
	return DrawGet(g, id)
}

func (p *transactionRead) Answered(w *world.World, req *world.Request) *model.Violation {
	if !req.Succeeded() || w.Model.SkipsAfterLossIn(p.append.Partition) ||
		slices.ContainsFunc(p.append.Landed, (*model.Record).IsDeleted) {
		return nil
	}
	w.Counters.Add("pieces of transactions", 1)
	w.Checked("D2 whole")
	if !req.Reply.IsNull() {
		// Another transaction may have taken the id, with content of its own.
		if n, _, ok := plan.ParseEventName(world.FieldText(&req.Reply, "event_name")); ok {
			p.found = p.found || w.Model.Appends[n].WhichLanded() == p.append
		}
		return nil
	}
	if p.found {
		return model.Violated("D2 whole", "%s finds nothing, but another event of %s was found before", req, p.append)
	}
	return nil
}

// decision tests conditional appends as programs use them: the client reads with a filter up to the end of a partition,
// and appends a matching event unless another one has come since. A loser reads on, and must get past the event that
// has beaten it. Some clients read only the last matching event.
type decision struct {
	name         event.StreamKey
	partition    event.PartitionID
	filter       *model.Filter
	lastOnly     bool       // it reads backward
	tags         event.Tags // of its events
	from         uint64     // the sequence up to which it has read
	atEnd        bool       // there were no more events then
	reached      uint64     // a length that the partition has surely reached
	requestsLeft int
}

func newDecision(g *world.Gen) *decision {
	d := &decision{requestsLeft: g.Range(2, 12), filter: drawQuery(g), lastOnly: g.Chance(1, 3)}
	d.name.ID = world.StreamID(g.Intn(2)) // others use these most
	d.name.Key = model.HomeOf(d.name.ID)
	d.partition = route.PartitionOf(d.name.Key, g.Knobs.Partitions)
	d.tags = world.TagsOf(d.filter.LastItem().Tags...)
	return d
}

func (d *decision) Next(g *world.Gen) *world.Request {
	d.requestsLeft--
	if d.requestsLeft < 0 {
		return nil
	}
	if d.atEnd {
		return g.AppendUnless(d.name, d.tags, &model.Condition{Filter: d.filter, From: d.from})
	}
	if d.lastOnly {
		selector := strconv.Itoa(int(d.partition))
		return withScanFilter(g.Epscan(d.partition, selector, allBackward, 1, world.Argv("COUNT", "1")), d.filter)
	}
	req := g.NewRead("EPREAD", event.Selection{
		Kind: event.ScanPartition, Partition: d.partition, From: d.from, To: event.NoVersion, Limit: 1000,
	}, world.Argv("EPREAD", strconv.Itoa(int(d.partition)), "FROM", strconv.FormatUint(d.from, 10), "COUNT", "1000")...)
	req.Args = append(req.Args, world.FilterWords(d.filter)...)
	req.Pulled = &world.Pulled{Partitions: []event.PartitionID{d.partition}, Filter: d.filter, Numbered: true}
	return req
}

func (d *decision) Answered(w *world.World, req *world.Request) *model.Violation {
	switch sequence, matched := world.MatchedSequence(req); {
	case w.Model.SkipsAfterLossIn(d.partition): // what the client knows may be lost
		d.requestsLeft = 0
	case req.Append == nil && req.Succeeded():
		d.from = world.Field64(&req.Reply, "next_sequence")
		d.atEnd = d.lastOnly || !world.FieldBool(&req.Reply, "has_more")
		if d.atEnd && d.from < d.reached {
			return model.Violated("D3 reads", "%s ends at sequence %d, but the client was told of sequence %d before",
				req, d.from, d.reached-1)
		}
	case req.Succeeded():
		w.Counters.Add("decisions stored", 1)
		d.atEnd, d.reached = false, world.Field64(&req.Reply, "last_partition_sequence")+1
	case matched:
		w.Counters.Add("decisions repeated", 1)
		d.atEnd, d.reached = false, sequence+1
	case req.Code() == "WRONGPOS":
		return model.Violated("D14 matched", "%s is answered %s, but a read has returned its FROM", req, &req.Reply)
	default:
		d.requestsLeft = 0
	}
	return nil
}
