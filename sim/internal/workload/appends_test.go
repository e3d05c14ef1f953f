package workload

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

func TestCheck_Acknowledged(t *testing.T) {
	m := newHandmade(t)
	ap := m.Wants("a")
	req := m.Attempt(1, 5, ap)
	landed := *m.Land(3, ap)
	world.WantBroken(t, m.Answer(req, world.AppendReply(ap)), "")

	ap.Landed = nil
	world.WantBroken(t, m.Answer(req, world.AppendReply(&landed)), "D1 acknowledged")
	ap.Landed = landed.Landed

	wrong := world.AppendReply(ap)
	wrong.Elems[7] = world.NumberValue(9)
	world.WantBroken(t, m.Answer(req, wrong), "replies")
	wrong = world.AppendReply(ap)
	wrong.Elems = wrong.Elems[2:]
	world.WantBroken(t, m.Answer(req, wrong), "replies")
	req.Proto = resp3.RESP2
	world.WantBroken(t, m.Answer(req, world.AppendReply(ap)), "replies") // a map where a flat array belongs
}

// withClaim is a history with an event that has the tag "a" at sequence 1, and a request with a condition that is sent
// at step 10. With trimmed, an entry at step 5 has trimmed that event.
func withClaim(t *testing.T, unless string, trimmed bool) (*world.Handmade, *world.Request) {
	m := newHandmade(t)
	m.Land(1, m.Wants("b"))
	tagged := m.Wants("a")
	tagged.Events[0].Tags = world.TagsOf("a")
	m.Land(2, tagged)
	if trimmed {
		world.NoteDeletion(m.Conn, &world.Request{Deletion: &model.Deletion{Stream: world.StreamA, MaxLen: true}})
		m.World.Model.EntryAt = func(_ int, at deletion.Mark) uint64 { return uint64(at) }
		if v := m.Record(5, world.TrimA(1)); v != nil {
			t.Fatal(v)
		}
	}
	req := m.Attempt(10, 12, m.Wants("c"))
	req.Unless, _ = readCondition(world.Argv(append(strings.Fields("UNCHECKED "+unless), "key", "stream")...))
	return m, req
}

func TestCheckCondition(t *testing.T) {
	f := func(unless string, trimmed, holds bool) {
		t.Helper()
		m, req := withClaim(t, unless, trimmed)
		if v := m.World.Model.Admits(req.Append); (v == nil) != holds || v != nil && v.Property != "D14 condition" {
			t.Errorf("UNLESS %s: %v", unless, v)
		}
	}
	f("TAG a FROM 2", false, true)
	f("TAG a TAG b", false, true)
	f("PREFIX b TAG a", false, true)
	f("TAG a", true, true)
	f("TAG a FROM 1", false, false)
	f("TAG b OR EVENTS e0.0", false, false)
	f("TAG b FROM 3", false, false)
}

func TestCheckMatched(t *testing.T) {
	f := func(unless string, trimmed bool, sequence int, right bool) {
		t.Helper()
		m, req := withClaim(t, unless, trimmed)
		req.Reply = world.ErrorReply(fmt.Sprintf(world.MatchedText, sequence))
		if v := m.World.Checkers.Conditions.CheckMatched(req); (v == nil) != right ||
			v != nil && v.Property != "D14 matched" {
			t.Errorf("UNLESS %s, sequence %d: %v", unless, sequence, v)
		}
	}
	f("TAG a", false, 1, true)
	f("TAG a", false, 0, false)
	f("TAG a", false, 2, false)
	f("TAG a FROM 2", false, 1, false)
	f("TAG a", true, 1, false)
}

// TestVary shows that all kinds of variants are drawn, that each differs from
// its original in what it is asked for, and that few are of no kind.
func TestVary(t *testing.T) {
	m := newHandmade(t)
	ap := m.Wants("a", "b")
	ap.Events[0].GivenTime, ap.Events[1].GivenTime = true, true
	g := &world.Gen{Rand: actor.NewRand(1), World: m.World, Knobs: m.World.Knobs}
	g.Knobs.Tags = 3
	kinds := make(map[string]int)
	for range 1000 {
		other := &model.Append{Key: ap.Key, Multi: ap.Multi, Events: slices.Clone(ap.Events)}
		if !vary(g, other, ap.N) {
			kinds["none"]++
			continue
		}
		if ap.SameContent(other) {
			t.Fatalf("%v is no variant of %v", other.Events, ap.Events)
		}
		kinds[difference(ap, other)]++
	}
	for _, kind := range []string{"payload", "metadata", "timestamp", "order", "more", "fewer", "tags"} {
		if kinds[kind] < 30 {
			t.Errorf("of 1,000 variants %d differ by %s: %v", kinds[kind], kind, kinds)
		}
	}
	delete(kinds, "none")
	if len(kinds) != 7 { // the tags that are drawn may be those that the event has
		t.Errorf("variants are of other kinds: %v", kinds)
	}
}

func difference(a, b *model.Append) string {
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
