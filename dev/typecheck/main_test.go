package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestRun_FindsWhatOneSystemLacks(t *testing.T) {
	t.Chdir(t.TempDir())
	err := os.CopyFS(".", fstest.MapFS{
		"go.mod":        {Data: []byte("module m\ngo 1.26\n")},
		"m_linux.go":    {Data: []byte("package m\nfunc Mount() {}")},
		"m.go":          {Data: []byte("package m\nfunc _() { Mount() }")},
		"inner_test.go": {Data: []byte("package m\nfunc _() { Mount() }")},
		"outer_test.go": {Data: []byte("package m_test\nimport `m`\nfunc _() { m.Mount() }")},
	})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	status := run([]string{"linux/amd64", "darwin/arm64"}, &out)
	got := out.String()
	if status != 1 || strings.Count(got, "\n") != 3 || strings.Count(got, "Mount (darwin/arm64)\n") != 3 {
		t.Errorf("exit status %d, want one error for macOS in each of three files:\n%s", status, got)
	}
}
