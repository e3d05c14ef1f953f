//go:build !portable

package loop

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// spareDescriptor is held while a socket has two descriptors, since a server reserves only one for that.
var spareDescriptor sync.Mutex

// followLoop lets Go's runtime watch the input of a socket whose loop has handed it over, so that its requests cost the
// loop nothing, and ends that afterwards. The caller is the socket's reader, and holds s.mu.
func (s *Socket) followLoop() {
	switch handedOver := s.loop.HandedOver(); {
	case s.taker == nil:
	case handedOver && s.file == nil:
		s.file = os.NewFile(uintptr(s.fd), "socket")
		s.file.SetReadDeadline(s.readDue) // if the runtime can't watch the file, reading it fails, too
	case !handedOver && s.file != nil && s.watched == 0:
		s.leaveRuntime()
	}
}

// leaveRuntime replaces the descriptor, as Adopt does. If there is no second one, the next Read tries again.
func (s *Socket) leaveRuntime() {
	if !spareDescriptor.TryLock() {
		return
	}
	defer spareDescriptor.Unlock()
	fd, err := unix.FcntlInt(uintptr(s.fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return
	}
	s.closeDescriptor()
	s.fd = fd
	s.register()
}

// readFile waits for input in Go's runtime. The caller holds s.mu, which is free meanwhile.
func (s *Socket) readFile(p []byte) (int, error) {
	file := s.file
	s.mu.Unlock()
	n, err := file.Read(p)
	s.mu.Lock()
	if err == nil {
		return n, nil
	}
	if why := s.usable(s.readDue); why != nil {
		return 0, why
	}
	if !os.IsTimeout(err) {
		s.ended = err
	}
	return 0, err
}

func readCoreTimes() coreTimes {
	var u unix.Rusage
	unix.Getrusage(unix.RUSAGE_SELF, &u) // it can't fail with these arguments
	times := coreTimes{used: time.Duration(u.Utime.Nano() + u.Stime.Nano()).Seconds()}
	if stat, err := os.Open("/proc/stat"); err == nil {
		defer stat.Close()
		times.idle = idleTimeIn(stat)
	}
	return times
}

// idleTimeIn returns the idle seconds in the first line of /proc/stat, or 0. A core that waits for a disk is idle, too.
func idleTimeIn(stat io.Reader) float64 {
	var line [256]byte
	n, _ := stat.Read(line[:])
	var busy, idle, waiting int64
	if _, err := fmt.Sscanf(string(line[:n]), "cpu %d %d %d %d %d", &busy, &busy, &busy, &idle, &waiting); err != nil {
		return 0
	}
	return float64(idle+waiting) / 100
}
