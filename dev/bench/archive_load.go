package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/internal/testkit/servertest"
)

// orderConns is how many connections append the orders.
const orderConns = 64

// order returns an event of the pack rows with an address, which makes it a little longer than 300 bytes.
func order(r *actor.Rand) string {
	return fmt.Sprintf(`%s,"delivery_address":{"street":"Market Street %d","postcode":"%05d","city":"Hamburg"}}`,
		strings.TrimSuffix(reading(r), "}"), 1+r.Intn(200), r.Intn(1e5))
}

// orderAppends returns the commands of orders. They are so many that none is repeated within the compressor's window.
var orderAppends = sync.OnceValue(func() [][]byte {
	chance := actor.NewRand(1)
	commands := make([][]byte, 1<<16)
	for i := range commands {
		commands[i] = resp3.AppendCommand(nil, "EAPPEND", packStream(i%4096), "Recorded", "PAYLOAD", order(chance))
	}
	return commands
})

// orderScript is the script of one of orderConns connections that append orders.
type orderScript struct{ next int }

func newOrderScript(conn int) script { return &orderScript{next: conn} }

func (o *orderScript) batch(dst []byte, n int) []byte {
	commands := orderAppends()
	for range n {
		dst = append(dst, commands[o.next%len(commands)]...)
		o.next += orderConns
	}
	return dst
}

func (*orderScript) check(r reply) string { return (*appends)(nil).check(r) }

// A pacedLoad appends orders at a fixed rate, whether the earlier ones are answered or not (an open loop). A latency
// counts from the moment at which its append was due, so a stall counts for each append that it delays.
type pacedLoad struct {
	nodes        []*server
	rate         float64 // appends a second
	warm, window time.Duration
	acknowledged atomic.Int64
}

// run returns the latencies of the appends that were due within the window.
func (l *pacedLoad) run(ctx context.Context) (*histogram, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	conns := make([]*servertest.Conn, orderConns)
	for i := range conns {
		c, err := greet(l.nodes[i%len(l.nodes)].addr)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { c.Close() })
		conns[i] = c
	}
	commands := orderAppends()
	count := int(l.rate * (l.warm + l.window).Seconds())
	began := time.Now()
	latencies := make([]histogram, len(conns))
	var reading sync.WaitGroup
	for i, c := range conns {
		reading.Go(func() {
			for n := i; n < count; n += len(conns) {
				if err := l.acknowledge(c); err != nil {
					cancel(err)
					return
				}
				if l.due(n) >= l.warm {
					latencies[i].record(time.Since(began) - l.due(n))
				}
			}
		})
	}
	for n := 0; n < count && ctx.Err() == nil; n++ {
		time.Sleep(l.due(n) - time.Since(began))
		if err := conns[n%len(conns)].Send(commands[n%len(commands)]); err != nil {
			cancel(err)
		}
	}
	reading.Wait()
	all := new(histogram)
	for i := range latencies {
		all.merge(&latencies[i])
	}
	return all, context.Cause(ctx)
}

// due returns how long after the start an append is to be sent.
func (l *pacedLoad) due(n int) time.Duration { return seconds(float64(n) / l.rate) }

// acknowledge reads the reply to an append.
func (l *pacedLoad) acknowledge(c *servertest.Conn) error {
	frame, err := c.Frame()
	if err != nil {
		return err
	}
	if problem := (*appends)(nil).check(summarize(frame)); problem != "" {
		return errors.New(problem)
	}
	l.acknowledged.Add(1)
	return nil
}
