package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"sierradb/internal/testkit/servertest"
)

// build builds o.binary from the module that the working directory is in, with all planted bugs or with none.
func (o *options) build(ctx context.Context) error {
	var base string
	if len(o.bugs) > 0 {
		root, err := output(ctx, "", "go", "list", "-m", "-f", "{{.Dir}}")
		if err != nil {
			return err
		}
		overlay, err := output(ctx, root, "go", "run", "./dev/mutants")
		if err != nil {
			return err
		}
		base = filepath.Join(root, overlay)
	}
	dir, err := os.MkdirTemp("", "sierradb-chaos-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	overlay, err := servertest.Detours.Overlay(ctx, dir, base)
	if err != nil {
		return err
	}
	flags := []string{"-overlay", overlay}
	if o.race {
		flags = append(flags, "-race")
	}
	return servertest.Build(ctx, o.binary, servertest.Server, flags...)
}

// output runs a command in a folder and returns what it prints.
func output(ctx context.Context, dir, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}
