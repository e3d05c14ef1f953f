package clients

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// A kindSample has each kind of value, declared as docs/guides/values.md says. The programs named kinds in
// testdata/clients/typed declare the same. With the argument write, each turns the lines that clients/cases/README.md
// defines for kinds.json into payloads, and with read, it does the reverse.
type kindSample struct {
	Room        string    `json:"room"`
	Day         string    `json:"day"`
	GraceMillis int64     `json:"graceMillis"`
	At          time.Time `json:"at"`
	Photo       []byte    `json:"photo"`
	Labels      []string  `json:"labels"`
	Note        *string   `json:"note"`
	Amount      string    `json:"amount"`
	Count       int64     `json:"count"`
}

const secondsOfDay = 24 * 60 * 60

func (s kindSample) line() string {
	day, _ := time.Parse(time.DateOnly, s.Day) // a wrong day gives a wrong line
	_, offset := s.At.Zone()
	labels := strings.Join(slices.Sorted(slices.Values(s.Labels)), ",")
	return fmt.Sprintln(s.Room, day.Unix()/secondsOfDay, s.GraceMillis, s.At.UnixMilli(), offset/60,
		cmp.Or(hex.EncodeToString(s.Photo), "-"), cmp.Or(labels, "-"), *cmp.Or(s.Note, new("-")), s.Amount, s.Count)
}

func drawKindSample(r *rand.Rand) kindSample {
	// Half of the times are whole minutes, of which some libraries leave out the seconds.
	at := time.UnixMilli(r.Int64N(8e12) - 2e12).Truncate([]time.Duration{1, time.Minute}[r.IntN(2)])
	s := kindSample{
		Room:        []string{"single", "double"}[r.IntN(2)],
		Day:         at.UTC().Format(time.DateOnly),
		GraceMillis: r.Int64N(1e12) - 1e6,
		At:          at.In(time.FixedZone("", r.IntN(2)*(r.IntN(105)-48)*15*60)),
		Labels:      []string{"<b>", `a"\`, "é🍵"}[r.IntN(4):],
		Note:        []*string{nil, new("null"), new("茶")}[r.IntN(3)],
		Amount:      fmt.Sprintf("%d.%0*d", r.Int64()>>r.IntN(64), 1+r.IntN(6), r.IntN(10)), // no exponent
		Count:       int64(r.Uint64()) >> r.IntN(64),
	}
	for range r.IntN(80) {
		s.Photo = append(s.Photo, byte(r.Uint32()))
	}
	return s
}

func TestEventKinds_FromEachLanguageToTheOthers(t *testing.T) {
	slowtest.Skip(t)
	const dir = "../testdata/clients/typed/"
	programs := e2e.SagaPrograms{
		"typescript": {"node", dir + "kinds.cjs", e2e.ClientTool(t, "TYPESCRIPT")},
		"dataclass":  {e2e.ClientTool(t, "PYTHON"), "-B", dir + "kinds.py", "dataclass"},
		"pydantic":   {e2e.ClientTool(t, "PYTHON"), "-B", dir + "kinds.py", "pydantic"},
		"java":       compileJava(t, dir+"Kinds.java", "Kinds"),
	}
	run := func(language, action, input string) string {
		cmd := programs.Command(t, language, []string{"TZ=Asia/Tokyo"}, action)
		cmd.Stdin = strings.NewReader(input)
		out, err := cmd.CombinedOutput() // so a warning fails the test
		if err != nil {
			t.Fatalf("%s in %s: %v\n%s", action, language, err, out)
		}
		return string(out)
	}

	var cases []struct{ Line, Payload string }
	text, err := os.ReadFile("../../../../clients/cases/kinds.json")
	if err := cmp.Or(err, json.Unmarshal(text, &cases)); err != nil {
		t.Fatal(err)
	}
	var lines, payloads string
	for _, c := range cases {
		lines += c.Line + "\n"
		payloads += c.Payload + "\n"
	}
	sampled := client.EventType[kindSample]{Name: "S"}
	for seed := range uint64(100) {
		s := drawKindSample(rand.New(rand.NewPCG(seed, 0)))
		lines += s.line()
		payloads += string(sampled.New("s", s).Payload) + "\n"
	}
	for language := range programs {
		payloads += run(language, "write", lines)
	}

	got := make(map[string]string)
	for payload := range strings.Lines(payloads) {
		s, err := sampled.Read(client.Event{Name: "S", Payload: []byte(payload)})
		if err != nil {
			t.Fatalf("%s: %v", payload, err)
		}
		got["go"] += s.line()
	}
	for language := range programs {
		got[language] = run(language, "read", payloads)
	}
	want := strings.Split(strings.Repeat(lines, 1+len(programs)), "\n")
	for language, output := range got {
		for i, line := range strings.Split(output, "\n") {
			if line != want[i] {
				t.Fatalf("%s reads %s as\n%s, want\n%s", language, strings.Split(payloads, "\n")[i], line, want[i])
			}
		}
	}
}
