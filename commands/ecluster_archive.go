package commands

import (
	"fmt"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// What ECLUSTER says about the archive.

func replyArchive(call *Call, a *event.ArchiveState) {
	call.Map(6)
	call.Simple("age_ms")
	call.Int(int64(a.Age / actor.Millisecond))
	call.Simple("error")
	call.textOrNull(a.Err)
	call.Simple("directory")
	call.textOrNull(a.Directory)
	call.Simple("other_directories")
	call.Array(len(a.Others))
	for _, other := range a.Others {
		call.BulkString(other)
	}
	call.Simple("state")
	call.textOrNull(string(a.Condition))
	call.Simple("warnings")
	kinds := warningKinds(a)
	call.Array(len(kinds))
	for _, kind := range kinds {
		call.Map(2)
		call.Simple("kind")
		call.BulkString(string(kind))
		call.Simple("cause")
		call.BulkString(a.Warnings[kind])
	}
}

func warningKinds(a *event.ArchiveState) []event.ArchiveWarning {
	return slices.DeleteFunc(event.ArchiveWarnings(), func(kind event.ArchiveWarning) bool {
		return a.Warnings[kind] == ""
	})
}

// archiveSummary gives no age for an archive that may not be restorable, since a low one would look like health.
func archiveSummary(a *event.ArchiveState) string {
	switch a.Condition {
	case event.ArchiveFilling:
		return fmt.Sprintf("filling, %d %% shipped, can't be restored yet", int(100*a.ShippedRatio()))
	case event.ArchiveUnknown:
		return "unknown whether it can be restored"
	case event.ArchiveRival:
		return "rival, another server writes this store too"
	case event.ArchiveBroken:
		return "broken, can't be restored"
	default:
		return shortTime(a.Age) + " old"
	}
}

// archiveLines describe the archive, if there is one. Its error is among the advice.
func archiveLines(a *event.ArchiveState) []string {
	if a == nil {
		return nil
	}
	line := "archive: " + archiveSummary(a)
	if a.Directory != "" {
		line += ", in the directory " + printable(a.Directory)
	}
	if a.Err != "" && a.Condition != event.ArchiveRival {
		line += ", failing"
	}
	lines := []string{line}
	for _, kind := range warningKinds(a) {
		lines = append(lines, fmt.Sprintf("note: the archive has the warning %s: %s", kind, printable(a.Warnings[kind])))
	}
	if len(a.Others) == 0 {
		return lines
	}
	lines = append(lines, "note: backup.to also has other archives of this store, which another server may still "+
		"be writing: "+printable(strings.Join(a.Others, ", ")))
	if a.Condition == event.ArchiveOK && a.Err == "" {
		lines = append(lines, "note: `sierradb prune` checks whether one of them is still needed, and removes it")
	}
	return lines
}
