//go:build unix

package server

import (
	"syscall"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

// TestSignals_Outlived sends the signals of closed terminals, log rotation and debugging, which end no server.
func TestSignals_Outlived(t *testing.T) {
	s := e2e.Start(t, "")
	c := e2e.Dial(t, s.Addr)
	for _, sig := range []syscall.Signal{
		syscall.SIGHUP, syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGPIPE, syscall.SIGALRM,
	} {
		s.Signal(sig)
		c.Must(t, "EAPPEND", "s", "E")
	}
	s.AwaitLog(t, "SIGHUP changes nothing")
	s.Stop(t)
}
