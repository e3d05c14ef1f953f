package servertest

import (
	"os/exec"
	"syscall"
)

// endWithParent makes a process end when this program does, however that happens.
func endWithParent(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
}
