package upgrade

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

// The programs in Go and Java in testdata/clients/released have ordinary event types and states. Their arguments are an
// address and an action. With write, a program stores events and snapshots in a stream for each name, or prints
// "refused NAME". With read, it prints "value NAME VALUE" for each, and "evolved NAME COUNT" for the events that the
// load of a state has needed.

const (
	releaseWithoutComparison = "539d97ad" // 0.9.0
	releaseWithComparison    = "3deb5730" // 0.10.0
	releasedPrograms         = "../testdata/clients/released/"
)

func TestReleasedTypes_Go(t *testing.T) {
	compareWithReleases(t, []string{"Untyped"}, func(root string) []string {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(releasedPrograms+"go")); err != nil {
			t.Fatal(err)
		}
		e2e.Compile(t, "go", "-C", dir, "mod", "edit", "-replace", "sierradb="+root)
		e2e.Compile(t, "go", "-C", dir, "build", "-mod=mod", "-o", "program", ".") // the releases need other versions
		return []string{filepath.Join(dir, "program")}
	})
}

// A clientRun is what a program has done with one release of its client, on a server of its own.
type clientRun struct {
	program  []string
	address  string
	refused  []string
	warnings string
	stored   map[string]string // the payloads and the metadata of each stream
}

// compareWithReleases takes the names that 0.9.0 has refused, and a function that builds the program for a source tree.
func compareWithReleases(t *testing.T, refused []string, build func(root string) []string) {
	if os.Getenv("SIERRADB_E2E_LONG") == "" {
		t.Skip("SIERRADB_E2E_LONG is not set: the test builds the clients of two releases")
	}
	root, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	older := writeWith(t, build(releasedTree(t, releaseWithoutComparison)))
	last := writeWith(t, build(releasedTree(t, releaseWithComparison)))
	today := writeWith(t, build(root))

	if !slices.Equal(today.refused, refused) || !slices.Equal(older.refused, refused) {
		t.Errorf("0.9.0 refuses %v, and today's client %v; want %v", older.refused, today.refused, refused)
	}
	want := maps.Clone(older.stored)
	maps.Copy(want, last.stored)
	if !maps.Equal(today.stored, want) {
		t.Errorf("today's client stores\n%v\nwant\n%v", today.stored, want)
	}
	values, _ := today.run(t, today.address, "read")
	for stream := range today.stored {
		if !strings.HasPrefix(stream, "snapshot-") && !strings.Contains(values, "value "+stream+" ") {
			t.Errorf("today's client does not read %s", stream)
		}
		hadObjection := strings.Contains(last.warnings, stream) || slices.Contains(last.refused, stream)
		if strings.Contains(today.warnings, stream) != hadObjection {
			t.Errorf("for %s, today's client logs\n%s\nand 0.10.0\n%s", stream, today.warnings, last.warnings)
		}
	}
	for _, writer := range []clientRun{older, last} {
		got, _ := today.run(t, writer.address, "read")
		if want, _ := last.run(t, writer.address, "read"); got != want {
			t.Errorf("today's client reads\n%s\nand 0.10.0\n%s", got, want)
		}
		own, _ := writer.run(t, writer.address, "read")
		for line := range strings.Lines(own) {
			if strings.HasPrefix(line, "value ") && !(strings.Contains(got, line) && strings.Contains(values, line)) {
				t.Errorf("a released client reads %s, but today's reads\n%s\nand of its own events\n%s", line, got,
					values)
			}
		}
	}
	t.Logf("0.10.0 has refused %v; today's client stores %d streams, and reads\n%s", last.refused, len(want), values)
}

func releasedTree(t *testing.T, commit string) string {
	out, err := exec.Command("../../../../.ci/released", commit, "source", "sh", "-c", `cp -r . "$OUT"`).Output()
	if err != nil {
		t.Fatalf("get the source of %s: %v", commit, err)
	}
	return strings.TrimSpace(string(out))
}

// idOfSnapshot matches the id of the last event in a snapshot, which is random.
var idOfSnapshot = regexp.MustCompile(`"id":"[-0-9a-f]{36}"`)

func writeWith(t *testing.T, program []string) clientRun {
	r := clientRun{program: program, address: e2e.Start(t, "").Addr, stored: make(map[string]string)}
	var out string
	out, r.warnings = r.run(t, r.address, "write")
	r.refused = strings.Fields(strings.ReplaceAll(out, "refused ", ""))
	for e, err := range e2e.NewSagaRun(t, r.address).DB.Follow(t.Context(), client.All().UntilEnd(), client.Start) {
		if err != nil {
			t.Fatal(err)
		}
		r.stored[e.Stream] += string(e.Payload) + " " + idOfSnapshot.ReplaceAllString(string(e.Metadata), "") + "\n"
	}
	return r
}

func (r clientRun) run(t *testing.T, address, action string) (output, warnings string) {
	t.Helper()
	var log strings.Builder
	cmd := e2e.SagaPrograms{"": r.program}.Command(t, "", nil, address, action)
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s with %v: %v\n%s", action, r.program, err, &log)
	}
	return string(out), log.String()
}
