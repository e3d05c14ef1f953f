package tools

import (
	"fmt"
	"slices"
	"time"

	"sierradb/client"
	"sierradb/internal/base/wording"
	"sierradb/internal/health"
)

// readerLinesMax is how many stuck readers status prints without --all.
const readerLinesMax = 10

// askReaders returns the reply to ECLUSTER READERS, and false if there is none, for the same reasons as askBusiest.
func askReaders(db commandSender) (client.Value, bool) {
	readers, err := askInTime(db, "ECLUSTER", "READERS")
	return readers, err == nil
}

// readerLines names the stuck readers, and the nodes at which there may be more.
func readerLines(reply client.Value, showsAll bool) (lines []string) {
	stuck := slices.DeleteFunc(health.ReadersIn(reply), func(r health.Reader) bool { return !r.IsStuck })
	for i, r := range stuck {
		if i == readerLinesMax && !showsAll {
			lines = append(lines, fmt.Sprintf("more stuck readers, which --all prints: %d", len(stuck)-i))
			break
		}
		line := "stuck reader: user " + r.User
		if r.Name != "" {
			line += ", name " + r.Name
		}
		line += fmt.Sprintf(", at %s; %s behind, no progress for %s", r.Nodes, wording.Plural(int(r.Lag), "event"),
			r.Stalled.Round(time.Second))
		if r.Reconnects {
			line += ", keeps reconnecting"
		}
		if r.EventID != "" {
			line += "; it has not got past event " + r.EventID
		}
		lines = append(lines, line)
	}
	for _, gap := range health.ReaderGaps(reply) {
		lines = append(lines, "note: "+gap)
	}
	return lines
}
