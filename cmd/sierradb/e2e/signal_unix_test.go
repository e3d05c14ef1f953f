//go:build unix

package e2e

import (
	"syscall"
	"testing"
)

// TestSignals_Outlived sends the signals of closed terminals, log rotation and debugging, which end no server.
func TestSignals_Outlived(t *testing.T) {
	s := start(t, "")
	c := dial(t, s.addr)
	for _, sig := range []syscall.Signal{
		syscall.SIGHUP, syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGPIPE, syscall.SIGALRM,
	} {
		s.Signal(sig)
		c.must(t, "EAPPEND", "s", "E")
	}
	s.awaitLog(t, "SIGHUP changes nothing")
	s.stop(t)
}
