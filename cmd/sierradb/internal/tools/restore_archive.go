package tools

import (
	"cmp"
	"errors"
	"fmt"

	"sierradb/internal/base/wording"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/backup"
	"sierradb/vfs"
)

// What restore says about an archive.

// describeArchives says where the restored archives end, and what they lack.
func (c *restoreCall) describeArchives() (asJSON []jsonArchive, notes []string) {
	for _, a := range c.restored {
		j := a.asJSON()
		asJSON = append(asJSON, j)
		notes = append(notes, a.describeEnd())
		if j.Extended > 0 {
			notes = append(notes, fmt.Sprintf("entries after the point that are restored, although earlier events of "+
				"other buckets may be missing: %d", j.Extended))
		}
		if j.Behind > 0 && c.mode == "" && !c.acceptLoss {
			notes = append(notes, "only --accept-loss restores the entries after the point, since earlier events of "+
				"other buckets may be missing")
		}
		if c.until == nil {
			notes = append(notes, "if the store took deletions after this point, they are missing: repeat them before "+
				"clients connect, unless 'create-cluster --ends' proves that there were none")
		}
		notes = append(notes, j.Missing...)
	}
	if c.compact {
		notes = append(notes, "with --compact, all deletions so far are final in the new database; to undo one, restore "+
			"again from the same sources, with --undo-since")
	}
	return asJSON, notes
}

// warnOfSpace warns if the logs of an archive fit the target only as far as they can be compressed.
func (c *restoreCall) warnOfSpace(p *backup.Plan, target vfs.FS) {
	if free, err := backup.Room(target); err == nil && len(c.restored) > 0 && uint64(p.Bytes) > free {
		c.warnf("the logs have %s before compression, and the disk has %s free: if the restore runs out of space, %s",
			wording.Size(p.Bytes), wording.Size(int64(free)), c.spaceAdvice())
	}
}

func (c *restoreCall) spaceAdvice() string {
	switch {
	case c.buckets > 0:
		return "use a larger disk, or restore without --set"
	case c.compact || c.mode == "" && (len(c.args) > 2 || !isArchive(c.args[0])):
		return "use a larger disk"
	}
	return "use a larger disk, or leave out deleted events with --compact"
}

// archiveAdvice adds the remedy to an error that concerns an archive. It returns nil for any other error.
func (c *restoreCall) archiveAdvice(err error) error {
	const (
		whileAlive = "If the cluster still runs, delete any corrupt object and restart the nodes, which ship " +
			"it again after about a minute."
		plainLoss = "'sierradb restore --accept-loss' without other options restores the rest"
	)
	_, isOfLater := errors.AsType[*backup.LaterError](err)
	if _, hasGap := errors.AsType[*backup.LossError](err); isOfLater || hasGap && len(c.later) > 0 && c.mode == "" {
		return fmt.Errorf("%w. To go on, %s", err, withoutLaterAdvice)
	}
	if _, isMissing := errors.AsType[*archivefs.MissingError](err); isMissing {
		return fmt.Errorf("%w. %s Otherwise %s", err, whileAlive, plainLoss)
	}
	if errors.Is(err, backup.ErrNoArchive) {
		return fmt.Errorf("%w: restore without --compact, and the server compacts the new database", err)
	}
	if errors.Is(err, vfs.ErrNoSpace) && len(c.restored)+len(c.older) > 0 {
		return fmt.Errorf("%w: %s", err, c.spaceAdvice())
	}
	if archive.IsCorrupt(err) && !c.acceptLoss {
		return fmt.Errorf("%w: --accept-loss goes back to an earlier point", err)
	}
	loss, isLoss := errors.AsType[*backup.LossError](err)
	outside, isOutside := errors.AsType[*backup.TimeError](err)
	for _, a := range c.restored {
		switch missing := a.Missing(); {
		case isLoss && loss.Choice.Name == a.name && len(missing) > 0:
			return fmt.Errorf("%s: %w; %s needs logs without gaps. %s Otherwise %s", a, errors.Join(missing...),
				cmp.Or(c.mode, "--set"), whileAlive, plainLoss)
		case isOutside && outside.Late && c.until != nil:
			// An idle store writes no point, so the archive can't tell whether it was idle or lost since.
			return fmt.Errorf("the time is after the end of the archive, which is of %s: check the date and the zone. "+
				"If nothing was appended in between, restore all of it without --until", timeText(outside.Limit))
		}
	}
	return nil
}
