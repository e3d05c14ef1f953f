package index

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"sierradb/core/deletion"
	"sierradb/core/event"
)

// searchDue returns the keys of all candidates up to a time, which it gets in pieces, and the time of the next one.
func (x *aged) searchDue(s DueSearch) (keys []event.DueKey, next int64) {
	x.t.Helper()
	for {
		at, r, err := x.Due(nil, s)
		x.must(err)
		for i, key := range r.Keys {
			if ev := &x.events[at[i].Offset/placeOf(1).Offset-1]; ev.DueKey() != key {
				x.t.Fatalf("the key %v has the location of %v", key, ev.DueKey())
			}
		}
		keys = append(keys, r.Keys...)
		if r.Next == 0 || r.Next > s.Until {
			return keys, r.Next
		}
		s.From = r.Rest
	}
}

// wantDue compares a search with all events. Only a table in memory may still have the keys of deleted events.
func (x *aged) wantDue(s DueSearch) {
	x.t.Helper()
	var want []event.DueKey
	var wantNext int64
	for i := range x.events {
		ev := &x.events[i]
		switch key := ev.DueKey(); {
		case ev.Due == 0 || key.Compare(s.From) < 0 || !s.Filter.Wants(ev):
		case x.isDeleted(i) && uint64(i) < x.Written():
		case ev.Due <= s.Until:
			want = append(want, key)
		case wantNext == 0 || ev.Due < wantNext:
			wantNext = ev.Due
		}
	}
	slices.SortFunc(want, event.DueKey.Compare)
	got, next := x.searchDue(s)
	if !slices.Equal(got, want) || wantNext > 0 && (next == 0 || next > wantNext) {
		x.t.Fatalf("%+v finds %v and then %d, want %v and then %d", s, got, next, want, wantNext)
	}
}

func TestDue_RandomHistories(t *testing.T) {
	filters := []*event.Filter{
		nil, {Names: []string{"E0"}}, {Prefix: "c1-"}, {Prefix: "c"},
		{Prefix: "c0-", OtherPrefixes: []string{"c2-"}, Names: []string{"E1"},
			OtherItems: []event.FilterItem{{Names: []string{"E2"}}}},
	}
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		x := newAged(t, 5+random.IntN(150), seed%2 == 0)
		for range 10 {
			for range 25 {
				x.due = max(random.Int64N(30)-5, 0)
				p := random.IntN(2)
				x.add(event.PartitionID(p), "c"+strconv.Itoa(random.IntN(3))+"-"+strconv.Itoa(p), "E"+strconv.Itoa(random.IntN(3)))
			}
			for range random.IntN(4) {
				erased := x.events[random.IntN(len(x.events))].DueKey().Ref
				x.delete(deletion.Record{Kind: deletion.Erase, Event: deletion.Numbered(erased)})
			}
			x.catchUp()
			for _, f := range filters {
				from := x.events[random.IntN(len(x.events))].DueKey()
				x.wantDue(DueSearch{From: from, Until: random.Int64N(30), Filter: f, Limit: 1 + random.IntN(100)})
			}
		}
	}
}

func TestDue_WaitsForAFileThatMayLackKeys(t *testing.T) {
	x := newAged(t, 3, false)
	x.due = 7
	x.add(0, "s", "E")
	x.add(1, "s2", "E")
	x.catchUp()
	x.files[0].doubted = true
	search := DueSearch{Until: 7, Limit: 10}
	if _, _, err := x.Due(nil, search); !errors.Is(err, event.ErrUnavailable) || !x.IsCorrupt() {
		t.Fatalf("got %v, and the file is to be rebuilt: %t", err, x.IsCorrupt())
	}
	before, _ := x.Corrupt()
	x.finish(x.Remake(x.reread(before)))
	x.wantDue(search)
}

func TestDue_FailsBesideLostEvents(t *testing.T) {
	x := newAged(t, 0, false)
	x.KeepWhole()
	x.Lose(1, 3, x.AddCorruptRange(event.ErrCorrupt, false))
	if _, _, err := x.Due(nil, DueSearch{Limit: 1}); !errors.Is(err, event.ErrCorrupt) {
		t.Errorf("got %v", err)
	}
}
