package sim

import (
	"strconv"

	"sierradb/core/event"
)

// projection reads everything from the beginning on, page by page, as a read model does that is built anew. It leaves
// out what is damaged. Each page is checked on its own, with what is known of the position that it begins at.
type projection struct {
	at        string // position of the last page; "": the beginning
	limit     int
	pages     int
	triesLeft int
	done      bool
}

func (g *Gen) newProjection() *projection { return &projection{limit: g.Range(1, 40), triesLeft: 5} }

func (p *projection) next(g *Gen) *Request {
	if p.done || p.triesLeft < 0 || p.pages > 50 {
		return nil
	}
	req := g.read("EPREAD", event.Selection{Kind: event.PullEvents, Limit: p.limit})
	req.Pulled = &pulled{text: p.at, from: g.w.positions.known[p.at]}
	from := p.at
	if from == "" {
		from = "0"
	}
	req.Args = argv("EPREAD", "*", "FROM", from, "COUNT", strconv.Itoa(p.limit))
	return req
}

func (p *projection) answered(w *World, req *Request) *Violation {
	switch behind := req.Pulled.goOn; {
	case w.model.lostAny() || w.violation != nil:
		p.done = true // damage has taken events: what positions mean has changed
	case req.succeeded():
		more, _ := req.Reply.Get("has_more")
		yes, _ := more.Bool()
		p.at, p.done = fieldText(&req.Reply, "position"), !yes
		p.done = p.done || w.positions.known[p.at] == nil // the page was excused, so nobody knows what its position means
		p.pages++
	case behind != "":
		p.at = behind
		p.pages++
	default:
		p.triesLeft--
	}
	return nil
}
