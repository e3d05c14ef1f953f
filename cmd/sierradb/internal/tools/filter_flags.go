package tools

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"sierradb/client"
	"sierradb/core/event"
)

// filterFlags are those with which tail and export choose events.
type filterFlags struct {
	prefixes []string
	events   []string
	tags     []string
}

func (f *filterFlags) flags(fs *pflag.FlagSet) {
	fs.Func("prefix", "only streams whose ids begin with this `TEXT`; a * at its end is ignored; "+
		"repeat it to allow several", func(text string) error {
		if text == "" {
			return errors.New("it is empty: is a variable not set? Write '*' for all streams")
		}
		f.prefixes = append(f.prefixes, strings.TrimSuffix(text, "*")) // as rights are written
		return nil
	})
	fs.Func("events", "only events with one of these comma-separated `NAMES`; "+commaAdvice, f.addNames)
	fs.Func("tag", "only events with this `TAG`; repeat it to require several", func(tag string) error {
		f.tags = append(f.tags, tag)
		return event.CheckTag(tag)
	})
}

const commaAdvice = "write a comma that belongs to a name twice"

func (f *filterFlags) addNames(list string) error {
	names, err := event.ParseNames(list)
	if err != nil && strings.Contains(list, ", ") {
		return fmt.Errorf("expected names with commas and no spaces between them; %s: %q is a list, and %q is one name",
			commaAdvice, strings.ReplaceAll(list, ", ", ","), strings.ReplaceAll(list, ",", ",,"))
	}
	f.events = append(f.events, names...)
	return err
}

func (f *filterFlags) isSet() bool { return f.hasPrefixes() || f.events != nil || f.tags != nil }

// hasPrefixes reports whether the prefixes exclude any stream.
func (f *filterFlags) hasPrefixes() bool {
	return f.prefixes != nil && !slices.Contains(f.prefixes, "")
}

// narrow returns a selection of partitions with the filter.
func (f *filterFlags) narrow(what client.Selection) client.Selection {
	var q client.Query
	if f.hasPrefixes() {
		q.Prefixes = f.prefixes
	}
	if f.events != nil || f.tags != nil {
		q.Items = []client.QueryItem{{Names: f.events, Tags: f.tags}}
	}
	return what.Query(q)
}

// warnOfMistake warns of what the client takes for a mistake in a selection. A store may have any stream id, name or
// tag, so the tool goes on. A comma that was written twice is meant.
func (f *filterFlags) warnOfMistake(stderr io.Writer, tool string, what client.Selection) {
	hasComma := len(f.events) == 1 && strings.Contains(f.events[0], ",")
	if mistake := what.Mistake(); mistake != "" && !hasComma {
		fmt.Fprintf(stderr, "sierradb %s: warning: %s\n", tool, mistake)
	}
}

// An unusedFilter has the prefixes and names of a filter that no event has matched yet.
type unusedFilter struct {
	prefixes, names []string
	several         bool // the filter has several names
	combined        bool // another flag may exclude the events of a prefix or a name
}

func (f *filterFlags) unused() *unusedFilter {
	combined := f.hasPrefixes() && f.events != nil || f.tags != nil
	return &unusedFilter{slices.Clone(f.prefixes), slices.Clone(f.events), len(f.events) > 1, combined}
}

// remove takes out what an event matches.
func (u *unusedFilter) remove(e *client.Event) {
	u.prefixes = slices.DeleteFunc(u.prefixes, func(prefix string) bool { return strings.HasPrefix(e.Stream, prefix) })
	u.names = slices.DeleteFunc(u.names, func(name string) bool { return name == e.Name })
}

func (u *unusedFilter) warnings() (warnings []string) {
	for _, prefix := range u.prefixes {
		text := fmt.Sprintf("--prefix: no exported stream begins with %q", prefix)
		if strings.ContainsAny(strings.TrimRight(prefix, "*"), ",*?") { // the client warns of a * at the end
			text += "; a prefix is neither a list nor a pattern, so repeat --prefix for several"
		}
		warnings = append(warnings, text)
	}
	if len(u.names) > 0 {
		text := fmt.Sprintf("--events: no exported event has a name in %q; names are case-sensitive", u.names)
		if u.several {
			text += ", and commas separate them: " + commaAdvice
		}
		warnings = append(warnings, text)
	}
	if u.combined && len(warnings) > 0 {
		warnings = append(warnings, "an event must match each of --prefix, --events and --tag, so another one of these "+
			"flags may be the cause")
	}
	return warnings
}
