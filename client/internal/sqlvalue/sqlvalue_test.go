package sqlvalue

import (
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"math/big"
	"net/netip"
	"reflect"
	"testing"
	"time"
)

type line struct {
	Cents *int
	Tags  []string
	At    time.Time
	note  string
}

// A counter has a value that only its method shows.
type counter struct{ count *int64 }

func (c counter) Value() (driver.Value, error) {
	if c.count == nil {
		return nil, errors.New("no count")
	}
	return *c.count, nil
}

func TestFix_IgnoresLaterChanges(t *testing.T) {
	noon := time.Date(2026, time.March, 31, 12, 0, 0, 0, time.FixedZone("", 3600))
	values := func(cents *int, bytes []byte, tags []string, object map[string]any) []any {
		return []any{
			nil, "text", noon, netip.MustParseAddr("::1"), []byte(nil), []string{}, (*int)(nil), (*counter)(nil),
			cents, &cents, bytes, json.RawMessage(bytes), tags, [1][]string{tags}, object,
			line{cents, tags, noon, "kept"}, []*line{{Tags: tags}, nil},
		}
	}
	cents, bytes, tags, inner := 1, []byte("1"), []string{"a"}, []any{1}
	object := map[string]any{"list": inner, "none": nil}
	given := values(&cents, bytes, tags, object)
	fixed, areFixed := Fix(given)
	cents, bytes[0], tags[0], inner[0], object["new"] = 2, '2', "b", 2, 2
	clear(given)
	want := values(new(1), []byte("1"), []string{"a"}, map[string]any{"list": []any{1}, "none": nil})
	if !areFixed || !reflect.DeepEqual(fixed, want) {
		t.Errorf("Fix() = %v, %v; want %v", fixed, areFixed, want)
	}
}

func TestFix_AsksAValuer(t *testing.T) {
	fixed, areFixed := Fix([]any{counter{new(int64(7))}, sql.NullString{}})
	if want := []any{int64(7), nil}; !areFixed || !reflect.DeepEqual(fixed, want) {
		t.Errorf("Fix() = %v, %v; want %v", fixed, areFixed, want)
	}
}

func TestFix_PassesOnWhatItCannotCopy(t *testing.T) {
	loop := map[string]any{}
	loop["left"], loop["right"] = loop, loop
	for _, value := range []any{big.NewInt(7), []*big.Int{big.NewInt(7)}, counter{}, loop, make(chan int)} {
		fixed, areFixed := Fix([]any{1, value, 3})
		if areFixed || !reflect.DeepEqual(fixed, []any{1, value, 3}) {
			t.Errorf("a %T counts as fixed (%v), or was changed", value, areFixed)
		}
	}
}
