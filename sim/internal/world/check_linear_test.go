package world

import (
	"testing"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// history is a small correct history, which tests then falsify.
type history struct {
	*Handmade
	one, two, lost *model.Append
	ackOne, ackTwo *Request
	refused        *Request // of a:0, when the stream is at 1
	refusedMulti   *Request // of b:1 and a:0: the second fails, the first would hold
	conflict       *Request
	early          *Request // a scan of the partition before two is acknowledged
	late, stream   *Request // scans of all
	last, version  *Request
	get, none      *Request
}

func newHistory(t *testing.T) *history {
	m := newHandmade(t)
	m.World.ReadBackFrom = 25
	s := &history{Handmade: m, one: m.Wants("a:empty"), two: m.Wants("a:0", "b", "b:0"), lost: m.Wants("c")}
	s.ackOne, s.ackTwo = m.Attempt(1, 3, s.one), m.Attempt(4, 8, s.two)
	m.Attempt(4, 20, s.lost)
	m.Land(2, s.one)
	m.Land(6, s.two)
	m.Land(15, s.lost)
	s.setReply(s.ackOne, AppendReply(s.one))
	s.setReply(s.ackTwo, TransactionReply(s.two))
	s.lost.Attempts[0].(*Request).Outcome = model.Unknown

	s.refused = m.Attempt(9, 10, m.Wants("a:0"))
	s.setReply(s.refused, wrongVersion("a", "1", "0"))
	s.refusedMulti = m.Attempt(9, 10, m.Wants("b:1", "a:0"))
	s.setReply(s.refusedMulti, wrongVersion("a", "1", "0"))
	s.conflict = m.Attempt(9, 10, m.Wants("z"))
	s.conflict.Append.Events[0].ID = s.two.Events[0].ID
	s.setReply(s.conflict, ErrorReply(conflictText(s.two.Events[0].ID.String())))

	first, second, third := s.one.Landed[0], s.two.Landed, s.lost.Landed[0]
	s.early = s.read(m.Scan(5, 7, ""), PageReply(false, first))
	s.late = s.read(m.Scan(30, 31, ""), PageReply(false, first, second[0], second[1], second[2], third))
	s.stream = s.read(m.Scan(9, 10, "a"), PageReply(false, first, second[0]))
	s.last = s.read(m.Request(9, 12, "EPSEQ"), NumberValue(3))
	s.last.Selection = event.Selection{Kind: event.LastSequence}
	s.version = s.read(m.Request(9, 12, "ESVER"), NumberValue(1))
	s.version.Selection = event.Selection{Kind: event.LastVersion, Stream: event.StreamKey{Key: s.two.Key, ID: "b"}}
	s.get = s.read(m.Request(9, 12, "EGET"), EventReply(second[1]))
	s.get.Selection = event.Selection{Kind: event.GetEvent, ID: s.two.Events[1].ID}
	s.none = s.read(m.Request(4, 5, "EGET"), resp3.Value{Kind: resp3.KindNull})
	s.none.Selection = s.get.Selection
	return s
}

// setReply answers a request.
func (s *history) setReply(req *Request, reply resp3.Value) {
	req.Reply, req.Outcome = reply, model.Done
	if reply.IsError() {
		req.Outcome = model.NotDone
	}
}

func (s *history) read(req *Request, reply resp3.Value) *Request {
	s.setReply(req, reply)
	s.World.History = append(s.World.History, req)
	return req
}

func wrongVersion(stream, current, expected string) resp3.Value {
	return ErrorReply("WRONGVER current stream version is " + current + " but expected " + expected +
		" for partition key ffffffff-ffff-ffff-ffff-ffffffffffff and stream id \"" + stream + "\"")
}

// TestCheck_Linear: a right history is explained, and none that is wrong in any
// way.
func TestCheck_Linear(t *testing.T) {
	f := func(what string, spoil func(s *history), property string) {
		t.Helper()
		s := newHistory(t)
		spoil(s)
		v, undecided := s.World.Checkers.Linear.CheckLinear()
		if undecided > 0 {
			t.Errorf("%s: porcupine gave up on a history of %d requests", what, len(s.World.History))
		}
		if (v == nil) != (property == "") {
			t.Errorf("%s: the verdict is %v", what, v)
		}
		WantBroken(t, v, property)
	}
	const bad = "D4 linearizable"
	f("a right history", func(*history) {}, "")
	f("events that damage cost", func(s *history) {
		s.one.Landed[0].Sequence = 7
		s.setReply(s.ackOne, AppendReply(s.one))
		s.World.Model.LoseFrom(0, 2)
	}, "")
	f("the unknown append never landed", func(s *history) {
		first, second := s.one.Landed[0], s.two.Landed
		s.late.Reply = PageReply(false, first, second[0], second[1], second[2])
	}, "")
	counted := func(readBackFrom uint64) func(*history) { // EPSEQ counts the unknown append, and no scan shows it
		return func(s *history) {
			s.World.ReadBackFrom, s.late.Call, s.late.Return = readBackFrom, 13, 14
			s.late.Reply = PageReply(false, s.one.Landed[0], s.two.Landed[0], s.two.Landed[1], s.two.Landed[2])
			s.last.Call, s.last.Return, s.last.Reply = 30, 31, NumberValue(4)
		}
	}
	f("an append lands during the read-back", counted(13), "")
	f("the read-back misses an earlier append", counted(25), bad)
	f("a refusal just before the change", func(s *history) {
		s.setReply(s.refused, wrongVersion("a", "empty", "0"))
		s.refused.Call, s.refused.Return = 1, 2
	}, "")

	f("stale scan", func(s *history) { s.early.Call, s.early.Return = 9, 10 }, bad)
	f("stale scan of a stream", func(s *history) { s.stream.Reply = PageReply(false) }, bad)
	f("stale length", func(s *history) { s.last.Reply = NumberValue(0) }, bad)
	f("length inside a transaction", func(s *history) { s.last.Call, s.last.Reply = 2, NumberValue(1) }, bad)
	f("stale version", func(s *history) { s.version.Reply = resp3.Value{Kind: resp3.KindNull} }, bad)
	f("version inside a transaction", func(s *history) { s.version.Call, s.version.Reply = 2, NumberValue(0) }, bad)
	f("version from the future", func(s *history) { s.version.Call, s.version.Return = 1, 2 }, bad)
	f("acknowledged, then not found", func(s *history) { s.none.Call, s.none.Return = 9, 10 }, bad)
	f("found before it was asked for", func(s *history) { s.get.Call, s.get.Return = 1, 2 }, bad)
	f("promises more", func(s *history) { s.late.Reply.Elems[1].Int = 1 }, bad)
	f("a page ends too early", func(s *history) { s.stream.Reply = PageReply(false, s.one.Landed[0]) }, bad)
	f("half a transaction", func(s *history) { s.late.Reply = PageReply(false, s.one.Landed[0], s.two.Landed[0]) }, bad)

	f("lost append", func(s *history) {
		s.late.Reply = PageReply(false, s.one.Landed[0])
		s.last.Reply = NumberValue(0)
		s.stream.Reply = PageReply(false, s.one.Landed[0])
		s.get.Reply = resp3.Value{Kind: resp3.KindNull}
		s.version.Reply = resp3.Value{Kind: resp3.KindNull}
	}, bad)
	f("reordered", func(s *history) {
		s.late.Reply = PageReply(false, s.one.Landed[0], s.two.Landed[1], s.two.Landed[0], s.two.Landed[2], s.lost.Landed[0])
	}, bad)
	f("reordered against real time", func(s *history) { s.ackOne.Call, s.ackOne.Return = 21, 22 }, bad)
	f("phantom", func(s *history) {
		ghost := *s.lost.Landed[0]
		ghost.Name = plan.EventName(99, 0)
		s.late.Reply = PageReply(false, s.one.Landed[0], s.two.Landed[0], s.two.Landed[1], s.two.Landed[2], &ghost)
	}, bad)
	f("another place than acknowledged", func(s *history) {
		s.one.Landed[0].Sequence = 7
		s.setReply(s.ackOne, AppendReply(s.one))
	}, bad)
	f("another version than acknowledged", func(s *history) {
		s.one.Landed[0].Version = 7
		s.setReply(s.ackOne, AppendReply(s.one))
	}, bad)
	f("applied twice", func(s *history) {
		again := *s.one.Landed[0]
		again.Sequence, again.Version = 4, 2
		s.late.Reply = PageReply(false, s.one.Landed[0], s.two.Landed[0], s.two.Landed[1], s.two.Landed[2], &again)
	}, bad)
	f("one id twice", func(s *history) {
		s.lost.Landed[0].ID = s.one.Landed[0].ID
		s.late.Reply = PageReply(false, s.one.Landed[0], s.two.Landed[0], s.two.Landed[1], s.two.Landed[2], s.lost.Landed[0])
	}, bad)
	f("refused and done", func(s *history) { s.lost.Attempts[0].(*Request).Outcome = model.NotDone }, bad)
	f("a broken expectation", func(s *history) { s.two.Events[0].Expected = event.At(1) }, bad)

	f("a refusal that tells an old version", func(s *history) { s.setReply(s.refused, wrongVersion("a", "0", "0")) }, bad)
	f("a refusal of what holds", func(s *history) { s.refused.Append.Events[0].Expected = event.At(1) }, bad)
	f("a refusal too early", func(s *history) { s.refused.Call, s.refused.Return = 1, 3 }, bad)
	f("a refusal for another stream", func(s *history) { s.setReply(s.refusedMulti, wrongVersion("b", "1", "0")) }, bad)
	f("a refusal that names a later event than the first that fails", func(s *history) {
		s.refusedMulti.Append.Events[0].Expected = event.At(0)
	}, bad)
	f("a refusal that skips an event which nobody could make hold", func(s *history) {
		s.refusedMulti.Append.Events[0].Expected = event.At(7)
	}, bad)
	f("a refusal after landing", func(s *history) {
		again := s.Attempt(9, 10, s.one)
		s.setReply(again, wrongVersion("a", "1", "empty"))
	}, bad)
	f("a conflict with nothing", func(s *history) {
		s.conflict.Append.Events[0].ID = s.lost.Events[0].ID
		s.conflict.Return = 10
		s.lost.Attempts[0].(*Request).Call = 11
	}, bad)
	f("a conflict with itself", func(s *history) {
		s.setReply(s.ackTwo, ErrorReply(conflictText(s.two.Events[0].ID.String())))
	}, bad)
}
