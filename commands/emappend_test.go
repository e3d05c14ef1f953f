package commands

import (
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/base/guard"
)

type causeHooks struct {
	actor.NoHooks
	causes string
}

func (h *causeHooks) Observe(fact any) {
	if w, is := fact.(*guard.Warning); is {
		h.causes += w.Cause
	}
}

func TestEMAppend_WarnsOfKeywordsAsStreams(t *testing.T) {
	f := func(command, stream, want string) {
		t.Helper()
		h, hooks := newHarness(t, Builtin(), newFakeStore(), Options{}), new(causeHooks)
		h.env.Hooks = hooks
		reply := h.do(command, "550e8400-e29b-41d4-a716-446655440000", "order-1", "Placed", stream, "7")
		if strings.HasPrefix(reply, "-") || !strings.Contains(reply, stream) {
			t.Errorf("%s stores no event in %s: %q", command, stream, reply)
		}
		if !strings.Contains(hooks.causes, want) || want == "" && hooks.causes != "" {
			t.Errorf("%s with %s: the warning is %q, want %q", command, stream, hooks.causes, want)
		}
	}
	f("EMAPPEND", "TAG", "use ETAPPEND")
	f("EMAPPEND", "unless", "use ETAPPEND")
	f("ETAPPEND", "AFTER_TICK", "put it before the partition key")
	f("EMAPPEND", "tag-1", "")
}
