package commands

import (
	"math"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/event"
)

// parseOne reads one argument with f.
func parseOne[T any](word string, f func(*Args) T) (T, error) {
	var a Args
	a.reset(&Spec{Name: "TEST", Usage: "<it>"}, [][]byte{[]byte(word)}, 32)
	v := f(&a)
	return v, a.End()
}

func TestArgs_UUID(t *testing.T) {
	want := uuid.MustParse("550e8400-e29b-41d4-a716-446655440000")
	f := func(word string, ok bool) {
		t.Helper()
		got, err := parseOne(word, func(a *Args) uuid.UUID { return a.UUID("id") })
		if ok && (got != want || err != nil) {
			t.Errorf("UUID(%q) = %v, %v, want %v", word, got, err, want)
		}
		if !ok && (err == nil || !strings.HasPrefix(err.Error(), "INVALIDARG id must be a UUID, got ")) {
			t.Errorf("UUID(%q): got error %v", word, err)
		}
	}
	f("550e8400-e29b-41d4-a716-446655440000", true)
	f("550E8400-E29B-41D4-A716-446655440000", true)
	f("550e8400e29b41d4a716446655440000", true)
	f("{550e8400-e29b-41d4-a716-446655440000}", true)
	f("urn:uuid:550e8400-e29b-41d4-a716-446655440000", true)
	f("URN:UUID:550e8400-e29b-41d4-a716-446655440000", true)
	f(" \t\r\n550e8400-e29b-41d4-a716-446655440000 ", true)
	f("", false)
	f("550e8400", false)
	f("550e8400-e29b-41d4-a716-44665544000g", false)
	f("550e8400ge29b41d4a71644665544000", false)
	f("[550e8400-e29b-41d4-a716-446655440000]", false)
	f("{550e8400-e29b-41d4-a716-446655440000)", false)
	f("urn:guid:550e8400-e29b-41d4-a716-446655440000", false)
	f("550e8400_e29b_41d4_a716_446655440000", false)
}

func TestArgs_Uint(t *testing.T) {
	f := func(word string, want uint64, ok bool) {
		t.Helper()
		got, err := parseOne(word, func(a *Args) uint64 { return a.Uint("n") })
		if got != want || (err == nil) != ok {
			t.Errorf("Uint(%q) = %d, %v", word, got, err)
		}
	}
	f("0", 0, true)
	f("+0", 0, true)
	f("007", 7, true)
	f("+0000000000000000000000000000007", 7, true)
	f("18446744073709551615", math.MaxUint64, true)
	f("18446744073709551616", 0, false)
	f("99999999999999999999", 0, false)
	f("184467440737095516150", 0, false)
	f("", 0, false)
	f("+", 0, false)
	f("++1", 0, false)
	f("-0", 0, false)
	f(" 1", 0, false)
	f("1_000", 0, false)
	f("1e3", 0, false)
	f("0x10", 0, false)
	f("٣", 0, false)
}

func TestArgs_Int(t *testing.T) {
	f := func(word string, want int, ok bool) {
		t.Helper()
		got, err := parseOne(word, func(a *Args) int { return a.Int("n", 10) })
		if got != want || (err == nil) != ok {
			t.Errorf("Int(%q, 10) = %d, %v", word, got, err)
		}
	}
	f("10", 10, true)
	f("11", 0, false)
	f("18446744073709551615", 0, false)
}

func TestArgs_Expected(t *testing.T) {
	f := func(word string, want event.Expected) {
		t.Helper()
		got, err := parseOne(word, (*Args).Expected)
		if got != want || err != nil {
			t.Errorf("Expected(%q) = %v, %v, want %v", word, got, err, want)
		}
	}
	f("any", event.Expected{Kind: event.Any})
	f("Exists", event.Expected{Kind: event.Exists})
	f("EMPTY", event.Expected{Kind: event.Empty})
	f("0", event.At(0))
	f("+41", event.At(41))
	f("9223372036854775807", event.At(event.NoVersion))
}

func TestArgs_Millis(t *testing.T) {
	f := func(word string, want int64, wantErr string) {
		t.Helper()
		got, err := parseOne(word, (*Args).Millis)
		text := ""
		if err != nil {
			text = strings.TrimPrefix(err.Error(),
				"INVALIDARG timestamp must be milliseconds since 1970, a number from 0 to 281474976710655, got ")
		}
		if got != want || text != wantErr {
			t.Errorf("Millis(%q) = %d, %q, want %d, %q", word, got, text, want, wantErr)
		}
	}
	f("0", 0, "")
	f("1760745600000", 1760745600000, "")
	f("281474976710655", event.TimestampMax, "")
	f("281474976710656", 0, `"281474976710656"`)
	f("1760745600000000", 0, `"1760745600000000", which looks like microseconds`)
	f("1760745600000000000", 0, `"1760745600000000000", which looks like nanoseconds`)
	f("18446744073709551615", 0, `"18446744073709551615", which looks like nanoseconds`)
	f("18446744073709551616", 0, `"18446744073709551616"`)
	f("yesterday", 0, `"yesterday"`)
}

func TestArgs_Bounds(t *testing.T) {
	var s event.Selection
	f := func(from, to string, wantFrom, wantTo uint64, backwards bool, wantErr string) {
		t.Helper()
		var a Args
		a.reset(&Spec{Name: "TEST"}, [][]byte{[]byte(from), []byte(to)}, 32)
		a.Bounds("version", &s)
		gotFrom, gotTo := s.From, s.To
		err := ""
		if e := a.End(); e != nil {
			err = e.Error()
		}
		if err != wantErr || err == "" && (gotFrom != wantFrom || gotTo != wantTo || s.Reverse != backwards) {
			t.Errorf("Bounds(%q, %q) = %d, %d, %v, %q", from, to, gotFrom, gotTo, s.Reverse, err)
		}
	}
	f("-", "+", 0, event.NoVersion, false, "")
	f("3", "5", 3, 5, false, "")
	f("5", "3", 5, 3, false, "")
	f("0", "18446744073709551615", 0, event.NoVersion, false, "")
	f("18446744073709551615", "18446744073709551615", math.MaxUint64, event.NoVersion, false, "")
	f("+", "-", 0, event.NoVersion, true, "")
	f("+", "5", 5, event.NoVersion, true, "")
	f("5", "-", 0, 5, true, "")
	f("18446744073709551615", "-", 0, event.NoVersion, true, "")
	f("+", "+", 0, 0, false, "INVALIDARG start and end version cannot both be '+'")
	f("-", "-", 0, 0, false, "INVALIDARG start and end version cannot both be '-'")
	f("--", "+", 0, 0, false, `INVALIDARG start version must be '-', '+' or a number from 0 to 18446744073709551615, got "--"`)
}

func TestArgs_Partition(t *testing.T) {
	f := func(word string, want event.PartitionID, wantErr string) {
		t.Helper()
		got, err := parseOne(word, (*Args).Partition)
		text := ""
		if err != nil {
			text = err.Error()
		}
		if got != want || text != wantErr {
			t.Errorf("Partition(%q) = %d, %q, want %d, %q", word, got, text, want, wantErr)
		}
	}
	f("0", 0, "")
	f("31", 31, "")
	f("32", 0, "INVALIDARG partition 32 is out of range 0..31")
	f("65535", 0, "INVALIDARG partition 65535 is out of range 0..31")
	f("99999", 0, `INVALIDARG partition must be an id from 0 to 31, a UUID or a stream id in braces, got "99999"`)
	f("orders", 0, `INVALIDARG partition must be an id from 0 to 31, a UUID or a stream id in braces, got "orders"`)
	f("550e8400-e29b-41d4-a716-446655440000", 25, "")
	f("ffffffffffffffffffffffffffffffff", 31, "")
	// 32 digits are a key even when all of them are decimal.
	f("00000000000000000000000000000001", 0, "")
}

func TestArgs_PartitionListHasALimit(t *testing.T) {
	f := func(item string, times int, isTaken bool) {
		t.Helper()
		list := strings.Repeat(item+",", times-1) + item
		_, err := parseOne(list, func(a *Args) []event.PartitionID {
			word, _ := a.nextArg("partition")
			_, partitions, _ := a.partitionList(word, nil)
			return partitions
		})
		if (err == nil) != isTaken {
			t.Errorf("%d times %s: %v", times, item, err)
		}
	}
	f("7", listedPartitionsMax, true)
	f("7", listedPartitionsMax+1, false)
	f("0-31", listedPartitionsMax/32+1, false)
}

func TestArgs_FirstErrorStays(t *testing.T) {
	var a Args
	a.reset(&Spec{Name: "TEST"}, [][]byte{[]byte("x"), []byte("y")}, 32)
	a.UUID("first")
	a.UUID("second")
	a.Stream()
	if a.Option(Keywords{"Y"}) || a.More() {
		t.Error("there is more after an error")
	}
	if got, want := a.End().Error(), `INVALIDARG first must be a UUID, got "x"`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
