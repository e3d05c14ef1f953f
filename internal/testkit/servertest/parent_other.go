//go:build !linux

package servertest

import "os/exec"

// endWithParent has no counterpart here: processes outlive this program if it is killed.
func endWithParent(*exec.Cmd) {}
