package event

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
)

// Filter says which events of its partitions a reader wants. The others are passed over: its position moves on behind
// them. A nil Filter wants all.
type Filter struct {
	Prefix string   // of the stream id
	Names  []string // of events, ascending and each once; nil: any
}

// Wants says whether the reader gets an event.
func (f *Filter) Wants(ev *Event) bool {
	if f == nil {
		return true
	}
	if !strings.HasPrefix(ev.Stream, f.Prefix) {
		return false
	}
	_, named := slices.BinarySearch(f.Names, ev.Name)
	return named || f.Names == nil
}

// digest stands for the filter in a position. It is 0 only if all events are wanted.
func (f *Filter) digest() uint32 {
	if f == nil || f.Prefix == "" && f.Names == nil {
		return 0
	}
	return max(1, crc32.ChecksumIEEE([]byte(f.Prefix+"\x00"+strings.Join(f.Names, "\x00"))))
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

var errNarrower = fmt.Errorf("%w: the position is one of other streams, or of another PREFIX or EVENTS: "+
	"it says nothing of the rest", ErrInvalid)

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
