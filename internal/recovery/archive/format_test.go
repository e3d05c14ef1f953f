package archive

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/segment"
	"sierradb/vfs"
)

// The names and the bytes of objects, as docs/internals/format.md specifies them.

// A target may have other files, which must count as no part of an archive.
func TestNames_HaveOneSpelling(t *testing.T) {
	dir, point := Directory(uuid.Max, 0xab), PointName{Entries: 1, Tick: 2, Time: 3}.String()
	id := uuid.Max.String()
	for _, name := range []string{
		dir, id, id + "-ab/", strings.ToUpper(dir), dir + "x", dir[:len(dir)-1],
		point, point[1:], point + vfs.TempSuffix, point + "-4",
		BeatName(5), BeatName(0), BeatName(-5), "5", "",
	} {
		_, isDirectory := ParseDirectory(name)
		_, isPoint := ParsePointName(name)
		_, isBeat := ParseBeatName(name)
		if isDirectory != (name == dir) || isPoint != (name == point) || isBeat != (name == BeatName(5)) {
			t.Errorf("%q is a directory: %t, a point: %t, a beat: %t", name, isDirectory, isPoint, isBeat)
		}
	}
}

// Of two pieces with the same first entry, the one that makes the other obsolete comes first, unlike its name.
func TestListPieces_Order(t *testing.T) {
	want := []Piece{
		{Segment: 1, First: 1, Last: 3, Clean: 1, Erased: 3},
		{Segment: 1, First: 1, Last: 3, Clean: 2},
		{Segment: 1, First: 1, Last: 3, Clean: 1},
		{Segment: 1, First: 1, Last: 2, Clean: 4},
		{Segment: 1, First: 2, Last: 4},
	}
	names, wantUnfinished := []string{"b.tmp", "notes", "a.tmp"}, []string{"a.tmp", "b.tmp"}
	for _, p := range want {
		names = append(names, p.Name())
	}
	if got, unfinished := parsePieces(names); !slices.Equal(got, want) || !slices.Equal(unfinished, wantUnfinished) {
		t.Errorf("the pieces are %v, and %q are unfinished", got, unfinished)
	}
}

// checkFormat checks the bytes of an object. Its reader passes over later fields, and needs all of the present ones.
func checkFormat[T any](t *testing.T, object []byte, stored string, want T, read func(Store) (T, error)) {
	t.Helper()
	if plain, err := decompress(object, pointMax); err != nil || string(plain) != stored {
		t.Errorf("%+v is stored as %q: %v", want, plain, err)
	}
	for _, plain := range []string{stored, stored + "\x09"} {
		if got, err := read(&oneObject{data: compress([]byte(plain), nil)}); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q is read as %+v: %v", plain, got, err)
		}
	}
	others := []string{stored[8:], "X" + stored[1:]} // without the magic
	for n := range len(stored) {
		others = append(others, stored[:n])
	}
	for _, plain := range others {
		if got, err := read(&oneObject{data: compress([]byte(plain), nil)}); !IsCorrupt(err) {
			t.Errorf("%q is read as %+v: %v", plain, got, err)
		}
	}
}

func TestOrigin_Format(t *testing.T) {
	found := Found{Directory: "d/", Activity: Activity{Point: PointName{Entries: 2, Tick: 3, Time: 4}, Beat: 5}}
	o := &Origin{Time: 1, Host: "h", Cause: CauseFork, Found: []Found{found}}
	checkFormat(t, o.encode(), "SIERRAOR\x01\x01h\x04fork\x01\x02d/\x02\x03\x04\x05", o, func(s Store) (*Origin, error) {
		return FetchOrigin(s, "")
	})
}

func TestPoint_Format(t *testing.T) {
	const fields = "\x05\x02\x03\x04\x02id\x01\x05\x06"
	p := &Point{PointName: PointName{Entries: 5, Tick: 2, Time: 3}, Term: 4, Identity: []byte("id"), Ends: []End{{5, 6}}}
	read := func(s Store) (*Point, error) { return FetchPoint(s, "", p.PointName) }
	for format, version := range map[segment.StoreFormat]string{segment.Format6: "\x01", segment.Format7: "\x02"} {
		p.Format = format
		checkFormat(t, p.encode(), "SIERRAPT"+version+fields, p, read)
	}
	// A corrupt point would be deleted.
	p.Format = segment.FormatNewest + 1
	if got, err := read(&oneObject{data: p.encode()}); !errors.Is(err, ErrNewerPoint) {
		t.Errorf("the point of a later version is read as %+v: %v", got, err)
	}
}
