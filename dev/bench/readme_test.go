package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const emptyReadme = "intro\n<!-- bench:summary begin -->\nold\n<!-- bench:summary end -->\nrest\n"

// runReadmeOn runs the readme command on copies of two documents, and returns what it left of both.
func runReadmeOn(t *testing.T, page, readme string) (status int, written, stderr string) {
	t.Helper()
	dir := t.TempDir()
	from := filepath.Join(dir, "performance.md")
	out := filepath.Join(dir, "README.md")
	for path, text := range map[string]string{from: page, out: readme} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	status, _, stderr = runBench(t, readmeCommand, "--from", from, "--out", out)
	return status, readText(t, from) + readText(t, out), stderr
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestQuote_Value(t *testing.T) {
	const page = `
## Empty

### Another table

| load | buckets | rate |
| --- | --- | --- |
| one | 4 | 9 |

## Full

| load | buckets | rate | ratio | missing |
| --- | --- | --- | --- | --- |
| one | 32 | 7 | 7 | 7 |
| one | 4 | 1,200 / 400 | 0.84 [0.72..0.89] | – / 1 |
`
	row := []string{"one", "4"}
	f := func(q quote, want string) {
		t.Helper()
		value, err := q.value(page)
		got := figure(value)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%+v gives %s, want %s", q, got, want)
		}
	}
	f(quote{"Full", row, "rate"}, "1,200")
	f(quote{"Full", row, "ratio"}, "0.84")
	f(quote{"Full", row, "missing"}, "in place of a figure")
	f(quote{"Full", row, "other"}, `no column "other"`)
	f(quote{"Full", []string{"two", "4"}, "rate"}, `no row "two | 4"`)
	f(quote{"Empty", row, "rate"}, "no table")
}

func TestRounded(t *testing.T) {
	for value, want := range map[float64]string{0.58: "0.6", 4.29: "4.3", 3926: "3,900", 161953: "160,000"} {
		compare(t, rounded(value), want)
	}
}

func TestReadme_ErrLeavesTheFile(t *testing.T) {
	one := func(page, readme, want string) {
		t.Helper()
		status, written, stderr := runReadmeOn(t, page, readme)
		if status != 1 || !strings.Contains(stderr, want) || written != page+readme {
			t.Errorf("status %d, %q, documents %q, want 1, %q and no change", status, stderr, written, want)
		}
	}
	good := readText(t, "../../docs/reference/performance.md")
	one(strings.Replace(good, "## "+appendHeading, "## Other", 1), emptyReadme, `section "Append": no table`)
	one(good, "no markers\n", "bench:summary begin")
}

func TestReadme_AgreesWithPerformancePage(t *testing.T) {
	readme := readText(t, "../../README.md")
	page := readText(t, "../../docs/reference/performance.md")
	status, written, stderr := runReadmeOn(t, page, readme)
	if status != 0 {
		t.Fatalf("status %d, errors\n%s", status, stderr)
	}
	if written != page+readme {
		t.Error("the README differs from the tables of docs/reference/performance.md: run `go run ./dev/bench readme`")
	}
}
