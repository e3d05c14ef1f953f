package sim

import (
	"strconv"

	"sierradb/sim/plan"
)

var eackWork = &Workload{
	Name: "EACK", Weight: 1,
	Gen: func(g *Gen) *Request {
		sub := g.someSubscription()
		if g.Chance(1, 8) {
			sub = g.subscriptionOfOthers()
		}
		if sub == nil {
			return &Request{Workload: g.workloadOf("EACK"), Args: argv("EACK", g.uuidText(g.freshID(g.explicitKey())), "0")}
		}
		return g.eack(sub, g.randomCursor(sub))
	},
	Bad: func(g *Gen) [][]byte {
		id := g.freshID(g.explicitKey()).String()
		return choose(g.Rand, argv("EACK"), argv("EACK", id), argv("EACK", "seven", "1"), argv("EACK", id, "-1"),
			argv("EACK", id, "x"),
			argv("EACK", id, "18446744073709551616"), argv("EACK", id, "1", "more"), argv("EACK", "", "1"))
	},
	Read: func(req *Request, _ *plan.Knobs) error {
		if err := needWords(req, 3); err != nil {
			return err
		}
		req.Cursor, _ = strconv.ParseUint(string(req.Args[2]), 10, 64)
		return nil
	},
	Check: wantOK,
	Fails: (*Request).notFoundIsRight,
}

// eack acknowledges a subscription up to a cursor.
func (g *Gen) eack(sub *subscription, cursor uint64) *Request {
	req := &Request{
		Workload: g.workloadOf("EACK"), Cursor: cursor,
		Args: argv(g.mixCase("EACK"), g.uuidOf(sub.id), strconv.FormatUint(cursor, 10)),
	}
	if sub.conn == g.c.conn {
		req.AcksSub = sub
	}
	return req
}

// uuidOf writes an id in any of the forms that the node accepts.
func (g *Gen) uuidOf(id string) string { return g.uuidText(idIn(id)) }

// someSubscription draws a subscription that the client has or has had; nil: make up an
// id.
func (g *Gen) someSubscription() *subscription {
	known := g.c.subs
	if live := g.c.conn.subs; len(live) > 0 && g.Chance(9, 10) {
		known = live
	}
	if len(known) == 0 || g.Chance(1, 10) {
		return nil
	}
	if sub := known[g.Intn(len(known))]; sub.known {
		return sub
	}
	return nil
}

// subscriptionOfOthers draws a subscription of another client, as programs do that take any connection of
// a pool to acknowledge; nil: there is none.
func (g *Gen) subscriptionOfOthers() *subscription {
	known := g.w.clients[g.Intn(len(g.w.clients))].subs
	if len(known) == 0 {
		return nil
	}
	if sub := known[g.Intn(len(known))]; sub.known && sub.conn != g.c.conn {
		return sub
	}
	return nil
}

// notFoundIsRight says whether NOTFOUND is the only or a possible answer to an EACK or
// EUNSUB: the connection has no such subscription, or the node ended it. The error says that each
// connection has its own.
func (req *Request) notFoundIsRight() bool {
	notFound := req.errorBegins("NOTFOUND this connection has no subscription " +
		idIn(string(req.Args[1])).String() + ": ")
	switch {
	case req.AcksSub == nil || req.acksState == subEnded:
		return req.code() == "" || notFound
	case req.acksState == subClosed:
		return notFound
	}
	return false
}

var eunsubWork = &Workload{
	Name: "EUNSUB", Weight: 2,
	Gen: func(g *Gen) *Request {
		sub := g.someSubscription()
		if sub == nil {
			return &Request{Workload: g.workloadOf("EUNSUB"), Args: argv("EUNSUB", g.uuidText(g.freshID(g.explicitKey())))}
		}
		req := &Request{Workload: g.workloadOf("EUNSUB"), Args: argv(g.mixCase("EUNSUB"), g.uuidOf(sub.id))}
		if sub.conn == g.c.conn {
			req.AcksSub = sub
		}
		return req
	},
	Bad: func(g *Gen) [][]byte {
		return choose(g.Rand, argv("EUNSUB"), argv("EUNSUB", "all"), argv("EUNSUB", ""),
			argv("EUNSUB", g.freshID(g.explicitKey()).String(), "more"))
	},
	Read:  func(req *Request, _ *plan.Knobs) error { return needWords(req, 2) },
	Check: wantOK,
	Fails: (*Request).notFoundIsRight,
}
