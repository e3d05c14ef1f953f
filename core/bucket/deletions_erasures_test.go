package bucket_test

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// saveDeletions makes the bucket write the file of deletions, by records that delete nothing.
func (f *deletingLog) saveDeletions() {
	for range 70 {
		f.record(deletion.Record{Kind: deletion.Trim, Firsts: make([]deletion.First, 60)})
	}
	f.wantWork()
}

// cutFileToFormat7 takes from the end of the file of deletions what 0.11.0 does not write.
func (f *deletingLog) cutFileToFormat7() {
	name, seed := dir+"/"+bucket.DeletionsName, segment.Seed(options.Salt, options.Bucket, 0)
	data, err := vfs.ReadFile(f.fs, name, math.MaxInt64)
	must(f.t, err)
	for end := len(data) - 5; ; end-- {
		sum := crc32.Update(seed, crc32.MakeTable(crc32.Castagnoli), data[:end])
		must(f.t, vfs.WriteFile(f.fs, name, binary.LittleEndian.AppendUint32(data[:end:end], sum)))
		saved, err := bucket.ReadDeletionsForCopy(f.fs, dir, seed)
		must(f.t, err)
		if state, _ := saved.State(partitions); state != nil && !state.TellsErasures() {
			return
		}
	}
}

func TestDeletions_ErasuresOfAnOlderFileAreReadAgain(t *testing.T) {
	f := newDeletingLog(t)
	erasure := trim("a", 2)
	erasure.Kind = deletion.TrimErase
	f.record(trim("a", 3), erasure)
	f.saveDeletions()
	must(t, f.Close())
	f.cutFileToFormat7()
	f.Bucket = open(t, f.fs)

	for v, want := range []bool{true, true, false} {
		ev := event.Event{Partition: 1, Key: keyOf("a").Key, Stream: "a", Version: event.Version(v)}
		if got, err := f.Deletions().TryIsErased(nil, &ev, event.Place{}); got != want || err != nil {
			t.Errorf("version %d is erased: %t, want %t; %v", v, got, want, err)
		}
	}
	for id, want := range map[string]bool{"a": true, "b": false} {
		scope := event.TrimmedScope{IsAsked: true, HasKey: true, Key: keyOf(id).Key}
		if got := f.ReportedPrefixes(&event.Filter{}, scope) != nil; got != want {
			t.Errorf("the key of %s may have trimmed events: %t, want %t", id, got, want)
		}
	}
}
