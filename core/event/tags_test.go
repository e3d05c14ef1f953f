package event

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestNewTags(t *testing.T) {
	long := strings.Repeat("é", 127) + "x"
	tags, err := NewTags("b", "a,c", "b", long)
	if want := []string{"b", "a,c", long}; err != nil || !slices.Equal(tags.List(), want) || tags.Len() != 3 {
		t.Fatalf("%q, %v", tags.List(), err)
	}
	if !tags.Has(long) || tags.Has("a") || tags.Has("") || tags.Check() != nil {
		t.Errorf("the set %q has other tags than were given", tags)
	}
	var many []string
	for i := range TagsMax + 1 {
		many = append(many, strconv.Itoa(i))
	}
	if _, err := NewTags(append(many[:TagsMax:TagsMax], "0")...); err != nil {
		t.Errorf("%d tags, one of them twice: %v", TagsMax, err)
	}
	for _, bad := range [][]string{{""}, {long + "x"}, {"a\x00"}, {"\xff"}, many} {
		if _, err := NewTags(bad...); !errors.Is(err, ErrInvalid) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func TestTags_Check(t *testing.T) {
	var many Tags
	for i := range TagsMax + 1 {
		many += Tags([]byte{1, 'A' + byte(i)})
	}
	for _, bad := range []Tags{"course:1", "\x00", "\x01a\x01a", "\x01\xff", "\x01a\x02b", many} {
		if err := bad.Check(); !errors.Is(err, ErrInvalid) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func TestTags_Equal(t *testing.T) {
	f := func(a, b string, want bool) {
		t.Helper()
		x, _ := NewTags(strings.Fields(a)...)
		y, _ := NewTags(strings.Fields(b)...)
		if x.Equal(y) != want || y.Equal(x) != want {
			t.Errorf("%q and %q: want %t", a, b, want)
		}
	}
	f("", "", true)
	f("a bc", "bc a", true)
	f("a b", "a c", false)
	f("a b", "a", false)
	f("a b", "abc", false)
}
