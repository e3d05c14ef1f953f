package main

import (
	"fmt"

	"github.com/spf13/pflag"

	"sierradb/client"
	"sierradb/core/event"
)

// filterFlags are those with which tail and export choose events.
type filterFlags struct{ prefix, events string }

func (f *filterFlags) flags(fs *pflag.FlagSet) {
	fs.StringVar(&f.prefix, "prefix", "", "only streams whose ids begin with this `TEXT`")
	fs.StringVar(&f.events, "events", "", "only events with one of these `NAMES`, with commas between them")
}

// narrow returns a selection of partitions with the filter.
func (f *filterFlags) narrow(what client.Selection) (client.Selection, error) {
	if what = what.Prefix(f.prefix); f.events == "" {
		return what, nil
	}
	names, err := event.ParseNames(f.events)
	if err != nil {
		return what, fmt.Errorf("--events: %w", err)
	}
	return what.Events(names...), nil
}
