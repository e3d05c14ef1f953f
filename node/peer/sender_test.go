package peer

import (
	"testing"

	"sierradb/core/actor"
)

// testSender returns a sender that never connects.
func testSender(t *testing.T, limit QueueLimit) *sender {
	n := startNode(t, 0, func(o *Options) { o.Control = limit })
	s := newSender(n.remote(1), control)
	s.open = true
	return s
}

func TestSender_ReportsOncePerLoss(t *testing.T) {
	s := testSender(t, QueueLimit{Bytes: 100, Messages: 3})
	f := func(size int, report bool) {
		t.Helper()
		if got := s.enqueue(frame{body: make([]byte, size)}); got != report {
			t.Errorf("a message of %d bytes with %d bytes waiting: report is %t", size, s.bytes, got)
		}
	}
	f(500, false) // an empty queue takes any
	f(1, true)
	f(1, false) // reported before
	batch := s.take(nil)
	f(1, false) // the batch still counts
	batch = s.take(batch)
	f(10, false)
	f(10, false)
	f(41, true) // too many bytes
	f(0, false) // fits
	f(0, true)  // too many messages
	batch = s.take(batch)
	if len(batch) != 3 || s.bytes != 80 {
		t.Errorf("%d messages of %d bytes were taken, want 3 of 80", len(batch), s.bytes)
	}
	s.open = false
	f(0, false) // nothing was queued since the last report
	s.take(batch)
	s.reset(true, false)
	f(0, false)
	s.reset(false, false)
	f(0, false) // the reset has reported the loss
	if s.count != 0 || s.bytes != 0 {
		t.Errorf("an empty queue counts %d messages, %d bytes", s.count, s.bytes)
	}
}

func TestSender_KeepsOrder(t *testing.T) {
	s := testSender(t, QueueLimit{Bytes: 1 << 30, Messages: 1 << 20})
	large := make([]byte, 100<<10)
	sent, taken := 0, 0
	var batch []frame
	for round := range 200 {
		for range round * 7 % 50 {
			s.enqueue(frame{to: actor.ID{N: uint32(sent)}, body: large[:len(large)*(sent%2)]})
			sent++
		}
		batch = s.take(batch)
		for i := range batch {
			if n := batch[i].to.N; n != uint32(taken) {
				t.Fatalf("message %d was taken as the %dth", n, taken)
			}
			taken++
		}
	}
	if taken < 1000 {
		t.Errorf("only %d of %d messages were taken", taken, sent)
	}
}
