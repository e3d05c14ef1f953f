//go:build !portable

package loop

import (
	"io"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestLoop_HandsOverWhileSaturated(t *testing.T) {
	t.Parallel()
	l := start(t)
	l.watch.saturation = saturation{cores: 8, readTimes: func() coreTimes { return coreTimes{} }}
	handedOver := make(chan struct{}, 2)
	for range cap(handedOver) {
		s, other := pairOn(t, l)
		s.Feed(&choosy{})
		go io.Copy(io.Discard, other)
		var reply taskFunc
		reply = func(Turn) {
			if l.HandedOver() {
				handedOver <- struct{}{}
				return
			}
			s.WriteNow([]byte{1})
			l.Post(reply, Soon)
		}
		l.Post(reply, Soon)
	}
	for range cap(handedOver) {
		<-handedOver
	}
	for ticks := time.Tick(loadPeriod); l.HandedOver(); { // it takes its clients back although it gets no task
		<-ticks
	}
}

// stuck is a taker that stops its loop until it is closed.
type stuck chan struct{}

func (stuck) Wants() bool { return true }

func (s stuck) Take([]byte) {
	s <- struct{}{}
	<-s
}

func TestSocket_HandedOverNeedsNoLoop(t *testing.T) {
	blocker, toBlocker := pair(t)
	s, other := pairOn(t, blocker.Loop())
	taker := make(stuck)
	defer close(taker)
	blocker.Feed(taker)
	blocker.change(func() { blocker.watch(unix.EPOLLIN) }) // as a Read that waits does
	toBlocker.Write([]byte{1})
	<-taker

	s.Feed(taker)
	s.Loop().HandOver(true)
	go io.Copy(s, s)
	for i := range byte(100) {
		other.Write([]byte{i})
		var echo [1]byte
		if _, err := other.Read(echo[:]); err != nil || echo[0] != i {
			t.Fatalf("byte %d returns as %d, %v", i, echo[0], err)
		}
	}
}

func TestIdleTimeIn(t *testing.T) {
	for stat, want := range map[string]float64{"cpu  1 2 3 400 50 6 7\ncpu0 1 2 3 4 5 6 7\n": 4.5, "cpu 1\n": 0, "": 0} {
		if got := idleTimeIn(strings.NewReader(stat)); got != want {
			t.Errorf("%q has %v idle seconds, want %v", stat, got, want)
		}
	}
}
