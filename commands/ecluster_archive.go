package commands

import (
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// What ECLUSTER says about the archive.

func replyArchive(call *Call, a *event.ArchiveState) {
	call.Map(4)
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
}

// archiveLines describe the archive, if there is one. Its error is among the advice.
func archiveLines(a *event.ArchiveState) []string {
	if a == nil {
		return nil
	}
	line := "archive: " + shortTime(a.Age) + " old"
	if a.Directory != "" {
		line += ", in the directory " + printable(a.Directory)
	}
	if a.Err != "" {
		line += ", failing"
	}
	if len(a.Others) == 0 {
		return []string{line}
	}
	return []string{line, "note: backup.to also has other archives of this store, which another server may still " +
		"be writing: " + printable(strings.Join(a.Others, ", "))}
}
