package main

import (
	"cmp"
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

// tableVariable names the table that the copy measures.
const tableVariable = "BENCH_TABLE"

func isIsolated() bool { return os.Getenv(isolatedVariable) != "" }

// isolated measures a table in that copy. If the machine can't run the table, its text says why.
func (b *bench) isolated(ctx context.Context, measure func(context.Context) (string, error)) (string, error) {
	if !isIsolated() {
		measure = b.isolate
	}
	text, err := measure(ctx)
	if errors.Is(err, errSkipped) {
		return wrap(fmt.Sprintf("This table was %v.", err)) + "\n", nil
	}
	return text, err
}

// isolate returns the current table from that copy.
func (b *bench) isolate(ctx context.Context) (string, error) {
	enter := []string{"unshare", "--net", "--mount", "sh", "-c", `ip link set lo up && exec "$@"`, "sh"}
	if err := runProgram(ctx, append(enter, "true")...); err != nil {
		return "", fmt.Errorf("%w: it needs root on Linux, unshare and ip (%w)", errSkipped, err)
	}
	slowdisk, _, err := b.buildModule(ctx, "slowdisk")
	if err != nil {
		return "", err
	}
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	words := slices.Concat(enter, []string{self}, b.args,
		[]string{"--sierradb", b.binary, "--redis", cmp.Or(b.redis, "none"), "--postgres", cmp.Or(b.postgres, "none")})
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Env = append(os.Environ(), isolatedVariable+"="+slowdisk, tableVariable+"="+b.table)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.Stderr = b.stderr
	text, err := cmd.Output()
	return string(text), err
}

// runIsolated is all that the copy does.
func (b *bench) runIsolated(ctx context.Context) error {
	at := slices.Index(tableNames(), os.Getenv(tableVariable))
	if at < 0 {
		return fmt.Errorf("%s names no table: unset %s", tableVariable, isolatedVariable)
	}
	text, err := tables[at].measure(b, ctx)
	fmt.Fprint(b.stdout, text)
	return errors.Join(err, b.stopAll())
}

// buildModule builds a program that has its own module below dev/bench, and also returns that directory.
func (b *bench) buildModule(ctx context.Context, name string) (binary, source string, err error) {
	if source, err = inModule(ctx, "dev/bench/"+name); err != nil {
		return "", "", err
	}
	binary = filepath.Join(b.dir, name)
	return binary, source, runProgram(ctx, "go", "-C", source, "build", "-o", binary, ".")
}

// inModule returns the path of a file in the module of the working directory.
func inModule(ctx context.Context, name string) (string, error) {
	root, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "sierradb").Output()
	if err != nil {
		return "", fmt.Errorf("find %s: run this program in SierraDB's repository (%w)", name, err)
	}
	return filepath.Join(strings.TrimSpace(string(root)), name), nil
}
