package server

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/cmd/sierradb/e2e"
)

// valueTable is clients/cases/values.json, whose comment has the rules.
type valueTable struct {
	Times            []timeValue
	TimesWithoutZone []timeValue `json:"times_without_zone"`
	Numbers          []struct{ JSON string }
	Payloads         []struct {
		Name, Before, Repeat, After string
		Times                       int
	}
}

type timeValue struct {
	Text         string
	Milliseconds *int64
}

// valueTools runs the tools against one server, in a zone that is not UTC.
type valueTools struct {
	*testing.T
	address string
}

// A printedEvent is a line of export, or of tail --json.
type printedEvent struct {
	Time      time.Time
	Timestamp int64
	Data      json.RawMessage
	Payload   string
}

func TestTools_Values(t *testing.T) {
	var table valueTable
	text, err := os.ReadFile("../../../../clients/cases/values.json")
	if err == nil {
		err = json.Unmarshal(text, &table)
	}
	if err != nil {
		t.Fatal(err)
	}
	address := e2e.Start(t, "").Addr
	t.Run("times", func(t *testing.T) {
		valueTools{t, address}.checkTimes(slices.Concat(table.Times, table.TimesWithoutZone))
	})
	t.Run("numbers", func(t *testing.T) {
		var payloads []string
		for _, n := range table.Numbers {
			payloads = append(payloads, `{"n":`+n.JSON+`}`)
		}
		valueTools{t, address}.checkPayloads("numbers", payloads, payloads)
	})
	t.Run("payloads", func(t *testing.T) {
		var payloads, data []string
		for _, p := range table.Payloads {
			payload := p.Before + strings.Repeat(p.Repeat, p.Times) + p.After
			quoted, _ := json.Marshal(payload)
			payloads, data = append(payloads, payload), append(data, string(quoted))
		}
		valueTools{t, address}.checkPayloads("payloads", data, payloads)
	})
}

func (v valueTools) checkTimes(rows []timeValue) {
	var valid []timeValue
	var fields []string
	for _, row := range rows {
		field := fmt.Sprintf(`"time":%q`, row.Text)
		if row.Milliseconds != nil {
			valid, fields = append(valid, row), append(fields, field)
		} else if v.imports("refused", field) || len(v.events("export", "--plain", "--prefix", "refused")) > 0 {
			v.Errorf("import has taken the time %s", row.Text)
		}
	}
	if !v.imports("times", fields...) {
		v.Fatal("import has refused the times")
	}
	exported := v.events("export", "--plain", "--prefix", "times")
	tailed := v.events("tail", "--json", "--until-end", "times")
	if len(exported) != len(valid) || len(tailed) != len(valid) {
		v.Fatalf("of %d events, export has %d and tail %d", len(valid), len(exported), len(tailed))
	}
	for i, row := range valid {
		want := *row.Milliseconds
		if exported[i].Time.UnixMilli() != want || tailed[i].Timestamp != want {
			v.Errorf("%s: export has %s and tail %d, want %d", row.Text, exported[i].Time, tailed[i].Timestamp, want)
		}
		later := slices.DeleteFunc(slices.Clone(valid), func(r timeValue) bool { return *r.Milliseconds < want })
		if got := v.events("export", "--plain", "--prefix", "times", "--since", row.Text); len(got) != len(later) {
			v.Errorf("export --since %s has %d events, want %d", row.Text, len(got), len(later))
		}
	}
}

// checkPayloads imports lines with some values of the field data, and wants both tools to print the payloads.
func (v valueTools) checkPayloads(stream string, data, want []string) {
	var fields []string
	for _, value := range data {
		fields = append(fields, `"data":`+value)
	}
	if !v.imports(stream, fields...) {
		v.Fatal("import has refused the payloads")
	}
	exported := v.events("export", "--plain", "--prefix", stream)
	tailed := v.events("tail", "--json", "--until-end", stream)
	if len(exported) != len(want) || len(tailed) != len(want) {
		v.Fatalf("of %d events, export has %d and tail %d", len(want), len(exported), len(tailed))
	}
	for i, payload := range want {
		var quoted string // export writes a payload that is no object or list as a string
		if exported[i].Data[0] == '"' {
			if err := json.Unmarshal(exported[i].Data, &quoted); err != nil {
				v.Fatal(err)
			}
		}
		if got := cmp.Or(quoted, string(exported[i].Data)); got != payload || tailed[i].Payload != payload {
			v.Errorf("export has %.80q and tail %.80q, want %.80q", got, tailed[i].Payload, payload)
		}
	}
}

// imports reports whether import takes a file that has one event for each of some fields.
func (v valueTools) imports(stream string, fields ...string) bool {
	var lines strings.Builder
	for _, field := range fields {
		fmt.Fprintf(&lines, `{"stream":%q,"name":"Saved","id":"%s",%s}`+"\n", stream, uuid.New(), field)
	}
	file := filepath.Join(v.TempDir(), "events.jsonl")
	if err := os.WriteFile(file, []byte(lines.String()), 0o600); err != nil {
		v.Fatal(err)
	}
	code, _, stderr := v.run("import", file)
	v.Log(stderr)
	return code == 0
}

func (v valueTools) events(args ...string) (events []printedEvent) {
	code, stdout, stderr := v.run(args...)
	if code != 0 {
		v.Fatalf("%q: exit code %d: %s", args, code, stderr)
	}
	for line := range strings.Lines(stdout) {
		var e printedEvent
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			v.Fatalf("%q: %v in %.200s", args, err, line)
		}
		events = append(events, e)
	}
	return events
}

func (v valueTools) run(args ...string) (code int, stdout, stderr string) {
	return e2e.RunToolIn(v.T, []string{"env", "TZ=America/New_York"}, append(args, "--address", v.address)...)
}
