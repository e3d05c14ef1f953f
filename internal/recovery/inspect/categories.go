package inspect

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// CategorySize is what the events of one category take in a log.
type CategorySize struct {
	Events uint64
	Bytes  int64 // of stream ids, names, tags, metadata and payloads, before compression
}

// Categories are the sizes of a bucket's categories. Deleted content counts until compaction has removed it.
type Categories struct {
	Sizes      map[string]*CategorySize // by [route.CategoryOf]
	Bytes      int64                    // of all categories, also those that Sizes lacks
	IsEstimate bool                     // some segments were not read, or small categories were dropped
	IsCorrupt  bool                     // some events could not be read
}

// categoriesMax bounds the memory for a store in which each stream has a category of its own, as with UUIDs for ids.
const categoriesMax = 1 << 16

func (c *Categories) add(name string, more CategorySize) {
	size := c.Sizes[name]
	if size == nil {
		if c.Sizes == nil {
			c.Sizes = make(map[string]*CategorySize)
		}
		if len(c.Sizes) == categoriesMax {
			c.IsEstimate = true
			for _, small := range c.Names()[categoriesMax/4:] {
				delete(c.Sizes, small)
			}
		}
		size = new(CategorySize)
		c.Sizes[strings.Clone(name)] = size
	}
	size.Events += more.Events
	size.Bytes += more.Bytes
}

// Names returns the categories, the largest first.
func (c *Categories) Names() []string {
	return slices.SortedFunc(maps.Keys(c.Sizes), func(a, b string) int {
		return cmp.Or(cmp.Compare(c.Sizes[b].Bytes, c.Sizes[a].Bytes), strings.Compare(a, b))
	})
}

// Merge adds the categories of another bucket.
func (c *Categories) Merge(other *Categories) {
	for _, name := range other.Names() {
		c.add(name, *other.Sizes[name])
	}
	c.Bytes += other.Bytes
	c.IsEstimate = c.IsEstimate || other.IsEstimate
	c.IsCorrupt = c.IsCorrupt || other.IsCorrupt
}

// MeasureCategories reads the last segment of a bucket, and up to samples others at even distances. Each of those
// stands for the segments that were skipped before it. The store may be in use.
func MeasureCategories(fs vfs.FS, id core.Identity, b event.BucketID, samples int) (Categories, error) {
	log, err := Open(fs, id, b)
	if err != nil {
		return Categories{}, err
	}
	m := categoryCounter{partitions: id.Partitions, keys: log.keys}
	stride := (len(log.files) - 1 + samples - 1) / samples
	for more := true; more; {
		// The last segment is partly empty, so it can't stand for another one.
		for m.weight = 1; m.weight < stride && len(log.files) > 2 && log.CanSkip(); m.weight++ {
			if _, err := log.Skip(); errors.Is(err, event.ErrCorrupt) {
				break // the next steps find the corruption
			} else if err != nil {
				return Categories{}, err
			}
			m.IsEstimate = true
		}
		if more, err = log.Step(&m); err != nil {
			return Categories{}, err
		}
	}
	return m.Categories, nil
}

// categoryCounter is the [Visitor] of MeasureCategories.
type categoryCounter struct {
	Categories
	partitions int
	keys       *segment.KeyCache
	weight     int // for how many segments the present one stands
}

func (*categoryCounter) Segment(*Segment) error { return nil }

func (m *categoryCounter) Corruption(*Corruption) error {
	m.IsCorrupt = true
	return nil
}

func (m *categoryCounter) Frame(_ int64, f *segment.Frame) error {
	if p, ok := f.Entry.Partition(); !ok || event.IsOwn(p, m.partitions) {
		return nil
	}
	body, err := segment.DecodeBodyWith(f.Entry.Index, f.Entry.Data, m.keys)
	if err != nil {
		return err
	}
	var ev event.Event
	for body.Next(&ev) {
		if ev.Fate == event.Trimmed {
			continue
		}
		bytes := int64(m.weight) * int64(len(ev.Stream)+len(ev.Name)+len(ev.Tags)+len(ev.Metadata)+len(ev.Payload))
		m.Bytes += bytes
		m.add(route.CategoryOf(ev.Stream), CategorySize{uint64(m.weight), bytes})
	}
	return nil
}
