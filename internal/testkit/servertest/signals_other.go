//go:build !unix

package servertest

import (
	"os/exec"
	"syscall"
)

// This system has no such signals, so sending them fails.
const (
	Suspend = syscall.Signal(-1)
	Resume  = syscall.Signal(-2)
)

// LeadGroup does nothing: there are no process groups here.
func LeadGroup(*exec.Cmd) {}

// KillGroup kills only the command itself.
func KillGroup(cmd *exec.Cmd) error { return cmd.Process.Kill() }
