package event

import (
	"fmt"
	"iter"
	"slices"
	"strings"
)

// Limits of tags. They are part of the format on disk.
const (
	TagMax  = 255 // of a tag, in bytes
	TagsMax = 32  // of an event
)

// Tags is the set of an event's tags, in the order in which they were given. It holds each tag behind a byte with its
// length, as the log does, so that reading an event allocates nothing. Make one with [NewTags]. The zero value has no
// tags.
type Tags string

// NewTags returns the set of some tags. A tag that is given twice counts once. The set shares no memory with them.
func NewTags(tags ...string) (Tags, error) {
	size := 0
	for _, tag := range tags {
		size += 1 + len(tag)
	}
	var set strings.Builder
	set.Grow(min(size, TagsMax*(1+TagMax)))
	count := 0
	for _, tag := range tags {
		if err := CheckTag(tag); err != nil {
			return "", err
		}
		if Tags(set.String()).Has(tag) {
			continue
		}
		count++
		if count > TagsMax {
			return "", errManyTags
		}
		set.WriteByte(byte(len(tag)))
		set.WriteString(tag)
	}
	return Tags(set.String()), nil
}

var errManyTags = fmt.Errorf("%w: an event has at most %d tags", ErrInvalid, TagsMax)

// All yields the tags. They share the memory of t.
func (t Tags) All() iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := t; rest != ""; {
			end := min(1+int(rest[0]), len(rest))
			if !yield(string(rest[1:end])) {
				return
			}
			rest = rest[end:]
		}
	}
}

// List returns the tags, or nil if there are none. They share the memory of t.
func (t Tags) List() []string { return slices.Collect(t.All()) }

// Len returns the number of tags.
func (t Tags) Len() (n int) {
	for range t.All() {
		n++
	}
	return n
}

// Has reports whether a tag is in the set.
func (t Tags) Has(want string) bool {
	for tag := range t.All() {
		if tag == want {
			return true
		}
	}
	return false
}

// Equal reports whether two sets have the same tags, in any order.
func (t Tags) Equal(other Tags) bool {
	if t == other || len(t) != len(other) {
		return t == other
	}
	for tag := range t.All() {
		if !other.Has(tag) {
			return false
		}
	}
	return true
}

// Check returns an error unless [NewTags] could have made t.
func (t Tags) Check() error {
	for n, at := 0, 0; at < len(t); n++ {
		end := at + 1 + int(t[at])
		if end > len(t) || t[:at].Has(string(t[at+1:end])) {
			return fmt.Errorf("%w: the tags were not made by event.NewTags", ErrInvalid)
		}
		if err := CheckTag(string(t[at+1 : end])); err != nil {
			return err
		}
		at = end
		if n == TagsMax {
			return errManyTags
		}
	}
	return nil
}

// CheckTag returns an error unless tag is a valid tag: 1 to TagMax bytes of UTF-8 without NUL.
func CheckTag(tag string) error { return checkText("tag", tag, TagMax) }
