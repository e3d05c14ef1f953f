package event

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestParseNames(t *testing.T) {
	for list, want := range map[string][]string{
		"Paid":                {"Paid"},
		"Placed,Paid,Placed":  {"Paid", "Placed"},
		"Shop.Paid,, Shop,Z":  {"Shop.Paid, Shop", "Z"},
		`App\Paid,Order Sent`: {`App\Paid`, "Order Sent"},
		"a,,,b":               {"a,", "b"},
		" odd":                {" odd"},
	} {
		if got, err := ParseNames(list); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: %q, %v", list, got, err)
		}
	}
	for _, list := range []string{"", ",", "a,", ",a", "a, b", "\xff", strings.Repeat("a,", NamesMax) + "a"} {
		if got, err := ParseNames(list); !errors.Is(err, ErrInvalid) {
			t.Errorf("%.20q: %q, %v", list, got, err)
		}
	}
}

func TestCoversFiltered(t *testing.T) {
	sources := []Source{{Partition: 1}}
	filters := []*Filter{
		{Prefix: "a"}, {Prefix: "ab"}, {Names: []string{"a"}}, {Names: []string{"a", "b"}}, {Names: []string{"ab"}},
		{Prefix: "a", Names: []string{"b"}}, nil, {},
	}
	for _, was := range filters {
		var p Position
		p.Select(sources, 4)
		p.Narrow(was)
		for _, f := range filters {
			want := f == was || was == nil || was.Prefix == "" && was.Names == nil
			if err := p.CoversFiltered(sources, f); (err == nil) != want {
				t.Errorf("%+v goes on from a position of %+v: %v", f, was, err)
			}
		}
		if p.CoversFiltered([]Source{{Partition: 2}}, was) == nil {
			t.Errorf("a position of %+v covers another partition", was)
		}
	}
}
