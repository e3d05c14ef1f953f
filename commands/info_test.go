package commands

import (
	"fmt"
	"strings"
	"testing"

	"sierradb/core/status"
)

// redis-py 5 splits a value at its commas, and fails if a part has no equals sign.
func TestInfo_ReasonHasNoComma(t *testing.T) {
	fields := storeFields([]status.BucketState{{Bucket: 3, Err: failures["damage"]}}, 0)
	last := fields[len(fields)-1]
	parts := strings.Split(last[1], ",")
	if last[0] != "bucket3" || len(parts) != 2 || !strings.HasPrefix(parts[1], "reason=") ||
		!strings.Contains(parts[1], "expected 12345678") {
		t.Errorf("got %q", last)
	}
}

func TestClientInfo_CountsBuffers(t *testing.T) {
	h := newSubscriber(t, Options{})
	read, ping, info := onWire("ESVER", "a"), onWire("PING"), onWire("CLIENT", "INFO")
	h.input(read + ping + info + ping)
	h.settle()
	commands, pong := len(read+ping+info), len("+PONG\r\n")
	want := fmt.Sprintf(" multi=-1 qbuf=%d qbuf-free=0 argv-mem=%d obl=0 oll=2 omem=%d tot-mem=%d cmd=client|info\n",
		len(ping), commands, pong, len(ping)+commands+pong)
	if got := h.take(); !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
}
