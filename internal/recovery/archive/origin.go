package archive

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"sierradb/internal/base/varint"
)

// A store may have several directories in one target. Each has an origin, which says how far the others were when it
// began, and beats, which show that its server lives. docs/internals/format.md specifies both.

// OriginName is the name of the origin in its directory.
const OriginName = "origin"

// BeatDirectory returns the directory with the beats.
func BeatDirectory(dir string) string { return dir + "beats/" }

// BeatName returns the name of the beat of a time, in milliseconds since 1970.
func BeatName(time int64) string { return fmt.Sprintf("%013d", time) }

// ParseBeatName is the reverse of [BeatName]. It returns false for any other name.
func ParseBeatName(name string) (time int64, ok bool) {
	time, err := strconv.ParseInt(name, 10, 64)
	return time, err == nil && time > 0 && BeatName(time) == name
}

// listBeats returns the time of the last beat of a directory, or 0, and all names beside it.
func listBeats(store Store, dir string) (last int64, names []string, err error) {
	names, err = store.List(BeatDirectory(dir))
	slices.Sort(names)
	for _, name := range names {
		if time, ok := ParseBeatName(name); ok {
			last = max(last, time)
		}
	}
	return last, names, err
}

// Activity is how far the servers of a directory have written it.
type Activity struct {
	Point PointName // the last one; zero if there is none
	Beat  int64     // the time of the last one; 0 if there is none
}

// IsAfter says whether a server has written since an earlier look. Deleted objects don't count as a change.
func (a Activity) IsAfter(before Activity) bool {
	return a.Beat > before.Beat || a.Point.compare(before.Point) > 0
}

// Time returns when a server last wrote, by its own clock, or 0.
func (a Activity) Time() int64 { return max(a.Beat, a.Point.Time) }

// ReadActivity lists the points and the beats of a directory.
func ReadActivity(store Store, dir string) (a Activity, err error) {
	points, _, err := ListPoints(store, dir)
	if err != nil {
		return a, err
	}
	if len(points) > 0 {
		a.Point = points[len(points)-1]
	}
	a.Beat, _, err = listBeats(store, dir)
	return a, err
}

// A Cause says why a directory has begun.
type Cause string

// The causes.
const (
	CauseNew     Cause = "new"     // the target had no directory of the store
	CauseRestore Cause = "restore" // it had only those of other clusters
	CauseFork    Cause = "fork"    // it had one of the same cluster
	CauseFenced  Cause = "fenced"  // and another server was writing that one
	CauseUnknown Cause = "unknown" // the directory is older than its origin
)

// An Origin says how a directory has begun.
type Origin struct {
	Time  int64 // in milliseconds since 1970
	Host  string
	Cause Cause
	Found []Found // the other directories of the store
}

// Found is a directory as the server of a later one has found it.
type Found struct {
	Directory string
	Activity
}

// Replaces says whether a directory was there before this one, and has not been written since.
func (o *Origin) Replaces(dir string, now Activity) bool {
	return o != nil && slices.ContainsFunc(o.Found, func(f Found) bool {
		return f.Directory == dir && !now.IsAfter(f.Activity)
	})
}

const (
	originMagic = "SIERRAOR"
	beatMagic   = "SIERRABT"
)

func (o *Origin) encode() []byte {
	b := varint.Append([]byte(originMagic), uint64(o.Time))
	b = varint.AppendBytes(varint.AppendBytes(b, o.Host), string(o.Cause))
	b = varint.Append(b, uint64(len(o.Found)))
	for _, f := range o.Found {
		b = varint.AppendBytes(b, f.Directory)
		b = varint.Append(b, f.Point.Entries, uint64(f.Point.Tick), uint64(f.Point.Time), uint64(f.Beat))
	}
	return compress(b, nil)
}

// FetchOrigin gets the origin of a directory.
func FetchOrigin(store Store, dir string) (*Origin, error) {
	return fetch(store, dir+OriginName, decodeOrigin)
}

// decodeOrigin passes over the fields that a later version adds at the end.
func decodeOrigin(object []byte) (*Origin, error) {
	plain, err := decompress(object, pointMax)
	if err != nil {
		return nil, err
	}
	rest, isOrigin := bytes.CutPrefix(plain, []byte(originMagic))
	r := varint.Reader{Rest: rest}
	signed := func() int64 { return int64(r.AtMost(math.MaxInt64)) }
	o := &Origin{Time: signed(), Host: string(r.Bytes()), Cause: Cause(r.Bytes())}
	for range r.Count(5) {
		f := Found{Directory: string(r.Bytes())}
		f.Point = PointName{Entries: r.Uint(), Tick: signed(), Time: signed()}
		f.Beat = signed()
		o.Found = append(o.Found, f)
	}
	if !isOrigin || r.Bad {
		return nil, errors.New("it is no origin")
	}
	return o, nil
}
