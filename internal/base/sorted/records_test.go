package sorted

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestRecords_FloorOfShortAndLongKeys(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		anyKey := rapid.Custom(func(t *rapid.T) []byte {
			zeros := make([]byte, rapid.SampledFrom([]int{0, 15, 30, 126}).Draw(t, "zeros"))
			return append(zeros, rapid.SliceOfN(rapid.ByteRange(0, 3), 1, 40).Draw(t, "rest")...)
		})
		keys := rapid.SliceOfN(anyKey, 10, 20).Draw(t, "keys")
		slices.SortFunc(keys, bytes.Compare)
		keys = slices.CompactFunc(keys, bytes.Equal)
		var b blockBuilder
		for i, key := range keys {
			b.add(key, []byte{byte(i)})
		}
		block := make([]byte, BlockSize)
		copy(block, b.end(0))
		for _, key := range append(rapid.SliceOfN(anyKey, 10, 20).Draw(t, "lookups"), keys...) {
			want, isExact := slices.BinarySearchFunc(keys, key, bytes.Compare)
			if !isExact {
				want--
			}
			var r records
			r.begin(block)
			found, err := r.floor(key)
			if err != nil || found != (want >= 0) || found && (!bytes.Equal(r.key, keys[want]) || int(r.value[0]) != want) {
				t.Fatalf("the floor of %x is %x, %t, %v; want record %d", key, r.key, found, err, want)
			}
		}
	})
}
