package clients

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// typesFolder has what released clients have stored, and the programs that did it. Its README describes both.
const typesFolder = "../testdata/stores/types/"

// storedTypes is what a program has done with one release of its client.
type storedTypes struct {
	Release string
	Refused []string // the names for which it has stored nothing
	Events  []storedEvent
	Values  []string // the lines with the values that it has read back
	Evolved []string // the lines with the number of events that the last release needs to load each state
}

type storedEvent struct {
	ID, PartitionKey                uuid.UUID
	Stream, Name, Payload, Metadata string
}

// TestStoredTypes has today's clients read the events and snapshots that released clients have stored. They must also
// store the same bytes as the last release, because an application's instances are upgraded one at a time.
func TestStoredTypes(t *testing.T) {
	slowtest.Long(t)
	python := e2e.ClientTool(t, "PYTHON")
	root, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	f := func(language string, build func(*testing.T) []string) {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			var releases []storedTypes
			if err := json.Unmarshal([]byte(e2e.ReadPage(t, typesFolder+language+".json")), &releases); err != nil {
				t.Fatal(err)
			}
			command := build(t)
			for _, stored := range releases {
				wantTypesRead(t, command, stored)
			}
			wantTypesWritten(t, command, releases[len(releases)-1])
		})
	}
	f("go", func(t *testing.T) []string {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(typesFolder+"go")); err != nil {
			t.Fatal(err)
		}
		e2e.Compile(t, "go", "-C", dir, "mod", "edit", "-replace", "sierradb="+root)
		e2e.Compile(t, "go", "-C", dir, "build", "-mod=mod", "-o", "program", ".")
		return []string{filepath.Join(dir, "program")}
	})
	f("python", func(t *testing.T) []string {
		return []string{python, "-B", typesFolder + "stored.py"}
	})
	f("typescript", func(t *testing.T) []string {
		dir := e2e.ClientTool(t, "TYPESCRIPT")
		return []string{"env", "NODE_PATH=" + dir + "/node_modules", "node", typesFolder + "stored.cjs", dir}
	})
	f("java", func(t *testing.T) []string { return compileJava(t, typesFolder+"Stored.java", "Stored") })
}

func wantTypesRead(t *testing.T, command []string, stored storedTypes) {
	s := e2e.Start(t, "")
	db := e2e.Connect(t, s)
	for _, e := range stored.Events {
		_, err := db.Append(t.Context(), client.NewEvent{
			ID: e.ID, PartitionKey: e.PartitionKey, Stream: e.Stream, Name: e.Name,
			Payload: []byte(e.Payload), Metadata: []byte(e.Metadata),
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	got, want := runTypes(t, command, s, "read"), slices.Concat(stored.Evolved, stored.Values)
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("of what %s has stored, the client reads\n%s\nwant\n%s",
			stored.Release, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// idOfSnapshot matches the id of the last event in a snapshot, which is random.
var idOfSnapshot = regexp.MustCompile(`"id":"[-0-9a-f]{36}"`)

func wantTypesWritten(t *testing.T, command []string, last storedTypes) {
	s := e2e.Start(t, "")
	refused := strings.Fields(strings.ReplaceAll(strings.Join(runTypes(t, command, s, "write"), " "), "refused", ""))
	if !slices.Equal(refused, last.Refused) {
		t.Errorf("the client refuses %v, and %s %v", refused, last.Release, last.Refused)
	}
	var got, want strings.Builder
	for _, e := range e2e.Collect(t, e2e.Connect(t, s).Follow(t.Context(), client.All().UntilEnd(), client.Start)) {
		got.WriteString(e.Stream + " " + string(e.Payload) + " " + string(e.Metadata) + "\n")
	}
	for _, e := range last.Events {
		want.WriteString(e.Stream + " " + e.Payload + " " + e.Metadata + "\n")
	}
	if idOfSnapshot.ReplaceAllString(got.String(), "") != idOfSnapshot.ReplaceAllString(want.String(), "") {
		t.Errorf("the client stores\n%sand %s\n%s", &got, last.Release, &want)
	}
}

// runTypes runs a program, and returns the lines that it has printed.
func runTypes(t *testing.T, command []string, s *e2e.Server, action string) []string {
	t.Helper()
	var log strings.Builder
	cmd := e2e.SagaPrograms{"": command}.Command(t, "", nil, s.Addr, action)
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s with %v: %v\n%s", action, command, err, &log)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}
