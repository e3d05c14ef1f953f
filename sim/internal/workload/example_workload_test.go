package workload

import (
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

var xlastWork = &world.Workload{
	Name: "XLAST", Weight: 4,
	Gen: func(g *world.Gen) *world.Request {
		name, keyed := streamToRead(g)
		args := world.Argv(g.MixCase("XLAST"), name.ID)
		if keyed {
			args = append(args, []byte("PARTITION_KEY"), []byte(g.KeyText(name.Key, name.ID)))
		}
		selection := event.Selection{
			Kind: event.ScanStream, Partition: route.PartitionOf(name.Key, g.Knobs.Partitions), Stream: name,
			To: event.NoVersion, Reverse: true,
		}
		return g.NewRead("XLAST", selection, args...)
	},
	Bad: func(g *world.Gen) [][]byte {
		return world.Choose(g.Rand, world.Argv("XLAST"), world.Argv("XLAST", ""), world.Argv("XLAST", g.Stream(), "x"))
	},
	// Scripts, which runs can be replayed from, have only the words: this says what they ask for.
	Read: func(req *world.Request, k *plan.Knobs) error { return readStream(req, k, event.ScanStream, 0) },
	// The stream may have grown between call and return: the reply must fit one of
	// the lengths that it had in this time.
	Check: func(w *world.World, req *world.Request) *model.Violation {
		records := w.Model.RecordsOf(&req.Selection)
		var v *model.Violation
		for _, n := range world.LengthsIn(records, req.StepRange(w.Model)) {
			switch {
			case wantNull(req, &req.Reply) && (n == 0 || records[n-1].Trimmed.Happened()):
				v = nil
			case n > 0:
				v = world.WantEvent(req, &req.Reply, records[n-1])
			default:
				v = model.Violated("D3 reads", "%s is answered %s, but the stream was empty", req, &req.Reply)
			}
			if v == nil {
				req.Selection.Kind = 0 // package linear, the second opinion, can't read this reply
				return nil
			}
		}
		return v
	},
}
