package event

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
)

// Filter says which events of its partitions a reader wants. The others are passed over: its position moves on behind
// them. An event matches if its stream id begins with one of the prefixes, and it matches one of the items. The first
// item consists of Names and Tags. A nil Filter wants all.
type Filter struct {
	Prefix string   // of the stream id
	Names  []string // of events; nil: any. The node sorts a copy, but Matches and Wants need them in ascending order
	Tags   []string // that an event must all have

	OtherPrefixes []string     // alternatives to Prefix
	OtherItems    []FilterItem // alternatives to Names and Tags
}

// FilterItem matches the events that have one of its names and all of its tags.
type FilterItem struct {
	Names []string // as Filter.Names
	Tags  []string
}

// The limits of a filter.
const (
	FilterPrefixesMax = 64
	FilterItemsMax    = 64
	// FilterTermsMax is the most names and tags of all items together. A filter that has one item and no tags is
	// limited only by NamesMax.
	FilterTermsMax = 256
)

// PrefixCount returns the number of prefixes, which is at least 1.
func (f *Filter) PrefixCount() int { return 1 + len(f.OtherPrefixes) }

// PrefixAt returns a prefix. They are counted from 0.
func (f *Filter) PrefixAt(i int) string {
	if i == 0 {
		return f.Prefix
	}
	return f.OtherPrefixes[i-1]
}

// ItemCount returns the number of items, which is at least 1.
func (f *Filter) ItemCount() int { return 1 + len(f.OtherItems) }

// ItemAt returns an item. They are counted from 0.
func (f *Filter) ItemAt(i int) FilterItem {
	if i == 0 {
		return FilterItem{f.Names, f.Tags}
	}
	return f.OtherItems[i-1]
}

// IsSimple says whether the filter consists only of Prefix and Names.
func (f *Filter) IsSimple() bool { return len(f.Tags)+len(f.OtherPrefixes)+len(f.OtherItems) == 0 }

// Wants says whether the reader gets an event.
func (f *Filter) Wants(ev *Event) bool { return f.Matches(ev.Stream, ev.Name, ev.Tags) }

// Matches says whether an event with a stream id, a name and tags matches the filter.
func (f *Filter) Matches(stream, name string, tags Tags) bool {
	if f == nil {
		return true
	}
	matches := func(item FilterItem) bool { return item.matches(name, tags) }
	return f.HasPrefixOf(stream) && (matches(f.ItemAt(0)) || slices.ContainsFunc(f.OtherItems, matches))
}

// HasPrefixOf says whether a stream id begins with one of the prefixes.
func (f *Filter) HasPrefixOf(stream string) bool {
	begins := func(prefix string) bool { return strings.HasPrefix(stream, prefix) }
	return f == nil || begins(f.Prefix) || slices.ContainsFunc(f.OtherPrefixes, begins)
}

func (item FilterItem) matches(name string, tags Tags) bool {
	if _, named := slices.BinarySearch(item.Names, name); !named && item.Names != nil {
		return false
	}
	for _, tag := range item.Tags {
		if !tags.Has(tag) {
			return false
		}
	}
	return true
}

// Check returns an error that wraps ErrInvalid if the filter exceeds a limit or has a tag that no event can have.
func (f *Filter) Check() error {
	if f == nil || f.IsSimple() {
		return nil
	}
	terms := 0
	for i := range f.ItemCount() {
		item := f.ItemAt(i)
		terms += len(item.Names) + len(item.Tags)
		for _, tag := range item.Tags {
			if err := CheckTag(tag); err != nil {
				return err
			}
		}
	}
	switch {
	case f.PrefixCount() > FilterPrefixesMax:
		return fmt.Errorf("%w: a filter may have %d prefixes", ErrInvalid, FilterPrefixesMax)
	case f.ItemCount() > FilterItemsMax:
		return fmt.Errorf("%w: a filter may have %d items with OR between them", ErrInvalid, FilterItemsMax)
	case terms > FilterTermsMax && len(f.Tags)+len(f.OtherItems) > 0:
		return fmt.Errorf("%w: a filter with TAG or OR may have %d event names and tags in all", ErrInvalid, FilterTermsMax)
	}
	return nil
}

// Bytes estimates the memory that the prefixes, names and tags of a filter take.
func (f *Filter) Bytes() int {
	if f == nil {
		return 0
	}
	const stringBytes, itemBytes = 16, 48
	n := len(f.Prefix) + itemBytes*len(f.OtherItems)
	add := func(list []string) {
		for _, s := range list {
			n += stringBytes + len(s)
		}
	}
	add(f.OtherPrefixes)
	for i := range f.ItemCount() {
		add(f.ItemAt(i).Names)
		add(f.ItemAt(i).Tags)
	}
	return n
}

// Clone returns a copy that shares no slice with f.
func (f *Filter) Clone() *Filter {
	if f == nil {
		return nil
	}
	c := &Filter{
		Prefix: f.Prefix, Names: slices.Clone(f.Names), Tags: slices.Clone(f.Tags),
		OtherPrefixes: slices.Clone(f.OtherPrefixes),
	}
	for _, item := range f.OtherItems {
		c.OtherItems = append(c.OtherItems, FilterItem{slices.Clone(item.Names), slices.Clone(item.Tags)})
	}
	return c
}

// digest stands for the filter in a position. It is 0 only if all events are wanted. The order of prefixes, items and
// tags does not change it, and neither do repetitions.
func (f *Filter) digest() uint32 {
	if f == nil {
		return 0
	}
	text := f.canonical()
	if text == "\x00" {
		return 0
	}
	return max(1, crc32.ChecksumIEEE([]byte(text)))
}

// canonical returns the same text for all filters that differ only in the order or the repetition of their parts.
func (f *Filter) canonical() string {
	var items []string
	for i := range f.ItemCount() {
		item := f.ItemAt(i)
		text := strings.Join(item.Names, "\x00")
		if len(item.Tags) > 0 {
			text += "\xfe" + joinSet(slices.Clone(item.Tags), "\x00")
		}
		items = append(items, text)
	}
	// No stream id, name or tag has these separators. Positions that clients have stored depend on this text.
	return joinSet(append([]string{f.Prefix}, f.OtherPrefixes...), "\xff") + "\x00" + joinSet(items, "\xff")
}

// joinSet sorts a list, and joins its distinct strings.
func joinSet(list []string, separator string) string {
	slices.Sort(list)
	return strings.Join(slices.Compact(list), separator)
}

// Narrow notes that only what a filter wants is read from the position on.
func (p *Position) Narrow(f *Filter) {
	if digest := f.digest(); digest != 0 {
		p.Streams = digest
	}
}

// CoversFiltered is [Position.Covers] for a reader with a filter, who may also go on from where the same filter has
// led.
func (p *Position) CoversFiltered(sources []Source, f *Filter) error {
	if f == nil || p.Streams == 0 {
		return p.Covers(sources)
	}
	if p.Streams != f.digest() {
		return errNarrower
	}
	whole := *p
	whole.Streams = 0
	return whole.Covers(sources)
}

var errNarrower = fmt.Errorf("%w: the position is one of other streams, or of another PREFIX, EVENTS or TAG: "+
	"it says nothing of the rest. Continue with the streams and the filter that it came from, or keep a separate "+
	"position for this selection, beginning with FROM 0, FROM TIME or FROM LATEST. To continue with another filter "+
	"and skip its earlier events, add REFILTER to EPREAD or EGROUP CREATE", ErrInvalid)

// NamesMax is the most bytes that the names of a filter take as a list.
const NamesMax = 16 << 10

// ParseNames reads the names of a filter from a list with commas between them, in which two commas stand for one that
// belongs to a name. They share no memory with list.
func ParseNames(list string) ([]string, error) {
	if len(list) > NamesMax {
		return nil, fmt.Errorf("%w: the list of EVENTS may have %d bytes, got %d", ErrInvalid, NamesMax, len(list))
	}
	var names []string
	var name []byte
	for i := 0; i <= len(list); i++ {
		if strings.HasPrefix(list[i:], ",,") {
			name, i = append(name, ','), i+1
		} else if i < len(list) && list[i] != ',' {
			name = append(name, list[i])
		} else {
			names, name = append(names, string(name)), name[:0]
		}
	}
	for _, name := range names {
		if err := CheckName(name); err != nil {
			return nil, fmt.Errorf("%w, in the list of EVENTS", err)
		}
		// Who types "A, B" would silently get no B.
		if len(names) > 1 && strings.TrimSpace(name) != name {
			return nil, fmt.Errorf("%w: EVENTS must be names with commas and no spaces between them, got %q", ErrInvalid, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// JoinNames is the reverse of [ParseNames]. Only the first name of a list can begin with a comma.
func JoinNames(names []string) string {
	var list []string
	for _, name := range names {
		at := len(list)
		if strings.HasPrefix(name, ",") {
			at = 0
		}
		list = slices.Insert(list, at, strings.ReplaceAll(name, ",", ",,"))
	}
	return strings.Join(list, ",")
}
