package sim

import (
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/plan"
)

var xlastWork = &Workload{
	Name: "XLAST", Weight: 4,
	Gen: func(g *Gen) *Request {
		name, keyed := g.streamToRead()
		args := argv(g.mixCase("XLAST"), name.ID)
		if keyed {
			args = append(args, []byte("PARTITION_KEY"), []byte(g.keyText(name.Key, name.ID)))
		}
		selection := event.Selection{
			Kind: event.ScanStream, Partition: route.PartitionOf(name.Key, g.knobs.Partitions), Stream: name,
			To: event.NoVersion, Reverse: true,
		}
		return g.read("XLAST", selection, args...)
	},
	Bad: func(g *Gen) [][]byte {
		return choose(g.Rand, argv("XLAST"), argv("XLAST", ""), argv("XLAST", g.stream(), "x"))
	},
	// Scripts, which runs can be replayed from, have only the words: this says what they ask for.
	Read: func(req *Request, k *plan.Knobs) error { return readStream(req, k, event.ScanStream, 0) },
	// The stream may have grown between call and return: the reply must fit one of
	// the lengths that it had in this time.
	Check: func(w *World, req *Request) *Violation {
		records := w.model.recordsOf(&req.Selection)
		var v *Violation
		for _, n := range lengthsIn(records, req.stepRange(w.model)) {
			switch {
			case n > 0:
				v = wantEvent(req, &req.Reply, records[n-1])
			case wantNull(req, &req.Reply):
				v = nil
			default:
				v = violated("D3 reads", "%s is answered %s, but the stream was empty", req, &req.Reply)
			}
			if v == nil {
				req.Selection.Kind = 0 // package linear, the second opinion, can't read this reply
				return nil
			}
		}
		return v
	},
}
