package sim

import (
	"fmt"
	"strings"
	"testing"

	"sierradb/core/forget"
)

// withClaim is a history with an event that has the tag "a" at sequence 1, and a request with a condition that is sent
// at step 10. With trimmed, an entry at step 5 has trimmed that event.
func withClaim(t *testing.T, unless string, trimmed bool) (*handmade, *Request) {
	m := newHandmade(t)
	m.land(1, m.wants("b"))
	tagged := m.wants("a")
	tagged.Events[0].Tags = tagsOf("a")
	m.land(2, tagged)
	if trimmed {
		noteDeletion(m.cn, &Request{Deletion: &Deletion{stream: streamA, maxLen: true}})
		m.w.model.entryAt = func(_ int, at forget.Mark) uint64 { return uint64(at) }
		if v := m.record(5, trimA(1)); v != nil {
			t.Fatal(v)
		}
	}
	req := m.attempt(10, 12, m.wants("c"))
	req.Unless, _ = readCondition(argv(append(strings.Fields(unless), "key", "stream")...))
	return m, req
}

func TestCheckCondition(t *testing.T) {
	f := func(unless string, trimmed, holds bool) {
		t.Helper()
		m, req := withClaim(t, unless, trimmed)
		if v := m.w.model.admits(req.Append); (v == nil) != holds || v != nil && v.Property != "D14 condition" {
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
		req.Reply = failure(fmt.Sprintf(matchedText, sequence))
		if v := m.w.checkMatched(req); (v == nil) != right || v != nil && v.Property != "D14 matched" {
			t.Errorf("UNLESS %s, sequence %d: %v", unless, sequence, v)
		}
	}
	f("TAG a", false, 1, true)
	f("TAG a", false, 0, false)
	f("TAG a", false, 2, false)
	f("TAG a FROM 2", false, 1, false)
	f("TAG a", true, 1, false)
}
