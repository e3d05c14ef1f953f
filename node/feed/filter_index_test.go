package feed

import (
	"slices"
	"strings"
	"testing"

	"sierradb/core/event"
)

func TestFilterIndex_FindsThoseThatWantAnEvent(t *testing.T) {
	ev := &event.Event{Stream: "order-7", Name: "Paid", Tags: "\x01a\x01b"}
	manyNames := strings.Fields("A B C D E F G H I J K L M N O Paid Q")
	var x filterIndex
	var subscribers []*Subscriber
	for _, f := range []event.Filter{
		{}, {Prefix: "order-"}, {Prefix: "order-7"}, {Prefix: "order-8"}, {Prefix: "order-77"},
		{Prefix: "user-", OtherPrefixes: []string{"o", "o"}},
		{Names: []string{"Made", "Paid"}}, {Prefix: "order-", Names: []string{"Made"}},
		{Prefix: "user-", Names: []string{"Paid"}}, {Names: manyNames}, {Prefix: "user-", Names: manyNames},
		{Tags: []string{"b", "a"}}, {Names: []string{"Paid"}, Tags: []string{"c"}},
		{Tags: []string{"c"}, OtherItems: []event.FilterItem{{Names: []string{"Paid"}}}},
		{Tags: []string{"c"}, OtherItems: []event.FilterItem{{}}},
	} {
		sub := &Subscriber{filter: &f}
		subscribers = append(subscribers, sub)
		x.add(sub)
	}
	for _, sub := range slices.Backward(subscribers) {
		if got, want := slices.Contains(x.candidates(nil, ev), sub), sub.filter.Wants(ev); got != want {
			t.Errorf("%+v is a candidate: %v, want %v", *sub.filter, got, want)
		}
		x.remove(sub)
	}
	if x.count+len(x.lists)+len(x.lengths) > 0 {
		t.Errorf("%+v is left", x)
	}
}
