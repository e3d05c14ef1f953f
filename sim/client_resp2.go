package sim

import (
	"slices"
	"strings"

	"sierradb/commands/resp3"
)

// In RESP2 an event looks like a reply. So a connection that may get some is refused whatever has a reply
// that could be mistaken for one. Clients mostly say HELLO 3 before they subscribe; those that don't try
// what is refused, and end their subscriptions when they want to go on.

// besideEvents are the commands that are run whatever may be pushed.
var besideEvents = []string{"ESUB", "EPSUB", "EACK", "EUNSUB", "PING", "RESET", "QUIT"}

// refusing lists the subscriptions for which a request would be refused if it were sent now. The node may
// end one before the request arrives, or may never have opened it.
func (cn *conn) refusing() (list []*subscription) {
	if cn.proto != resp3.RESP2 || cn.pushFrames {
		return nil
	}
	for _, sub := range cn.subs {
		if !sub.givenUp && (sub.state == subAsked || sub.alive()) {
			list = append(list, sub)
		}
	}
	return list
}

// noteRefusing notes what a request that goes out may be refused for.
func (cn *conn) noteRefusing(req *Request) {
	if req.Args != nil && !slices.Contains(besideEvents, strings.ToUpper(string(req.Args[0]))) {
		req.refusing = cn.refusing()
	}
}

// noteGivenUp notes the subscriptions that a request ends.
func (cn *conn) noteGivenUp(req *Request) {
	switch {
	case req.Workload.Name == "RESET":
		for _, sub := range cn.subs {
			sub.givenUp = true
		}
	case req.Workload.Name == "EUNSUB" && req.AcksSub != nil:
		req.AcksSub.givenUp = true
	}
}

// noteMustRefuse is called when the reply to a request leaves. A subscription that is alive now was so when
// the request was run: what the client did to it later is answered later.
func (req *Request) noteMustRefuse() {
	for _, sub := range req.refusing {
		req.mustRefuse = req.mustRefuse || sub.alive()
	}
}

// checkBesideEvents says whether a request was refused because events may come, and whether that is right.
func (w *World) checkBesideEvents(req *Request) (refused bool, v *Violation) {
	if len(req.refusing) == 0 {
		return false, nil
	}
	w.checked("D5 RESP2")
	if req.errorBegins("ERR " + strings.ToUpper(string(req.Args[0])) +
		" was not run: this connection has a subscription") {
		w.counters.Add("requests refused beside events", 1)
		return true, nil
	}
	if req.mustRefuse && !req.calledBack(req.code()) {
		return false, violated("D5 RESP2", "%s is answered %s, but its client speaks RESP2 and could take an event "+
			"for the reply: expected an error", req, shorten(req.Reply.String()))
	}
	return false, nil
}

// speakRESP3 lets a client that will subscribe mostly choose the protocol that is made for it.
func (g *Gen) speakRESP3() {
	if cn := g.c.conn; cn.proto == resp3.RESP2 && !cn.pushFrames && len(cn.refusing()) == 0 && g.Chance(7, 8) {
		cn.send(g.hello(3))
	}
}

// requestBesideEvents makes a request on a connection that refuses most of them: one of those, or one that
// is run. None changes the connection's state if it is run after all.
func (g *Gen) requestBesideEvents() *Request {
	switch g.Intn(6) {
	case 0, 1:
		return resetWork.Gen(g)
	case 2:
		return choose(g.Rand, pingWork, eunsubWork).Gen(g)
	}
	return choose(g.Rand, eappendWork, emappendWork, escanWork, egetWork, esverWork, epseqWork, echoWork, timeWork,
		execWork, unwatchWork, clusterWork).Gen(g)
}
