package sim

import (
	"strconv"

	"sierradb/core/event"
	"sierradb/core/route"
)

// decision tests conditional appends as programs use them: the client reads with a filter up to the end of a partition,
// and appends a matching event unless another one has come since. A loser reads on, and must get past the event that
// has beaten it.
type decision struct {
	name         event.StreamKey
	partition    event.PartitionID
	filter       *filter
	tags         event.Tags // of its events
	from         uint64     // the sequence up to which it has read
	atEnd        bool       // there were no more events then
	reached      uint64     // a length that the partition has surely reached
	requestsLeft int
}

func (g *Gen) newDecision() *decision {
	d := &decision{requestsLeft: g.Range(2, 12), filter: g.query()}
	d.name.ID = streamID(g.Intn(2)) // others use these most
	d.name.Key = homeOf(d.name.ID)
	d.partition = route.PartitionOf(d.name.Key, g.knobs.Partitions)
	d.tags = tagsOf(d.filter.lastItem().tags...)
	return d
}

func (d *decision) next(g *Gen) *Request {
	if d.requestsLeft--; d.requestsLeft < 0 {
		return nil
	}
	if d.atEnd {
		return g.appendUnless(d.name, d.tags, &condition{filter: d.filter, from: d.from})
	}
	req := g.read("EPREAD", event.Selection{
		Kind: event.ScanPartition, Partition: d.partition, From: d.from, To: event.NoVersion, Limit: 1000,
	}, argv("EPREAD", strconv.Itoa(int(d.partition)), "FROM", strconv.FormatUint(d.from, 10), "COUNT", "1000")...)
	req.Args = append(req.Args, d.filter.words()...)
	req.Pulled = &pulled{partitions: []event.PartitionID{d.partition}, filter: d.filter, numbered: true}
	return req
}

func (d *decision) answered(w *World, req *Request) *Violation {
	switch sequence, matched := matchedSequence(req); {
	case w.model.partitions[d.partition].lostEvents: // what the client knows may be lost
		d.requestsLeft = 0
	case req.Append == nil && req.succeeded():
		d.from, d.atEnd = field64(&req.Reply, "next_sequence"), !fieldBool(&req.Reply, "has_more")
		if d.atEnd && d.from < d.reached {
			return violated("D3 reads", "%s ends at sequence %d, but the client was told of sequence %d before",
				req, d.from, d.reached-1)
		}
	case req.succeeded():
		w.counters.Add("decisions stored", 1)
		d.atEnd, d.reached = false, field64(&req.Reply, "last_partition_sequence")+1
	case matched:
		w.counters.Add("decisions repeated", 1)
		d.atEnd, d.reached = false, sequence+1
	case req.code() == "WRONGPOS":
		return violated("D14 matched", "%s is answered %s, but a read has returned its FROM", req, &req.Reply)
	default:
		d.requestsLeft = 0
	}
	return nil
}
