//go:build unix

package servertest

import (
	"os/exec"
	"syscall"
)

// The signals that suspend and resume a process.
const (
	Suspend = syscall.SIGSTOP
	Resume  = syscall.SIGCONT
)

// LeadGroup lets a command start in a session and a process group of its own.
func LeadGroup(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

// KillGroup kills a command that was started after [LeadGroup], and all processes in its group.
func KillGroup(cmd *exec.Cmd) error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
