package archive

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"sierradb/core/segment"
	"sierradb/internal/base/varint"
	"sierradb/vfs"
)

// End is the last entry of a part of a log. The zero End is that of an empty log.
type End struct {
	Index uint64
	CRC   uint32 // of its frame
}

// IsContinuedBy reports whether a valid frame continues the log.
func (e End) IsContinuedBy(f *segment.Frame) bool {
	return segment.Tail{Index: e.Index, CRC: e.CRC}.IsContinuedBy(f)
}

// A PointName names a point. It has all that is needed to convert a time to a tick, so a listing is enough for that.
type PointName struct {
	Entries uint64 // of all logs together
	Tick    int64  // of the cut
	Time    int64  // at that tick, in milliseconds since 1970; 0 if the clock was not trusted
}

func (n PointName) String() string {
	return fmt.Sprintf("%016d-%019d-%013d", n.Entries, n.Tick, n.Time)
}

// ParsePointName is the reverse of [PointName.String]. It returns false for any other name.
func ParsePointName(name string) (p PointName, ok bool) {
	n, ok := parseNumbers(name, 10, 10, 10)
	if !ok {
		return p, false
	}
	p = PointName{Entries: n[0], Tick: int64(n[1]), Time: int64(n[2])}
	return p, p.String() == name
}

// compare orders points by their content, so that the late point of a deposed leader never hides a better one.
func (n PointName) compare(o PointName) int {
	return cmp.Or(cmp.Compare(n.Entries, o.Entries), cmp.Compare(n.Tick, o.Tick))
}

// ListPoints returns the points of an archive, the last one last, and the names of unfinished objects.
func ListPoints(store Store, dir string) (points []PointName, unfinished []string, err error) {
	names, err := store.List(PointDirectory(dir))
	points, unfinished = parsePoints(names)
	return points, unfinished, err
}

func parsePoints(names []string) (points []PointName, unfinished []string) {
	slices.Sort(names)
	for _, name := range names {
		if p, ok := ParsePointName(name); ok {
			points = append(points, p)
		} else if strings.HasSuffix(name, vfs.TempSuffix) {
			unfinished = append(unfinished, name)
		}
	}
	return points, unfinished
}

// A Point says where the logs end at a cut.
type Point struct {
	PointName
	Format   segment.StoreFormat // no entry of any log needs a later one
	Identity []byte              // a store.state for these logs
	Term     uint64              // no entry of any log has a higher one
	Ends     []End               // by bucket
}

const (
	pointMagic = "SIERRAPT"
	pointMax   = 4 << 20 // bytes, uncompressed
)

// pointVersion returns the version of the points of a store format, from 1 for format 6. A release that can't read the
// store refuses its points by that version.
func pointVersion(format segment.StoreFormat) uint64 { return uint64(format-segment.Format6) + 1 }

// ErrNewerPoint says that a later version has written a point.
var ErrNewerPoint = errors.New("the archive was written by a newer version of SierraDB: use that version")

func (p *Point) encode() []byte {
	b := varint.Append([]byte(pointMagic), pointVersion(p.Format), p.Entries, uint64(p.Tick), uint64(p.Time), p.Term)
	b = varint.Append(varint.AppendBytes(b, p.Identity), uint64(len(p.Ends)))
	for _, end := range p.Ends {
		b = varint.Append(b, end.Index, uint64(end.CRC))
	}
	return compress(b, nil)
}

// FetchPoint gets a point of an archive.
func FetchPoint(store Store, dir string, name PointName) (*Point, error) {
	p, err := fetch(store, PointDirectory(dir)+name.String(), func(object []byte) (*Point, error) {
		return decodePoint(name, object)
	})
	if err == nil && p == nil {
		err = ErrNewerPoint
	}
	return p, err
}

// decodePoint returns nil without an error for the point of a later version.
func decodePoint(name PointName, object []byte) (*Point, error) {
	plain, err := decompress(object, pointMax)
	if err != nil {
		return nil, err
	}
	rest, isPoint := bytes.CutPrefix(plain, []byte(pointMagic))
	r := varint.Reader{Rest: rest}
	version := r.Uint()
	if isPoint && version > pointVersion(segment.FormatNewest) {
		return nil, nil
	}
	p := &Point{PointName: PointName{Entries: r.Uint(), Tick: int64(r.Uint()), Time: int64(r.Uint())}}
	p.Format = segment.Format6 + segment.StoreFormat(version) - 1
	p.Term = r.Uint()
	p.Identity = r.Bytes()
	for range r.Count(2) {
		p.Ends = append(p.Ends, End{Index: r.Uint(), CRC: uint32(r.AtMost(math.MaxUint32))})
	}
	if !isPoint || r.Bad || p.PointName != name {
		return nil, errors.New("it is not the point that its name says")
	}
	return p, nil
}
