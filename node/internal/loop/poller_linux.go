//go:build !portable

package loop

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// poller knows which sockets are ready.
type poller struct {
	epoll int
	bell  int // an eventfd, which ends the wait
	// porch is a second epoll, which Go's runtime watches. It has the first one only while the loop is parked: else the
	// runtime would wake a thread for each packet.
	porch  *os.File
	parked syscall.RawConn // of porch

	mu        sync.Mutex
	sockets   map[int32]*Socket // by descriptor
	preferred []*Socket         // see serve

	// These belong to the goroutine that has the loop.
	events    [256]unix.EpollEvent
	ready     []unix.EpollEvent
	scratch   [idleReadMax]byte
	brisk     int       // short waits in a row
	scheduled time.Time // when it last came back from Go's scheduler
}

func newPoller() (p *poller, err error) {
	p = &poller{epoll: -1, bell: -1, sockets: make(map[int32]*Socket)}
	if err = p.open(); err != nil {
		p.close()
		return nil, fmt.Errorf("make an epoll: %w", err)
	}
	return p, nil
}

func (p *poller) open() (err error) {
	if p.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return err
	}
	if p.bell, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err != nil {
		return err
	}
	porch, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return err
	}
	err = errors.Join(unix.SetNonblock(porch, true), unix.EpollCtl(porch, unix.EPOLL_CTL_ADD, p.epoll, &unix.EpollEvent{}))
	p.porch = os.NewFile(uintptr(porch), "epoll")
	if err == nil {
		err = p.porch.SetDeadline(time.Time{}) // which fails unless the runtime watches it
	}
	if err == nil {
		p.parked, err = p.porch.SyscallConn()
	}
	// Each write is an edge, so the bell need never be read.
	return errors.Join(err, p.watch(p.bell, 0, unix.EPOLLIN|unix.EPOLLET))
}

func (p *poller) add(s *Socket) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sockets[int32(s.fd)] = s
}

func (p *poller) prefer(s *Socket) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.preferred = append(p.preferred, s)
}

func (p *poller) remove(s *Socket) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.sockets, int32(s.fd))
	p.preferred = slices.DeleteFunc(p.preferred, func(other *Socket) bool { return other == s })
}

func (p *poller) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.sockets)
}

// watch changes what a descriptor is watched for. For nothing, it is taken out: errors would still be reported.
func (p *poller) watch(fd int, before, events uint32) error {
	op := unix.EPOLL_CTL_MOD
	switch {
	case before == events:
		return nil
	case before == 0:
		op = unix.EPOLL_CTL_ADD
	case events == 0:
		op = unix.EPOLL_CTL_DEL
	}
	ev := unix.EpollEvent{Events: events, Fd: int32(fd)}
	return os.NewSyscallError("epoll_ctl", unix.EpollCtl(p.epoll, op, fd, &ev))
}

// briefWait is how long a loop waits in a system call, which wakes it soonest. Meanwhile the runtime looks at its
// thread again and again, which would take 5 % of a core at a hundred requests a second.
const briefWait = time.Millisecond

// briskMin is how many short waits in a row show that a loop has more to do than heartbeats and their answers.
const briskMin = 6

// yieldEvery is how often a busy loop passes through Go's scheduler. The runtime takes the processor from a goroutine
// that has kept it for 10 ms and is in a system call, and its monitor thread then wakes every 20 µs for a while.
const yieldEvery = 4 * time.Millisecond

// wait finds out which sockets are ready, and reports whether any is. If it may block, it waits for one, or for wake.
func (p *poller) wait(block bool) bool {
	if time.Since(p.scheduled) > yieldEvery {
		runtime.Gosched()
		p.scheduled = time.Now()
	}
	var timeout time.Duration
	if block && p.brisk >= briskMin {
		timeout = briefWait
	}
	p.look(timeout)
	if block && len(p.ready) == 0 {
		began := time.Now()
		p.park()
		p.scheduled = time.Now()
		p.brisk++
		if p.scheduled.Sub(began) >= briefWait {
			p.brisk = 0
		}
		p.look(0)
	}
	return len(p.ready) > 1 || len(p.ready) == 1 && int(p.ready[0].Fd) != p.bell
}

func (p *poller) look(timeout time.Duration) {
	n, err := epollWait(p.epoll, p.events[:], int(timeout.Milliseconds()))
	mustWork(err)
	p.ready = p.events[:max(n, 0)]
}

// park waits as a goroutine does, without a thread, until the epoll has something.
func (p *poller) park() {
	armed := false
	mustWork(p.parked.Read(func(porch uintptr) bool {
		if !armed {
			armed = true
			mustWork(watchOnce(int(porch), p.epoll))
		}
		n, err := epollWait(int(porch), p.events[:1], 0)
		mustWork(err)
		return n > 0
	}))
}

// mustWork takes the result of a call that only wrong arguments make fail.
func mustWork(err error) {
	if err != nil && err != unix.EINTR {
		panic("loop: epoll: " + err.Error())
	}
}

// serve tells the sockets what wait has found. One may hear what was meant for an earlier one with its descriptor, and
// then finds nothing to do.
//
// If wait has found as many sockets as it can take, thousands more may be in line. The preferred ones are then tried,
// too, because they bring the heartbeats of other nodes.
func (p *poller) serve() {
	if len(p.ready) == len(p.events) {
		p.mu.Lock()
		preferred := slices.Clone(p.preferred)
		p.mu.Unlock()
		for _, s := range preferred {
			s.ready(unix.EPOLLIN|unix.EPOLLOUT, p.scratch[:])
		}
	}
	for _, ev := range p.ready {
		p.mu.Lock()
		s := p.sockets[ev.Fd]
		p.mu.Unlock()
		if s != nil {
			s.ready(ev.Events, p.scratch[:])
		}
	}
}

func (p *poller) wake() {
	var one [8]byte
	binary.NativeEndian.PutUint64(one[:], 1)
	writeNow(p.bell, one[:]) // it fails after 2^64 writes
}

func (p *poller) close() {
	p.porch.Close() // it may be nil
	unix.Close(p.bell)
	unix.Close(p.epoll)
}

// blocksRead returns how much the process has read from disks, as opposed to the page cache.
func blocksRead() int64 {
	var u unix.Rusage
	unix.Getrusage(unix.RUSAGE_SELF, &u) // it can't fail with these arguments
	return int64(u.Inblock)
}
