package tools

import (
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
		f.prefixes = append(f.prefixes, strings.TrimSuffix(text, "*")) // as rights are written
		return nil
	})
	fs.Func("events", "only events with one of these comma-separated `NAMES`", func(list string) error {
		names, err := event.ParseNames(list)
		f.events = append(f.events, names...)
		return err
	})
	fs.Func("tag", "only events with this `TAG`; repeat it to require several", func(tag string) error {
		f.tags = append(f.tags, tag)
		return event.CheckTag(tag)
	})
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
