// Package timeline shows a run of the simulator to people: as text with one line for
// each important event, and as an HTML page with all of it.
//
// The simulator hands out [Span]s while it runs. [Text] and [HTML] show them when it is
// over.
package timeline

import (
	"fmt"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/sim/plan"
)

// Run is everything that a timeline shows.
type Run struct {
	Plan      *plan.Plan
	Hash      uint64 // of the trace
	Virtual   actor.Instant
	Violation *Violation // nil: the run is clean
	Spans     []*Span    // as they were handed out
	Replay    string     // the command that runs it again; may be empty
}

// Violation says which property the run broke, and how.
type Violation struct {
	Property string        `json:"property"`
	Text     string        `json:"text"`
	Meaning  string        `json:"meaning"` // of the property, in a sentence
	At       actor.Instant `json:"at"`
}

// spans returns all spans. If a check after the run found the violation, that is added
// as the last one.
func (r *Run) spans() []*Span {
	v := r.Violation
	if v == nil || r.violation() != nil {
		return r.Spans
	}
	end := r.Virtual
	return append(slices.Clip(r.Spans), &Span{At: end, End: end, Lane: Lane{Role: World},
		Kind: Broken, Text: v.Property + ": " + v.Text, Tags: TagsIn(v.Text),
		Details: []Detail{{Name: "property", Value: v.Property}, {Name: "text", Value: v.Text},
			{Name: "found", Value: "by a check that looks at the whole run when it is over"}}})
}

// violation is the span of the violation, or nil.
func (r *Run) violation() *Span {
	for i := len(r.Spans) - 1; i >= 0; i-- {
		if r.Spans[i].Kind == Broken {
			return r.Spans[i]
		}
	}
	return nil
}

// common says whether a tag is on too many spans to explain anything.
func common(tag string) bool {
	return strings.HasPrefix(tag, "partition ") || strings.HasPrefix(tag, "life ") ||
		strings.HasPrefix(tag, "bucket ") && !strings.Contains(tag, "entry")
}

// related returns the tags of everything that belongs to a span: its own, and those of
// requests and entries which share one. Common tags count only if the span has no
// others.
func related(spans []*Span, s *Span) map[string]bool {
	tags := make(map[string]bool)
	for _, tag := range s.Tags {
		if !common(tag) {
			tags[tag] = true
		}
	}
	if len(tags) == 0 {
		for _, tag := range s.Tags {
			tags[tag] = true
		}
		return tags
	}
	for range 2 { // entry to append, append to requests
		var more []string
		for _, o := range spans {
			if o.Kind != Request && o.Kind != Entry && o.Kind != EntryAgain || !shares(o, tags) {
				continue
			}
			for _, tag := range o.Tags {
				if !common(tag) {
					more = append(more, tag)
				}
			}
		}
		for _, tag := range more {
			tags[tag] = true
		}
	}
	return tags
}

func shares(s *Span, tags map[string]bool) bool {
	for _, tag := range s.Tags {
		if tags[tag] {
			return true
		}
	}
	return false
}

// millis shows a time as the text form does.
func millis(t actor.Instant) string {
	return fmt.Sprintf("%.3f", float64(t)/float64(actor.Millisecond))
}

// hasDetail says whether a span has a detail of that name.
func hasDetail(s *Span, name string) bool {
	for _, d := range s.Details {
		if d.Name == name {
			return true
		}
	}
	return false
}
