package world

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/route"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// TestStream_Skew: with a skew the hottest stream gets far more than its share,
// and the coldest still something.
func TestStream_Skew(t *testing.T) {
	k := &plan.Knobs{Streams: 8}
	g := &Gen{Rand: actor.NewRand(1), Knobs: k}
	share := func() (hottest, coldest int) {
		for range 8000 {
			switch g.Stream() {
			case StreamID(0):
				hottest++
			case StreamID(7):
				coldest++
			}
		}
		return hottest, coldest
	}
	hot, cold := share()
	if hot < 800 || hot > 1200 || cold < 800 || cold > 1200 {
		t.Errorf("without skew 8000 draws give the first stream %d and the last %d, expected about 1000 each", hot, cold)
	}
	k.Skew = 3
	hot, cold = share()
	if hot < 4000 || cold == 0 || cold > 100 {
		t.Errorf("with skew 8000 draws give the first stream %d and the last %d", hot, cold)
	}
	g.onlyStream = "only"
	if g.Stream() != "only" {
		t.Error("a burst that aims at one stream uses another")
	}
}

// A subscription that goes on at a position has to know where, whoever has got the same text since.
func TestHandedOut_KeepsExactPlaces(t *testing.T) {
	at := LogPlace{Entry: 25, next: 22}
	exact := &PullPosition{Places: []PlaceRange{{at, at}}}
	vague := &PullPosition{Places: []PlaceRange{{Hi: LogPlace{Entry: 28, next: 25}}}}
	var h HandedOut
	h.Note("p", vague)
	if h.Best("p") != vague {
		t.Errorf("all that is known is lost: %v", h.Best("p"))
	}
	h.Note("p", exact)
	h.Note("p", vague)
	if h.Best("p") != exact {
		t.Errorf("the places are %v, and were known to be %v", h.Best("p").Places, exact.Places)
	}
}

// varied registers a variant of an append that differs by a payload.
func (h *Handmade) varied(ap *model.Append) *model.Append {
	other := &model.Append{Key: ap.Key, Multi: ap.Multi, Events: slices.Clone(ap.Events)}
	other.Events[0].Payload = []byte("varied")
	return h.World.Model.RegisterVariant(ap, other)
}

// TestVariant shows that any one of an append and its variants may land, and that the
// others must be refused.
func TestVariant(t *testing.T) {
	for _, variantFirst := range []bool{false, true} {
		m := newHandmade(t)
		ap := m.Wants("a", "b")
		other := m.varied(ap)
		if m.varied(ap) != other || len(ap.Variants) != 1 {
			t.Fatal("a variant that is asked for again is not known")
		}
		first, second := ap, other
		if variantFirst {
			first, second = other, ap
		}
		req := m.Attempt(1, 9, second)
		m.Land(3, first)
		WantBroken(t, m.Answer(m.Attempt(1, 9, first), TransactionReply(first)), "")
		WantBroken(t, m.Answer(req, TransactionReply(first)), "D1 acknowledged")
		WantBroken(t, m.Answer(req, ErrorReply(conflictText(ap.Events[1].ID.String()))), "")
		WantBroken(t, m.Answer(m.Attempt(4, 9, second), wrongVersion("a", "0", "5")), "D4 once")
		fact := m.EntryOf(second)
		WantBroken(t, m.World.Model.Apply(0, fact), "D4 once")
	}
}

// TestVariant_Linear shows that the second opinion notices by itself when a
// variant is acknowledged that did not land.
func TestVariant_Linear(t *testing.T) {
	s := newHistory(t)
	if v, _ := s.World.Checkers.Linear.CheckLinear(); v != nil {
		t.Fatalf("a good history is refused: %v", v)
	}
	req := s.Attempt(9, 12, s.varied(s.two))
	s.setReply(req, ErrorReply(conflictText(s.two.Events[0].ID.String())))
	if v, _ := s.World.Checkers.Linear.CheckLinear(); v != nil {
		t.Fatalf("a good history is refused: %v", v)
	}
	s.setReply(req, TransactionReply(s.two))
	v, _ := s.World.Checkers.Linear.CheckLinear()
	WantBroken(t, v, "D4 linearizable")
}

// TestScript_Variants shows that a plan with requests instead of the means to
// draw them tells a retry from a variant, also when the first of them was left
// out.
func TestScript_Variants(t *testing.T) {
	m := newHandmade(t)
	request := func(payload string) *model.Append {
		req := m.World.requestOf(&plan.Request{
			Args: Argv("EAPPEND", "a", plan.EventName(3, 0), "EVENT_ID", route.KeyOf("id").String(), "PAYLOAD", payload),
		})
		return req.Append
	}
	first, second := request("one"), request("two")
	if first == second || request("one") != first || request("two") != second || request("three") == second {
		t.Error("a retry is taken for a variant, or a variant for a retry")
	}
	if m.World.Model.Appends[3] != first || len(first.Variants) != 2 {
		t.Errorf("append 3 has %d variants, expected 2", len(first.Variants))
	}
}
