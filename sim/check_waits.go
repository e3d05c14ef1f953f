package sim

import (
	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
)

// A node that is cut off from the others serves nobody. Its clients have to hear that soon enough to go on elsewhere,
// and that nothing was done.

const (
	// deposedMax is how long a leader may take to notice that it reaches no majority. It counts from the last
	// message that arrives, which may be a stray copy, seconds after the cut.
	deposedMax = 3 * actor.Second
	// cutOffMax is how long a node without a leader may keep what it has sent to nobody.
	cutOffMax = 4 * actor.Second
)

// askCutOff lets a client append and read at a node that is cut off, and has led a bucket until then.
func (w *World) askCutOff(m *machine, bucket int) bool {
	if w.knobs.AppendTimeout <= cutOffMax {
		return true // it gives up as soon for another reason
	}
	w.pass(max(0, m.hearsUntil+deposedMax-w.sched.Now()))
	c := w.addClient(m.index)
	c.rivalry = rivalry{until: w.sched.Now() + forGood, node: m.index, inside: true}
	stream := c.gen.streamIn(bucket, "cut-off-")
	for _, req := range []*Request{
		c.gen.appendTo(stream, event.Expected{}), c.gen.esver(event.StreamKey{Key: homeOf(stream), ID: stream}, false),
	} {
		c.queue = []*Request{req}
		if !w.runClient(c, "D8 liveness", "a client of a node that is cut off gets no answer") {
			return false
		}
		w.violate(w.checkAnswerCutOff(req))
		if req.code() == "BUSY" {
			return w.violation == nil
		}
	}
	const since = 100
	w.pass(since * actor.Millisecond)
	w.checked("S26 cluster")
	c.queue = []*Request{{Workload: w.workloadOf("ECLUSTER"), Args: argv("ECLUSTER", "STATE"),
		WantReply: func(r *resp3.Value) bool {
			here := fieldList(&fieldList(r, "buckets")[bucket], "replicas")[m.index]
			if field64(&here, "appends_wait_ms") < since || field64(&here, "reads_wait_ms") < since {
				w.violate(violated("S26 cluster", "node %d has refused an append and a read of bucket %d, "+
					"since it is cut off, and says that nobody waits: %s", m.index, bucket, r))
			}
			return true
		}}}
	return w.runClient(c, "D8 liveness", "ECLUSTER is not answered at a node that is cut off")
}

// checkAnswerCutOff checks the answer to such a request.
func (w *World) checkAnswerCutOff(req *Request) *Violation {
	if req.code() == "BUSY" && w.queueWasFull(req) {
		return nil // with what the node took while it still led
	}
	if waited := req.ReturnAt - req.CallAt; req.code() != "UNAVAILABLE" || waited > cutOffMax {
		return violated("D8 liveness", "%s at a node that is cut off is answered %s after %s, expected UNAVAILABLE within %s",
			req, req.Reply, seconds(waited), seconds(cutOffMax))
	}
	return nil
}
