package tools

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"sierradb/client"
	"sierradb/core/status"
	"sierradb/internal/health"
)

// The buckets commit the appends of a pipeline side by side. Their ticks put them in order for later readers, but a
// reader at the end of the logs gets each as soon as it is committed.

// readersEvery is how often an import asks for the readers. A node that is late delays each answer by seconds.
const readersEvery = 10 * time.Second

// liveReaders collects the readers that a store has had during an import.
type liveReaders struct {
	askedAt time.Time // zero until a pipeline has gone to several buckets
	names   []string
	gap     string // why there may be others
}

// look asks for the readers, unless it has just done so.
func (l *liveReaders) look(db commandSender) {
	if time.Since(l.askedAt) >= readersEvery {
		l.ask(db)
	}
}

func (l *liveReaders) ask(db commandSender) {
	reply, err := askInTime(db, "ECLUSTER", "READERS")
	l.askedAt = time.Now()
	hidesReaders := func(gap client.Value) bool { return !health.HasText(gap, "cause", string(status.ReadersUnmeasured)) }
	if err != nil {
		l.gap = "ECLUSTER READERS has failed: " + err.Error()
	} else if slices.ContainsFunc(health.ListIn(reply, "gaps"), hidesReaders) {
		l.gap = strings.Join(health.ReaderGaps(reply), "; ")
	}
	for _, r := range health.ReadersIn(reply) {
		if r.Name == "" {
			l.names = append(l.names, "one without a name (user "+r.User+")")
		} else if r.Name != "sierradb-import" {
			l.names = append(l.names, fmt.Sprintf("%q (user %s)", r.Name, r.User))
		}
	}
	l.names = slices.Compact(slices.Sorted(slices.Values(l.names)))
}

// warnings asks once more, and says who may have got the events in another order than that of the file.
func (l *liveReaders) warnings(db commandSender) (lines []string) {
	if l.askedAt.IsZero() {
		return nil
	}
	l.ask(db)
	if len(l.names) > 0 {
		lines = append(lines, "these readers ran during the import, and may have got later lines before earlier ones: "+
			strings.Join(l.names, ", ")+". Rebuild each of them that reads several buckets")
	}
	if l.gap != "" {
		lines = append(lines, "not all readers could be seen ("+l.gap+"): if one that reads several buckets ran during "+
			"the import, rebuild it")
	}
	return lines
}
