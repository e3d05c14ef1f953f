package sim

import (
	"strconv"

	"sierradb/commands/resp3"
)

var helloWork = &Workload{
	Name: "HELLO", Weight: 2,
	Gen: func(g *Gen) *Request {
		if g.Chance(1, 6) {
			return &Request{Workload: g.workloadOf("HELLO"), Args: argv("HELLO")}
		}
		if g.c.conn.liveSubscriptions() > 0 && g.Chance(1, 2) {
			return g.hello(3) // with RESP2 most requests would be refused from here on
		}
		return g.hello(choose(g.Rand, 2, 3))
	},
	Bad: func(g *Gen) [][]byte {
		return choose(g.Rand, argv("HELLO", "4"), argv("HELLO", "x"), argv("HELLO", "3", "AUTH"),
			argv("HELLO", "3", "SETNAME", "a b"), argv("HELLO", "3", "more"), argv("HELLO", "3", "AUTH", "nobody", "x"))
	},
	Sent: func(cn *conn, req *Request) {
		if req.Bad {
			return
		}
		cn.greeted = true
		if len(req.Args) > 1 {
			n, _ := strconv.Atoi(string(req.Args[1]))
			cn.proto = resp3.Proto(n)
			req.Proto = cn.proto
		}
		proto := int64(req.Proto)
		req.WantReply = func(r *resp3.Value) bool {
			p, _ := r.Get("proto")
			return p.Int == proto
		}
	},
	Check: func(w *World, req *Request) *Violation {
		if v := wantMap(req, &req.Reply, 12); v != nil {
			return v
		}
		if v := wantField(req, &req.Reply, "server", bulk("sierradb")); v != nil {
			return v
		}
		if v := wantField(req, &req.Reply, "num_partitions", number(uint64(w.knobs.Partitions))); v != nil {
			return v
		}
		id, _ := req.Reply.Get("peer_id")
		m := req.Conn.machine
		if m.peerID == "" {
			m.peerID = id.Text()
		}
		w.checked("identity")
		if id.Text() != m.peerID {
			return violated("identity", "peer_id was %q and is %q after a restart", m.peerID, id.Text())
		}
		return wantReply(req)
	},
}

func (g *Gen) hello(proto int) *Request {
	return &Request{Workload: g.workloadOf("HELLO"), Args: argv(g.mixCase("HELLO"), strconv.Itoa(proto))}
}

var authWork = &Workload{
	Name: "AUTH", Weight: 1, Optional: true,
	Gen: func(g *Gen) *Request {
		return &Request{Workload: g.workloadOf("AUTH"), Args: argv("AUTH", "default", "secret")}
	},
	Bad: func(g *Gen) [][]byte {
		return choose(g.Rand, argv("AUTH"), argv("AUTH", "secret"), argv("AUTH", "nobody", "secret"),
			argv("AUTH", "default", "b", "c"), argvNull("AUTH"), argvNull("AUTH", "default"))
	},
	Check: wantOK,
}

var clientWork = &Workload{
	Name: "CLIENT", Weight: 1, Optional: true,
	Gen: func(g *Gen) *Request {
		return &Request{Workload: g.workloadOf("CLIENT"),
			Args: choose(g.Rand, argv("CLIENT", "ID"), argv("CLIENT", "GETNAME"), argv("CLIENT", "SETNAME", "tester"),
				argv("CLIENT", "SETINFO", "LIB-NAME", "redis-rs"), argv("CLIENT", "SETINFO", "LIB-VER", "1.0"),
				argv("CLIENT", "INFO"), argv("CLIENT", "LIST"),
				argv("CLIENT", "NO-EVICT", "ON"), argv("CLIENT", "REPLY", "ON"))}
	},
	Bad: func(g *Gen) [][]byte {
		return choose(g.Rand, argv("CLIENT"), argv("CLIENT", "NOSUCH"), argv("CLIENT", "SETNAME"),
			argv("CLIENT", "SETNAME", "a\nb"), argv("CLIENT", "SETINFO", "COLOR", "red"), argv("CLIENT", "REPLY", "OFF"))
	},
	Sent: func(cn *conn, req *Request) {
		if req.Bad {
			return
		}
		req.WantReply = func(r *resp3.Value) bool { return r.Kind == resp3.KindSimple && r.Text() == "OK" }
		switch string(req.Args[1]) {
		case "ID":
			id := int64(cn.id.N)
			req.WantReply = func(r *resp3.Value) bool { return r.Kind == resp3.KindInt && r.Int == id }
		case "INFO", "LIST":
			req.WantReply = func(r *resp3.Value) bool { return r.Kind == resp3.KindBulk && len(r.Str) > 0 }
		case "GETNAME":
			name := cn.name
			req.WantReply = func(r *resp3.Value) bool { return r.Text() == name && r.IsNull() == (name == "") }
		case "SETNAME":
			cn.name = string(req.Args[2])
		case "SETINFO":
			original := string(req.Args[3]) == "redis-rs"
			if cn.waits = cn.waits || original; original && !cn.greeted {
				cn.proto = resp3.RESP3
			}
		}
	},
	Check: func(_ *World, req *Request) *Violation { return wantReply(req) },
}

var quitWork = &Workload{
	Name: "QUIT", Weight: 1, Optional: true,
	Gen: func(g *Gen) *Request {
		if g.Chance(3, 4) {
			return nil // otherwise most of the run would be new connections
		}
		return &Request{Workload: g.workloadOf("QUIT"), Args: argv("QUIT")}
	},
	Bad: func(*Gen) [][]byte { return argv("QUIT", "now") },
	Sent: func(cn *conn, req *Request) {
		if !req.Bad {
			cn.closing = true
		}
	},
	Check: wantOK,
}

var resetWork = &Workload{
	Name: "RESET", Weight: 1, Optional: true,
	Gen: func(g *Gen) *Request { return &Request{Workload: g.workloadOf("RESET"), Args: argv("RESET")} },
	Bad: func(*Gen) [][]byte { return argv("RESET", "all") },
	Sent: func(cn *conn, req *Request) {
		if !req.Bad {
			cn.proto, cn.name, cn.greeted, cn.waits = resp3.RESP2, "", false, false
		}
	},
	Check: func(_ *World, req *Request) *Violation {
		return wantValue(req, "the reply", &req.Reply, simple("RESET"))
	},
}

var selectWork = &Workload{
	Name: "SELECT", Weight: 1, Optional: true,
	Gen: func(g *Gen) *Request { return &Request{Workload: g.workloadOf("SELECT"), Args: argv("SELECT", "0")} },
	Bad: func(g *Gen) [][]byte {
		return choose(g.Rand, argv("SELECT", "1"), argv("SELECT"), argv("SELECT", "x"))
	},
	Check: wantOK,
}

// wantOK is the Check of commands that answer OK.
func wantOK(_ *World, req *Request) *Violation {
	return wantValue(req, "the reply", &req.Reply, simple("OK"))
}

var readonlyWork = &Workload{
	Name: "READONLY", Weight: 1, Optional: true,
	Gen:   func(g *Gen) *Request { return &Request{Workload: g.workloadOf("READONLY"), Args: argv("READONLY")} },
	Bad:   func(*Gen) [][]byte { return argv("READONLY", "please") },
	Check: wantOK,
}

var readwriteWork = &Workload{
	Name: "READWRITE", Weight: 1, Optional: true,
	Gen:   func(g *Gen) *Request { return &Request{Workload: g.workloadOf("READWRITE"), Args: argv("READWRITE")} },
	Bad:   func(*Gen) [][]byte { return argv("READWRITE", "please") },
	Check: wantOK,
}

var pingWork = &Workload{
	Name: "PING", Weight: 2,
	Gen: func(g *Gen) *Request {
		if g.Chance(1, 2) {
			return &Request{Workload: g.workloadOf("PING"), Args: argv(g.mixCase("PING"))}
		}
		return &Request{Workload: g.workloadOf("PING"), Args: append(argv("PING"), g.blob(40))}
	},
	Bad: func(g *Gen) [][]byte { return choose(g.Rand, argv("PING", "a", "b"), argvNull("PING")) },
	Check: func(_ *World, req *Request) *Violation {
		want := simple("PONG")
		if len(req.Args) > 1 {
			want = bulk(string(req.Args[1]))
		}
		return wantValue(req, "the reply", &req.Reply, want)
	},
}

var echoWork = &Workload{
	Name: "ECHO", Weight: 1, Optional: true,
	Gen: func(g *Gen) *Request {
		return &Request{Workload: g.workloadOf("ECHO"), Args: append(argv("ECHO"), g.blob(2000))}
	},
	Bad: func(g *Gen) [][]byte {
		return choose(g.Rand, argv("ECHO"), argv("ECHO", "a", "b"), argvNull("ECHO"))
	},
	Check: func(_ *World, req *Request) *Violation {
		return wantValue(req, "the reply", &req.Reply, bulk(string(req.Args[1])))
	},
}
