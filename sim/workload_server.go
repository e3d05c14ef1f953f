package sim

import (
	"strconv"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/sim/plan"
)

var infoWork = &Workload{
	Name: "INFO", Weight: 1, Optional: true,
	Gen: func(g *Gen) *Request {
		return &Request{
			Workload: g.workloadOf("INFO"), Args: choose(g.Rand, argv("INFO"), argv("INFO", "store"),
				argv("info", "everything"), argv("INFO", "no-such-section")),
		}
	},
	Bad: func(*Gen) [][]byte { return argvNull("INFO", "server") },
	Check: func(w *World, req *Request) *Violation {
		s := req.Reply.Text()
		if req.Reply.Kind != '$' || len(req.Args) == 1 && !strings.Contains(s, "role:master\r\n") {
			return violated("replies", "%s is answered %s", req, shorten(req.Reply.String()))
		}
		if strings.Contains(s, "# Store\r\n") {
			return w.checkSurvey(req, s)
		}
		return nil
	},
}

var eclusterWork = &Workload{
	Name: "ECLUSTER", Weight: 1, Optional: true,
	Gen: func(g *Gen) *Request {
		if g.knobs.Deletes() && g.Chance(1, 4) {
			return g.understood("ECLUSTER", g.mixCase("UPGRADE"))
		}
		return &Request{
			Workload: g.workloadOf("ECLUSTER"),
			Args:     choose(g.Rand, argv("ECLUSTER"), argv("ECLUSTER", "STATE"), argv("ecluster", "state")),
		}
	},
	Bad: func(g *Gen) [][]byte {
		return choose(g.Rand, argv("ECLUSTER", "NODES"), argv("ECLUSTER", "STATE", "more"), argvNull("ECLUSTER", ""),
			argv("ECLUSTER", "UPGRADE", "3"), argv("ECLUSTER", "REWIND", "1000"))
	},
	Read: func(req *Request, _ *plan.Knobs) error {
		if len(req.Args) > 1 && isOption(req.Args[1], "UPGRADE") {
			req.Deletion = &Deletion{writes: true}
		} else if len(req.Args) > 1 && (isOption(req.Args[1], "ACCEPT-CLOCK") || isOption(req.Args[1], "REWIND")) {
			req.Deletion = &Deletion{writes: true, setsTime: true}
		}
		return nil
	},
	Check: func(w *World, req *Request) *Violation {
		if req.Deletion != nil {
			return w.checkUpgrade(req)
		}
		if len(req.Args) == 1 {
			return w.checkClusterLines(req)
		}
		if v := w.checkCluster(req); v != nil {
			return v
		}
		return wantReply(req)
	},
}

var clusterWork = &Workload{
	Name: "CLUSTER", Weight: 1, Optional: true,
	Gen: func(g *Gen) *Request {
		return &Request{
			Workload: g.workloadOf("CLUSTER"),
			Args:     choose(g.Rand, argv("CLUSTER", "SLOTS"), argv("CLUSTER", "SHARDS"), argv("cluster", "nodes")),
		}
	},
	Bad:   func(*Gen) [][]byte { return argv("CLUSTER") },
	Check: wantError,
	Fails: func(req *Request) bool {
		return string(req.Reply.Str) == "ERR This instance has cluster support disabled" // client libraries know these words
	},
}

var commandWork = &Workload{
	Name: "COMMAND", Weight: 1, Optional: true,
	Gen: func(g *Gen) *Request {
		return &Request{Workload: g.workloadOf("COMMAND"),
			Args: choose(g.Rand, argv("COMMAND", "COUNT"), argv("COMMAND", "LIST"), argv("COMMAND", "INFO", "eget", "nothing"),
				argv("COMMAND", "DOCS", "EAPPEND"), argv("COMMAND"))}
	},
	Bad: func(g *Gen) [][]byte {
		return choose(g.Rand, argv("COMMAND", "NOSUCH"), argv("COMMAND", "COUNT", "more"), argv("NOSUCHCOMMAND", "a"),
			argvNull("COMMAND", "INFO"), append(argv("COMMAND", "DOCS"), make([][]byte, 257)...))
	},
	Check: func(w *World, req *Request) *Violation {
		r, known := &req.Reply, len(w.commands.All())
		switch {
		case len(req.Args) == 1 || string(req.Args[1]) == "LIST":
			return wantCount(req, r, known)
		case string(req.Args[1]) == "COUNT":
			return wantValue(req, "the reply", r, number(uint64(known)))
		case string(req.Args[1]) == "INFO":
			return wantCount(req, r, 2)
		}
		if req.Proto == resp3.RESP2 {
			return wantCount(req, r, 2)
		}
		return wantMap(req, r, 1)
	},
}

func wantCount(req *Request, r *resp3.Value, n int) *Violation {
	if r.Kind != resp3.KindArray || len(r.Elems) != n {
		return violated("replies", "%s is answered with %d elements, expected %d", req, len(r.Elems), n)
	}
	return nil
}

var timeWork = &Workload{
	Name: "TIME", Weight: 1, Optional: true,
	Gen: func(g *Gen) *Request { return &Request{Workload: g.workloadOf("TIME"), Args: argv("TIME")} },
	Bad: func(*Gen) [][]byte { return argv("TIME", "zone") },
	Check: func(w *World, req *Request) *Violation {
		r := &req.Reply
		if r.Kind != resp3.KindArray || len(r.Elems) != 2 || len(r.Elems[0].Str) == 0 || len(r.Elems[1].Str) == 0 {
			return violated("replies", "%s is answered %s, expected seconds and microseconds", req, r)
		}
		seconds, err := strconv.ParseInt(string(r.Elems[0].Str), 10, 64)
		micros, err2 := strconv.ParseInt(string(r.Elems[1].Str), 10, 64)
		if err != nil || err2 != nil || micros < 0 || micros >= 1e6 || micros%1000 != 0 {
			return violated("replies", "%s is answered %s, expected seconds and microseconds", req, r)
		}
		if !req.Conn.machine.clock.mayHaveShown(seconds*1000+micros/1000, req.CallAt, req.ReturnAt) {
			return violated("replies", "%s is answered %s, which the wall clock did not show between call and return", req, r)
		}
		return nil
	},
}
