package world

import (
	"math"
	"slices"
	"strconv"

	"sierradb/sim/internal/model"
)

// A request with AFTER_TICK comes after all events that the tick stands for, whichever node has given that tick, and
// whatever the clocks show (contract D13).

// A TickCarrier is what the clients of one program share: the tick of its last reply. The program sends one request at
// a time, so each tick replaces the one before.
type TickCarrier struct{ tick int64 }

// tickUse is what a request has to do with ticks.
type tickUse struct {
	getsTick    bool // its reply has one
	named, told int64
}

// nameTick puts AFTER_TICK among the words of a request, if its program carries ticks. Some are made up.
func (g *Gen) nameTick(req *Request, at int) *Request {
	if g.Carrier == nil {
		return req
	}
	req.getsTick, req.named = true, g.Carrier.tick
	if g.Chance(1, 10) {
		req.named = math.MaxInt64
	}
	req.Args = slices.Insert(req.Args, at, Argv(g.MixCase("AFTER_TICK"), strconv.FormatInt(req.named, 10))...)
	return req
}

// AskTick makes an ETICK.
func (g *Gen) AskTick() *Request {
	req := &Request{Workload: g.WorkloadOf("ETICK"), Args: Argv(g.MixCase("ETICK")), tickUse: tickUse{getsTick: true}}
	return g.nameTick(req, 1)
}

// ReadTick returns the words of a request without the AFTER_TICK that it may have at a place.
func (req *Request) ReadTick(at int) [][]byte {
	req.getsTick = IsOption(req.Args[0], "ETICK")
	if at < 1 || at+1 >= len(req.Args) || !IsOption(req.Args[at], "AFTER_TICK") {
		return req.Args
	}
	req.getsTick = true
	req.named, _ = strconv.ParseInt(string(req.Args[at+1]), 10, 64)
	return slices.Delete(slices.Clone(req.Args), at, at+2)
}

// namesTickOf says whether a request has named a tick that stands for the event, or a higher one.
func namesTickOf(r *model.Record, sent *Request) bool {
	return sent.named > 0 && slices.ContainsFunc(sent.Conn.w.Checkers.Order.toldTicks, func(earlier *Request) bool {
		return earlier.Return < sent.Call && earlier.told <= sent.named &&
			(earlier.Append == r.Append || wasToldBefore(r, earlier, false))
	})
}
