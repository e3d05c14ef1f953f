package workload

import (
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

var helloWork = &world.Workload{
	Name: "HELLO", Weight: 2,
	Gen: func(g *world.Gen) *world.Request {
		if g.Chance(1, 6) {
			return &world.Request{Workload: g.WorkloadOf("HELLO"), Args: world.Argv("HELLO")}
		}
		if g.Client.Conn.LiveSubscriptions() > 0 && g.Chance(1, 2) {
			return g.Hello(3) // with RESP2 most requests would be refused from here on
		}
		return g.Hello(world.Choose(g.Rand, 2, 3))
	},
	Bad: func(g *world.Gen) [][]byte {
		return world.Choose(g.Rand, world.Argv("HELLO", "4"), world.Argv("HELLO", "x"), world.Argv("HELLO", "3", "AUTH"),
			world.Argv("HELLO", "3", "SETNAME", "a b"), world.Argv("HELLO", "3", "more"),
			world.Argv("HELLO", "3", "AUTH", "nobody", "x"))
	},
	Sent: func(cn *world.Conn, req *world.Request) {
		if req.Bad {
			return
		}
		cn.Greeted = true
		if len(req.Args) > 1 {
			n, _ := strconv.Atoi(string(req.Args[1]))
			cn.Proto = resp3.Proto(n)
			req.Proto = cn.Proto
		}
		proto := int64(req.Proto)
		req.WantReply = func(r *resp3.Value) bool {
			p, _ := r.Get("proto")
			return p.Int == proto
		}
	},
	Check: func(w *world.World, req *world.Request) *model.Violation {
		if v := world.WantMap(req, &req.Reply, 12); v != nil {
			return v
		}
		if v := world.WantField(req, &req.Reply, "server", world.BulkValue("sierradb")); v != nil {
			return v
		}
		if v := world.WantField(req, &req.Reply, "num_partitions", world.NumberValue(uint64(w.Knobs.Partitions))); v != nil {
			return v
		}
		id, _ := req.Reply.Get("peer_id")
		m := req.Conn.Machine
		if m.PeerID == "" {
			m.PeerID = id.Text()
		}
		w.Checked("identity")
		if id.Text() != m.PeerID {
			return model.Violated("identity", "peer_id was %q and is %q after a restart", m.PeerID, id.Text())
		}
		return wantReply(req)
	},
}

var authWork = &world.Workload{
	Name: "AUTH", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		return &world.Request{Workload: g.WorkloadOf("AUTH"), Args: world.Argv("AUTH", "default", "secret")}
	},
	Bad: func(g *world.Gen) [][]byte {
		return world.Choose(g.Rand, world.Argv("AUTH"), world.Argv("AUTH", "secret"), world.Argv("AUTH", "nobody", "secret"),
			world.Argv("AUTH", "default", "b", "c"), argvNull("AUTH"), argvNull("AUTH", "default"))
	},
	Check: wantOK,
}

var clientWork = &world.Workload{
	Name: "CLIENT", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		return &world.Request{Workload: g.WorkloadOf("CLIENT"),
			Args: world.Choose(g.Rand, world.Argv("CLIENT", "ID"), world.Argv("CLIENT", "GETNAME"),
				world.Argv("CLIENT", "SETNAME", "tester"),
				world.Argv("CLIENT", "SETINFO", "LIB-NAME", "redis-rs"), world.Argv("CLIENT", "SETINFO", "LIB-VER", "1.0"),
				world.Argv("CLIENT", "INFO"), world.Argv("CLIENT", "LIST"),
				world.Argv("CLIENT", "COMMIT-TIMES", "ON"), world.Argv("CLIENT", "COMMIT-TIMES", "OFF"),
				world.Argv("CLIENT", "NO-EVICT", "ON"), world.Argv("CLIENT", "REPLY", "ON"))}
	},
	Bad: func(g *world.Gen) [][]byte {
		return world.Choose(g.Rand, world.Argv("CLIENT"), world.Argv("CLIENT", "NOSUCH"), world.Argv("CLIENT", "SETNAME"),
			world.Argv("CLIENT", "SETNAME", "a\nb"), world.Argv("CLIENT", "SETINFO", "COLOR", "red"),
			world.Argv("CLIENT", "REPLY", "OFF"), world.Argv("CLIENT", "ROUTED", "1024"))
	},
	Sent: func(cn *world.Conn, req *world.Request) {
		if req.Bad {
			return
		}
		req.WantReply = func(r *resp3.Value) bool { return r.Kind == resp3.KindSimple && r.Text() == "OK" }
		switch string(req.Args[1]) {
		case "ID":
			id := int64(cn.ID.N)
			req.WantReply = func(r *resp3.Value) bool { return r.Kind == resp3.KindInt && r.Int == id }
		case "INFO", "LIST":
			req.WantReply = func(r *resp3.Value) bool { return r.Kind == resp3.KindBulk && len(r.Str) > 0 }
		case "GETNAME":
			name := cn.Name
			req.WantReply = func(r *resp3.Value) bool { return r.Text() == name && r.IsNull() == (name == "") }
		case "SETNAME":
			cn.Name = string(req.Args[2])
		case "COMMIT-TIMES":
			cn.CommitTimes = string(req.Args[2]) == "ON"
		case "ROUTED":
			index, _ := strconv.Atoi(string(req.Args[2]))
			cn.RouteFor(index)
			req.WantReply = func(r *resp3.Value) bool {
				return r.Kind == resp3.KindBulk && (cn.Machine.PeerID == "" || r.Text() == cn.Machine.PeerID)
			}
		case "SETINFO":
			original := string(req.Args[3]) == "redis-rs"
			cn.Waits = cn.Waits || original
			if original && !cn.Greeted {
				cn.Proto = resp3.RESP3
			}
		}
	},
	Check: func(_ *world.World, req *world.Request) *model.Violation { return wantReply(req) },
}

var quitWork = &world.Workload{
	Name: "QUIT", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		if g.Chance(3, 4) {
			return nil // otherwise most of the run would be new connections
		}
		return &world.Request{Workload: g.WorkloadOf("QUIT"), Args: world.Argv("QUIT")}
	},
	Bad: func(*world.Gen) [][]byte { return world.Argv("QUIT", "now") },
	Sent: func(cn *world.Conn, req *world.Request) {
		if !req.Bad {
			cn.Closing = true
		}
	},
	Check: wantOK,
}

var resetWork = &world.Workload{
	Name: "RESET", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		return &world.Request{Workload: g.WorkloadOf("RESET"), Args: world.Argv("RESET")}
	},
	Bad: func(*world.Gen) [][]byte { return world.Argv("RESET", "all") },
	Sent: func(cn *world.Conn, req *world.Request) {
		if !req.Bad {
			cn.Proto = resp3.RESP2
			cn.Name = ""
			cn.Greeted = false
			cn.Waits = false
			cn.CommitTimes = false
			cn.Usual = nil
		}
	},
	Check: func(_ *world.World, req *world.Request) *model.Violation {
		return world.WantValue(req, "the reply", &req.Reply, world.SimpleValue("RESET"))
	},
}

var selectWork = &world.Workload{
	Name: "SELECT", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		return &world.Request{Workload: g.WorkloadOf("SELECT"), Args: world.Argv("SELECT", "0")}
	},
	Bad: func(g *world.Gen) [][]byte {
		return world.Choose(g.Rand, world.Argv("SELECT", "1"), world.Argv("SELECT"), world.Argv("SELECT", "x"))
	},
	Check: wantOK,
}

// wantOK is the Check of commands that answer OK.
func wantOK(_ *world.World, req *world.Request) *model.Violation {
	return world.WantValue(req, "the reply", &req.Reply, world.SimpleValue("OK"))
}

var readonlyWork = &world.Workload{
	Name: "READONLY", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		return &world.Request{Workload: g.WorkloadOf("READONLY"), Args: world.Argv("READONLY")}
	},
	Bad:   func(*world.Gen) [][]byte { return world.Argv("READONLY", "please") },
	Check: wantOK,
}

var readwriteWork = &world.Workload{
	Name: "READWRITE", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		return &world.Request{Workload: g.WorkloadOf("READWRITE"), Args: world.Argv("READWRITE")}
	},
	Bad:   func(*world.Gen) [][]byte { return world.Argv("READWRITE", "please") },
	Check: wantOK,
}

var pingWork = &world.Workload{
	Name: "PING", Weight: 2,
	Gen: func(g *world.Gen) *world.Request {
		if g.Chance(1, 2) {
			return &world.Request{Workload: g.WorkloadOf("PING"), Args: world.Argv(g.MixCase("PING"))}
		}
		return &world.Request{Workload: g.WorkloadOf("PING"), Args: append(world.Argv("PING"), g.Blob(40))}
	},
	Bad: func(g *world.Gen) [][]byte {
		return world.Choose(g.Rand, world.Argv("PING", "a", "b"), argvNull("PING"))
	},
	Check: func(_ *world.World, req *world.Request) *model.Violation {
		want := world.SimpleValue("PONG")
		if len(req.Args) > 1 {
			want = world.BulkValue(string(req.Args[1]))
		}
		return world.WantValue(req, "the reply", &req.Reply, want)
	},
}

var echoWork = &world.Workload{
	Name: "ECHO", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		return &world.Request{Workload: g.WorkloadOf("ECHO"), Args: append(world.Argv("ECHO"), g.Blob(2000))}
	},
	Bad: func(g *world.Gen) [][]byte {
		return world.Choose(g.Rand, world.Argv("ECHO"), world.Argv("ECHO", "a", "b"), argvNull("ECHO"))
	},
	Check: func(_ *world.World, req *world.Request) *model.Violation {
		return world.WantValue(req, "the reply", &req.Reply, world.BulkValue(string(req.Args[1])))
	},
}

// multiWork sends what client libraries send for a pipeline: MULTI, some commands and
// EXEC or DISCARD. None of the commands may have an effect. No client registered their
// appends, so they count as phantoms if they ever land; effects on the connection show
// in later replies.
var multiWork = &world.Workload{
	Name: "MULTI", Weight: 2, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		cn := g.Client.Conn
		cn.Send(&world.Request{Workload: g.WorkloadOf("MULTI"), Args: world.Argv(g.MixCase("MULTI"))})
		for range g.Intn(5) {
			cn.Send(&world.Request{Workload: afterMulti, Args: commandAfterMulti(g)})
		}
		switch g.Intn(8) {
		case 0:
			return g.WorkloadOf("RESET").Gen(g)
		case 1, 2:
			return &world.Request{Workload: discardMulti, Args: world.Argv(g.MixCase("DISCARD"))}
		}
		return &world.Request{Workload: execMulti, Args: world.Argv(g.MixCase("EXEC"))}
	},
	Bad:   func(*world.Gen) [][]byte { return world.Argv("MULTI", "now") },
	Check: wantOK,
}

// afterMulti checks the commands after MULTI.
var afterMulti = &world.Workload{
	Name:  "after MULTI",
	Check: wantError,
	Fails: failsWith("ERR"),
}

// commandAfterMulti makes a command that must not run.
func commandAfterMulti(g *world.Gen) [][]byte {
	s, key := g.Stream(), explicitKey(g).String()
	return world.Choose(g.Rand,
		world.Argv("EAPPEND", s, "unwanted"), world.Argv("eappend", s, "unwanted", "PARTITION_KEY", key),
		world.Argv("EAPPEND", s),
		world.Argv("EMAPPEND", key, s, "unwanted", s, "unwanted"), world.Argv("ESVER", s), world.Argv("ESCAN", s, "-", "+"),
		world.Argv("EPSEQ", "0"),
		world.Argv("HELLO", "3"), world.Argv("HELLO", "2"), world.Argv("CLIENT", "SETNAME", "unwanted"),
		world.Argv("WATCH", s), world.Argv("MULTI"))
}

// failsWith is the Fails of commands that are always refused with a code.
func failsWith(code string) func(*world.Request) bool {
	return func(req *world.Request) bool { return req.Code() == code }
}

// wantError is the Check of commands that are always refused: it is called when one was
// not.
func wantError(_ *world.World, req *world.Request) *model.Violation {
	return model.Violated("replies", "%s is answered %s, expected an error", req, world.Shorten(req.Reply.String()))
}

var execWork = &world.Workload{
	Name: "EXEC", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		return &world.Request{Workload: g.WorkloadOf("EXEC"), Args: world.Argv(g.MixCase("EXEC"))}
	},
	Bad:   func(*world.Gen) [][]byte { return world.Argv("EXEC", "now") },
	Check: wantError,
	Fails: failsWith("ERR"),
}

// execMulti checks the EXEC after MULTI.
var execMulti = &world.Workload{
	Name:  "EXEC after MULTI",
	Check: wantError,
	Fails: failsWith("EXECABORT"),
}

var discardWork = &world.Workload{
	Name: "DISCARD", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		return &world.Request{Workload: g.WorkloadOf("DISCARD"), Args: world.Argv(g.MixCase("DISCARD"))}
	},
	Bad:   func(*world.Gen) [][]byte { return world.Argv("DISCARD", "all") },
	Check: wantError,
	Fails: failsWith("ERR"),
}

// discardMulti checks the DISCARD after MULTI.
var discardMulti = &world.Workload{Name: "DISCARD after MULTI", Check: wantOK}

var watchWork = &world.Workload{
	Name: "WATCH", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		return &world.Request{Workload: g.WorkloadOf("WATCH"), Args: world.Argv(g.MixCase("WATCH"), g.Stream())}
	},
	Bad:   func(g *world.Gen) [][]byte { return world.Choose(g.Rand, world.Argv("WATCH"), argvNull("WATCH", "a")) },
	Check: wantError,
	Fails: failsWith("ERR"),
}

var unwatchWork = &world.Workload{
	Name: "UNWATCH", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		return &world.Request{Workload: g.WorkloadOf("UNWATCH"), Args: world.Argv(g.MixCase("UNWATCH"))}
	},
	Bad:   func(g *world.Gen) [][]byte { return world.Argv("UNWATCH", g.Stream()) },
	Check: wantOK,
}
