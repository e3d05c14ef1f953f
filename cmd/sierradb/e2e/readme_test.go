package e2e

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const readme = "../../../README.md"

// TestREADME types the README's commands into redis-cli, against a server with default settings (but for the port and
// the directory). .ci/run runs its "make test".
func TestREADME(t *testing.T) {
	cli := redisCLI(t)
	text, err := os.ReadFile(readme)
	if err != nil {
		t.Fatal(err)
	}
	var languages, scripts []string
	for _, block := range codeBlock.FindAllStringSubmatch(string(text), -1) {
		languages = append(languages, block[1])
		if block[1] == "sh" {
			scripts = append(scripts, block[2])
		}
	}
	if !slices.Equal(languages, []string{"sh", "redis", "sh", "go"}) ||
		!slices.Equal(scripts, []string{"go run ./cmd/sierradb --client-address 127.0.0.1:9090\n", "make test\n"}) {
		t.Errorf("the README has commands that no test runs: blocks of %v, with %q", languages, scripts)
	}
	s := start(t, "")
	lines := strings.Split(strings.TrimSpace(fenced(t, string(text), "redis")), "\n")
	wants := [][]string{
		{`"stream_version":0`},
		{`"stream_version":1`},
		{`"{\"email\":\"alice@example.com\",\"name\":\"Alice\"}"`, `"EmailVerified"`},
		{"1"},
		{`"UserRegistered"`, `"EmailVerified"`},
	}
	if len(lines) != len(wants) {
		t.Fatalf("the README has %d commands, this test expects %d", len(lines), len(wants))
	}
	for i, line := range lines {
		// At a terminal redis-cli shows pushes by itself. The read that finds nothing
		// gives them the time that a person takes for the next command.
		if strings.HasPrefix(line, "ESUB") {
			line += "\nEREAD nobody FROM 0 BLOCK 500\nPING"
		}
		got := typeWith(t, cli, s, line, "-3", "--json", "--show-pushes", "yes")
		for _, want := range wants[i] {
			if !strings.Contains(got, want) || strings.Contains(got, "error:") {
				t.Errorf("%s shows\n%s\nwant %s", line, got, want)
			}
		}
	}

	const tail = "tail --from start user-123"
	if !strings.Contains(string(text), "`go run ./cmd/sierradb "+tail+"`") {
		t.Errorf("the README follows a stream in another way than %q", tail)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	args := append(strings.Fields(tail), "--address", s.addr, "--count", "2")
	if got, err := exec.CommandContext(ctx, binary(t), args...).CombinedOutput(); err != nil ||
		!strings.Contains(string(got), "EmailVerified") {
		t.Errorf("%s: %v\n%s\nwant both events", tail, err, got)
	}
}

// TestREADME_Compiles wants the README's Go code to stand in the example that is
// compiled and run.
func TestREADME_Compiles(t *testing.T) {
	text, err := os.ReadFile(readme)
	if err != nil {
		t.Fatal(err)
	}
	example, err := os.ReadFile("../../../node/example_test.go")
	if err != nil {
		t.Fatal(err)
	}
	body := strings.ReplaceAll(string(example), "\n\t", "\n")
	if block := fenced(t, string(text), "go"); len(block) < 100 || !strings.Contains(body, block) {
		t.Errorf("node/example_test.go does not contain the README's\n%s", block)
	}
}

// fenced returns the first code block of a language.
func fenced(t *testing.T, text, language string) string {
	t.Helper()
	_, rest, ok := strings.Cut(text, "\n```"+language+"\n")
	block, _, closed := strings.Cut(rest, "```")
	if !ok || !closed {
		t.Fatalf("the README has no block of %s", language)
	}
	return block
}
