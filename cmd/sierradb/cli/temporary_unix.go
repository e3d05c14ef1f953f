//go:build unix

package cli

import (
	"os"
	"syscall"
)

// leaveProcessGroup lets a temporary server delete its directory when a test runner is killed with its whole process
// group. The end of the runner's pipe then stops the server. At a terminal the server stays, so that it gets Ctrl-C.
func leaveProcessGroup(stdin *os.File) {
	if st, err := stdin.Stat(); err == nil && st.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0 {
		_, _ = syscall.Setsid() // it fails only if the server leads a group of its own already
	}
}
