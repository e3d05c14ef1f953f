package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"sierradb/internal/testkit/servertest"
)

// pageCounts are the values of COUNT. The small ones cut transactions.
var pageCounts = []int{1000, 7, 100, 2, 33}

// A pager reads all partitions from 0 with EPREAD, each page from the position of the one before. It belongs to one
// goroutine at a time.
type pager struct {
	reading
	r        *round
	position string
	node     int
	conn     *servertest.Conn
}

func newPager(r *round, reader string) *pager {
	return &pager{reading: reading{reader: reader}, r: r, position: "0"}
}

// follow waits for new events until ctx ends, and changes node and COUNT as it goes.
func (p *pager) follow(ctx context.Context) {
	defer p.disconnect()
	random := rand.New(rand.NewPCG(^p.r.seed, 0))
	for ctx.Err() == nil {
		if p.conn == nil || random.IntN(20) == 0 {
			p.disconnect()
			p.node = pick(random, p.r.cluster.others())
		}
		if _, err := p.page(pick(random, pageCounts), "BLOCK", "200"); err != nil {
			rest(ctx, 50*time.Millisecond)
		}
	}
}

// finish reads to the end through a node. It gives up if no page comes for agreeMax.
func (p *pager) finish(ctx context.Context, node, count int) error {
	defer p.disconnect()
	p.node = node
	for served := time.Now(); ; {
		more, err := p.page(count)
		switch {
		case err == nil && !more:
			return nil
		case err == nil:
			served = time.Now()
		case time.Since(served) > agreeMax || !rest(ctx, 100*time.Millisecond):
			return fmt.Errorf("%s can't go on at node %d: %w", p.reader, node, err)
		}
	}
}

// page reads the next page.
func (p *pager) page(count int, options ...string) (more bool, err error) {
	if p.conn == nil {
		conn, err := dial(p.r.cluster.servers[p.node].client)
		if err != nil {
			return false, err
		}
		p.conn = conn
	}
	command := []string{"EPREAD", p.r.judgedPartitions(), "FROM", p.position, "COUNT", strconv.Itoa(count)}
	f, err := ask(p.conn, append(command, options...)...)
	if err != nil {
		p.disconnect()
		return false, err
	}
	flag := f.get("has_more")
	more, _ = flag.Bool()
	p.position = f.text("position")
	for _, e := range f.list("events") {
		part := fields{v: e}
		p.events = append(p.events, arrival{name: part.text("event_name")})
		f.keep(part.err)
	}
	if f.err != nil {
		p.r.violate("%s gets a malformed page %s: %v", p.reader, f.v, f.err)
	}
	return more, f.err
}

func (p *pager) disconnect() {
	if p.conn != nil {
		p.conn.Close()
		p.conn = nil
	}
}

// readAgain lets the live pager read the rest, and reads everything from 0 on each node. Each COUNT is used
// once, and then the largest, since a reading in small pages can take minutes.
func (r *round) readAgain(ctx context.Context, live *pager) {
	nodes := r.cluster.others()
	if err := live.finish(ctx, nodes[0], pageCounts[0]); err != nil {
		r.violate("%v", err)
	} else {
		r.liveReadings = append(r.liveReadings, live.reading)
	}
	for i := range max(2, len(nodes)) {
		node := nodes[i%len(nodes)]
		count := pageCounts[0]
		if i < len(pageCounts) {
			count = pageCounts[i]
		}
		p := newPager(r, fmt.Sprintf("the reading from 0 at node %d with COUNT %d", node, count))
		if err := p.finish(ctx, node, count); err != nil {
			r.violate("%v", err)
			return
		}
		r.lateReadings = append(r.lateReadings, p.reading)
	}
}
