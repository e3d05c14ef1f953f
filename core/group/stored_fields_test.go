package group_test

import (
	"errors"
	"reflect"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
)

func TestCatalog_OptionalFields(t *testing.T) {
	groups := []*event.Group{
		{Name: "a", PausedUntil: event.UntilResumed}, {Name: "b"}, {Name: "c", OnPark: event.Overtake},
		{Name: "d", After: actor.Second, PausedUntil: 17, OnPark: event.Hold},
	}
	if got, err := group.DecodeCatalog(group.EncodeCatalog(groups)); err != nil || !reflect.DeepEqual(got, groups) {
		t.Errorf("decoded %+v, %v", got, err)
	}
}

func TestProgress_OptionalFields(t *testing.T) {
	p := &group.Progress{
		Recorded: 3, HoldsFrom: 2, Releasing: []group.Span{{From: 1, To: 2}},
		Parking: []group.Parked{{}, {Stream: group.StreamHash{1, 2}}},
	}
	if got, err := group.DecodeProgress(p.Encode()); err != nil || !reflect.DeepEqual(got, p) {
		t.Errorf("decoded %+v, %v", got, err)
	}
	for name, field := range map[string]string{"an unknown": "\x7f\x00", "an empty": "\x01\x00", "a cut": "\x01\x02\x01"} {
		if _, err := group.DecodeProgress(append(p.Encode(), field...)); !errors.Is(err, group.ErrMalformed) {
			t.Errorf("%s field: %v", name, err)
		}
	}
}
