package e2e

import (
	"bytes"
	"context"
	"net"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"sierradb/internal/testkit/testenv"
)

// placeholders stand in expected output for what differs from run to run.
var placeholders = strings.NewReplacer(
	"<uuid>", `[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`,
	"<ms>", `1[0-9]{12}`,
	"<version>", `[0-9]+\.[0-9]+\.[0-9]+[-+.a-z0-9]*`,
	"<id>", `[0-9]+`,
	"<any>", `.+`,
)

// RedisCLI finds a redis-cli that has the option --json, which the manual uses.
func RedisCLI(t *testing.T) string {
	t.Helper()
	const program = "redis-cli"
	if exec.Command(program, "--json", "--version").Run() != nil {
		testenv.Missing(t, "redis-cli 7 or newer is not installed (package redis-tools)")
	}
	return program
}

// TypeWith types a line into redis-cli with some flags, and returns the output.
func TypeWith(t *testing.T, cli string, s *Server, line string, flags ...string) string {
	t.Helper()
	host, port, err := net.SplitHostPort(s.Addr)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, cli, append([]string{"-h", host, "-p", port}, flags...)...)
	cmd.Stdin = strings.NewReader(line + "\n")
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Run(); err != nil {
		t.Fatalf("%s: redis-cli: %v\n%s", line, err, &out)
	}
	return strings.TrimRight(out.String(), "\n")
}

// Matches compares output with what is expected, placeholders and all.
func Matches(want, got string) bool {
	pattern := placeholders.Replace(regexp.QuoteMeta(want))
	return regexp.MustCompile(`\A(?:` + pattern + `)\z`).MatchString(got)
}
