package workload

import (
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

var ereadWork = &world.Workload{
	Name: "EREAD", Weight: 5,
	Gen: inAnyForm(func(g *world.Gen) *world.Request {
		if g.Chance(1, 4) {
			return drawStreamPull(g)
		}
		name, keyed := streamToRead(g)
		req := g.NewRead("EREAD", event.Selection{
			Kind: event.ScanStream, Partition: route.PartitionOf(name.Key, g.Knobs.Partitions), Stream: name,
		})
		opts := pollOptions(g, req, g.StreamLength(name))
		if g.GivesKey(name, keyed) {
			opts = append(opts, [2]string{"PARTITION_KEY", g.KeyText(name.Key, name.ID)})
		}
		req.Args = append(world.Argv(g.MixCase("EREAD"), name.ID), g.Shuffled(opts)...)
		return req
	}),
	Bad: func(g *world.Gen) [][]byte {
		s := g.Stream()
		return append(world.Argv("EREAD"), world.Choose(g.Rand, nil, world.Argv(s), world.Argv("", "FROM", "0"),
			world.Argv(s, "FROM"),
			world.Argv(s, "FROM", "-"), world.Argv(s, "FROM", "-1"), world.Argv(s, "COUNT", "1"),
			world.Argv(s, "FROM", "0", "FROM", "0"), world.Argv(s, "FROM", "0", "COUNT"), world.Argv(s, "FROM", "0",
				"COUNT", "x"),
			world.Argv(s, "FROM", "0", "BLOCK"), world.Argv(s, "FROM", "0", "BLOCK", "-1"),
			world.Argv(s, "FROM", "0", "BLOCK", "2147483648"), world.Argv(s, "FROM", "0", "BLOCK", "1", "BLOCK", "1"),
			world.Argv(s, "FROM", "0", "PARTITION_KEY", "7"), world.Argv(s, "0"))...)
	},
	Read: func(req *world.Request, k *plan.Knobs) error {
		if err := needWords(req, 4); err != nil {
			return err
		}
		if readPull(req, k.Partitions) {
			req.Pulled.Unknown = true // what it would mean is checked where it was drawn
			id := string(req.Args[1])
			req.Selection = event.Selection{
				Kind: event.PullEvents, Limit: k.ScanCount, Stream: event.StreamKey{Key: model.HomeOf(id), ID: id},
			}
			readOptions(&req.Selection, inPairs(req.Args)[2:])
			readPoll(req)
			return nil
		}
		err := readStream(req, k, event.ScanStream, 0)
		readPoll(req)
		return err
	},
	Check: checkNextEvents,
}

// pollOptions draws where a read begins in something with n events, how many it wants,
// and whether it waits for them.
func pollOptions(g *world.Gen, req *world.Request, n int) (opts [][2]string) {
	a := &req.Selection
	a.To, a.Limit = event.NoVersion, g.Knobs.ScanCount
	a.From = g.Uint64n(uint64(n) + 2)
	if g.Chance(1, 2) {
		a.From = uint64(n) // after the last event
	}
	opts = append(opts, [2]string{"FROM", strconv.FormatUint(a.From, 10)})
	if g.Chance(1, 2) {
		a.Limit = world.Choose(g.Rand, 0, 1, 2, 10, 1000)
		opts = append(opts, [2]string{"COUNT", strconv.Itoa(a.Limit)})
	}
	if !g.Chance(2, 3) {
		return opts
	}
	req.Blocks = true
	wait := g.Intn(world.Choose(g.Rand, 5, 100, 100, 1000, 5000))
	if wait == 0 && (g.World.InSecondBurst || a.From >= uint64(n)) {
		wait = 1 // otherwise it might wait for ever
		if !g.World.Healed && g.World.Plan.Script == nil {
			wait = 0
			disconnectWithin(g, 500*actor.Millisecond) // the client disconnects to end the wait
		}
	}
	req.BlockFor = actor.Instant(wait) * actor.Millisecond
	return append(opts, [2]string{"BLOCK", strconv.Itoa(wait)})
}

var epreadWork = &world.Workload{
	Name: "EPREAD", Weight: 4,
	Gen: inAnyForm(func(g *world.Gen) *world.Request {
		req := world.Choose(g.Rand, drawPull, drawNumberedRead)(g)
		if g.Knobs.Deletes() && g.Chance(1, 2) {
			req.Args = append(req.Args, []byte("WITHTRIMMED"))
		}
		return req
	}),
	Bad: func(g *world.Gen) [][]byte {
		return append(world.Argv("EPREAD"), world.Choose(g.Rand, nil, world.Argv("0"), world.Argv("0", "FROM"),
			world.Argv("x", "FROM", "0"),
			world.Argv(strconv.Itoa(g.Knobs.Partitions), "FROM", "0"), world.Argv("0", "FROM", "all"), world.Argv("*",
				"FROM", "7"),
			world.Argv("*", "FROM", "LATES"), world.Argv("0,1", "FROM", "1"), world.Argv("*", "FROM", "ARD5vRYAAAHKATBF"),
			world.Argv("*", "FROM", "TIME"), world.Argv("*", "FROM", "TIME", "noon"),
			world.Argv("*", "FROM", "TIME", "1800000000"),
			append(world.Argv("*", "FROM", "0"), world.Argv(world.Choose(g.Rand, badFilters...)...)...),
			world.Argv("*", "FROM", "0", "WITHPOSITIONS"), world.Argv("*", "FROM", "0", "PACKED", "PACKED"),
			world.Argv("*", "FROM", "0", "WITHTRIMMED", "WITHTRIMMED"),
			world.Argv("0", "FROM", "0", "COUNT", "-1"), world.Argv("0", "FROM", "0", "BLOCK", "soon"),
			world.Argv("0", "FROM", "0", "PARTITION_KEY", explicitKey(g).String()))...)
	},
	Read: func(req *world.Request, k *plan.Knobs) error {
		if err := needWords(req, 4); err != nil {
			return err
		}
		if readPull(req, k.Partitions) {
			req.Selection = event.Selection{Kind: event.PullEvents, Limit: k.ScanCount}
			if req.Pulled.Numbered {
				req.Selection.Partition = partitionCalled(string(req.Args[1]), k.Partitions)
			}
			readOptions(&req.Selection, inPairs(req.Args)[2:])
			readPoll(req)
			return nil
		}
		err := readPartition(req, k, event.ScanPartition, 0)
		readPoll(req)
		return err
	},
	Fails: func(req *world.Request) bool { return req.Pulled.MustFail(req) },
	Check: checkNextEvents,
}

// drawNumberedRead makes an EPREAD of one partition from a sequence on.
func drawNumberedRead(g *world.Gen) *world.Request {
	p, selector := drawPartition(g)
	req := g.NewRead("EPREAD", event.Selection{Kind: event.ScanPartition, Partition: p})
	opts := pollOptions(g, req, len(g.World.Model.Partitions[p].Records))
	f := drawFilter(g)
	if f != nil {
		req.Pulled = &world.Pulled{Partitions: []event.PartitionID{p}, Filter: f, Numbered: true}
	}
	req.Args = append(world.Argv(g.MixCase("EPREAD"), selector), withFilter(g, opts, f)...)
	return req
}

// checkNextEvents is the Check of EREAD and EPREAD.
func checkNextEvents(w *world.World, req *world.Request) *model.Violation {
	if v := w.Checkers.Positions.CheckTrimmed(req); v != nil {
		return v
	}
	if req.Pulled != nil {
		return checkPull(w, req)
	}
	return checkPoll(w, req)
}

// checkPoll checks EREAD and EPREAD: what they show, as for any read, and how long they
// wait.
func checkPoll(w *world.World, req *world.Request) *model.Violation {
	if v := checkScan(w, req); v != nil || !req.Blocks || req.Selection.Limit == 0 {
		return v
	}
	w.Checked("D5 long polls")
	records := w.Model.RecordsOf(&req.Selection)
	var landed *model.Record
	if due := req.Filter().Of(records[min(req.Selection.From, uint64(len(records))):]); len(due) > 0 {
		landed = due[0]
	}
	empty := len(world.FieldList(&req.Reply, "events")) == 0
	if landed != nil && len(w.Model.VisibleOn(req.Conn.Machine.Index, w.Model.BucketOf(landed.Partition),
		[]*model.Record{landed})) > 0 && req.Conn.Machine.VisibleSince(landed) < req.LeftAt {
		if v := w.Checkers.Delivery.CheckWoken(req, landed); v != nil {
			return v
		}
	}
	waited := req.LeftAt - req.CallAt
	switch {
	case !empty:
		w.Counters.Add("long polls answered", 1)
	case req.Trimmed != "":
		w.Counters.Add("long polls ended by a trimmed event", 1)
	case req.Conn.Machine.Stopping:
		w.Counters.Add("long polls ended by a stop", 1)
	case req.Conn.CloseTold:
		w.Counters.Add("long polls of clients that closed", 1)
	case req.Conn.Held.PollsEnded > 0 || req.Conn.Held.WaitsEnded:
		w.Counters.Add("long polls called back", 1)
	case req.BlockFor == 0 || waited < req.BlockFor:
		return model.Violated("D5 long polls", "%s is answered with nothing after %s, expected it to wait longer",
			req, model.Seconds(waited))
	default:
		w.Counters.Add("long polls that waited in vain", 1)
	}
	return nil
}

// wantSubscription is the Check of ESUB and EPSUB. Most was checked when the reply left
// the session.
func wantSubscription(_ *world.World, req *world.Request) *model.Violation {
	req.Sub.Known = true
	if req.Reply.Kind != resp3.KindSimple || req.Reply.Text() != req.Sub.ID {
		return model.Violated("replies", "%s is answered %s, expected the id of a subscription", req, &req.Reply)
	}
	return nil
}
