package client_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
)

type benchLine struct {
	SKU      string `json:"sku"`
	Quantity int    `json:"quantity"`
}

type benchOrder struct {
	Customer string      `json:"customer"`
	Cents    int         `json:"cents"`
	Note     string      `json:"note"`
	Lines    []benchLine `json:"lines"`
}

type benchReading struct {
	Sensor  uuid.UUID `json:"sensor"`
	At      time.Time `json:"at"`
	Values  []float64 `json:"values"`
	IsValid bool      `json:"isValid"`
}

// A benchCustom has its own methods for JSON.
type benchCustom struct{ order benchOrder }

func (c benchCustom) MarshalJSON() ([]byte, error)     { return json.Marshal(c.order) }
func (c *benchCustom) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &c.order) }

// BenchmarkEventType compares typed events with encoding/json alone.
func BenchmarkEventType(b *testing.B) {
	order := benchOrder{"customer-7", 450, strings.Repeat("note ", 20), []benchLine{{"tea", 2}, {"cup", 1}}}
	at := time.Date(2026, time.March, 31, 12, 0, 0, 0, time.UTC)
	b.Run("plain", func(b *testing.B) { benchmarkType(b, order) })
	b.Run("scalars", func(b *testing.B) { benchmarkType(b, benchReading{uuid.New(), at, []float64{1.5, 2, 21.25}, true}) })
	b.Run("custom", func(b *testing.B) { benchmarkType(b, benchCustom{order}) })
	b.Run("upcast", func(b *testing.B) {
		upcaster := client.Upcast(func(old benchOrder) benchOrder { return old })
		t := client.EventType[benchOrder]{Name: "E", Schema: 2, Upcasters: map[int]client.Upcaster[benchOrder]{1: upcaster}}
		benchmarkRead(b, t, client.EventType[benchOrder]{Name: "E"}.New("s", order).Payload)
	})
}

func benchmarkType[T any](b *testing.B, data T) {
	t := client.EventType[T]{Name: "E"}
	payload := t.New("s", data).Payload
	b.Run("New", func(b *testing.B) { repeatCall(b, func() error { return t.New("s", data).Err() }) })
	b.Run("Marshal", func(b *testing.B) {
		repeatCall(b, func() error {
			_, err := json.Marshal(data)
			return err
		})
	})
	b.Run("Read", func(b *testing.B) { benchmarkRead(b, t, payload) })
	b.Run("Unmarshal", func(b *testing.B) { repeatCall(b, func() error { return json.Unmarshal(payload, new(T)) }) })
}

func benchmarkRead[T any](b *testing.B, t client.EventType[T], payload []byte) {
	repeatCall(b, func() error {
		_, err := t.Read(client.Event{Name: t.Name, Payload: payload})
		return err
	})
}

func repeatCall(b *testing.B, call func() error) {
	b.ReportAllocs()
	for b.Loop() {
		if err := call(); err != nil {
			b.Fatal(err)
		}
	}
}
