package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"sierradb/internal/testkit/servertest"
)

// Overload as a fault: pipelines append as fast as the nodes let them. That is far more events than the history and its
// judges can take. So they go to further partitions of the same buckets, and have a judge of their own.

const (
	overloadFault = "overload"

	bulkPipelines = 48
	bulkDepth     = 8   // transactions of a pipeline without a reply, which is more than flow control admits
	bulkEvents    = 100 // in a transaction
	// bulkMax is how long pipelines keep sending, which bounds what they take from other work on the machine.
	bulkMax = 3 * time.Second
	// bulkPerRate is the most transactions of one overload, for each unit of --rate.
	bulkPerRate = 15
	// overloadsMax is that of a round, whose events must fit the small disk.
	overloadsMax = 2
)

// hasOverload reports whether overload can strike a round. Unless it is asked for, it spares every second one, in which
// the pagers and the consumer group then read the whole store without a selection.
func (o *options) hasOverload(seed uint64) bool {
	return o.wants(overloadFault) && (len(o.only) > 0 || seed%2 == 0)
}

// A bulkLoad is the pipelines of all overloads of a round.
type bulkLoad struct {
	keys      []uuid.UUID // one for each further partition; nil if the round has no overload
	pipelines []*bulkPipeline
	running   sync.WaitGroup
	unsent    atomic.Int64 // transactions that the present overload may still send
}

// A bulkPipeline is one connection with a stream of its own. Each event's name is the number of its transaction.
type bulkPipeline struct {
	key, stream  string
	sent         int
	acknowledged map[int]uint64 // the first sequence, by transaction
	refused      map[int]bool
}

// overload starts pipelines at one node or at all, and returns while they are busy. How long other clients wait depends
// on the machine, so dev/bench measures that.
func overload(r *round, node int) ([]int, error) {
	b := &r.bulk
	if b.keys == nil || r.struck[overloadFault] == overloadsMax {
		return nil, errSkipped
	}
	if err := r.cluster.ready(r.ctx); err != nil {
		return nil, err
	}
	nodes := r.cluster.others()
	if r.rand.IntN(3) == 0 {
		nodes = []int{node}
	}
	total := max(2*bulkPipelines*bulkDepth, int64(bulkPerRate*min(r.rate, usualRate)))
	b.unsent.Store(total)
	end := time.Now().Add(bulkMax)
	for i := range bulkPipelines {
		p := &bulkPipeline{
			key: b.keys[i%len(b.keys)].String(), stream: fmt.Sprint("bulk-", len(b.pipelines)),
			acknowledged: make(map[int]uint64), refused: make(map[int]bool),
		}
		b.pipelines = append(b.pipelines, p)
		at := r.cluster.servers[pick(r.rand, nodes)]
		b.running.Go(func() {
			err := p.run(r, at, func() bool { return time.Now().Before(end) && b.unsent.Add(-1) >= 0 })
			r.history.note("%s at node %d has sent %d transactions, acknowledged at %v, refused %v; error: %v",
				p.stream, at.index, p.sent, p.acknowledged, p.refused, err)
		})
	}
	for left := r.rand.Int64N(total / 2); b.unsent.Load() > left && time.Now().Before(end); {
		time.Sleep(5 * time.Millisecond)
	}
	return nil, nil
}

// run sends transactions while maySend allows it, and waits for their replies.
func (p *bulkPipeline) run(r *round, at *server, maySend func() bool) error {
	conn, err := dial(at.client)
	if err != nil {
		return err
	}
	defer conn.Close()
	for answered := 0; ; answered++ {
		for p.sent < answered+bulkDepth && maySend() {
			events := slices.Repeat([]string{p.stream, strconv.Itoa(p.sent)}, bulkEvents)
			conn.Add(append([]string{"EMAPPEND", p.key}, events...)...)
			p.sent++
		}
		if err := conn.Flush(); err != nil || answered == p.sent {
			return err
		}
		v, err := conn.Next()
		if err != nil {
			return err
		}
		if v.IsError() {
			p.refused[answered] = refuses(firstWord(v.Text()))
			continue
		}
		reply := fields{v: v}
		p.acknowledged[answered] = reply.number("first_partition_sequence")
		if reply.err != nil {
			r.violate("%s gets a malformed answer: %v", p.stream, reply.err)
		}
	}
}

// awaitRelief waits until the nodes have worked off an overload, which must not count towards the next recovery.
func (r *round) awaitRelief() error {
	r.bulk.running.Wait()
	return r.insistOnAppends(wholeMax, r.cluster.others())
}

// judgeBulk reads the stream of each pipeline through each node.
func (r *round) judgeBulk(ctx context.Context) {
	for _, p := range r.bulk.pipelines {
		for _, s := range r.cluster.members() {
			stored, err := p.read(s.client)
			for end := time.Now().Add(agreeMax); err != nil && time.Now().Before(end) && rest(ctx, surveyEvery); {
				stored, err = p.read(s.client)
			}
			if err == nil {
				err = p.judge(stored)
			}
			if err != nil {
				r.violate("the stream %s of an overload, at node %d: %v", p.stream, s.index, err)
				return
			}
		}
	}
}

// A bulkEvent is a stored event of a pipeline.
type bulkEvent struct {
	transaction int
	sequence    uint64
}

func (p *bulkPipeline) read(address string) (stored []bulkEvent, _ error) {
	for more := true; more; {
		v, err := servertest.Ask(address, "ESCAN", p.stream, strconv.Itoa(len(stored)), "+", "PARTITION_KEY", p.key,
			"COUNT", strconv.Itoa(pageSize))
		if err != nil {
			return nil, err
		}
		page := fields{v: v}
		for _, v := range page.list("events") {
			e := fields{v: v}
			transaction, err := strconv.Atoi(e.text("event_name"))
			stored = append(stored, bulkEvent{transaction, e.number("partition_sequence")})
			page.keep(e.err)
			page.keep(err)
		}
		flag := page.get("has_more")
		more, _ = flag.Bool()
		if page.err != nil {
			return nil, fmt.Errorf("a page is malformed: %w", page.err)
		}
	}
	return stored, nil
}

// judge wants whole transactions in the order of sending, each acknowledged one in its place, and no refused one.
func (p *bulkPipeline) judge(stored []bulkEvent) error {
	places := make(map[int]uint64)
	last := -1
	for events := range slices.Chunk(stored, bulkEvents) {
		n, first := events[0].transaction, events[0].sequence
		for i := range bulkEvents {
			if i == len(events) || events[i] != (bulkEvent{n, first + uint64(i)}) {
				return fmt.Errorf("transaction %d ends after %d events", n, i)
			}
		}
		switch {
		case n <= last:
			return fmt.Errorf("transaction %d is stored after transaction %d", n, last)
		case n >= p.sent || p.refused[n]:
			return fmt.Errorf("transaction %d is stored, although it was refused or never sent", n)
		}
		places[n] = first
		last = n
	}
	for n := range p.sent {
		told, isAcknowledged := p.acknowledged[n]
		if is, isStored := places[n]; isAcknowledged && (!isStored || is != told) {
			return fmt.Errorf("transaction %d was acknowledged at sequence %d, and is not there", n, told)
		}
	}
	return nil
}

// count adds what the pipelines have done to the counts of operations.
func (b *bulkLoad) count(operations map[string]int) {
	for _, p := range b.pipelines {
		operations["bulk events sent"] += bulkEvents * p.sent
		operations["bulk events acknowledged"] += bulkEvents * len(p.acknowledged)
	}
}

// judgedPartitions selects the partitions of the history for EPREAD.
func (r *round) judgedPartitions() string {
	if r.bulk.keys == nil {
		return "*"
	}
	return fmt.Sprint("0-", r.history.partitions-1)
}

// judgedStreams is the filter with which the consumer group passes over the events of overloads.
func (r *round) judgedStreams() (filter []string) {
	if r.bulk.keys == nil {
		return nil
	}
	for _, name := range append([]string{probeStream, chainStream}, streamNames...) {
		filter = append(filter, "PREFIX", name)
	}
	return filter
}
