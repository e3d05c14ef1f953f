package peer

import (
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"sierradb/core/actor"
)

var benchSecurity = []struct {
	name   string
	change func(*Options)
}{
	{"plain", func(*Options) {}},
	{"secret", func(o *Options) { o.Secret = []byte("a secret of 24 bytes ...") }},
}

// A flow counts the messages that arrive, and lets only so many be on their way.
type flow struct {
	received atomic.Int64
	credits  chan struct{} // one for each group of messages
}

const flowGroup = 64

func (f *flow) Post(to actor.ID, ev actor.Event) {
	if ev.Kind == actor.Received && f.received.Add(1)%flowGroup == 0 {
		<-f.credits
	}
}

// send sends n messages, and waits until all have arrived. n is a multiple of flowGroup.
func (f *flow) send(from *testNode, n int, s actor.Send) {
	sends := []actor.Send{s}
	for i := range n {
		if i%flowGroup == 0 {
			f.credits <- struct{}{}
		}
		from.Send(replica0, sends)
	}
	for range cap(f.credits) {
		f.credits <- struct{}{}
	}
	for range cap(f.credits) {
		<-f.credits
	}
}

// startFlow connects two nodes for messages from the first to the second.
func startFlow(b *testing.B, change func(*Options)) (*flow, *testNode) {
	f := &flow{credits: make(chan struct{}, 64)}
	unbounded := func(o *Options) {
		change(o)
		o.Bulk = QueueLimit{Bytes: 1 << 40, Messages: 1 << 20}
	}
	from := startNode(b, 0, unbounded)
	to := startNode(b, 1, func(o *Options) { change(o); o.Inbox = f })
	from.SetAddress(1, to.address)
	f.send(from, flowGroup, actor.Send{Node: 1, To: replica0, Bulk: true})
	return f, from
}

// BenchmarkThroughput measures messages of one node to one other over loopback.
func BenchmarkThroughput(b *testing.B) {
	for _, security := range benchSecurity {
		for _, size := range []int{100, 1 << 10, 64 << 10, 1 << 20} {
			b.Run(fmt.Sprintf("security=%s/bytes=%d", security.name, size), func(b *testing.B) {
				f, from := startFlow(b, security.change)
				n := (b.N + flowGroup - 1) / flowGroup * flowGroup
				b.SetBytes(int64(size))
				b.ReportAllocs()
				b.ResetTimer()
				f.send(from, n, actor.Send{Node: 1, To: replica0, Body: make([]byte, size), Bulk: true})
				b.ReportMetric(float64(n)/b.Elapsed().Seconds(), "messages/s")
			})
		}
	}
}

// echo answers each urgent message, and drops the others.
type echo struct{ from atomic.Pointer[testNode] }

func (e *echo) Post(to actor.ID, ev actor.Event) {
	if body, ok := ev.Body.([]byte); ok && len(body) < 1<<10 {
		e.from.Load().Send(to, []actor.Send{{Node: 0, To: ev.From, Body: body, Bulk: body[0] == 1}})
	}
}

// BenchmarkRoundTrip measures an urgent message and its answer: alone, beside as many entries as
// the connection takes, and, for comparison, in one queue with them.
func BenchmarkRoundTrip(b *testing.B) {
	for _, load := range []struct {
		name           string
		entries, mixed bool
	}{{"none", false, false}, {"bulk", true, false}, {"bulk-same-queue", true, true}} {
		b.Run("load="+load.name, func(b *testing.B) {
			e := new(echo)
			near, far := startNode(b, 0, nil), startNode(b, 1, func(o *Options) { o.Inbox = e })
			e.from.Store(far)
			connect(near, far)
			ping := actor.Send{Node: 1, To: replica1, Body: make([]byte, 100), Bulk: load.mixed}
			if load.mixed {
				ping.Body[0] = 1
			}
			once := func() {
				near.Send(replica0, []actor.Send{ping})
				near.inbox.await(b, "an answer", isKind(actor.Received))
			}
			awaitConnected(b, near, far)
			once()
			stop, stopped := make(chan struct{}), make(chan struct{})
			go func() {
				defer close(stopped)
				entries := []actor.Send{{Node: 1, To: replica1, Body: make([]byte, 256<<10), Bulk: true}}
				out := near.remote(1).senders[bulk]
				tick := time.NewTicker(200 * time.Microsecond)
				defer tick.Stop()
				for load.entries {
					select {
					case <-stop:
						return
					case <-tick.C:
						for out.waiting() < 4<<20 {
							near.Send(replica0, entries)
						}
					}
				}
			}()
			var took []time.Duration
			for b.Loop() {
				began := time.Now()
				once()
				took = append(took, time.Since(began))
			}
			close(stop)
			<-stopped
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/2].Microseconds()), "p50-µs")
			b.ReportMetric(float64(took[len(took)*99/100].Microseconds()), "p99-µs")
		})
	}
}

// waiting returns how many bytes are in the queue.
func (s *sender) waiting() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bytes
}

// BenchmarkLoopback measures what the socket alone can do, for comparison with BenchmarkThroughput.
func BenchmarkLoopback(b *testing.B) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer ln.Close()
	out, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		b.Fatal(err)
	}
	in, err := ln.Accept()
	if err != nil {
		b.Fatal(err)
	}
	defer in.Close()
	read := make(chan int64)
	go func() {
		n, _ := io.CopyBuffer(struct{ io.Writer }{io.Discard}, struct{ io.Reader }{in}, make([]byte, readBuffer))
		read <- n
	}()
	p := make([]byte, writeBuffer)
	b.SetBytes(int64(len(p)))
	for b.Loop() {
		out.Write(p)
	}
	out.Close()
	if n := <-read; n < int64(b.N*len(p)) {
		b.Errorf("%d bytes arrived", n)
	}
}
