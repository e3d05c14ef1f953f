package group

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/varint"
)

// Groups keep their state in streams of the buckets' own partitions. This file has the names of these streams, and what
// stored_catalog.go and stored_progress.go share. docs/internals/format.md specifies the bytes.

// CatalogStream is the stream of bucket 0 whose last event has the settings of all groups.
const CatalogStream = "latest/groups"

const (
	progressPrefix = "latest/group/"
	parkedPrefix   = "parked/"
)

// IsProgressStream reports whether a stream of an own partition is the ProgressStream of some group.
func IsProgressStream(id string) bool { return strings.HasPrefix(id, progressPrefix) }

// ProgressStream returns a group's own stream in each bucket. The last event of that stream is the group's Progress,
// unless a batch of format 7 has a later Progress.
func ProgressStream(g *event.Group) string {
	return fmt.Sprintf("%s%s/%08x", progressPrefix, g.Name, g.ID)
}

// ParkedStream returns the stream of each bucket that has a record for each event that a group has parked.
func ParkedStream(g *event.Group) string { return fmt.Sprintf("%s%s/%08x", parkedPrefix, g.Name, g.ID) }

// IsParkedStream reports whether a stream of an own partition is the ParkedStream of some group.
func IsParkedStream(id string) bool { return strings.HasPrefix(id, parkedPrefix) }

// ErrMalformed is returned for bytes that neither this release nor an earlier release can have stored.
var ErrMalformed = errors.New("what is stored of a group can't be decoded")

func appendPlace(b []byte, p event.Place) []byte {
	return varint.Append(b, p.Segment, uint64(p.Offset), uint64(p.Item), uint64(p.CRC))
}

func appendTexts(b []byte, texts []string) []byte {
	b = varint.Append(b, uint64(len(texts)))
	for _, text := range texts {
		b = varint.AppendBytes(b, text)
	}
	return b
}

// A decoder returns zeros after the first malformed field.
type decoder struct{ varint.Reader }

func newDecoder(b []byte) decoder { return decoder{varint.Reader{Rest: b}} }

func (d *decoder) err() error {
	if d.Bad {
		return ErrMalformed
	}
	return nil
}

func (d *decoder) text() string { return string(d.Bytes()) }

// texts returns nil for an empty list.
func (d *decoder) texts() (texts []string) {
	for range d.Count(1) {
		texts = append(texts, d.text())
	}
	return texts
}

func (d *decoder) millis() actor.Instant {
	return actor.Instant(d.AtMost(math.MaxUint32)) * actor.Millisecond
}

func (d *decoder) place() (p event.Place) {
	p.Segment = d.Uint()
	p.Offset = int64(d.AtMost(math.MaxInt64))
	p.Item = uint16(d.AtMost(math.MaxUint16))
	p.CRC = uint32(d.AtMost(math.MaxUint32))
	return p
}
