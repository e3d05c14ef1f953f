package guard

import (
	"errors"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/event"
)

func TestCheckExpected_RefusesFromFormat8On(t *testing.T) {
	unchecked := &event.Transaction{Key: uuid.Max, Events: []event.NewEvent{{Expected: event.Expected{Version: 3}}}}
	if err := CheckExpected(unchecked, event.Format7); err != nil || len(LikelyMistakes(unchecked)) != 1 {
		t.Errorf("format 7 gives %v, and the warnings %q", err, LikelyMistakes(unchecked))
	}
	if err := CheckExpected(unchecked, event.Format8); !errors.Is(err, event.ErrInvalid) {
		t.Errorf("format 8 gives %v", err)
	}
}
