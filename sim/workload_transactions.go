package sim

import (
	"strings"
)

// multiWork sends what client libraries send for a pipeline: MULTI, some commands and
// EXEC or DISCARD. None of the commands may have an effect. No client registered their
// appends, so they count as phantoms if they ever land; effects on the connection show
// in later replies.
var multiWork = &Workload{
	Name: "MULTI", Weight: 2, Optional: true,
	Gen: func(g *Gen) *Request {
		cn := g.c.conn
		cn.send(&Request{Workload: g.workloadOf("MULTI"), Args: argv(g.mixCase("MULTI"))})
		for range g.Intn(5) {
			cn.send(&Request{Workload: afterMulti, Args: g.commandAfterMulti()})
		}
		switch g.Intn(8) {
		case 0:
			return g.workloadOf("RESET").Gen(g)
		case 1, 2:
			return &Request{Workload: discardMulti, Args: argv(g.mixCase("DISCARD"))}
		}
		return &Request{Workload: execMulti, Args: argv(g.mixCase("EXEC"))}
	},
	Bad:   func(*Gen) [][]byte { return argv("MULTI", "now") },
	Check: wantOK,
}

// afterMulti checks the commands after MULTI.
var afterMulti = &Workload{
	Name:  "after MULTI",
	Check: wantError,
	Fails: func(req *Request) bool {
		return req.errorBegins("ERR " + strings.ToUpper(string(req.Args[0])) + " was not run: it came after MULTI")
	},
}

// commandAfterMulti makes a command that must not run.
func (g *Gen) commandAfterMulti() [][]byte {
	s, key := g.stream(), g.explicitKey().String()
	return choose(g.Rand,
		argv("EAPPEND", s, "unwanted"), argv("eappend", s, "unwanted", "PARTITION_KEY", key), argv("EAPPEND", s),
		argv("EMAPPEND", key, s, "unwanted", s, "unwanted"), argv("ESVER", s), argv("ESCAN", s, "-", "+"), argv("EPSEQ", "0"),
		argv("HELLO", "3"), argv("HELLO", "2"), argv("CLIENT", "SETNAME", "unwanted"), argv("WATCH", s), argv("MULTI"))
}

// errorBegins says whether the reply is an error that begins with text.
func (req *Request) errorBegins(words string) bool {
	return req.Reply.IsError() && strings.HasPrefix(string(req.Reply.Str), words)
}

// wantError is the Check of commands that are always refused: it is called when one was
// not.
func wantError(_ *World, req *Request) *Violation {
	return violated("replies", "%s is answered %s, expected an error", req, shorten(req.Reply.String()))
}

var execWork = &Workload{
	Name: "EXEC", Weight: 1, Optional: true,
	Gen:   func(g *Gen) *Request { return &Request{Workload: g.workloadOf("EXEC"), Args: argv(g.mixCase("EXEC"))} },
	Bad:   func(*Gen) [][]byte { return argv("EXEC", "now") },
	Check: wantError,
	Fails: func(req *Request) bool { return req.errorBegins("ERR EXEC without MULTI") },
}

// execMulti checks the EXEC after MULTI.
var execMulti = &Workload{
	Name:  "EXEC after MULTI",
	Check: wantError,
	Fails: func(req *Request) bool { return req.errorBegins("EXECABORT ") },
}

var discardWork = &Workload{
	Name: "DISCARD", Weight: 1, Optional: true,
	Gen: func(g *Gen) *Request {
		return &Request{Workload: g.workloadOf("DISCARD"), Args: argv(g.mixCase("DISCARD"))}
	},
	Bad:   func(*Gen) [][]byte { return argv("DISCARD", "all") },
	Check: wantError,
	Fails: func(req *Request) bool { return req.errorBegins("ERR DISCARD without MULTI") },
}

// discardMulti checks the DISCARD after MULTI.
var discardMulti = &Workload{Name: "DISCARD after MULTI", Check: wantOK}

var watchWork = &Workload{
	Name: "WATCH", Weight: 1, Optional: true,
	Gen: func(g *Gen) *Request {
		return &Request{Workload: g.workloadOf("WATCH"), Args: argv(g.mixCase("WATCH"), g.stream())}
	},
	Bad:   func(g *Gen) [][]byte { return choose(g.Rand, argv("WATCH"), argvNull("WATCH", "a")) },
	Check: wantError,
	Fails: func(req *Request) bool { return req.errorBegins("ERR WATCH is not supported: ") },
}

var unwatchWork = &Workload{
	Name: "UNWATCH", Weight: 1, Optional: true,
	Gen: func(g *Gen) *Request {
		return &Request{Workload: g.workloadOf("UNWATCH"), Args: argv(g.mixCase("UNWATCH"))}
	},
	Bad:   func(g *Gen) [][]byte { return argv("UNWATCH", g.stream()) },
	Check: wantOK,
}
