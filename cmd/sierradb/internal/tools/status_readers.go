package tools

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"sierradb/client"
	"sierradb/commands"
	"sierradb/internal/base/wording"
	"sierradb/internal/health"
)

// readerLinesMax is how many stuck readers status prints without --all.
const readerLinesMax = 10

// unseenReaders says why a report names no stuck readers, since it would otherwise suggest that there are none.
func unseenReaders(err error) []string {
	if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Code == "NOPERM" {
		return []string{"note: to see stuck read models and other readers, a user needs " +
			commands.NeedsInspectAll.String()}
	}
	return nil
}

// readerLines names the stuck readers, and the nodes at which there may be more.
func readerLines(reply client.Value, showsAll bool) (lines []string) {
	stuck := slices.DeleteFunc(health.ReadersIn(reply), func(r health.Reader) bool { return !r.IsStuck })
	for i, r := range stuck {
		if i == readerLinesMax && !showsAll {
			lines = append(lines, fmt.Sprintf("more stuck readers, which --all prints: %d", len(stuck)-i))
			break
		}
		lines = append(lines, stuckReaderLine(r))
	}
	for _, gap := range health.ReaderGaps(reply) {
		lines = append(lines, "note: "+gap)
	}
	return lines
}

func stuckReaderLine(r health.Reader) string {
	line := "stuck reader: user " + r.User
	if r.Name != "" {
		line += ", name " + r.Name
	}
	if len(r.At) > 0 {
		line += fmt.Sprintf(", at %s; %s behind", r.Nodes, wording.Plural(int(r.Lag), "event"))
	}
	line += fmt.Sprintf(", no progress for %s", r.Stalled.Round(time.Second))
	switch f := r.Failure; {
	case f.HasStopped():
		return fmt.Sprintf("%s; it has stopped with %s. %s", line, f.Code, f.Advice)
	case f.Code != "":
		return fmt.Sprintf("%s; it fails on the transaction of event %s: %s. %s", line, r.EventID, f.Error, f.Advice)
	case r.Reconnects:
		line += ", keeps reconnecting"
	}
	if r.EventID != "" {
		line += "; it has not got past event " + r.EventID
	}
	return line
}
