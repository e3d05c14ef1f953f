package main

import (
	"os"
	"strings"
	"testing"
)

func TestRun(t *testing.T) {
	t.Chdir(t.TempDir())
	f := func(body string, passes bool, want string) {
		t.Helper()
		source := "package m\nimport `testing`\nfunc TestA(t *testing.T) { t.Log(`noise`) }\n" +
			"func TestB(t *testing.T) {" + body + "}"
		if err := os.WriteFile("m_test.go", []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		err := run([]string{"-vet=off", "m_test.go"}, &out)
		if got := out.String(); (err == nil) != passes || !strings.Contains(got, want) || strings.Contains(got, "noise") {
			t.Errorf("%s: %v, want %q in\n%s", body, err, want, got)
		}
	}
	f("t.Log(`noise`); t.Skip(`needs root`)", true, "1  needs root\n      TestB\n")
	f("t.Error(`wrong sum`)", false, "wrong sum")
	f("go panic(`in the middle`); select {}", false, "panic: in the middle")
	f("missing()", false, "undefined: missing")
}
