package tools

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/pflag"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/core"
	"sierradb/core/event"
	"sierradb/internal/base/wording"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/recovery/repair"
	"sierradb/vfs"
)

var repairTool = tool{
	name: "repair",
	about: `Repair the corrupt files of a database while its server is stopped. Without
--yes, repair only prints what it would do.

Usage:
  sierradb repair --dir DIR [--from OUT] [--accept-loss] [--yes]
`,
	notes: `
Examples:
  sierradb repair --dir data --from backup         print the plan
  sierradb repair --dir data --from backup --yes   carry it out
  sierradb repair --dir data --from backup --accept-loss --yes

repair needs no --from for a corrupt header, for raft.state, or for a log entry
with a single flipped bit. It copies all other data from the source in --from: a
backup, the archive, or another replica of the same database. That source may be
old or corrupt itself, because repair uses only data that the checksums prove
correct. repair keeps the files that it replaces in DIR/replaced.

The file store.state holds the node's identity. If it is lost, repair can take
it only from a directory backup that was made after the last restore.

If a partition has lost events that no source has, or may have lost some, it
stays read-only after the repair. The output lists these events. To give them up
and make the partition writable, add --accept-loss. New events may then get the
versions of the lost ones. If the end of a log was lost, they may also get their
sequences. Trims and erasures that were recorded in the lost part of the log are
lost too, so repeat them.

On a node of a cluster, repair works only on the replicas of that node, and
gives up no events, because other nodes may have them. It does not rebuild a
missing replica, or the files "placement" and "member". To get those back, start
the node.
`,
	newRun: func(c *toolCall) toolRun { return &repairCall{dirCall: dirCall{toolCall: c}} },
}

// repairCall is one run of repair.
type repairCall struct {
	dirCall
	from       string
	acceptLoss bool
	yes        bool
}

func (c *repairCall) defineFlags(fs *pflag.FlagSet) {
	c.dirCall.defineFlags(fs)
	fs.StringVarP(&c.from, "from", "f", "", "`OUT` of a backup, the archive, or another replica")
	fs.BoolVar(&c.acceptLoss, "accept-loss", false, "give up the data that can't be recovered")
	fs.BoolVarP(&c.yes, "yes", "y", false, "replace the corrupt files")
}

func (c *repairCall) pathFlags() []*string { return []*string{&c.dir, &c.from} }

func (c *repairCall) archivePaths() []*string { return []*string{&c.from} }

// repaired is the result of repair as JSON.
type repaired struct {
	Applied  bool             `json:"applied"`
	Kept     string           `json:"kept,omitempty"`
	Replicas []string         `json:"copies"` // by bucket
	Actions  []repairAction   `json:"actions"`
	Left     []jsonCorruption `json:"left"`
	GivenUp  *givenUp         `json:"given_up,omitempty"`
}

type repairAction struct {
	File    string `json:"file"`
	Offset  int64  `json:"offset"`
	Reason  string `json:"reason"`
	Entries uint64 `json:"entries"`
	How     string `json:"how"`
	Note    string `json:"note,omitempty"`
}

// settleJournal returns the files of the store that a repair begins with. With --yes, the journal is redone for that.
func (c *repairCall) settleJournal(fs, from vfs.FS) (vfs.FS, []repair.Action, error) {
	left, err := core.ReadJournal(fs, from)
	if err != nil {
		return nil, nil, err
	}
	var actions []repair.Action
	if left.Corruption != nil && c.acceptLoss {
		actions = append(actions, repair.Action{CorruptionError: *left.Corruption, How: "by giving up what it has lost"})
	} else if !c.yes {
		c.noteJournal(c.dir, left)
	}
	if c.yes {
		return fs, actions, left.Redo(c.acceptLoss)
	}
	return left.Files, actions, nil
}

// checkFrom checks that --from has something to give. The database itself is refused only with --accept-loss, with
// which repair would give up what the intended backup has.
func (c *repairCall) checkFrom() error {
	dir, dirErr := os.Stat(c.dir)
	from, fromErr := os.Stat(c.from)
	switch err := errors.Join(dirErr, fromErr); {
	case err != nil:
		return err
	case !datadir.HasStore(c.from):
		return fmt.Errorf("--from: there is no store in %s%s", c.from, nearbyAdvice(c.from))
	case !os.SameFile(dir, from):
		return nil
	}
	text := fmt.Sprintf("--from %s is the database itself: name a backup or another replica, or leave --from out", c.from)
	if c.acceptLoss {
		return errors.New(text)
	}
	c.warnf("%s", text)
	return nil
}

// openFrom returns the files of --from. fs has those of the database.
func (c *repairCall) openFrom(fs vfs.FS) (vfs.FS, error) {
	if isArchive(c.from) {
		return c.openFromArchive(fs)
	}
	from, err := openDir(c.from)
	if err == nil {
		err = c.checkFrom()
	}
	if err != nil {
		return nil, err
	}
	left, err := core.ReadJournal(vfs.Direct(from, func(string, int64) {}), nil) // a server may be writing these files
	if err != nil {
		return nil, storeError(c.from, err)
	}
	return left.Files, nil
}

func (c *repairCall) openFromArchive(fs vfs.FS) (vfs.FS, error) {
	id, _, err := core.ReadIdentity(fs)
	if errors.Is(err, vfs.ErrNotExist) || errors.Is(err, event.ErrCorrupt) {
		return nil, fmt.Errorf("%s: %w; an archive has no store.state of a node: take that from a backup of this node, "+
			"or restore the archive", c.dir, err)
	}
	if err != nil {
		return nil, storeError(c.dir, err)
	}
	a, err := c.openArchive(c.from, anyFrames)
	if err != nil {
		return nil, err
	}
	return a.FS, a.AsBackupOf(id)
}

func (c *repairCall) run() (int, error) {
	fs, err := openDir(c.dir)
	if err != nil {
		return 0, err
	}
	if text := cmp.Or(datadir.OnlyAnArchive(c.dir), datadir.Resumable(c.dir)); text != "" {
		return 0, errors.New(text)
	}
	var from vfs.FS
	if c.from != "" {
		if from, err = c.openFrom(fs); err != nil {
			return 0, err
		}
	} else if text := datadir.Unfinished(c.dir); text != "" {
		return 0, errors.New(text)
	}
	if !datadir.HasStore(c.dir) && !datadir.HasBuckets(c.dir) && c.from == "" {
		return 0, fmt.Errorf("there is no store in %s%s", c.dir, nearbyAdvice(c.dir))
	}
	_, _ = core.MarkClone(fs) // a full disk must not prevent the repair, and the lock reports any other cause
	lock, err := lockStore(c.dir, fs, c.name)
	if err != nil {
		return 0, err
	}
	defer lock.Close()
	fs, ofJournal, err := c.settleJournal(fs, from)
	if err != nil {
		return 0, storeError(c.dir, err)
	}
	p, err := repair.New(fs, repair.Options{From: from, AcceptLoss: c.acceptLoss, Progress: c.meter.add})
	if errors.Is(err, repair.ErrOtherStore) {
		return 0, fmt.Errorf("--from %s: %w: name a backup or a replica of %s", c.from, err, c.dir)
	}
	if err != nil {
		return 0, storeError(c.dir, err)
	}
	c.warnOfMissingObjects(c.archives)
	uncopied := c.describeUncopied(p)
	if !c.yes {
		for _, loss := range uncopied {
			c.warnf("%s. So --yes needs --accept-loss", loss)
		}
	} else {
		if err := c.refuseLosses(uncopied, c.acceptLoss); err != nil {
			return 0, err
		}
		if err := p.Apply(); err != nil {
			return 0, storeError(c.dir, err)
		}
	}
	p.Actions = append(ofJournal, p.Actions...)
	lost := newGivenUp(p.Losses, len(ofJournal) > 0)
	code := cmdline.ExitOK
	if len(p.Left) > 0 || len(p.Actions) > 0 && !c.yes {
		code = cmdline.ExitCorruption
	}
	if c.json {
		r := repaired{Applied: c.yes, Kept: p.Kept, Actions: []repairAction{}, Left: corruptionAsJSON(p.Left),
			Replicas: holdings(p.Holdings).asJSON(), GivenUp: lost}
		for _, a := range p.Actions {
			r.Actions = append(r.Actions, repairAction{a.File, a.Offset, a.Reason, a.Entries, a.How, a.Note})
		}
		return code, c.printJSON(r)
	}
	printRepair(c, p, lost)
	return code, nil
}

// describeUncopied says where a restore of --from has entries that the repair does without.
func (c *repairCall) describeUncopied(p *repair.Plan) (losses []string) {
	buckets, err := p.Uncopied()
	for _, b := range buckets {
		losses = append(losses, fmt.Sprintf("repair does not copy the last entries that %s has of bucket %d, since nothing "+
			"proves that they were committed in this log. They may be acknowledged events: 'sierradb restore' of that "+
			"source keeps them, but lacks all that was appended later", c.from, b))
	}
	if err != nil {
		losses = append(losses,
			fmt.Sprintf("%s may have later entries, which only 'sierradb restore' keeps: %v", c.from, err))
	}
	return losses
}

func printRepair(c *repairCall, p *repair.Plan, lost *givenUp) {
	verb := "can be repaired"
	if c.yes {
		verb = "repaired"
	}
	for _, a := range p.Actions {
		line := fmt.Sprintf("%s: %s, %s", a.Error(), verb, a.How)
		if a.Entries > 0 {
			line += " (" + wording.Plural(a.Entries, "entry", "entries") + ")"
		}
		if a.Note != "" {
			line += "; " + a.Note
		}
		c.printf("%s", line)
	}
	for i := range p.Left {
		c.printf("%s: can't be repaired", describeCorruption(&p.Left[i]))
	}
	if lost != nil {
		lost.print(c)
	}
	c.printHoldings(p.Holdings)
	switch gone := holdings(p.Holdings).buckets(inspect.ReplicaLost); {
	case len(p.Actions)+len(p.Left) == 0 && c.journalCorruption != nil:
		c.printf("no corruption except in the journal")
	case len(p.Actions)+len(p.Left) == 0:
		c.printf("no corruption")
	case len(gone) > 0 && len(gone) == len(p.Left):
		c.printf("start the node; if no other node has a replica, restore the backups of all nodes")
	case p.Acceptable:
		c.printf("another backup may have what is missing (--from OUT); --accept-loss gives it up")
	case len(p.Left) > 0 && !slices.ContainsFunc(p.Left, func(d inspect.Corruption) bool { return !d.Uncommitted }):
		c.printf("start the node: the missing entries are not known to be committed, so only the other nodes " +
			"can supply them")
	case len(p.Left) > 0 && p.HasPeers:
		c.printf("a node of a cluster does not accept a loss: other nodes may have what is missing. If none has, " +
			"back up all nodes, restore the backups, and accept the loss there")
	case len(p.Left) > 0 && c.from == "":
		c.printf("a backup may have what is missing: --from OUT")
	case len(p.Left) > 0:
		c.printf("%s does not have what is missing", c.from)
	}
	switch {
	case p.Kept != "":
		c.printf("the replaced files are in %s/%s", c.dir, p.Kept)
	case len(p.Actions) > 0 && !c.yes:
		c.printf("nothing was changed: run again with --yes to repair")
	}
}
