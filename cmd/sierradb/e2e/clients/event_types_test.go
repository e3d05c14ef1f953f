package clients

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// The programs in testdata/clients/typed declare the same event type. With the argument write, each appends one event
// of schema 1 and one of schema 2. With read, each prints a line for every event of the stream.
type typedPayment struct {
	By     string    `json:"by"`
	At     time.Time `json:"at"`
	Amount string    `json:"amount"`
	ID     uuid.UUID `json:"id"`
	Count  int64     `json:"count"`
	Note   *string   `json:"note"`
}

type typedGreeting struct {
	Sender string `json:"sender"`
}

var (
	greetedType = client.EventType[typedGreeting]{Name: "Paid"}
	paidType    = client.EventType[typedPayment]{
		Name:   "Paid",
		Schema: 2,
		Upcasters: map[int]client.Upcaster[typedPayment]{1: client.Upcast(func(old typedGreeting) typedPayment {
			return typedPayment{By: old.Sender, At: time.UnixMilli(0), Amount: "0", Note: new("old")}
		})},
		Tags: func(p typedPayment) []string { return []string{"payment:" + p.ID.String()} },
	}
)

const typedID = "550e8400-e29b-41d4-a716-446655440000"

func TestEventTypes_AcrossLanguages(t *testing.T) {
	slowtest.Skip(t)
	const dir, stream = "../testdata/clients/typed/", "payments"
	programs := e2e.SagaPrograms{
		"typescript": {"node", dir + "typed.cjs", e2e.ClientTool(t, "TYPESCRIPT")},
		"python":     {e2e.ClientTool(t, "PYTHON"), "-B", dir + "typed.py"},
		"java":       compileJava(t, dir+"Payments.java", "Payments"),
	}
	address := e2e.Start(t, "").Addr
	db := e2e.NewSagaRun(t, address).DB
	run := func(language, action string) string {
		t.Helper()
		out, err := programs.Command(t, language, []string{"TZ=Asia/Tokyo"}, address, stream, action).CombinedOutput()
		if err != nil {
			t.Fatalf("%s in %s: %v\n%s", action, language, err, out)
		}
		return string(out)
	}

	at := time.Date(2026, 3, 1, 9, 30, 0, 123e6, time.FixedZone("", -5*3600))
	payment := typedPayment{By: "go é🍵", At: at, Amount: "12.30", ID: uuid.MustParse(typedID), Count: 1<<62 + 1}
	_, _, err := db.Commit(t.Context(), greetedType.New(stream, typedGreeting{"go"}), paidType.New(stream, payment))
	if err != nil {
		t.Fatal(err)
	}
	var want strings.Builder
	for _, language := range sagaLanguages {
		if language != "go" {
			run(language, "write")
		}
		fmt.Fprintln(&want, language, 0, "0", uuid.Nil, 0, "old", 0)
		fmt.Fprintln(&want, language, "é🍵", at.UnixMilli(), "12.30", typedID, payment.Count, "none", 1)
	}

	for _, language := range sagaLanguages {
		got := ""
		if language == "go" {
			got = readPayments(t, db, stream)
		} else {
			got = run(language, "read")
		}
		if got != want.String() {
			t.Errorf("%s has read\n%s\nwant\n%s", language, got, &want)
		}
	}
}

func readPayments(t *testing.T, db *client.Client, stream string) string {
	var lines strings.Builder
	for e, err := range db.ScanStream(t.Context(), stream, client.ScanOptions{}) {
		if err != nil {
			t.Fatal(err)
		}
		p, err := paidType.Read(e)
		if err != nil {
			t.Fatal(err)
		}
		note := "none"
		if p.Note != nil {
			note = *p.Note
		}
		fmt.Fprintln(&lines, p.By, p.At.UnixMilli(), p.Amount, p.ID, p.Count, note, len(e.Tags))
	}
	return lines.String()
}
