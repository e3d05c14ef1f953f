package client

import (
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
