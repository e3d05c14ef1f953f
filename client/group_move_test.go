package client_test

import (
	"errors"
	"testing"

	"sierradb/client"
)

func TestMoveGroup_IsNotRepeatedAfterAnUnknownOutcome(t *testing.T) {
	for name, reply := range map[string]string{"timeout": "-TIMEOUT the group may have moved\r\n", "lost": ""} {
		t.Run(name, func(t *testing.T) {
			db := play(t, func(c *fakeConn) {
				c.want("EGROUP", "MOVE", "g", "FROM", "0")
				c.write(reply)
			}).client()
			err := db.MoveGroup(within(t), "g", client.GroupMove{From: client.Beginning})
			if unknown, ok := errors.AsType[*client.UnknownError](err); !ok || unknown.Attempts != 1 {
				t.Errorf("got %v, want an unknown outcome after one attempt", err)
			}
		})
	}
}

func TestMoveGroup_NeedsFrom(t *testing.T) {
	err := play(t).client().MoveGroup(within(t), "g", client.GroupMove{Again: "fix-1"})
	wantError(t, err, client.ErrInvalidArg, "a move needs From")
}
