package client_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/client/clienttest"
	"sierradb/node"
)

// sharedValues is clients/cases/values.json. A time.Time always has a zone, and the client decodes no payloads.
type sharedValues struct {
	Comment     []string
	WithoutZone json.RawMessage `json:"times_without_zone"`
	Times       []struct {
		Text         time.Time
		Milliseconds *int64
	}
	Numbers  []struct{ JSON, Whole, Float string }
	Payloads []struct {
		Name, Before, Repeat, After string
		Times                       int
		IsJSON                      bool `json:"is_json"`
	}
}

func appendAndGet(t *testing.T, db *client.Client, e client.NewEvent) (client.Event, error) {
	e.Stream, e.Name = "values", "Stored"
	placed, err := db.Append(t.Context(), e)
	if err != nil {
		return client.Event{}, err
	}
	stored, _, err := db.Get(t.Context(), placed.ID)
	return stored, err
}

func TestValues_Times(t *testing.T) {
	db := clienttest.New(t)
	for _, c := range readSharedCases[sharedValues](t, "values.json").Times {
		stored, err := appendAndGet(t, db, client.NewEvent{Time: c.Text})
		if c.Milliseconds == nil {
			wantError(t, err, client.ErrInvalidArg, "")
			continue
		}
		since := fmt.Sprint("TIME ", *c.Milliseconds)
		if err != nil || stored.Time.UnixMilli() != *c.Milliseconds || client.Since(c.Text) != since ||
			client.Since(stored.Time) != since {
			t.Errorf("%v is stored as %v, %v, and its position is %q", c.Text, stored.Time, err, client.Since(c.Text))
		}
	}
}

func TestValues_Payloads(t *testing.T) {
	db := clienttest.NewWith(t, node.Options{SegmentSize: 64 << 20})
	values := readSharedCases[sharedValues](t, "values.json")
	var payloads []string
	for _, c := range values.Numbers {
		payloads = append(payloads, `{"n":`+c.JSON+`}`)
	}
	for _, c := range values.Payloads {
		payloads = append(payloads, c.Before+strings.Repeat(c.Repeat, c.Times)+c.After)
	}
	for _, payload := range payloads {
		stored, err := appendAndGet(t, db, client.NewEvent{Payload: []byte(payload)})
		if err != nil || string(stored.Payload) != payload {
			t.Errorf("%.50s comes back as %.50s, %v", payload, stored.Payload, err)
		}
	}
}
