package sim

import (
	"slices"

	"github.com/google/uuid"

	"sierradb/sim/plan"
)

// transactionRead reads the events of one transaction by their ids, one after another,
// possibly while it lands. Once one event was found, all others must be found, too
// (rule D2).
type transactionRead struct {
	append *Append
	ids    []uuid.UUID // still to ask for
	found  bool
}

// newTransactionRead picks a recent transaction, or returns nil when none has ids that
// the client chose.
func (g *Gen) newTransactionRead() *transactionRead {
	m := g.w.model
	p := &transactionRead{}
	for i := len(m.appends) - 1; i >= max(0, len(m.appends)-50) && (p.append == nil || g.Chance(1, 2)); i-- {
		if ap := m.appends[i]; len(ap.Events) > 1 && ap.HasAllIDs() {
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

func (p *transactionRead) next(g *Gen) *Request {
	if len(p.ids) == 0 {
		return nil
	}
	id := p.ids[0]
	p.ids = p.ids[1:]
	return g.eget(id)
}

func (p *transactionRead) answered(w *World, req *Request) *Violation {
	if !req.succeeded() || w.model.partitions[p.append.Partition].lostEvents ||
		slices.ContainsFunc(p.append.Landed, (*Record).isDeleted) {
		return nil
	}
	w.counters.Add("pieces of transactions", 1)
	w.checked("D2 whole")
	if !req.Reply.IsNull() {
		// Another transaction may have taken the id, with content of its own.
		if n, _, ok := plan.ParseEventName(fieldText(&req.Reply, "event_name")); ok {
			p.found = p.found || w.model.appends[n].whichLanded() == p.append
		}
		return nil
	}
	if p.found {
		return violated("D2 whole", "%s finds nothing, but another event of %s was found before", req, p.append)
	}
	return nil
}
