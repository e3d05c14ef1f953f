package event

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestPosition(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		buckets, partitions := rapid.IntRange(1, 8).Draw(t, "buckets"), 64
		p := Position{
			Cluster: rapid.Uint32().Draw(t, "cluster"), Turn: BucketID(rapid.IntRange(0, buckets-1).Draw(t, "turn")),
		}
		for id := range partitions {
			if rapid.IntRange(0, 9).Draw(t, "named") == 0 {
				p.Partitions = append(p.Partitions, PartitionID(id))
			}
		}
		for range buckets {
			at := Place{}
			if rapid.Bool().Draw(t, "begun") {
				at = Place{
					rapid.Uint64Range(1, 1<<30).Draw(t, "segment"), rapid.Int64Range(0, 1<<32).Draw(t, "offset") * 8,
					rapid.Uint16().Draw(t, "item"), rapid.Uint32().Draw(t, "crc"),
				}
			}
			p.Places = append(p.Places, at)
		}
		if slices.ContainsFunc(p.Places, func(at Place) bool { return at.Segment > 0 }) {
			p.History = History(rapid.IntRange(0, int(UnknownHistory)).Draw(t, "history"))
		}
		text := p.String()
		got, err := ParsePosition([]byte(text), buckets, partitions)
		if err != nil || !reflect.DeepEqual(got, p) {
			t.Fatalf("%+v comes back as %+v, %v", p, got, err)
		}
		if most := PositionMax(buckets, len(p.Partitions)); len(text) > most {
			t.Fatalf("%d bytes, expected at most %d", len(text), most)
		}
		cut := rapid.IntRange(0, len(text)-1).Draw(t, "cut")
		if _, err := ParsePosition([]byte(text[:cut]), buckets, partitions); err == nil {
			t.Fatalf("%q is taken, though it was cut off at %d", text, cut)
		}
	})
}

func TestPosition_Bad(t *testing.T) {
	for _, text := range []string{"", "x", "7", "AQAAAAAB", strings.Repeat("_", 1000), "ARD5vRYA!"} {
		if p, err := ParsePosition([]byte(text), 4, 32); err == nil {
			t.Errorf("%q is taken for %+v", text, p)
		}
	}
}

func FuzzPosition(f *testing.F) {
	f.Add([]byte("ARD5vRYAAAHKATBFFTIBugEG53SLAAGaAid5G3g"))
	f.Fuzz(func(t *testing.T, text []byte) {
		p, err := ParsePosition(text, 4, 32)
		if err != nil {
			return
		}
		if again, err := ParsePosition(p.Append(nil), 4, 32); err != nil || !reflect.DeepEqual(again, p) {
			t.Errorf("%+v comes back as %+v, %v", p, again, err)
		}
	})
}

func TestReached(t *testing.T) {
	places := []Place{{}, {Segment: 2, Offset: 800, Item: 1, CRC: 9}, {Segment: 1, Offset: 72, CRC: 9}}
	reader := (&Position{Cluster: 7, Streams: 5, Partitions: []PartitionID{1, 2, 3, 4}, Places: places}).String()
	appended := func(p PartitionID, segment uint64, offset int64, item uint16) string {
		return string(AppendPosition(nil, 7, p, Place{segment, offset, item, 1}))
	}
	for _, c := range []struct {
		reader, wanted string
		want           bool
	}{
		{reader, appended(4, 2, 800, 1), true},
		{reader, appended(1, 1, 8000, 9), true},
		{reader, appended(4, 2, 800, 2), false},
		{reader, appended(4, 2, 808, 0), false},
		{reader, appended(3, 1, 72, 0), false},
		{reader, reader, true},
		{reader, (&Position{Cluster: 7, Places: []Place{{}, {}, {Segment: 1, Offset: 80}}}).String(), false},
		{appended(4, 2, 808, 0), appended(4, 2, 800, 3), true},
		{appended(4, 2, 800, 0), appended(4, 2, 800, 3), false},
		{appended(4, 2, 808, 0), appended(5, 1, 72, 0), false},
	} {
		if got, err := Reached(c.reader, c.wanted); got != c.want || err != nil {
			t.Errorf("%s has reached %s: %v, %v", c.reader, c.wanted, got, err)
		}
	}
	if _, err := Reached(reader, string(AppendPosition(nil, 8, 1, places[1]))); !errors.Is(err, ErrWrongPosition) {
		t.Errorf("a position of another store: %v", err)
	}
	if _, err := Reached(reader, appended(1, 1, 72, 0)[:12]); !errors.Is(err, ErrInvalid) {
		t.Errorf("a position that is cut off: %v", err)
	}
	p, err := ParsePosition([]byte(appended(4, 2, 800, 1)), 3, 5)
	want := Position{
		Cluster: 7, Partitions: []PartitionID{4}, Places: []Place{{}, {2, 800, 1, 1}, {}}, History: UnknownHistory,
	}
	if err != nil || !reflect.DeepEqual(p, want) {
		t.Errorf("that of an append is read as %+v, %v", p, err)
	}
}
