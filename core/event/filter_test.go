package event

import (
	"errors"
	"hash/crc32"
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
			} else if err != nil && !strings.Contains(err.Error(), "FROM 0") {
				t.Errorf("the error names no remedy: %v", err)
			}
		}
		if p.CoversFiltered([]Source{{Partition: 2}}, was) == nil {
			t.Errorf("a position of %+v covers another partition", was)
		}
	}
}

func TestFilter_Matches(t *testing.T) {
	f := &Filter{
		Prefix: "a-", OtherPrefixes: []string{"b-"}, Tags: []string{"x", "y"},
		OtherItems: []FilterItem{{Names: []string{"A", "B"}, Tags: []string{"z"}}, {Names: []string{"C"}}},
	}
	for line, want := range map[string]bool{
		"a-1 N x y": true, "b-1 N y z x": true, "c-1 N x y": false, "a-1 N x": false, "a-1 N xy": false,
		"a-1 B z": true, "a-1 B": false, "a-1 N z": false, "b-1 C": true, "c-1 C": false,
	} {
		words := strings.Fields(line)
		tags, _ := NewTags(words[2:]...)
		if got := f.Matches(words[0], words[1], tags); got != want {
			t.Errorf("%s: got %v", line, got)
		}
	}
}

func TestFilter_Digest(t *testing.T) {
	// Positions that clients have stored contain this number.
	old := &Filter{Prefix: "order-", Names: []string{"Paid", "Placed"}}
	if got, want := old.digest(), crc32.ChecksumIEEE([]byte("order-\x00Paid\x00Placed")); got != want {
		t.Errorf("got %d, want %d", got, want)
	}
	a, b := []string{"a"}, []string{"b"}
	seen := map[uint32]bool{0: true}
	for _, same := range [][]Filter{
		{{Prefix: "a"}, {Prefix: "a", OtherPrefixes: a}},
		{{Prefix: "a", OtherPrefixes: b}, {Prefix: "b", OtherPrefixes: a}},
		{{Names: a}},
		{{Tags: a}, {Tags: []string{"a", "a"}}},
		{{Names: a, Tags: b}},
		{{Tags: []string{"a", "b"}}, {Tags: []string{"b", "a"}}},
		{{Tags: a, OtherItems: []FilterItem{{Tags: b}}}, {Tags: b, OtherItems: []FilterItem{{Tags: a}}}},
		{{Names: a, OtherItems: []FilterItem{{Tags: b}}}},
	} {
		digest := same[0].digest()
		if seen[digest] || same[len(same)-1].digest() != digest {
			t.Errorf("%+v must have one digest, which no other filter has", same)
		}
		seen[digest] = true
	}
}
