package session

import (
	"testing"

	"pgregory.net/rapid"

	"sierradb/core/event"
)

func TestPositionEncoder_PatchedEqualsEncoded(t *testing.T) {
	// The values lie on both sides of the lengths of varints.
	places := rapid.Custom(func(t *rapid.T) event.Place {
		return event.Place{
			Segment: rapid.SampledFrom([]uint64{0, 1, 1, 2, 127, 128, 1 << 40}).Draw(t, "segment"),
			Offset:  rapid.SampledFrom([]int64{0, 504, 512, 520, 65528, 65536, 1 << 42}).Draw(t, "offset"),
			Item:    rapid.SampledFrom([]uint16{0, 0, 1, 127, 128, 65535}).Draw(t, "item"),
			CRC:     rapid.Uint32().Draw(t, "crc"),
		}
	})
	histories := rapid.OneOf(rapid.Just(uint16(0)), rapid.Uint16Max(uint16(event.UnknownHistory)))
	rapid.Check(t, func(t *rapid.T) {
		var e positionEncoder
		p := event.Position{Places: make([]event.Place, rapid.IntRange(1, 12).Draw(t, "buckets"))}
		p.History = event.History(histories.Draw(t, "history"))
		for range 60 {
			for range rapid.IntRange(0, 3).Draw(t, "changes") {
				at := &p.Places[rapid.IntRange(0, len(p.Places)-1).Draw(t, "bucket")]
				switch rapid.IntRange(0, 19).Draw(t, "change") {
				case 15:
					p.Cluster, p.Streams = rapid.Uint32Max(1).Draw(t, "cluster"), rapid.Uint32Max(2).Draw(t, "streams")
				case 16:
					p.Partitions = append(p.Partitions, event.PartitionID(100*len(p.Partitions)))
				case 17:
					p.History = event.History(histories.Draw(t, "history"))
				case 18:
					p.Turn++
				case 19:
					p.Places = rapid.SliceOfN(places, 1, 12).Draw(t, "places")
				case 0, 1, 2, 3, 4, 5:
					at.CRC = ^at.CRC
				default:
					*at = places.Draw(t, "place")
				}
			}
			if got, want := string(e.encode(&p)), p.String(); got != want {
				t.Fatalf("the position %+v is patched to %s, and encoded as %s", p, got, want)
			}
		}
	})
}
