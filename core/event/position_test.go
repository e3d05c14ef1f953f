package event

import (
	"reflect"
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
