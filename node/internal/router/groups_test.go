package router

import (
	"errors"
	"testing"

	"sierradb/core/event"
	"sierradb/node/coordinator"
)

func TestGroupCall_ExtendedByAnOlderLeader(t *testing.T) {
	c := &groupCall{Query: new(event.Query), req: new(event.GroupRequest)}
	c.extended(new(coordinator.Request))
	if !errors.Is(c.Err, event.ErrOlderLeader) {
		t.Errorf("the empty answer of a dealer that does not know the request gives %v", c.Err)
	}
}
