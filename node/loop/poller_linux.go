package loop

import (
	"encoding/binary"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// poller knows which sockets are ready.
type poller struct {
	epoll int
	bell  int // an eventfd, which ends the wait

	mu      sync.Mutex
	sockets map[int32]*Socket // by descriptor

	// These belong to the goroutine that has the loop.
	events  [256]unix.EpollEvent
	ready   []unix.EpollEvent
	scratch [ReadMax]byte
}

func newPoller() (*poller, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	bell, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		unix.Close(epoll)
		return nil, os.NewSyscallError("eventfd", err)
	}
	p := &poller{epoll: epoll, bell: bell, sockets: make(map[int32]*Socket)}
	// Each write is an edge, so the bell need never be read.
	if err := p.watch(bell, 0, unix.EPOLLIN|unix.EPOLLET); err != nil {
		p.close()
		return nil, err
	}
	return p, nil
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
	return os.NewSyscallError("epoll_ctl", unix.EpollCtl(p.epoll, op, fd, &unix.EpollEvent{Events: events, Fd: int32(fd)}))
}

// wait finds out which sockets are ready, and reports whether any is. If it may block, it waits for one, or for wake.
func (p *poller) wait(block bool) bool {
	timeout := 0
	if block {
		timeout = -1
	}
	n, err := unix.EpollWait(p.epoll, p.events[:], timeout)
	if err != nil && err != unix.EINTR {
		panic("loop: epoll_wait: " + err.Error()) // only wrong arguments make it fail
	}
	p.ready = p.events[:max(n, 0)]
	return n > 1 || n == 1 && int(p.ready[0].Fd) != p.bell
}

// serve tells the sockets what wait has found. One may hear what was meant for an earlier one with its descriptor, and
// then finds nothing to do.
func (p *poller) serve() {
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
	unix.Write(p.bell, one[:]) // it fails after 2^64 writes
}

func (p *poller) close() {
	unix.Close(p.bell)
	unix.Close(p.epoll)
}

// blocksRead returns how much the process has read from disks, as opposed to the page cache.
func blocksRead() int64 {
	var u unix.Rusage
	unix.Getrusage(unix.RUSAGE_SELF, &u) // it can't fail with these arguments
	return int64(u.Inblock)
}
