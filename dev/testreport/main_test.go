package main

import (
	"os"
	"strings"
	"testing"

	"sierradb/sim/mutants"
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

func TestReport_ListsOnlySkipsThatTheReaderCanActOn(t *testing.T) {
	var out strings.Builder
	r := report{out: &out, held: make(map[string][]event), skipped: make(map[string][]string)}
	skip := func(test, reason string) {
		r.add(event{Action: "output", Package: "p", Test: test, Output: "    a_test.go:1: " + reason + "\n"})
		r.add(event{Action: "skip", Package: "p", Test: test})
	}
	skip("FuzzBucket/seed#0", "[rapid] draw pages: 0x3")
	skip("TestMutants/skip-crc", "planted bugs need go test "+mutants.BuildFlag)
	r.printSkipped()
	if out.Len() > 0 {
		t.Errorf("nothing can be done, and the report is %q", &out)
	}
	skip("TestREADME", "redis-cli is not installed")
	r.printSkipped()
	if want := "\nSkipped tests:\n   1  redis-cli is not installed\n      TestREADME\n"; out.String() != want {
		t.Errorf("the report is %q, want %q", &out, want)
	}
}
