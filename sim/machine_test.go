package sim

import (
	"testing"

	"sierradb/commands/resp3"
)

// TestMachine_LastWords: what a process has sent may arrive as it ends. A checker that asks the machine why an answer
// is as it is, as for a bucket that waits to be mended, must still find the node that gave it.
func TestMachine_LastWords(t *testing.T) {
	p := testPlan(1)
	p.Faults = nil
	w := newWorld(p, testTraffic(), hooks{})
	m := w.machines[0]
	heard := 0
	wl := &Workload{Name: "PING", Check: func(_ *World, req *Request) *Violation {
		if heard++; m.served(0) == nil {
			return violated("test", "the node is gone before its answer is judged")
		}
		return nil
	}}
	for range 20 {
		m.boot()
		c := w.clients[0]
		c.conn = &conn{
			w: w, client: c, machine: m, life: m.process.Life, proto: resp3.RESP3, protoNow: resp3.RESP3,
			in: []byte("+PONG\r\n"),
		}
		c.conn.waiting = []*Request{{Workload: wl, Conn: c.conn, Args: argv("PING")}}
		c.conn.frames = []*frame{{value: simple("PONG"), size: len(c.conn.in), replyTo: c.conn.waiting[0]}}
		m.conns[c.conn.id] = c.conn
		m.kill("with an answer under way")
		if m.up() {
			t.Fatal("a node is up whose process has ended")
		}
	}
	if w.violation != nil || heard == 0 {
		t.Errorf("%d answers were judged: %v", heard, w.violation)
	}
}
