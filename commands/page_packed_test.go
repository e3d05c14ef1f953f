package commands_test

import (
	"bytes"
	"strings"
	"testing"

	. "sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/lending"
)

// storeOfLongNames has 200 events in partition 21. They have no data, so a packed page of them is all columns.
func storeOfLongNames(t *testing.T) *sessiontest.Store {
	store := sessiontest.NewStore()
	h := newHarness(t, Builtin(), store, Options{})
	for range 200 {
		h.Input(sessiontest.OnWire("EAPPEND", "user-123", strings.Repeat("n", 200)))
		h.Settle()
	}
	return store
}

var readPacked = sessiontest.OnWire("EPREAD", "21", "FROM", "0", "COUNT", "1000", "PACKED")

func TestPacked_ColumnsAreBorrowedAndFreed(t *testing.T) {
	store := storeOfLongNames(t)
	unlimited := newHarness(t, Builtin(), store, Options{})
	unlimited.Input(readPacked)
	unlimited.Settle()

	h := newHarness(t, Builtin(), store, Options{Budget: true, FreeBytes: 8 << 10})
	h.Input(readPacked)
	page := h.Store.Pending[0].Body.(*event.Query).Sink.(*Page)
	h.Settle()
	if len(h.Loans) != 1 || len(h.Out) > 0 {
		t.Fatalf("the session asks for %d loans and sends %d bytes, want one loan first", len(h.Loans), len(h.Out))
	}
	if size := page.PackedSize(); size != PackedFraming {
		t.Errorf("the page holds %d bytes while it waits for memory", size-PackedFraming)
	}
	h.Loans[0].Granted = h.Loans[0].Most
	h.Step(actor.Event{Kind: lending.LoanReply, Body: h.Loans[0]})
	h.Settle()
	if string(h.Out) != string(unlimited.Out) {
		t.Errorf("the reply after the loan has %d bytes, and differs from that without a limit, which has %d",
			len(h.Out), len(unlimited.Out))
	}
	for i, column := range page.PackedColumns() {
		if column != nil {
			t.Errorf("the idle connection keeps %d bytes of %s", cap(column), ColumnNames[i])
		}
	}
}

func TestPacked_ColumnsCountInReplyMax(t *testing.T) {
	const most = 10_000
	h := newHarness(t, Builtin(), storeOfLongNames(t), Options{ReplyMax: most})
	h.Input(readPacked)
	h.Settle()
	if n := len(h.Out); n > most || n < most*3/4 || !strings.Contains(string(h.Out), "+has_more\r\n:1\r\n") {
		t.Errorf("the reply has %d bytes and begins with %.30q, want nearly %d and has_more", n, h.Out, most)
	}
}

// dirtyBuffers fills the memory that it lends and takes back, as another session would.
type dirtyBuffers struct{ returned int }

func (*dirtyBuffers) Get(n int) []byte { return bytes.Repeat([]byte{'?'}, n)[:0] }

func (d *dirtyBuffers) Put(b []byte) {
	d.returned++
	copy(b[:cap(b)], bytes.Repeat([]byte{'!'}, cap(b)))
}

func TestPacked_ColumnsReturnTheirBuffer(t *testing.T) {
	store, buffers := storeOfLongNames(t), new(dirtyBuffers)
	plain, reusing := newHarness(t, Builtin(), store, Options{}), newHarness(t, Builtin(), store, Options{})
	reusing.Env.Buffers = buffers
	counts := []string{"100", "100", "200", "50", "1"} // so columns also outgrow their room, and leave some unused
	for _, count := range counts {
		read := sessiontest.OnWire("EPREAD", "21", "FROM", "0", "COUNT", count, "PACKED")
		plain.Input(read)
		plain.Settle()
		reusing.Input(read)
		reusing.Settle()
	}
	if !bytes.Equal(reusing.Out, plain.Out) {
		t.Error("the replies depend on what other users write into the buffers")
	}
	if want := len(counts) - 1; buffers.returned != want { // the size of the first page is not known in advance
		t.Errorf("%d buffers were returned, want %d", buffers.returned, want)
	}
}
