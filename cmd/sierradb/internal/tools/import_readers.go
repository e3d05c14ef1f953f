package tools

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"sierradb/client"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/internal/base/wording"
	"sierradb/internal/health"
)

// The buckets commit the appends of a pipeline side by side. Their ticks put them in order for later readers, but a
// reader at the end of the logs gets each as soon as it is committed. So while a reader may be running, a pipeline
// goes to one bucket only, which costs a sync for each change of the bucket.

// readersEvery is how long an import believes an answer that has readers or gaps. A node that is late delays each
// answer by seconds.
const readersEvery = 10 * time.Second

// liveReaders follows the readers that a store has during an import.
type liveReaders struct {
	assumesNone bool             // if the server can't list them
	onSlowdown  func(why string) // is called once; may be nil

	askedAt time.Time
	running []string // as of the last answer
	gap     string   // why there may be others

	isMixed bool     // since the last answer, a pipeline has gone to several buckets
	seen    []string // all that any answer has had
	misled  []string // those that have begun during such a pipeline
}

// mayMixBuckets reports whether the next pipeline may go to several buckets, and takes it that it then does.
func (l *liveReaders) mayMixBuckets(db commandSender) bool {
	if len(l.running) == 0 && l.gap == "" || time.Since(l.askedAt) >= readersEvery {
		l.ask(db)
	}
	var why string
	switch {
	case len(l.running) > 0:
		why = "these readers are running: " + strings.Join(l.running, ", ") + "; stop them for a faster import"
	case l.gap != "" && !l.assumesNone:
		why = "a reader may be running (" + l.gap + "); if none is, add --no-readers for a faster import"
	default:
		l.isMixed = true
		return true
	}
	if l.onSlowdown != nil {
		l.onSlowdown(why)
		l.onSlowdown = nil
	}
	return false
}

func (l *liveReaders) ask(db commandSender) {
	reply, err := askInTime(db, "ECLUSTER", "READERS")
	l.askedAt = time.Now()
	hidesReaders := func(gap client.Value) bool { return !health.HasText(gap, "cause", string(status.ReadersUnmeasured)) }
	l.gap = ""
	if err != nil {
		l.gap = "ECLUSTER READERS has failed: " + err.Error()
	} else if slices.ContainsFunc(health.ListIn(reply, "gaps"), hidesReaders) {
		l.gap = strings.Join(health.ReaderGaps(reply), "; ")
	}
	l.running = nil
	for _, r := range health.ReadersIn(reply) {
		if r.Failure.HasStopped() && len(r.At) == 0 {
			continue
		}
		if r.Name == "" {
			l.running = append(l.running, "one without a name (user "+r.User+")")
		} else if r.Name != event.ImportName && r.Name != timedImportName {
			l.running = append(l.running, fmt.Sprintf("%q (user %s)", r.Name, r.User))
		}
	}
	l.seen = unionOf(l.seen, l.running)
	if l.isMixed {
		l.misled = unionOf(l.misled, l.running)
	}
	l.isMixed = false
}

func unionOf(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// finish returns an error that names the readers which may have got an effect before its cause. overtaken counts the
// events that were stored after later lines.
func (l *liveReaders) finish(db commandSender, overtaken int) error {
	if l.isMixed {
		l.ask(db)
	}
	switch {
	case overtaken > 0 && len(l.seen) > 0:
		return fmt.Errorf("these readers get up to %s after later lines of the file: %s; for the order across streams, "+
			"import into a new store", wording.Plural(overtaken, "event"), strings.Join(l.seen, ", "))
	case len(l.misled) > 0:
		return fmt.Errorf("these readers began during the import, and may have got later lines before earlier ones: %s; "+
			"rebuild each of them", strings.Join(l.misled, ", "))
	}
	return nil
}
