package index

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/vfs"
)

// inParts returns an index with a stream for each letter. All parts but the last two are files, then comes a sealed
// table. An id begins with its position among all letters, and ends with the letter.
func inParts(t *testing.T, parts ...string) *aged {
	x := newAged(t, 0, false)
	for i, part := range parts {
		for _, letter := range part {
			x.add(0, fmt.Sprintf("%03d%c", len(x.events), letter), "A")
		}
		if i < len(parts)-1 {
			x.Seal(Checkpoint{Entry: uint64(len(x.events))})
		}
		if i < len(parts)-2 {
			x.finish(x.NextFlush())
		}
	}
	return x
}

// walk lists streams, of which those that end with g are gone. It returns the last letters of the list, and how many
// streams it has walked over.
func (x *aged) walk(after string, limit int) (letters string, walked int) {
	x.SortStreams(math.MaxInt)
	list := healthy(x.KeptStreams(nil, "", event.StreamKey{ID: after}, limit, func(s *event.StreamEnd, _ Location) bool {
		walked++
		return strings.HasSuffix(s.Stream.ID, "g")
	}))
	for _, s := range list {
		letters += s.Stream.ID[len(s.Stream.ID)-1:]
	}
	return letters, walked
}

// Once a part has filled the list, neither it nor a newer part is walked further.
func TestStreams_WalkOnlyAsFarAsTheList(t *testing.T) {
	x := inParts(t, "aaaaa", "bbbbb", "ccccc", "ddddd")
	for i, want := range []string{"aaa", "bbb", "ccc", "ddd"} {
		if got, walked := x.walk(fmt.Sprintf("%03d", 5*i), 3); got != want || walked != 3 {
			t.Errorf("%q is listed after %d streams, want %q", got, walked, want)
		}
	}
}

func TestSortStreams_KeepsOnlyTheTree(t *testing.T) {
	x := inParts(t, "abc")
	if !x.SortStreams(3) || cap(x.active.order.unsorted) > 0 {
		t.Errorf("room for %d unsorted streams is left", cap(x.active.order.unsorted))
	}
}

func TestStreams_UniteAFileAndATable(t *testing.T) {
	x := newAged(t, 2, false)
	for _, stream := range []string{"b", "c", "a", "b"} {
		x.add(0, stream, "A")
	}
	x.finish(x.NextFlush())
	if got, _ := x.walk("", 9); got != "abc" {
		t.Errorf("got %q", got)
	}
}

// Only a long row of streams that are gone, within one part, leaves some in the list, which bound its work.
func TestKeptStreams_LeaveOutMostThatAreGone(t *testing.T) {
	short, long := strings.Repeat("g", passEach-1), strings.Repeat("g", 2*passEach)
	for part, want := range map[string]string{short + "k" + short: "k", "k" + long: "kgg"} {
		if got, _ := inParts(t, part, part, part, part).walk("", 100); got != strings.Repeat(want, 4) {
			t.Errorf("of four times %q, the list has %q", part, got)
		}
	}
}

// A list skips each long row of streams that a purge has noted. For other streams it does not ask the terms file.
func TestKeptStreams_SkipEachPurgedRow(t *testing.T) {
	const rows, length = 3, 60
	x := inParts(t, strings.Repeat(strings.Repeat("g", length)+"k", rows)+"kgggkk", "k", "k")
	var firsts []deletion.First
	for _, ev := range x.events {
		if strings.HasSuffix(ev.Stream, "g") {
			firsts = append(firsts, deletion.First{Stream: event.StreamKey{ID: ev.Stream}, Version: 1})
		}
	}
	x.delete(deletion.Record{Kind: deletion.Trim, Firsts: firsts})
	x.finish(x.start(x.newPurgeJob(0, true)))
	d := x.watch()
	if got, _ := x.walk(fmt.Sprint(rows*(length+1)), 9); got != "kkk" ||
		slices.ContainsFunc(d.ops, func(op vfs.Op) bool { return IsTerms(op.Name) }) {
		t.Errorf("behind the rows, %q is listed with %v", got, d.ops)
	}
	x.UseMoment(deletion.MarkOf(x.files[0].learned))
	if got, walked := x.walk("", 9); got != "kkkkkk" || walked > rows*(x.shape.goneRun+1) || x.files[0].passedGone > 0 {
		t.Errorf("%q is listed after %d streams, of which %d call for a purge", got, walked, x.files[0].passedGone)
	}
}
