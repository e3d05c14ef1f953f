package event

import (
	"cmp"
	"fmt"
	"strings"
)

// Rule is a retention policy. It says how much is kept of each stream whose id begins with Prefix, or with Exact of the
// streams that have exactly that id. Where several policies apply, each one deletes.
type Rule struct {
	Prefix    string
	MaxAge    int64  // milliseconds since an event was stored; 0: any
	MaxLength uint64 // newest events; 0: all
	Exact     bool
}

// Limits says whether the policy deletes anything.
func (r Rule) Limits() bool { return r.MaxAge > 0 || r.MaxLength > 0 }

// AppliesTo says whether the policy limits the streams with an id.
func (r Rule) AppliesTo(stream string) bool {
	return stream == r.Prefix || !r.Exact && strings.HasPrefix(stream, r.Prefix)
}

// CompareScope orders policies by their prefixes, with an exact policy after the other one. It returns 0 for two
// policies of which one replaces the other.
func (r Rule) CompareScope(other Rule) int {
	switch {
	case r.Prefix != other.Prefix || r.Exact == other.Exact:
		return cmp.Compare(r.Prefix, other.Prefix)
	case r.Exact:
		return 1
	}
	return -1
}

// Overrules says whether the policy deletes events that a narrower policy would keep: that policy lacks one of its
// limits, or has a higher one.
func (r Rule) Overrules(narrower Rule) bool {
	if r.Exact || !r.AppliesTo(narrower.Prefix) || r.CompareScope(narrower) == 0 || !narrower.Limits() {
		return false
	}
	byAge := r.MaxAge > 0 && (narrower.MaxAge == 0 || narrower.MaxAge > r.MaxAge)
	byLength := r.MaxLength > 0 && (narrower.MaxLength == 0 || narrower.MaxLength > r.MaxLength)
	return byAge || byLength
}

// Scope returns the streams of the policy in the words of EKEEP.
func (r Rule) Scope() string {
	if r.Exact {
		return fmt.Sprintf("STREAM %q", r.Prefix)
	}
	return fmt.Sprintf("PREFIX %q", r.Prefix)
}

// Words returns the policy in the words of EKEEP.
func (r Rule) Words() string {
	words := r.Scope()
	if r.MaxAge > 0 {
		words += fmt.Sprintf(" MAXAGE %d", r.MaxAge)
	}
	if r.MaxLength > 0 {
		words += fmt.Sprintf(" MAXLEN %d", r.MaxLength)
	}
	return words
}
