package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// Slow disks and far nodes need mounts and firewall rules. So that none of them reaches the machine or outlasts a run,
// a copy of this program measures their table in namespaces of its own.

// isolatedVariable marks that copy, and has the path of the program slowdisk.
const isolatedVariable = "BENCH_ISOLATED"

func isIsolated() bool { return os.Getenv(isolatedVariable) != "" }

// isolate returns the table of overloads from that copy.
func (b *bench) isolate(ctx context.Context) (string, error) {
	enter := []string{"unshare", "--net", "--mount", "sh", "-c", `ip link set lo up && exec "$@"`, "sh"}
	if err := runProgram(ctx, append(enter, "true")...); err != nil {
		return "", fmt.Errorf("%w: it needs root on Linux, unshare and ip (%w)", errSkipped, err)
	}
	source, err := inModule(ctx, "cmd/bench/slowdisk")
	if err != nil {
		return "", err
	}
	slowdisk := filepath.Join(b.dir, "slowdisk")
	if err := runProgram(ctx, "go", "-C", source, "build", "-o", slowdisk, "."); err != nil {
		return "", err
	}
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	words := slices.Concat(enter, []string{self}, b.args,
		[]string{"--sierradb", b.binary, "--dir", b.dir, "--redis", "none", "--postgres", "none"})
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Env = append(os.Environ(), isolatedVariable+"="+slowdisk)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.Stderr = b.stderr
	text, err := cmd.Output()
	return string(text), err
}

// runIsolated is all that the copy does.
func (b *bench) runIsolated(ctx context.Context) error {
	text, err := b.overloadTable(ctx)
	fmt.Fprint(b.stdout, text)
	return errors.Join(err, b.stopAll())
}

// inModule returns the path of a file in the module of the working directory.
func inModule(ctx context.Context, name string) (string, error) {
	root, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "sierradb").Output()
	if err != nil {
		return "", fmt.Errorf("find %s: run this program in SierraDB's repository (%w)", name, err)
	}
	return filepath.Join(strings.TrimSpace(string(root)), name), nil
}
