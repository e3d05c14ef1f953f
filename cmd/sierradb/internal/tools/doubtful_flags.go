package tools

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core/event"
)

// This file finds the mistakes in a command line that its parser accepts.

// A watchedValue records the values that a flag is given.
type watchedValue struct {
	pflag.Value
	given []string
}

func (w *watchedValue) Set(s string) error {
	w.given = append(w.given, s)
	return w.Value.Set(s)
}

// watchFlags watches the flags that take one text. Call it before they are parsed.
func watchFlags(fs *pflag.FlagSet) {
	fs.VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "string" {
			f.Value = &watchedValue{Value: f.Value}
		}
	})
}

// checkNoneEmpty refuses an empty text, with which a variable that is not set would turn off a filter, a login or TLS.
func checkNoneEmpty(fs *pflag.FlagSet) (err error) {
	fs.Visit(func(f *pflag.Flag) {
		if f.Value.Type() == "string" && f.Value.String() == "" {
			err = fmt.Errorf("--%s is empty: is a variable not set? Give a value, or leave the flag out", f.Name)
		}
	})
	return err
}

// warnOfRepeatedFlags only warns, because a script may override its own default in that way.
func (c *toolCall) warnOfRepeatedFlags(fs *pflag.FlagSet) {
	fs.Visit(func(f *pflag.Flag) {
		if w, watched := f.Value.(*watchedValue); watched && len(slices.Compact(w.given)) > 1 {
			c.warnf("--%s is given several times, and only the last one counts: %s", f.Name, w.String())
		}
	})
}

func (c *toolCall) warnOfRemotePaths(r toolRun) {
	for _, name := range c.paths(r) {
		if warning := cmdline.RemoteWarning(*name); warning != "" && !isURL(*name) {
			c.warnf("%s", warning)
		}
	}
}

// compareMax is how long a tool waits for the nodes of --address in order to compare them.
const compareMax = time.Second

// checkOneDatabase returns a usageError if a list of addresses names two databases, since a tool takes them for nodes
// of one cluster and may continue on any. It ignores the nodes that give no answer.
func checkOneDatabase(ctx context.Context, o client.Options) error {
	addrs := strings.Split(o.Addr, ",")
	if len(addrs) == 1 || strings.Contains(o.Addr, "://") { // the other addresses of a URL would lose its TLS
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, compareMax)
	defer cancel()
	ends := make([]string, len(addrs))
	var asking sync.WaitGroup
	for i, addr := range addrs {
		asking.Go(func() { ends[i] = endOf(ctx, o, addr) })
	}
	asking.Wait()
	first := slices.IndexFunc(ends, func(end string) bool { return end != "" })
	for i, end := range ends {
		if end == "" {
			continue
		}
		if _, err := event.Reached(ends[first], end); err != nil {
			return usageError{fmt.Errorf("--address: %s and %s are different databases: list the nodes of one cluster",
				addrs[first], addrs[i])}
		}
	}
	return nil
}

// endOf returns the position of the end of one node's store, which names its cluster, or "" after an error.
func endOf(ctx context.Context, o client.Options, addr string) string {
	o.Addr = addr
	o.Retry.For = -1
	o.Logger = nil
	db, err := client.New(o)
	if err != nil {
		return ""
	}
	defer db.Close()
	end, _ := db.End(ctx)
	return end
}
