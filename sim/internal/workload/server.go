package workload

import (
	"slices"
	"strconv"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

var infoWork = &world.Workload{
	Name: "INFO", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		return &world.Request{
			Workload: g.WorkloadOf("INFO"), Args: world.Choose(g.Rand, world.Argv("INFO"), world.Argv("INFO", "store"),
				world.Argv("info", "everything"), world.Argv("INFO", "no-such-section")),
		}
	},
	Bad: func(*world.Gen) [][]byte { return argvNull("INFO", "server") },
	Check: func(w *world.World, req *world.Request) *model.Violation {
		s := req.Reply.Text()
		if req.Reply.Kind != '$' || len(req.Args) == 1 && !strings.Contains(s, "role:master\r\n") {
			return model.Violated("replies", "%s is answered %s", req, world.Shorten(req.Reply.String()))
		}
		if strings.Contains(s, "# Store\r\n") {
			return checkSurvey(w, req, s)
		}
		return nil
	},
}

var eclusterWork = &world.Workload{
	Name: "ECLUSTER", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		if g.Knobs.Deletes() && g.Chance(1, 4) && !g.Knobs.OldFormat { // else the Upgrader chooses the time
			return g.Understood("ECLUSTER", g.MixCase("UPGRADE"))
		}
		return &world.Request{
			Workload: g.WorkloadOf("ECLUSTER"),
			Args: world.Choose(g.Rand, world.Argv("ECLUSTER"), world.Argv("ECLUSTER", "STATE"),
				world.Argv("ecluster", "state")),
		}
	},
	Bad: func(g *world.Gen) [][]byte {
		return world.Choose(g.Rand, world.Argv("ECLUSTER", "NODES"), world.Argv("ECLUSTER", "STATE", "more"),
			argvNull("ECLUSTER", ""),
			world.Argv("ECLUSTER", "UPGRADE", "3"), world.Argv("ECLUSTER", "REWIND", "1000"))
	},
	Read: func(req *world.Request, _ *plan.Knobs) error {
		if len(req.Args) > 1 && world.IsOption(req.Args[1], "UPGRADE") {
			req.Deletion = &model.Deletion{Writes: true}
		} else if len(req.Args) > 1 && (world.IsOption(req.Args[1], "ACCEPT-CLOCK") ||
			world.IsOption(req.Args[1], "REWIND")) {
			req.Deletion = &model.Deletion{Writes: true, SetsTime: true}
		}
		return nil
	},
	Check: func(w *world.World, req *world.Request) *model.Violation {
		if req.Deletion != nil {
			return checkUpgrade(w, req)
		}
		if len(req.Args) == 1 {
			return checkClusterLines(w, req)
		}
		if v := checkCluster(w, req); v != nil {
			return v
		}
		return wantReply(req)
	},
}

var clusterWork = &world.Workload{
	Name: "CLUSTER", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		return &world.Request{
			Workload: g.WorkloadOf("CLUSTER"),
			Args: world.Choose(g.Rand, world.Argv("CLUSTER", "SLOTS"), world.Argv("CLUSTER", "SHARDS"),
				world.Argv("cluster", "nodes")),
		}
	},
	Bad:   func(*world.Gen) [][]byte { return world.Argv("CLUSTER") },
	Check: wantError,
	Fails: func(req *world.Request) bool {
		return string(req.Reply.Str) == "ERR This instance has cluster support disabled" // client libraries know these words
	},
}

var commandWork = &world.Workload{
	Name: "COMMAND", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		return &world.Request{Workload: g.WorkloadOf("COMMAND"),
			Args: world.Choose(g.Rand, world.Argv("COMMAND", "COUNT"), world.Argv("COMMAND", "LIST"),
				world.Argv("COMMAND", "INFO", "eget", "nothing"),
				world.Argv("COMMAND", "DOCS", "EAPPEND"), world.Argv("COMMAND"))}
	},
	Bad: func(g *world.Gen) [][]byte {
		return world.Choose(g.Rand, world.Argv("COMMAND", "NOSUCH"), world.Argv("COMMAND", "COUNT", "more"),
			world.Argv("NOSUCHCOMMAND", "a"),
			argvNull("COMMAND", "INFO"), append(world.Argv("COMMAND", "DOCS"), make([][]byte, 257)...))
	},
	Check: func(w *world.World, req *world.Request) *model.Violation {
		r, known := &req.Reply, len(w.Commands.All())
		switch {
		case len(req.Args) == 1 || string(req.Args[1]) == "LIST":
			return wantCount(req, r, known)
		case string(req.Args[1]) == "COUNT":
			return world.WantValue(req, "the reply", r, world.NumberValue(uint64(known)))
		case string(req.Args[1]) == "INFO":
			return wantCount(req, r, 2)
		}
		if req.Proto == resp3.RESP2 {
			return wantCount(req, r, 2)
		}
		return world.WantMap(req, r, 1)
	},
}

func wantCount(req *world.Request, r *resp3.Value, n int) *model.Violation {
	if r.Kind != resp3.KindArray || len(r.Elems) != n {
		return model.Violated("replies", "%s is answered with %d elements, expected %d", req, len(r.Elems), n)
	}
	return nil
}

var timeWork = &world.Workload{
	Name: "TIME", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		return &world.Request{Workload: g.WorkloadOf("TIME"), Args: world.Argv("TIME")}
	},
	Bad: func(*world.Gen) [][]byte { return world.Argv("TIME", "zone") },
	Check: func(w *world.World, req *world.Request) *model.Violation {
		r := &req.Reply
		if r.Kind != resp3.KindArray || len(r.Elems) != 2 {
			return model.Violated("replies", "%s is answered %s, expected seconds and microseconds", req, r)
		}
		seconds, secondsErr := strconv.ParseInt(string(r.Elems[0].Str), 10, 64)
		micros, microsErr := strconv.ParseInt(string(r.Elems[1].Str), 10, 64)
		isWholeMillis := micros >= 0 && micros < 1e6 && micros%1000 == 0
		if secondsErr != nil || microsErr != nil || !isWholeMillis {
			return model.Violated("replies", "%s is answered %s, expected seconds and microseconds", req, r)
		}
		if !req.Conn.Machine.Clock.MayHaveShown(seconds*1000+micros/1000, req.CallAt, req.ReturnAt) {
			return model.Violated("replies", "%s is answered %s, which the wall clock did not show between call and return", req,
				r)
		}
		return nil
	},
}

// etickWork sends ETICK. Only the writers of the chain name a tick in the command.
var etickWork = &world.Workload{
	Name: "ETICK", Weight: 1, Optional: true,
	Gen: (*world.Gen).AskTick,
	Bad: func(g *world.Gen) [][]byte {
		return world.Choose(g.Rand, world.Argv("ETICK", "1"), world.Argv("ETICK", "AFTER_TICK"),
			world.Argv("ETICK", "AFTER_TICK", "9223372036854775808"))
	},
	Read: func(req *world.Request, _ *plan.Knobs) error {
		req.ReadTick(1)
		return nil
	},
	Check: func(w *world.World, req *world.Request) *model.Violation {
		if v := world.WantMap(req, &req.Reply, 1); v != nil {
			return v
		}
		return w.Checkers.Order.CheckTick(req)
	},
}

// checkSurvey checks what INFO says about the buckets (rule S26).
func checkSurvey(w *world.World, req *world.Request, info string) *model.Violation {
	w.Checked("S26 survey")
	field := func(name string) int {
		_, rest, _ := strings.Cut(info, "\r\n"+name+":")
		text, _, _ := strings.Cut(rest, "\r\n")
		n, err := strconv.Atoi(text)
		if err != nil {
			return -1
		}
		return n
	}
	m := req.Conn.Machine
	var all, readOnly, readOnlyMax, corrupt int
	for b := range m.IsHalted {
		switch {
		case m.CorruptBuckets[b]:
			corrupt++
		case m.IsHalted[b] && m.HaltedStep[b] < req.Call:
			readOnly++
			readOnlyMax++
		case m.IsHalted[b] || m.Checkers.Ranges.HasCorruptRanges(b) && w.Excuse("events in a corrupt range"):
			readOnlyMax++ // the bucket has halted meanwhile, or its log can't go on after the corruption
		}
	}
	for _, state := range []string{"ok", "full", "read_only", "damaged", "unavailable"} {
		all += field("buckets_" + state)
	}
	// Where the end of a log is corrupt, nobody knows how many events are lost.
	mayCountFewer := func(bucket int) bool {
		return m.Checkers.Ranges.HadCorruptRanges(bucket, req.CallAt) && w.Excuse("events in a corrupt range")
	}
	least, most := 0, 0
	for p := range w.Model.Partitions {
		if m.CorruptBuckets[w.Model.BucketOf(event.PartitionID(p))] {
			continue
		}
		if w.IsSpread() && !w.SettledSince(req.CallAt) { // replicas come and go
			most += len(w.Model.Partitions[p].Records)
			continue
		}
		if len(w.Machines) > 1 {
			b, records := w.Model.BucketOf(event.PartitionID(p)), w.Model.Partitions[p].Records
			most += len(model.RecordsUpTo(records, m.Log(b).VisibleAt(req.Return)))
			if !mayCountFewer(b) {
				least += len(model.RecordsUpTo(records, m.Log(b).VisibleAt(req.Call)))
			}
			continue
		}
		lengths := world.LengthsIn(w.Model.Partitions[p].Records, world.StepRange{From: req.Call, To: req.Return + 1})
		most += lengths[len(lengths)-1]
		if !mayCountFewer(w.Model.BucketOf(event.PartitionID(p))) {
			least += lengths[0]
		}
	}
	unserved := field("buckets_damaged") + field("buckets_unavailable")
	switch events, halted := field("events"), field("buckets_read_only"); {
	case all != len(m.IsHalted):
		return model.Violated("S26 survey", "%s tells the states of %d buckets, but there are %d: %s",
			req, all, len(m.IsHalted), info)
	case unserved < corrupt || unserved > corrupt && w.SettledSince(req.CallAt): // a bucket may have no leader
		return model.Violated("S26 survey", "%s hides or invents damage, %d buckets are not served: %s", req, corrupt, info)
	case halted < readOnly || halted > readOnlyMax:
		return model.Violated("S26 survey", "%s counts %d read-only buckets, but %d to %d are: %s",
			req, halted, readOnly, readOnlyMax, info)
	case events < least || events > most:
		return model.Violated("S26 survey", "%s counts %d events, but between call and return there were %d to %d",
			req, events, least, most)
	}
	return nil
}

// clusterStateFields is how many fields the reply to ECLUSTER STATE has in a run without an archive.
const clusterStateFields = 8

// checkCluster checks what must hold for ECLUSTER STATE at any time. The reply covers all nodes and buckets. Each
// leader in the reply has really led in the given term, and that term is not before the last term that the node knew.
func checkCluster(w *world.World, req *world.Request) *model.Violation {
	r, asked := &req.Reply, req.Conn.Machine.Index
	fields := clusterStateFields
	if w.Archive != nil {
		fields++
	}
	if v := world.WantMap(req, r, fields); v != nil {
		return v
	}
	w.Checked("S26 cluster")
	nodes, buckets := world.FieldList(r, "nodes"), world.FieldList(r, "buckets")
	self := slices.IndexFunc(nodes, func(n resp3.Value) bool { return world.Field64(&n, "node") == uint64(asked) })
	isComplete := (len(nodes) == len(w.Machines) || w.IsSpread()) && len(buckets) == len(w.Model.Buckets)
	showsItselfUp := world.Field64(r, "node") == uint64(asked) && self >= 0 &&
		world.FieldText(&nodes[self], "state") == "up"
	if !isComplete || !showsItselfUp {
		return model.Violated("S26 cluster", "%s at node %d of %d, with %d buckets, is answered %s",
			req, asked, len(w.Machines), len(w.Model.Buckets), r)
	}
	if ordered, _ := r.Get("ordered"); !ordered.IsNull() && ordered.Int != 1 {
		return model.Violated("S26 cluster", "%s says that the store is not ordered: %s", req, r)
	}
	for b := range buckets {
		term := world.Field64(&buckets[b], "term")
		if known := w.Checkers.Status.TermKnown(req, b); term < known {
			return model.Violated("S26 cluster",
				"%s shows the leader of bucket %d in term %d, but the node knew the one of term %d: %s", req, b, term, known, r)
		}
		named, _ := buckets[b].Get("leader")
		led := func(l model.Leader) bool { return uint64(l.Node) == uint64(named.Int) && l.Term == term }
		if _, ok := world.IsInt(&named); ok && !slices.ContainsFunc(w.Model.Buckets[b].Leaders, led) {
			return model.Violated("S26 cluster", "%s says that node %d leads bucket %d in term %d, which it never did: %s",
				req, named.Int, b, term, r)
		}
	}
	return nil
}

// checkClusterLines checks what ECLUSTER says for people.
func checkClusterLines(w *world.World, req *world.Request) *model.Violation {
	// Advice may follow.
	if n := 1 + min(w.Founder.Nodes(), w.VotesMin()) + len(w.Model.Buckets); len(req.Reply.Elems) < n {
		return model.Violated("replies", "%s is answered with %d lines, expected %d at least", req, len(req.Reply.Elems), n)
	}
	for i := range req.Reply.Elems {
		if line := &req.Reply.Elems[i]; line.Kind != resp3.KindSimple || !strings.Contains(line.Text(), ": ") {
			return model.Violated("replies", "%s is answered with the line %s", req, line)
		}
	}
	return nil
}
