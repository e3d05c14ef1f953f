package commands

import (
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/base/lending"
)

// storeOfLongNames has 200 events in partition 21. They have no data, so a packed page of them is all columns.
func storeOfLongNames(t *testing.T) *fakeStore {
	store := newFakeStore()
	h := newHarness(t, Builtin(), store, Options{})
	for range 200 {
		h.input(onWire("EAPPEND", "user-123", strings.Repeat("n", 200)))
		h.settle()
	}
	return store
}

var readPacked = onWire("EPREAD", "21", "FROM", "0", "COUNT", "1000", "PACKED")

func TestPacked_ColumnsAreBorrowedAndFreed(t *testing.T) {
	store := storeOfLongNames(t)
	unlimited := newHarness(t, Builtin(), store, Options{})
	unlimited.input(readPacked)
	unlimited.settle()

	h := newHarness(t, Builtin(), store, Options{Budget: true, FreeBytes: 8 << 10})
	h.input(readPacked)
	page := h.s.at(h.s.head).page
	h.settle()
	if len(h.loans) != 1 || len(h.out) > 0 {
		t.Fatalf("the session asks for %d loans and sends %d bytes, want one loan first", len(h.loans), len(h.out))
	}
	if size := page.packed.size(); size != packedFraming {
		t.Errorf("the page holds %d bytes while it waits for memory", size-packedFraming)
	}
	h.loans[0].Granted = h.loans[0].Most
	h.step(actor.Event{Kind: lending.LoanReply, Body: h.loans[0]})
	h.settle()
	if string(h.out) != string(unlimited.out) {
		t.Errorf("the reply after the loan has %d bytes, and differs from that without a limit, which has %d",
			len(h.out), len(unlimited.out))
	}
	for i, column := range page.packed.columns {
		if column != nil {
			t.Errorf("the idle connection keeps %d bytes of %s", cap(column), columnNames[i])
		}
	}
}

func TestPacked_ColumnsCountInReplyMax(t *testing.T) {
	const most = 10_000
	h := newHarness(t, Builtin(), storeOfLongNames(t), Options{ReplyMax: most})
	h.input(readPacked)
	h.settle()
	if n := len(h.out); n > most || n < most*3/4 || !strings.Contains(string(h.out), "+has_more\r\n:1\r\n") {
		t.Errorf("the reply has %d bytes and begins with %.30q, want nearly %d and has_more", n, h.out, most)
	}
}
