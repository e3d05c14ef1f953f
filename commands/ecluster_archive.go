package commands

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"sierradb/commands/internal/clienttext"
	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/internal/base/shell"
)

// What ECLUSTER says about the archive.

func replyArchive(call *Call, a *status.ArchiveState) {
	call.Map(8)
	call.Simple("age_ms")
	call.Int(int64(a.Age / actor.Millisecond))
	call.Simple("error")
	call.textOrNull(a.Err)
	call.Simple("directory")
	call.textOrNull(a.Directory)
	call.Simple("other_directories")
	call.textList(a.Others)
	call.Simple("location")
	call.textOrNull(a.Location)
	call.Simple("other_locations")
	call.textList(a.OtherLocations)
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

func warningKinds(a *status.ArchiveState) []status.ArchiveWarning {
	return slices.DeleteFunc(status.ArchiveWarnings(), func(kind status.ArchiveWarning) bool {
		return a.Warnings[kind] == ""
	})
}

// archiveSummary gives no age for an archive that may not be restorable, since a low one would look like health.
func archiveSummary(a *status.ArchiveState) string {
	switch a.Condition {
	case status.ArchiveFilling:
		return fmt.Sprintf("filling, %d %% shipped, can't be restored yet", int(100*a.ShippedRatio()))
	case status.ArchiveUnknown:
		return "unknown whether it can be restored"
	case status.ArchiveRival:
		return "rival, another server writes this store too"
	case status.ArchiveBroken:
		return "broken, can't be restored"
	default:
		return shortTime(a.Age) + " old"
	}
}

// archiveLines describe the archive, if there is one. Its error is among the advice.
func archiveLines(a *status.ArchiveState) []string {
	if a == nil {
		return nil
	}
	line := "archive: " + archiveSummary(a)
	own, others := archiveNames(a)
	if own != "" {
		line += ", in the directory " + own
	}
	if a.Err != "" && a.Condition != status.ArchiveRival {
		line += ", failing"
	}
	lines := []string{line}
	for _, kind := range warningKinds(a) {
		lines = append(lines, fmt.Sprintf("note: the archive has the warning %s: %s", kind,
			clienttext.Printable(a.Warnings[kind])))
	}
	if len(others) == 0 {
		return lines
	}
	lines = append(lines, "note: backup.to also has other archives of this store, which another server may still "+
		"be writing: "+strings.Join(others, " and "))
	if a.Condition == status.ArchiveOK && a.Err == "" {
		lines = append(lines, fmt.Sprintf("note: once no trim needs an undo, this command checks whether the first "+
			"of them is still needed: sierradb prune --keep %s %s", own, others[0]))
	}
	return lines
}

// archiveNames returns the archive and the others of its store as arguments for the tools.
func archiveNames(a *status.ArchiveState) (own string, others []string) {
	word := func(name string) string { return clienttext.Printable(shell.Word(name)) }
	names := a.OtherLocations
	if len(names) == 0 {
		names = a.Others
	}
	for _, name := range names {
		others = append(others, word(name))
	}
	return word(cmp.Or(a.Location, a.Directory)), others
}
