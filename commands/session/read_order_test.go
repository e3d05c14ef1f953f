package session

import (
	"testing"

	"sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/event"
)

// pipelineOfReads returns a session that has taken some reads.
func pipelineOfReads(t *testing.T, reads ...string) *harness {
	h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{})
	h.s.expectedReply = 1
	for _, read := range reads {
		h.Input(sessiontest.Lines(read))
	}
	return h
}

func TestReadOrder_WhichReadsRunTogether(t *testing.T) {
	const get = "EGET 550e8400-e29b-41d4-a716-446655440000"
	f := func(want int, reads ...string) {
		t.Helper()
		if sent := len(pipelineOfReads(t, reads...).Store.Pending); sent != want {
			t.Errorf("%d of %q are sent, want %d", sent, reads, want)
		}
	}
	f(4, "ESCAN a - +", "ESVER a", "EPSEQ {a}", "ESVER b")
	f(2, get, get, "ESVER a")
	f(1, "ESVER a", get)
	f(1, "EPREAD * FROM 0", "ESVER a")
	f(1, "ESVER a", "ESTREAMS")
	f(2, "EPREAD * FROM 0 BLOCK 0", "ESVER a")
}

func TestReadOrder_AnswersOutOfOrderAreRepeated(t *testing.T) {
	// An answer is for one of the open queries. Afterwards so many queries are open.
	type answer struct {
		query   int
		applied uint64
		open    int
	}
	const fails = 99
	f := func(name string, answers ...answer) {
		t.Helper()
		h := pipelineOfReads(t, "ESVER a", "ESVER a", "ESVER a")
		for i, a := range answers {
			h.s.env = &h.Env
			if a.applied == fails || !h.s.acceptsAnswer(h.Store.Pending[a.query].Body.(*event.Query), a.applied) {
				h.Store.Fail = event.ErrUnavailable
			}
			h.Answer(a.query)
			if open := len(h.Store.Pending); open != a.open {
				t.Fatalf("%s: %d queries are open after answer %d, want %d", name, open, i, a.open)
			}
		}
		if replies := h.Frames(); len(replies) != 3 || len(h.s.lastReads) > 0 {
			t.Errorf("%s: the replies are %q, and %d lists are left", name, replies, len(h.s.lastReads))
		}
	}
	f("in order", answer{0, 5, 2}, answer{0, 5, 1}, answer{0, 6, 0})
	f("overtaken", answer{1, 5, 2}, answer{1, 5, 1}, answer{0, 6, 2}, answer{0, 6, 1}, answer{0, 6, 0})
	f("shorter log", answer{0, 5, 2}, answer{0, 6, 1}, answer{0, 5, 1}, answer{0, 6, 0})
	f("failure between", answer{0, 6, 2}, answer{0, fails, 1}, answer{0, 5, 1}, answer{0, 6, 0})
	f("early failure", answer{1, fails, 2}, answer{1, 5, 1}, answer{0, 6, 1}, answer{0, 6, 0})
	f("answers without an index", answer{0, 0, 2}, answer{0, 0, 2}, answer{0, 0, 1}, answer{0, 0, 1}, answer{0, 0, 0})
}
