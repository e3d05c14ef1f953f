package setup

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"sierradb/internal/testkit/testenv"
)

// The cat of uutils 0.8 waits for a terminal inside splice, which holds the lock of the pipe that it writes. The one
// here drops such input instead, so that the test never hangs.
func TestRunScriptAtTerminal(t *testing.T) {
	dir := t.TempDir()
	for name, script := range map[string]string{
		"cat":         `[ -t 0 ] && [ $# = 0 ] || command -p cat "$@"`,
		"chgrp":       "true",
		"systemd-run": `while [ "$1" != /bin/sh ]; do shift; done; "$@"`,
	} {
		if err := os.WriteFile(dir+"/"+name, []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	script := strings.NewReplacer("/run/", dir+"/", "/usr/local/bin/sierradb", "tr").Replace(runScript)
	cmd := exec.Command("sh", "-c", script, "sh", "a-z", "A-Z")
	cmd.Stdin = terminalWith(t, "typed\n\x04")
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "TYPED\n" {
		t.Errorf("the script prints %q (%v), want what the tool makes of the typed line", out, err)
	}
}

func terminalWith(t *testing.T, typed string) *os.File {
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		testenv.Missing(t, "this test needs a pseudoterminal: %v", err)
	}
	t.Cleanup(func() { keyboard.Close() })
	var number uint32 // the zero unlocks the terminal, and the second request returns its number
	for _, request := range []uintptr{syscall.TIOCSPTLCK, syscall.TIOCGPTN} {
		_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, keyboard.Fd(), request, uintptr(unsafe.Pointer(&number)))
		if errno != 0 {
			t.Fatal(errno)
		}
	}
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { terminal.Close() })
	if _, err := keyboard.WriteString(typed); err != nil {
		t.Fatal(err)
	}
	return terminal
}
