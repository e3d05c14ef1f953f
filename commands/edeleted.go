package commands

import (
	"slices"

	"sierradb/commands/internal/clienttext"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/internal/base/split"
)

// EDeleted is the EDELETED module: it says which nodes have deletions out of their files.
var EDeleted = Module{
	Spec: Spec{
		Name:    "EDELETED",
		Usage:   "<position> [NOW] [ERASED] [BACKUP]",
		Summary: "Report whether deleted data has been removed from the files of all nodes.",
		Group:   "deletion",
		Since:   "0.2.0",
		Flags:   Write,
		Right:   NeedsDelete,
		Args: []Arg{
			{Name: "position", Type: "string",
				About: "the position from EPREAD * FROM LATEST COUNT 0, to check all deletions so far; or the position from " +
					"one deletion, to check only its bucket"},
			{Name: "now", Token: "NOW", Type: "pure-token", Optional: true,
				About: "start compaction immediately, instead of within sweep.days"},
			{Name: "erased", Token: "ERASED", Type: "pure-token", Optional: true,
				About: "remove the erased events (those of EERASE, and of ETRIM with ERASE) from the archive immediately, and " +
					"start compaction as soon as the archive has the segments; ordinary trims can still be undone"},
			{Name: "backup", Token: "BACKUP", Type: "pure-token", Optional: true,
				About: "as NOW, and also remove the deleted content from the archive immediately, instead of after " +
					"backup.undo_days; no restore can undo the deletions up to the position afterwards"},
		},
		Notes: []string{
			"The command does not wait for the data to be removed, so [repeat it until `done` is " +
				"true](../guides/deletion-and-retention.md#forget-a-customer). If a node goes down before it has compacted " +
				"its files, `done` stays false until you start that node or remove it from the cluster. The command does not " +
				"check directory backups.",
			"If the deletion itself was lost in a restore or by ECLUSTER RECOVER, the reply is WRONGPOS, and you must " +
				"delete again.",
			"ERASED and BACKUP act on the archive of the continuous backup, so they need the setting backup.to. BACKUP " +
				"also needs the right `delete=*` or `admin=yes`. Give the option again each time that you repeat the " +
				"command, because it may have no effect at first: ERASED does nothing while new events can't be uploaded to " +
				"the archive, and BACKUP does nothing while a new retention policy is being applied.",
		},
		Returns: "A map with done, which is true if all nodes are done, and with what remains to be done. " +
			"docs/reference/commands.md has the fields.",
		Examples: []string{"EDELETED AgAAAAAGASQAAAAJ NOW"},
		Errors:   inTableOrder([]Code{Syntax, InvalidArg, WrongPos}, recordErrors),
	},
	New: func() Command { return new(edeleted) },
}

type edeleted struct {
	deleting
	position []byte
}

var edeletedOptions = Keywords{"NOW", "ERASED", "BACKUP"}

func (c *edeleted) Parse(a *Args) error {
	c.init(event.ProveCompacted)
	c.position = a.Bytes("position")
	for a.Option(edeletedOptions) {
		c.deletion.Hurry = c.deletion.Hurry || a.Keyword != "ERASED"
		c.deletion.PurgeErased = c.deletion.PurgeErased || a.Keyword == "ERASED"
		c.deletion.Purge = c.deletion.Purge || a.Keyword == "BACKUP"
	}
	return a.End()
}

func (c *edeleted) Run(call *Call) {
	info := call.Info()
	p, err := split.ParsePosition(c.position, info.Cluster, info.Buckets, call.Partitions())
	switch {
	case p.Cluster != 0 && p.Cluster != info.Cluster && !split.MayPrecede(&p, info.Cluster):
		call.Fail(Errorf(WrongPos, "the position is one of another store, or of this one before it was restored: "+
			"delete again, which returns a new one"))
	case err != nil:
		call.Fail(Errorf(InvalidArg, "position must be that of a deletion, or of EPREAD * FROM LATEST COUNT 0, got %s",
			clienttext.Quote(c.position)))
	default:
		c.deletion.Position = p
		call.Query(&c.req)
	}
	c.position = nil
}

func (c *edeleted) Done(call *Call) {
	if nodes := c.deletion.Nodes; !call.Failed(c.req.Err) {
		only := c.deletion.Position.OnlyBuckets(call.Info().Buckets)
		archive := c.deletion.Archive
		fields := 2 + min(len(only), 1)
		if archive != nil {
			fields += 2
		}
		if c.deletion.PurgeErased {
			fields += 2
		}
		hasVersions := archive != nil && archive.HasVersions
		if hasVersions {
			fields++
		}
		call.Map(fields)
		call.Simple("done")
		call.Bool(!slices.ContainsFunc(nodes, func(n event.CompactedNode) bool { return n.Left != "" }))
		if only != nil {
			call.Simple("only_buckets")
			call.Array(len(only))
		}
		for _, b := range only {
			call.Int(int64(b))
		}
		call.Simple("nodes")
		call.Array(len(nodes))
		for _, n := range nodes {
			call.Map(3)
			call.Simple("node")
			call.Int(int64(n.Node))
			call.Simple("done")
			call.Bool(n.Left == "")
			call.Simple("reason")
			call.textOrNull(n.Left)
		}
		if archive != nil {
			call.Simple("backup_done")
			call.Bool(archive.Left == "")
			call.Simple("backup_reason")
			call.textOrNull(archive.Left)
		}
		if c.deletion.PurgeErased {
			call.Simple("erased_done")
			call.Bool(archive.ErasedLeft == "")
			call.Simple("erased_reason")
			call.textOrNull(archive.ErasedLeft)
		}
		if hasVersions {
			call.Simple("backup_versions")
			call.Bool(true)
		}
	}
	if c.deletion.Archive != nil {
		c.tellPurges(call)
	}
	c.deleting = deleting{}
}

// tellPurges lets the log say which purges the request has begun.
func (c *edeleted) tellPurges(call *Call) {
	archive, position := c.deletion.Archive, c.deletion.Position.String()
	if archive.ErasedPurges > 0 {
		tell(call, &c.deletion, "EDELETED", "", "ERASED up to "+position)
	}
	if archive.Purges > 0 {
		tell(call, &c.deletion, "EDELETED", "", "BACKUP up to "+position)
		call.Env().Hooks.Observe(&fact.MadeFinal{Position: position})
	}
}
