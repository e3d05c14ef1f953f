package index

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"testing"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// statements returns what a record says, one line for each event.
func statements(r *Record) (lines []string) {
	for _, sequence := range r.Sequences {
		lines = append(lines, fmt.Sprint("term ", r.Term, r.Partition, sequence))
	}
	for i, at := range r.At {
		switch number := r.First + uint64(i); {
		case r.Entry > 0:
			lines = append(lines, fmt.Sprint("entry ", r.Entry, at))
		case r.ID != [16]byte{}:
			lines = append(lines, fmt.Sprint("id ", r.ID, r.Partition, at))
		case r.Stream.ID != "":
			lines = append(lines, fmt.Sprint("version ", r.Stream, r.Partition, number, at))
		default:
			lines = append(lines, fmt.Sprint("sequence ", r.Partition, number, at))
		}
	}
	switch {
	case r.GoneFrom.ID != "":
		return append(lines, fmt.Sprint("gone ", r.GoneFrom, r.Stream))
	case len(lines) == 0:
		return append(lines, fmt.Sprint("keyed ", r.Stream, r.Partition))
	}
	return lines
}

// wantedStatements returns what the files have to say about the events.
func (x *aged) wantedStatements() []string {
	want := map[string]bool{}
	for i, ev := range x.events {
		at, stream := Location{Offset: placeOf(i + 1).Offset}, event.StreamKey{ID: ev.Stream}
		want[fmt.Sprint("id ", ev.ID, ev.Partition, at)] = true
		want[fmt.Sprint("sequence ", ev.Partition, uint64(ev.Sequence), at)] = true
		want[fmt.Sprint("version ", stream, ev.Partition, uint64(ev.Version), at)] = true
		want[fmt.Sprint("keyed ", stream, ev.Partition)] = true
		term := func(kind TermKind, text string) {
			want[fmt.Sprint("term ", TermHash(x.o.Salt, kind, text), ev.Partition, uint64(ev.Sequence))] = true
		}
		term(CategoryTerm, route.CategoryOf(ev.Stream))
		if x.isDeleted(i) {
			term(NameTerm, DeletedName)
			continue
		}
		term(NameTerm, ev.Name)
		for tag := range ev.Tags.All() {
			term(TagTerm, tag)
		}
	}
	return slices.Collect(maps.Keys(want))
}

func TestReadFile_SaysWhatWasAdded(t *testing.T) {
	for _, format := range []int{2, sorted.Format} {
		x, d := onFailingDisk(t, sorted.Format)
		first := Location{Offset: placeOf(1).Offset}
		x.Note(1, first)
		x.fill(4)
		x.catchUp()
		want := []string{fmt.Sprint("entry ", 1, first)}
		if format == sorted.Format {
			through := deletion.MarkOf(placeOf(len(x.events)))
			x.delete(deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Prefix: "a-", Through: through}})
			x.catchUp()
			want = append(want, fmt.Sprint("gone ", event.StreamKey{ID: "a-0"}, event.StreamKey{ID: "a-2"}))
		}
		x.must(x.flatten(0, format))
		x.must(x.Close())
		want = append(want, x.wantedStatements()...)
		var got []string
		for _, name := range healthy(d.List("b")) {
			s, err := ReadFile(x.o, name, func(r *Record) error {
				got = append(got, statements(r)...)
				return nil
			})
			size := len(healthy(d.mem.ReadFile("b/" + name)))
			summary := Summary{First: 1, Last: 4 * faultEvents, Format: format, Size: int64(size)}
			if !IsTerms(name) { // streams and terms count once for each table
				summary.Events, summary.Level, summary.Streams, summary.Terms = 4*faultEvents, 2, 4*4, 4*10+1
			}
			if err != nil || s != summary {
				t.Errorf("%s has %+v, %v; want %+v", name, s, err, summary)
			}
			if _, err := ReadFile(x.o, name, func(*Record) error { return vfs.ErrIO }); !errors.Is(err, vfs.ErrIO) {
				t.Errorf("the reader's own error becomes %v", err)
			}
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) || len(d.open) > 0 {
			t.Errorf("format %d: %d files stay open, and say\n%q, want\n%q", format, len(d.open), got, want)
		}
	}
}

func TestReadFile_RefusesOtherFiles(t *testing.T) {
	x, d := onFailingDisk(t, sorted.Format)
	x.fill(1)
	x.catchUp()
	x.must(x.Close())
	name := fileName(1, faultEvents)
	for other, want := range map[string]error{
		"._" + name: event.ErrInvalid, fileName(0, 1): event.ErrInvalid, fileName(2, 1): event.ErrInvalid,
		fileName(1, 1): vfs.ErrNotExist, termsName(fileName(1, 1)): vfs.ErrNotExist,
	} {
		if _, err := ReadFile(x.o, other, nil); !errors.Is(err, want) || IsName(other) == (want == event.ErrInvalid) {
			t.Errorf("%s: %v, want %v", other, err, want)
		}
	}
	for _, name := range []string{name, termsName(name)} {
		x.must(d.mem.FlipBit("b/"+name, 20, 0))
		if _, err := ReadFile(x.o, name, nil); !errors.Is(err, event.ErrCorrupt) || len(d.open) > 0 {
			t.Errorf("%s with a flipped bit: %v, and %d files stay open", name, err, len(d.open))
		}
	}
}

// A malformation returns a wrong value for a record, or the value itself if it does not apply.
type malformation func(key, value []byte) []byte

// ofRuns returns a malformation that applies only to the records of partitions and streams.
func ofRuns(malform func(r *run) []byte) malformation {
	return func(key, value []byte) []byte {
		var r run
		if key[0] != partitionRecord && key[0] != streamRecord || r.decode(key, value) != nil {
			return value
		}
		return malform(&r)
	}
}

// spoil writes a file again with valid checksums, and with a malformation of the n-th record to which that applies. It
// returns the key of that record, or nil if there are fewer.
func (x *aged) spoil(name string, n int, malform malformation) (spoiled []byte) {
	old, facts, err := sorted.Open(x.o.path(name))
	x.must(err)
	w := healthy(sorted.Create(x.o.path(name), sorted.Layout{}, facts))
	for in := old.Scan(); healthy(in.Next()); {
		key, value := in.Record()
		prefix := map[byte]int{
			categoryRecord: termKeySize, termRecord: termKeySize, keyedRecord: len(nameOf(key)), idRecord: idKeySize,
			streamRecord: len(key) - numberSize,
		}[key[0]]
		if rest := malform(key, value); !bytes.Equal(rest, value) {
			n--
			if n == 0 {
				spoiled, value = bytes.Clone(key), rest
			}
		}
		x.must(w.Add(key, value, prefix))
	}
	x.must(errors.Join(healthy(w.Finish()).Close(), old.Close(), x.o.FS.Rename(name+vfs.TempSuffix, name)))
	return spoiled
}

// A malformed record gives errors, but no wrong answer, also to the lookup that follows an error.
func TestFiles_EachMalformedRecord(t *testing.T) {
	for name, malform := range map[string]malformation{
		"an id without a location": func(key, value []byte) []byte {
			if key[0] == idRecord {
				return nil
			}
			return value
		},
		"half of the locations": ofRuns(func(r *run) []byte {
			return appendLocations(binary.AppendUvarint(nil, uint64(len(r.at))), r.at[:len(r.at)/2])
		}),
		"no count":        ofRuns(func(*run) []byte { return nil }),
		"too many events": ofRuns(func(*run) []byte { return (&run{at: make([]Location, runLength+1)}).appendValue(nil) }),
	} {
		t.Run(name, func(t *testing.T) { malformEachRecord(t, malform) })
	}
}

func malformEachRecord(t *testing.T, malform malformation) {
	for n := 1; ; n++ {
		x, _ := onFailingDisk(t, sorted.Format)
		x.fill(1)
		x.catchUp()
		name := x.files[0].name
		key := x.spoil(name, n, malform)
		if key == nil {
			return
		}
		if _, err := ReadFile(x.o, path.Base(name), nil); !errors.Is(err, event.ErrCorrupt) {
			t.Errorf("the record %q is read with %v", key, err)
		}
		x.reopen()
		x.checkLookups(true)
		if !x.IsCorrupt() {
			t.Errorf("no lookup has noted that the record %q is malformed", key)
		}
		for i, ev := range x.events {
			x.reopen()
			sequence := uint64(ev.Sequence)
			_, _ = x.Partition(nil, ev.Partition, 0, max(sequence, 1)-1, math.MaxInt, false)
			got, err := x.Partition(nil, ev.Partition, sequence, sequence, 1, false)
			if err == nil && !slices.Equal(got, []Location{{Offset: placeOf(i + 1).Offset}}) {
				t.Errorf("beside the record %q, event %d is at %v", key, i, got)
			}
		}
		x.reopen()
		for !x.SortStreams(math.MaxInt) {
		}
		if _, err := x.Streams(nil, "", event.StreamKey{}, 100); (err != nil) != (key[0] == streamRecord) {
			t.Errorf("beside the record %q, a list returns %v", key, err)
		}
		x.reopen()
		x.fill(1)
		x.finish(x.NextFlush())
		j := x.NextMerge()
		if err, _ := x.attempt(j); key[0] != idRecord && (err == nil || !j.HasCorruptInput()) {
			t.Errorf("a merge of the record %q returns %v", key, err)
		}
	}
}

// A purge relies on the sequences of streams and terms. If one is malformed, the file is rebuilt from the log.
func TestPurge_EachMalformedRecord(t *testing.T) {
	ofStreams := func(change func(r *run)) malformation {
		return ofRuns(func(r *run) []byte {
			if r.source[0] == streamRecord {
				change(r)
			}
			return r.appendValue(nil)
		})
	}
	for what, malform := range map[string]malformation{
		"no sequences":      ofStreams(func(r *run) { r.sequences = nil }),
		"no events":         ofStreams(func(r *run) { r.at, r.sequences = nil, nil }),
		"the next sequence": ofStreams(func(r *run) { r.sequences[len(r.at)-1] = 5 - uint64(r.source[len(r.source)-1]) }),
		"a malformed posting": func(key, value []byte) []byte {
			if key[0] == termRecord {
				return []byte{0}
			}
			return value
		},
	} {
		for n := 1; ; n++ {
			x, _ := onFailingDisk(t, sorted.Format)
			x.fill(1)
			x.catchUp()
			name := x.files[0].name
			if x.spoil(name, n, malform) == nil && x.spoil(termsName(name), n, malform) == nil {
				break
			}
			x.reopen()
			x.checkLookups(true)
			x.reopen()
			x.eraseSecret()
			if err, _ := x.attempt(x.anyJob()); !errors.Is(err, sorted.ErrRebuildable) {
				t.Fatalf("the purge of record %d with %s returns %v", n, what, err)
			}
			x.catchUp()
			x.checkSettled()
		}
	}
}

func TestRecord_RefusesShortKeys(t *testing.T) {
	for _, kind := range []byte("cegikpstz") {
		if err := new(Record).decode([]byte{kind, 0}, []byte{1, 0, 1}); !errors.Is(err, errRecord) {
			t.Errorf("a key of the kind %c with two bytes: %v", kind, err)
		}
	}
	key := appendNumber(appendPartitionKey(nil, 1), 0)
	if err := new(Record).decode(key, nil); !errors.Is(err, errRecord) {
		t.Errorf("a run without a value: %v", err)
	}
	for _, source := range []string{"p0", "p000", "s00"} {
		if err := new(Record).decode(appendNumber([]byte(source), 0), []byte{1, 0, 1}); !errors.Is(err, errRecord) {
			t.Errorf("a run of the source %q: %v", source, err)
		}
	}
	for count, isValid := range map[int]bool{runLength: true, runLength + 1: false} {
		value := appendLocations(binary.AppendUvarint(nil, uint64(count)), make([]Location, count))
		if err := new(Record).decode(key, value); (err == nil) != isValid {
			t.Errorf("a run of %d events: %v", count, err)
		}
	}
}
