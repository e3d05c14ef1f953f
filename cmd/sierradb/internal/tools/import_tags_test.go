package tools

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/node"
)

func taggedLine(n int, stream, rest string) string {
	return fmt.Sprintf(`{"stream":%q,"name":"E%d","id":"550e8400-e29b-41d4-a716-44665544000%[2]d",`+
		`"time":"2026-03-01T14:30:00.000Z"%s}`, stream, n, rest) + "\n"
}

func TestImport_Tags(t *testing.T) {
	t.Chdir(t.TempDir())
	addr := serving(t, node.Options{Buckets: 1})
	lines := []string{
		taggedLine(0, "a-1", `,"tags":["z","a,\"é\""]`), taggedLine(1, "b-1", ""), taggedLine(2, "c-1", `,"tags":["z"]`),
	}
	importLines(t, addr, lines, cmdline.ExitOK, "3 events appended")
	importLines(t, addr, lines, cmdline.ExitOK, "3 already there")
	importLines(t, addr, []string{taggedLine(2, "c-1", `,"tags":["y"]`)}, cmdline.ExitError, "IDCONFLICT")
	f := func(want []string, flags ...string) {
		t.Helper()
		if got := exported(t, addr, flags...); !slices.Equal(got, want) {
			t.Errorf("export %v gives %q, want %q", flags, got, want)
		}
	}
	f(lines)
	f([]string{lines[0], lines[2]}, "--tag", "z")
	f(lines[:1], "--tag", "z", "--tag", `a,"é"`)
	f(lines[2:], "--tag", "z", "--events", "E1,E2")
	f(lines[1:], "--prefix", "b-", "--prefix", "c-*")
	f(lines, "--prefix", "b-", "--prefix", "*")
}

func TestImport_BadTags(t *testing.T) {
	t.Chdir(t.TempDir())
	addr := serving(t, node.Options{Buckets: 1})
	many := `"0"`
	for i := range 32 {
		many += fmt.Sprintf(`,"t%d"`, i)
	}
	for tags, want := range map[string]string{
		`"a"`: "an array of strings", `[1]`: "an array of strings", `[""]`: "tags:", `["\ud800"]`: "surrogate",
		`["` + strings.Repeat("x", 256) + `"]`: "255", "[" + many + "]": "at most 32",
	} {
		importLines(t, addr, []string{taggedLine(0, "a", ""), taggedLine(1, "a", `,"tags":`+tags)}, cmdline.ExitError, want)
	}
	importLines(t, addr, []string{
		taggedLine(0, "{tag}1", `,"transaction":1`), taggedLine(1, "tag", `,"transaction":1`),
		taggedLine(2, "{tag}1", `,"transaction":1,"tags":["a"]`),
	}, cmdline.ExitError, `stream "tag" can only be`)
	if got := exported(t, addr); len(got) > 0 {
		t.Errorf("the store has %q", got)
	}
}
