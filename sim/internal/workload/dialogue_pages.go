package workload

import (
	"cmp"
	"slices"
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

// pagedRead reads a stream or a partition to its end, page by page, as clients do that
// follow has_more, and continues after a lost connection. Some read backwards from the last
// event. The pages must join without gap or repetition (rule S16) and hold whole transactions.
type pagedRead struct {
	selection   event.Selection
	keyed       bool
	selector    string
	at          uint64            // the next number to read
	end         uint64            // the number after the highest that was read
	seen        map[string]uint64 // by event id: its number
	ownVersion  event.Version     // version that the client's own appends reached at least
	appends     []int             // the appends that the events come from, in order
	triesLeft   int               // for requests that fail
	disconnects bool              // it loses its connection now and then
	gaps        bool              // some events are deleted, so that numbers may jump
	done        bool
}

func newPagedRead(g *world.Gen) *pagedRead {
	p := &pagedRead{seen: make(map[string]uint64), triesLeft: 5, disconnects: g.Chance(1, 3)}
	p.selection = event.Selection{Kind: event.ScanStream, To: event.NoVersion, Limit: g.Range(1, 12)}
	if g.Chance(1, 2) {
		p.selection.Kind = event.ScanPartition
		p.selection.Partition, p.selector = drawPartition(g)
		return p.turned(g)
	}
	p.selection.Stream, p.keyed = streamToRead(g)
	p.selection.Partition = route.PartitionOf(p.selection.Stream.Key, g.Knobs.Partitions)
	p.ownVersion = g.Client.KnownVersions[p.selection.Stream]
	return p.turned(g)
}

// turned makes every other walk one backwards.
func (p *pagedRead) turned(g *world.Gen) *pagedRead {
	p.selection.Reverse = len(g.World.Model.Appends)%2 == 1
	if p.selection.Reverse {
		p.at = event.NoVersion
	}
	return p
}

func (p *pagedRead) Next(g *world.Gen) *world.Request {
	if p.done || p.triesLeft < 0 || len(p.seen) > 400 {
		return nil
	}
	if p.disconnects && len(p.seen) > 0 && g.Chance(1, 6) {
		disconnectSoon(g)
	}
	r := world.RangeUpwards(p.at, event.NoVersion)
	if p.selection.Reverse {
		r.From = 0
		r.To = p.at
		r.Reverse = true
		r.Words[1] = []byte("-")
		if len(p.seen) == 0 {
			r.Words[0] = []byte("+")
		}
	}
	count := world.Argv("COUNT", strconv.Itoa(p.selection.Limit))
	if p.selection.Kind == event.ScanPartition {
		return g.Epscan(p.selection.Partition, p.selector, r, p.selection.Limit, count)
	}
	return DrawScan(g, p.selection.Stream, p.keyed, r, p.selection.Limit, count)
}

func (p *pagedRead) Answered(w *world.World, req *world.Request) *model.Violation {
	if w.Model.SkipsAfterLossIn(p.selection.Partition) {
		p.done = true // events may be lost and their numbers used again
		return nil
	}
	if !req.Succeeded() {
		p.triesLeft--
		return nil
	}
	if w.Violation != nil {
		return nil // the page itself was wrong
	}
	events, _ := req.Reply.Get("events")
	more, _ := req.Reply.Get("has_more")
	w.Counters.Add("pages walked", 1)
	w.Checked("S16 pages")
	p.gaps = slices.ContainsFunc(w.Model.RecordsOf(&p.selection), (*model.Record).IsDeleted)
	for i := range events.Elems {
		if v := p.checkEvent(req, &events.Elems[i]); v != nil {
			return v
		}
	}
	if yes, _ := more.Bool(); yes {
		if len(events.Elems) == 0 {
			return model.Violated("S16 pages", "%s is answered with no event and has_more: the client would ask for ever", req)
		}
		return nil
	}
	p.done = true
	w.Counters.Add("walks to the end", 1)
	if p.gaps {
		return nil
	}
	return p.checkAll(w, req)
}

// checkEvent checks the next event.
func (p *pagedRead) checkEvent(req *world.Request, ev *resp3.Value) *model.Violation {
	field := "stream_version"
	if p.selection.Kind == event.ScanPartition {
		field = "partition_sequence"
	}
	got, _ := ev.Get(field)
	n, ok := world.IsInt(&got)
	if ok && (p.selection.Reverse && len(p.seen) == 0 || p.gaps && p.selection.Reverse == (n < p.at)) {
		p.at = n // wherever the last event is, or the next one: the page itself was compared with the log
	}
	if !ok || n != p.at {
		return model.Violated("S16 pages", "%s goes on with %s %s, expected %d", req, field, &got, p.at)
	}
	id, _ := ev.Get("event_id")
	if n, twice := p.seen[id.Text()]; twice {
		return model.Violated("S16 pages", "%s shows event %s at %d, but an earlier page at %d", req, id.Text(), p.at, n)
	}
	p.seen[id.Text()] = p.at
	p.end = max(p.end, p.at+1)
	if p.selection.Reverse {
		p.at-- // below 0 there is nothing more to ask for
	} else {
		p.at++
	}
	name, _ := ev.Get("event_name")
	if number, _, known := plan.ParseEventName(name.Text()); known { // or it is of a scenario
		p.appends = append(p.appends, number)
	}
	return nil
}

// checkAll checks the pages together: they show all that the client itself had appended
// before, and every transaction of the partition with all its events side by side.
func (p *pagedRead) checkAll(w *world.World, req *world.Request) *model.Violation {
	if p.end < uint64(p.ownVersion) {
		return model.Violated("D1 reads", "%s ends the pages, which go up to %d, but the client's own append got version "+
			"%d before it began", req, p.end, p.ownVersion-1)
	}
	if p.selection.Reverse && p.end != uint64(len(p.seen)) {
		return model.Violated("S16 pages", "%s ends the pages backwards after %d events, the first had number %d",
			req, len(p.seen), p.end-1)
	}
	if p.selection.Kind != event.ScanPartition {
		return nil
	}
	for i := 0; i < len(p.appends); {
		n := p.appends[i]
		want := len(w.Model.Appends[n].WhichLanded().Events)
		for range want {
			if i == len(p.appends) || p.appends[i] != n {
				return model.Violated("D2 whole", "%s ends the pages, and of append #%d the partition shows fewer than its "+
					"%d events up to sequence %d", req, n, want, i)
			}
			i++
		}
	}
	return nil
}

// projection reads everything from the beginning on, page by page, as a read model does that is built anew. It leaves
// out what is corrupt. Each page is checked on its own, with what is known of the position that it begins at.
//
// Its connection keeps cursors from page to page, so much should happen between two pages: the client appends,
// deletes or sends any other command, and asks for some more pages after the last event.
type projection struct {
	at          string // position of the last page; "": the beginning
	limit       int
	filter      *model.Filter
	pages       int
	triesLeft   int
	pollsLeft   int  // pages that it asks for after one has said that there are no more events
	interrupted bool // its last request was no page
	mistypes    bool // its next request is an EGROUP that is refused after its filter was parsed
	done        bool
}

func newProjection(g *world.Gen) *projection {
	p := &projection{limit: g.Range(1, world.Choose(g.Rand, 4, 40)), triesLeft: 5}
	p.pollsLeft = world.Choose(g.Rand, 0, 4, 12)
	if len(g.Client.Conn.Machine.Checkers.Ranges.Lost) == 0 {
		p.filter = drawFilter(g)
	}
	return p
}

func (p *projection) Next(g *world.Gen) *world.Request {
	if p.done || p.triesLeft < 0 || p.pages > 50 {
		return nil
	}
	p.interrupted = p.mistypes || !p.interrupted && p.pages > 0 && g.Chance(1, 3)
	if p.interrupted {
		return p.betweenPages(g)
	}
	req := g.NewRead("EPREAD", event.Selection{Kind: event.PullEvents, Limit: p.limit})
	req.Pulled = &world.Pulled{Text: p.at, From: g.World.Positions.Known[p.at], Filter: p.filter}
	req.Args = world.Argv("EPREAD", "*", "FROM", cmp.Or(p.at, "0"), "COUNT", strconv.Itoa(p.limit))
	req.Args = append(req.Args, world.FilterWords(p.filter)...)
	if g.Chance(1, 3) {
		wait := g.Range(1, 100)
		req.Blocks, req.BlockFor = true, actor.Instant(wait)*actor.Millisecond
		req.Args = append(req.Args, world.Argv("BLOCK", strconv.Itoa(wait))...)
	}
	return req
}

// refusedGroupWork is for an EGROUP command that must not succeed.
var refusedGroupWork = &world.Workload{Name: "EGROUP", Fails: func(*world.Request) bool { return true }}

// betweenPages draws any request. It prefers those that use the cursors, or change what the next page has to show.
func (p *projection) betweenPages(g *world.Gen) *world.Request {
	switch w := g.World; {
	case p.mistypes:
		p.mistypes = false
		return &world.Request{Workload: refusedGroupWork, Args: world.Argv("EGROUP", "CREATE", "g", "EVENTS", "x", "TRIES")}
	case w.StoredGroup != "" && w.Plan.Strict() && !w.Healed && g.Chance(2, 3):
		// The group exists with other settings, which shows only after a page has found its beginning.
		p.mistypes = true
		words := world.Argv("EGROUP", "CREATE", w.StoredGroup, "TRIES", "99", "FROM", p.at)
		return &world.Request{Workload: refusedGroupWork, Args: append(words, world.FilterWords(p.filter)...)}
	case g.Chance(1, 2):
		return drawRequest(g)
	}
	work := g.WorkloadOf(world.Choose(g.Rand, "EAPPEND", "EMAPPEND", "ETRIM", "EERASE"))
	if g.Knobs.Weights[slices.Index(g.World.Traffic.Workloads, work)] == 0 {
		work = g.WorkloadOf("EAPPEND")
	}
	return work.Gen(g)
}

func (p *projection) Answered(w *world.World, req *world.Request) *model.Violation {
	switch {
	case w.Model.SkipsAfterLoss() || w.Violation != nil:
		p.done = true // corruption has taken events: what positions mean has changed
	case p.interrupted:
	case req.Succeeded():
		if !world.FieldBool(&req.Reply, "has_more") {
			p.pollsLeft--
		}
		p.at = world.FieldText(&req.Reply, "position")
		// Nobody knows what the position of a page means that was excused.
		p.done = p.pollsLeft < 0 || w.Positions.Known[p.at] == nil
		p.pages++
	case req.Pulled.GoOn != "":
		p.at = req.Pulled.GoOn
		p.pages++
	default:
		p.triesLeft--
	}
	return nil
}
