package sim

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/route"
	"sierradb/sim/plan"
)

// varied registers a variant of an append that differs by a payload.
func (m *handmade) varied(ap *Append) *Append {
	other := &Append{Key: ap.Key, Multi: ap.Multi, Events: slices.Clone(ap.Events)}
	other.Events[0].Payload = []byte("varied")
	return m.w.model.registerVariant(ap, other)
}

// TestVariant shows that any one of an append and its variants may land, and that the
// others must be refused.
func TestVariant(t *testing.T) {
	for _, variantFirst := range []bool{false, true} {
		m := newHandmade(t)
		ap := m.wants("a", "b")
		other := m.varied(ap)
		if m.varied(ap) != other || len(ap.Variants) != 1 {
			t.Fatal("a variant that is asked for again is not known")
		}
		first, second := ap, other
		if variantFirst {
			first, second = other, ap
		}
		req := m.attempt(1, 9, second)
		m.land(3, first)
		wantBroken(t, m.answer(m.attempt(1, 9, first), ackAll(first)), "")
		wantBroken(t, m.answer(req, ackAll(first)), "D1 acknowledged")
		wantBroken(t, m.answer(req, failure(conflictText(ap.Events[1].ID.String()))), "")
		wantBroken(t, m.answer(m.attempt(4, 9, second), wrongVersion("a", "0", "5")), "D4 once")
		fact := m.entryOf(second)
		wantBroken(t, m.w.model.Apply(0, fact), "D4 once")
	}
}

// TestVariant_Linear shows that the second opinion notices by itself when a
// variant is acknowledged that did not land.
func TestVariant_Linear(t *testing.T) {
	s := newHistory(t)
	if v, _ := s.w.checkLinear(); v != nil {
		t.Fatalf("a good history is refused: %v", v)
	}
	req := s.attempt(9, 12, s.varied(s.two))
	s.setReply(req, failure(conflictText(s.two.Events[0].ID.String())))
	if v, _ := s.w.checkLinear(); v != nil {
		t.Fatalf("a good history is refused: %v", v)
	}
	s.setReply(req, ackAll(s.two))
	v, _ := s.w.checkLinear()
	wantBroken(t, v, "D4 linearizable")
}

// TestVary shows that all kinds of variants are drawn, that each differs from
// its original in what it is asked for, and that few are of no kind.
func TestVary(t *testing.T) {
	m := newHandmade(t)
	ap := m.wants("a", "b")
	ap.Events[0].GivenTime, ap.Events[1].GivenTime = true, true
	g := &Gen{Rand: actor.NewRand(1), w: m.w, knobs: m.w.knobs}
	g.knobs.Tags = 3
	kinds := make(map[string]int)
	for range 1000 {
		other := &Append{Key: ap.Key, Multi: ap.Multi, Events: slices.Clone(ap.Events)}
		if !g.vary(other, ap.N) {
			kinds["none"]++
			continue
		}
		if ap.sameContent(other) {
			t.Fatalf("%v is no variant of %v", other.Events, ap.Events)
		}
		kinds[difference(ap, other)]++
	}
	for _, kind := range []string{"payload", "metadata", "timestamp", "order", "more", "fewer", "tags"} {
		if kinds[kind] < 30 {
			t.Errorf("of 1,000 variants %d differ by %s: %v", kinds[kind], kind, kinds)
		}
	}
	if delete(kinds, "none"); len(kinds) != 7 { // the tags that are drawn may be those that the event has
		t.Errorf("variants are of other kinds: %v", kinds)
	}
}

func difference(a, b *Append) string {
	switch {
	case len(b.Events) > len(a.Events):
		return "more"
	case len(b.Events) < len(a.Events):
		return "fewer"
	case a.Events[0].ID != b.Events[0].ID:
		return "order"
	}
	for i := range a.Events {
		switch x, y := a.Events[i], b.Events[i]; {
		case string(x.Payload) != string(y.Payload):
			return "payload"
		case string(x.Metadata) != string(y.Metadata):
			return "metadata"
		case x.Tags != y.Tags:
			return "tags"
		case x.Timestamp != y.Timestamp:
			return "timestamp"
		}
	}
	return "nothing"
}

// TestScript_Variants shows that a plan with requests instead of the means to
// draw them tells a retry from a variant, also when the first of them was left
// out.
func TestScript_Variants(t *testing.T) {
	m := newHandmade(t)
	request := func(payload string) *Append {
		req := m.w.requestOf(&plan.Request{
			Args: argv("EAPPEND", "a", plan.EventName(3, 0), "EVENT_ID", route.KeyOf("id").String(), "PAYLOAD", payload),
		})
		return req.Append
	}
	first, second := request("one"), request("two")
	if first == second || request("one") != first || request("two") != second || request("three") == second {
		t.Error("a retry is taken for a variant, or a variant for a retry")
	}
	if m.w.model.appends[3] != first || len(first.Variants) != 2 {
		t.Errorf("append 3 has %d variants, expected 2", len(first.Variants))
	}
}
