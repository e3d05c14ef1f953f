//go:build !linux

package process

import "os/exec"

// endWithParent has no counterpart here: processes outlive this program if it is killed.
func endWithParent(*exec.Cmd) {}
