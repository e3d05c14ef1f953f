package client

import (
	"context"
	"errors"
	"runtime"
	"testing"

	"github.com/google/uuid"
)

func TestIDCases(t *testing.T) {
	type idCase struct {
		Cause, Gives uuid.UUID
		Purpose      string
		Once         *struct {
			Group, Key, Step string
			N                int
		}
	}
	for _, c := range readCases[idCase](t, "ids.json") {
		if got := IDFrom(c.Cause, c.Purpose); got != c.Gives {
			t.Errorf("%+v: got %s", c, got)
		}
		if c.Once == nil {
			continue
		}
		origin := cause{lineage: lineageOf(c.Cause, nil), group: c.Once.Group, key: c.Once.Key}
		if got := origin.idOf(c.Once.Step, c.Once.N); got != c.Gives {
			t.Errorf("%+v: got %s, want %s", *c.Once, got, c.Gives)
		}
	}
}

func TestWork_TakesTheErrorOfACallThatOutlastsItsHandler(t *testing.T) {
	db := &Client{shared: &shared{}}
	noFunds := errors.New("no funds")
	handle := func(_ context.Context, job Job) error {
		_, end := job.origin.beginCall()
		go func() {
			for hasReturned := false; !hasReturned; runtime.Gosched() {
				job.origin.mu.Lock()
				hasReturned = job.origin.hasReturned
				job.origin.mu.Unlock()
			}
			end(noFunds)
		}()
		return nil
	}
	w := &working{Worker: Worker{Group: "g", Handle: handle}, c: db}
	if err := w.call(t.Context(), Job{}); !errors.Is(err, noFunds) {
		t.Errorf("got %v, want the error of the call", err)
	}
}
