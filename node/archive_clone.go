package node

import (
	"log/slog"

	"sierradb/core"
	"sierradb/vfs"
)

// markClone returns archive.Options.OnOwnHistory for a directory that is not locked yet.
func markClone(fs vfs.FS, log *slog.Logger) (onOwnHistory func()) {
	isClone, err := core.MarkClone(fs)
	if err != nil {
		log.Warn("the directory can't be marked as a copy: after a restart, the server may write into the archive of "+
			"its original", "error", err)
	}
	if !isClone {
		return nil
	}
	return func() {
		log.Info("the directory is a copy that 'sierradb backup' has made, so it gets an archive of its own")
		if err := core.UnmarkClone(fs); err != nil {
			log.Warn("the file "+core.CloneName+" can't be removed: each start begins another archive", "error", err)
		}
	}
}
