// Package split encodes what a store remembers of the stores from which it was split.
//
// A split is a restore to a multiple of the number of buckets. Each new log is then a part of one old log, in the same
// order, so each old place has exactly one new place in each part. docs/internals/format.md specifies the bytes.
package split

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/varint"
)

// MarkerStream is the stream of each own partition whose only event is the [Marker].
const MarkerStream = "split"

// Term is the term of all entries that a split writes. The first leader of the new store has a higher one.
const Term = 1

// OutlineStream returns the stream that has the [Outline] of an ancestor's bucket, in the bucket with the same number.
func OutlineStream(cluster uint32) string { return fmt.Sprintf("%s/%08x", MarkerStream, cluster) }

// IsStream reports whether a stream of an own partition has a marker or an outline.
func IsStream(id string) bool { return id == MarkerStream || strings.HasPrefix(id, MarkerStream+"/") }

// A Marker is the last entry that a split writes to a log.
type Marker struct {
	OutlinesFrom uint64     // no earlier entry of the log has a chunk of an outline
	Ancestors    []Ancestor // the oldest comes first
}

// An Ancestor is a store from which this one descends by one or several splits.
type Ancestor struct {
	Cluster uint32 // as its positions name it
	Buckets int
	Salt    uint64
}

var (
	// ErrOtherStore refuses a position that no ancestor has returned.
	ErrOtherStore = fmt.Errorf("%w: it is that of another store, or of this one before it got other buckets: "+
		"begin with FROM 0", event.ErrWrongPosition)
	// ErrUnknownPlace refuses a place that the old log did not have.
	ErrUnknownPlace = fmt.Errorf("%w: it is from before the buckets were split, and the source of that split lacked "+
		"events before it: rebuild the read model with FROM 0", event.ErrWrongPosition)

	errMalformed = fmt.Errorf("%w: what the store has noted of a split can't be decoded", event.ErrCorrupt)
)

// Encode returns the marker as it is stored.
func (m *Marker) Encode() []byte {
	b := varint.Append(nil, m.OutlinesFrom, uint64(len(m.Ancestors)))
	for _, a := range m.Ancestors {
		b = varint.Append(b, uint64(a.Cluster), uint64(a.Buckets), a.Salt)
	}
	return b
}

// DecodeMarker is the reverse of [Marker.Encode].
func DecodeMarker(b []byte) (Marker, error) {
	r := varint.Reader{Rest: b}
	m := Marker{OutlinesFrom: r.Uint()}
	for range r.Count(3) {
		a := Ancestor{Cluster: uint32(r.AtMost(math.MaxUint32)), Buckets: int(r.AtMost(math.MaxUint16)), Salt: r.Uint()}
		if a.Buckets == 0 {
			r.Fail()
		}
		m.Ancestors = append(m.Ancestors, a)
	}
	if r.Bad {
		return Marker{}, errMalformed
	}
	return m, nil
}

// Find returns the ancestor whose positions name a cluster.
func (m *Marker) Find(cluster uint32) (_ Ancestor, found bool) {
	i := slices.IndexFunc(m.Ancestors, func(a Ancestor) bool { return a.Cluster == cluster })
	if i < 0 {
		return Ancestor{}, false
	}
	return m.Ancestors[i], true
}

// NewCluster returns the cluster id of a store with the marker, given that of its source and a random one.
//
// Of the bytes 0 to 6, which a plain restore keeps, only 2 and 3 change. They have to, because clients compare the
// places of two positions without asking a node: an old checkpoint would seem to have reached a new append.
func (m *Marker) NewCluster(source, random uuid.UUID) uuid.UUID {
	id := random
	copy(id[:2], source[:2])
	copy(id[4:7], source[4:7])
	for {
		if _, isTaken := m.Find(event.ClusterOf(id)); !isTaken {
			return id
		}
		binary.BigEndian.PutUint16(id[2:], binary.BigEndian.Uint16(id[2:])+1)
	}
}

// SameStore reports whether restores and splits have made two clusters of one store.
func SameStore(a, b uuid.UUID) bool {
	return event.ClusterOf(a) == event.ClusterOf(b) || [2]byte(a[:]) == [2]byte(b[:]) && [3]byte(a[4:]) == [3]byte(b[4:])
}

// MayPrecede reports whether a position may be that of an ancestor of a cluster. Only the marker can prove that.
func MayPrecede(p *event.Position, cluster uint32) bool {
	return len(p.Places) > 0 && p.Cluster != cluster && p.Cluster>>16 == cluster>>16
}

// ParsePosition is [event.ParsePosition], but lets a position that [MayPrecede] the cluster have fewer places.
func ParsePosition(text []byte, cluster uint32, buckets, partitions int) (event.Position, error) {
	p, err := event.ParsePosition(text, buckets, partitions)
	if err != nil && MayPrecede(&p, cluster) {
		return event.ParsePosition(text, len(p.Places), partitions)
	}
	return p, err
}

// OldPlaces returns the places of an ancestor's position by the buckets of that ancestor. The position was parsed for
// a store with so many buckets.
func (m *Marker) OldPlaces(p *event.Position, buckets int) ([]event.Place, error) {
	a, found := m.Find(p.Cluster)
	switch {
	case found && len(p.Places) == a.Buckets:
		return p.Places, nil
	case found && len(p.Places) == buckets && len(p.Partitions) == 1: // the position of an append names no bucket
		places := make([]event.Place, a.Buckets)
		places[route.BucketOf(p.Partitions[0], a.Buckets)] = p.Places[route.BucketOf(p.Partitions[0], buckets)]
		return places, nil
	}
	return nil, ErrOtherStore
}
