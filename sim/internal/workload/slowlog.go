package workload

import (
	"math"

	"sierradb/commands/resp3"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// slowlogWork reads what faults have brought into the slow log.
var slowlogWork = &world.Workload{
	Name: "SLOWLOG", Weight: 1, Optional: true,
	Gen: func(g *world.Gen) *world.Request {
		return &world.Request{
			Workload: g.WorkloadOf("SLOWLOG"),
			Args: world.Choose(g.Rand, world.Argv("SLOWLOG", "GET"), world.Argv("slowlog", "GET", "2"),
				world.Argv("SLOWLOG", "LEN"), world.Argv("SLOWLOG", "RESET")),
		}
	},
	Bad: func(g *world.Gen) [][]byte {
		return world.Choose(g.Rand, world.Argv("SLOWLOG"), world.Argv("SLOWLOG", "GET", "-2"), world.Argv("SLOWLOG", "ALL"))
	},
	Check: func(w *world.World, req *world.Request) *model.Violation {
		w.Checked("S27 slow log")
		r := &req.Reply
		var isRight bool
		switch string(req.Args[1]) {
		case "GET":
			isRight = r.Kind == resp3.KindArray && len(r.Elems) <= 10 && areSlowCommands(w, r.Elems)
		case "LEN":
			isRight = r.Kind == resp3.KindInt && r.Int <= 128
		default:
			isRight = r.Text() == "OK"
		}
		if !isRight {
			return model.Violated("S27 slow log", "%s is answered %s", req, r)
		}
		return nil
	},
}

// areSlowCommands says whether entries have the shape of Redis, descending ids, and known commands that took 100 ms.
func areSlowCommands(w *world.World, entries []resp3.Value) bool {
	newer := int64(math.MaxInt64)
	for _, entry := range entries {
		fields := entry.Elems
		if len(fields) != 6 || fields[0].Int >= newer || fields[2].Int < 100_000 || len(fields[3].Elems) < 2 {
			return false
		}
		if _, isKnown := w.Commands.Lookup(fields[3].Elems[0].Str); !isKnown {
			return false
		}
		newer = fields[0].Int
	}
	return true
}
