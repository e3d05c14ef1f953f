package router

import (
	"errors"
	"strings"
	"testing"

	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/node/wire"
)

func TestRefuseUpgrade(t *testing.T) {
	current := status.NodeState{Condition: status.Up, Speaks: wire.Version}
	f := func(other status.NodeState, want string) {
		t.Helper()
		err := refuseUpgrade(&status.Cluster{Nodes: []status.NodeState{current, current, other}})
		if (err == nil) != (want == "") ||
			err != nil && !(errors.Is(err, event.ErrUnavailable) && strings.Contains(err.Error(), want)) {
			t.Errorf("beside %+v, the error is %v, want %q", other, err, want)
		}
	}
	f(current, "")
	f(status.NodeState{Gone: true}, "")
	f(status.NodeState{Condition: status.Up, Speaks: wire.Oldest, Version: "0.11.0"}, "node 2 runs version 0.11.0")
	f(status.NodeState{Condition: status.Stopped, Speaks: wire.Version}, "node 2 is not up")
	f(status.NodeState{Condition: status.Unheard}, "node 2 is not up")
}
