package tools

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core/event"
)

// What this file finds in a command line is probably a mistake, but a correct script may do the same. So it only
// causes warnings.

// A watchedValue records the values that a flag is given.
type watchedValue struct {
	pflag.Value
	given []string
}

func (w *watchedValue) Set(s string) error {
	w.given = append(w.given, s)
	return w.Value.Set(s)
}

// watchFlags watches the flags that take one text, and returns a function that warns of them once they are parsed.
func (c *toolCall) watchFlags(fs *pflag.FlagSet) (warn func()) {
	fs.VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "string" {
			f.Value = &watchedValue{Value: f.Value}
		}
	})
	return func() {
		fs.Visit(func(f *pflag.Flag) {
			w, watched := f.Value.(*watchedValue)
			switch {
			case !watched:
			case w.String() == "":
				c.warnf("--%s is empty, and so is ignored: is a variable not set?", f.Name)
			case len(slices.Compact(w.given)) > 1:
				c.warnf("--%s is given several times, and only the last one counts: %s", f.Name, w.String())
			}
		})
	}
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

// warnOfOtherDatabase warns if a list of addresses names two databases, since a tool takes them for nodes of one
// cluster and may continue on any. It ignores the nodes that give no answer.
func (c *toolCall) warnOfOtherDatabase(ctx context.Context, o client.Options) {
	addrs := strings.Split(o.Addr, ",")
	if len(addrs) == 1 || strings.Contains(o.Addr, "://") { // the other addresses of a URL would lose its TLS
		return
	}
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
			c.warnf("--address: %s and %s are different databases, and %s may use either: list the nodes of one cluster",
				addrs[first], addrs[i], c.name)
		}
	}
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
