package smoke

import (
	"context"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

var shellComment = regexp.MustCompile(` +# .*`)

// TestREADME types the README's commands into redis-cli, against a server with default settings (but for the port and
// the directory). .ci/install runs its "git clone", .ci/run its "make test", TestExamples its decision, and TestPage of
// examples/bank its simulations.
func TestREADME(t *testing.T) {
	cli := e2e.RedisCLI(t)
	text, err := os.ReadFile(e2e.Readme)
	if err != nil {
		t.Fatal(err)
	}
	if lines := strings.Count(string(text), "\n"); lines > 150 {
		t.Errorf("the README has %d lines, want at most 150", lines)
	}
	var languages, scripts []string
	for _, block := range e2e.CodeBlock.FindAllStringSubmatch(string(text), -1) {
		languages = append(languages, block[1])
		if block[1] == "sh" {
			scripts = append(scripts, shellComment.ReplaceAllString(block[2], ""))
		}
	}
	const start = "git clone URL sierradb && cd sierradb\ngo run ./cmd/sierradb --client-address 127.0.0.1:9090\n"
	if !slices.Equal(languages, []string{"sh", "text", "ts", "console"}) || !slices.Equal(scripts, []string{start}) {
		t.Errorf("the README has commands that no test runs: blocks of %v, with %q", languages, scripts)
	}
	s := e2e.Start(t, "")
	lines := strings.Split(strings.TrimSpace(e2e.Fenced(t, string(text), "text")), "\n")
	for exchange := range slices.Chunk(lines, 2) {
		command, typed := strings.CutPrefix(exchange[0], "> ")
		if !typed || len(exchange) != 2 {
			t.Fatalf("%q is no command with its reply", exchange)
		}
		shown := exchange[1]
		got := e2e.TypeWith(t, cli, s, command, "-3", "--json")
		if !e2e.Matches(strings.ReplaceAll(shown, "...", "<any>"), got) {
			t.Errorf("%s answers\n%s\nbut the README shows\n%s", command, got, shown)
		}
	}

	const tail = "tail --from start user-123"
	if !strings.Contains(string(text), "`go run ./cmd/sierradb "+tail+"`") {
		t.Errorf("the README follows a stream in another way than %q", tail)
	}
	ctx, cancel := context.WithTimeout(t.Context(), e2e.Patience)
	defer cancel()
	args := append(strings.Fields(tail), "--address", s.Addr, "--count", "2")
	if got, err := exec.CommandContext(ctx, e2e.Binary(t), args...).CombinedOutput(); err != nil ||
		!strings.Contains(string(got), "EmailVerified") {
		t.Errorf("%s: %v\n%s\nwant both events", tail, err, got)
	}
}
