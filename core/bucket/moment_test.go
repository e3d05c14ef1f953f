package bucket_test

import (
	"fmt"
	"maps"
	"testing"

	"pgregory.net/rapid"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// keptRanges returns the first and the last version of each stream that has events at a moment.
func (f *deletingLog) keptRanges(m deletion.Moment) map[string][2]event.Version {
	f.UseMoment(m)
	defer f.UseMoment(deletion.Moment{})
	f.SortStreams(1 << 20)
	streams, err := f.Streams(nil, "", event.StreamKey{}, 1000)
	must(f.t, err)
	kept := make(map[string][2]event.Version)
	for _, s := range streams {
		if s.Last == event.NoVersion {
			continue
		}
		first, err := f.FirstVersion(s.Partition, s.Stream, s.Last+1)
		must(f.t, err)
		if first <= s.Last {
			kept[s.Stream.ID] = [2]event.Version{first, s.Last}
		}
	}
	return kept
}

func (f *deletingLog) appendTo(id string) {
	events := []event.NewEvent{{Stream: id, Name: "n"}}
	f.commit(event.Transaction{Key: keyOf(id).Key, Partition: 1, Events: events}, segment.CommitTime{})
}

// indexAll writes the index files, and does the work that is due.
func (f *deletingLog) indexAll() {
	f.wantWork()
	must(f.t, f.Finish())
}

func TestMoment_StaysAsItWas(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		f := newDeletingLog(t)
		f.reopenWith(f.fs, tableOptions())
		var moment deletion.Moment
		var want map[string][2]event.Version
		for range 60 {
			id := fmt.Sprint("s", rapid.IntRange(0, 7).Draw(r, "stream"))
			next, err := f.NextVersion(1, keyOf(id))
			must(t, err)
			switch step := rapid.IntRange(0, 9).Draw(r, "step"); {
			case step == 9:
				f.indexAll()
			case step == 8:
				f.record(deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Prefix: id, Through: f.Moment().End}})
			case step >= 6 && next > 0:
				f.record(trim(id, next-event.Version(step-6)))
			default:
				f.appendTo(id)
			}
			if !moment.IsReadableAt(f.Moment()) || rapid.IntRange(0, 19).Draw(r, "a new moment") == 19 {
				moment, want = f.Moment(), f.keptRanges(deletion.Moment{})
			}
			if got := f.keptRanges(moment); !maps.Equal(got, want) {
				r.Fatalf("the moment has %v, and had %v", got, want)
			}
		}
	})
}

func TestMoment_EndsWithItsTables(t *testing.T) {
	f := newTabledLog(t, 5)
	moment, first := f.Moment(), f.tables()[0]
	for n := 12; f.tables()[0] == first; n += 12 {
		if !moment.IsReadableAt(f.Moment()) {
			t.Fatalf("the moment has ended while %s is there", first)
		}
		f.trimOthers(n, 12)
		f.wantWork()
	}
	if moment.IsReadableAt(f.Moment()) {
		t.Errorf("the moment outlasts %s", first)
	}
}
