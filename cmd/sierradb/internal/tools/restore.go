package tools

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

var restoreTool = tool{
	name: "restore",
	about: `Create a new data directory from the archive, from a backup, or from an old data
directory. The new database can have the latest state, take back a wrong trim,
or end at an earlier moment. restore never changes its sources, so you can try
again.

Usage:
  sierradb restore [--set bucket.count=N] [--accept-loss] SOURCE... NEWDIR
  sierradb restore --until TIME | --before EVENT_ID  SOURCE... NEWDIR
  sierradb restore --undo-since TIME --undo-prefix PREFIX  SOURCE... NEWDIR

Examples:
  Restore the latest state from the archive. ARCHIVE is the value of backup.to:
    sierradb restore "$ARCHIVE" new
  Restore a cluster from the backups of all its nodes:
    sierradb restore /backup/db1 /backup/db2 /backup/db3 new
  Undo the trims of the streams order-* since a time, and keep all later events:
    sierradb restore --undo-since 2026-03-01T14:30:00Z --undo-prefix order- \
      --undo-from "$ARCHIVE" old new
  Go back to just before a wrong event, and discard all later events:
    sierradb restore --before "$EVENT_ID" --undo-from "$ARCHIVE" old new
  Split 32 buckets into 64:
    sierradb restore --set bucket.count=64 old new
`,
	notes: `
A SOURCE is the value of backup.to, a backup, or a data directory. If you name
several, each bucket is taken from the source that has its newest log. NEWDIR
must be missing or empty. The result is a single node with a new node id and all
buckets, which other nodes can join. restore reports a number of log entries,
which include the server's own records. To count the events, use 'sierradb
stats'.

Before clients connect to the new database, take the steps of "After any
restore" in docs/operating/backup-and-restore.md. The database's retention
policies apply as soon as a server starts, unless you give that server --set
keep.paused=true.

If you only rehearse a restore, start the new server without backup.to.
Otherwise this server and the original each report the other as a rival, which
is a second running copy of the same store.

An undo (--undo-since) takes back the trims and retention policies from TIME on:
  - Take TIME from the field "committed" of the line that the server has logged
    for the wrong deletion. A time needs a zone, as in 2026-03-01T14:30:00Z,
    unless it is milliseconds since 1970.
  - Only the streams whose ids begin with PREFIX get their events back. Give '*'
    for all streams. For a second prefix, run another undo on the result.
  - A trim that has emptied a stream is not undone, unless you add
    --undo-emptied, because that stream may belong to a customer who asked to be
    forgotten.
  - A retention policy may stay in force, as one from before TIME does. If it
    would delete the recovered events again, an undo for all streams leaves
    these events deleted, and an undo for a narrower prefix is refused.
  - Read models and consumer groups that have passed the deleted events do not
    get them again.
  - If a policy was changed to keep more events, that change is not undone.
  - NEWDIR gets all trimmed events that the archive still has, so it may be much
    larger than the old directory. If --check warns that the disk is too small,
    add --compact, and check again. To undo any other trim later, you then need
    the old archive.
  - After an earlier restore, the target has several archives. Name the current
    one by the full name that 'sierradb status' prints, and add each old one as
    another --undo-from.

Going back in time (--until or --before) discards all later events, trims and
retention policies. If your sources are the backups of several nodes, they end
at different moments, so choose a time before the first of these backups began.
You can't combine --until or --before with --undo-since.

These rules hold for --undo-since, --until and --before alike:
  - Events that EERASE or ETRIM ... ERASE has erased never come back. Nor do
    deleted events that EDELETED ... BACKUP has removed from the archive.
  - If compaction has removed the wanted events from the source, name the
    archive or an older backup with --undo-from. If the store was restored
    before, you can also name its archives from before those restores.
  - If no source has such an event, restore fails. With --accept-loss, the event
    comes back with the name $erased and without data.
  - If a source has the content of events that stay trimmed, restore copies that
    content too, so that you can undo their trims later. To save that space, add
    --compact. The report counts the trimmed events whose content is gone.
  - restore has no memory limit. It holds in memory all deletions and retention
    policies since the chosen moment, and the id of each stream that they trim.
    An undo also holds the stream ids and the distinct tags of the events that
    come back.

If the source is an archive:
  - The new database ends at the archive's last point, which is the last moment
    for which the archive has all buckets.
  - With --accept-loss, restore skips objects that are missing or corrupt. If
    you restore the latest state, that flag also makes it take the entries after
    the last point, although earlier events of other buckets may then be
    missing.
  - The store may have continued in a later archive of the same target, as after
    a restore. restore then asks for --accept-loss, and repeats the erasures of
    the later archive, so that no erased event comes back. It finds a later
    archive only if that is not pruned, and your S3 keys may list it.
  - If the later archive comes from a split of the buckets, restore needs the
    end of the logs from before the split, to tell trims from erasures. If the
    target lacks it, restore treats all trims from before the split as erasures.
  - If the object store is down, restore keeps trying for two minutes. After any
    interruption, the same command resumes the restore. If you give it up,
    delete NEWDIR, which may hold deleted events.
  - If the logs would take more than 70% of the free space, restore compresses
    them, to leave room for the index. --compact also leaves out the content of
    deleted events, so the new database can't undo those deletions.

If the target has several archives, restore lists them, each with a label:
  - replaced: a later archive exists, and no server has written to this one
    since. That is normal after a restore. But the later archive may come from a
    rehearsal, or from a server on an old disk image. In that case, the
    "replaced" archive has production's events, so move the later one out of the
    target before you restore. Never move an archive that production has
    written, because restore would not repeat its erasures.
  - undecided: the later archive began less than three minutes ago, so the
    server of this one may only be idle. List them again after that time.
  - incomplete: the archive has no point, so there is no moment to restore.
  - fenced: its server began this archive because a running server was writing
    to the original one. So it probably belongs to a copy of the store.
  - current: none of these applies.

--set bucket.count=N changes the number of buckets. N can be from 1 to the
partition.count of the source. All events keep their order, but earlier trims
can't be undone afterwards. If N is a multiple of the old count, the buckets are
split, and stored positions, consumer groups and backup.to go on working.

Stored positions, consumer groups and backup.to stop working if N is not a
multiple of the old count, or if you also give --undo-since, --until or
--before. restore then asks for --accept-loss. The store keeps its retention
policies, but you must take these steps:
  - Rebuild the read models, because their stored positions are invalid.
  - Create each consumer group again, with FROM LATEST, or it runs all its
    finished jobs again. Its parked events are gone.
  - Create a group that has a delay with FROM TIME instead, because FROM LATEST
    would skip the events that still wait. If the delay is one hour and you
    stopped the store at 12:00, take a time before 11:00. To learn whether any
    event waits, send EGROUP STATE before you stop: due_ms then has a value.
  - Give backup.to a new prefix, and delete the old archive yourself. The new
    store does not know the old archive, so it would report an erasure as done
    while that archive still has the event.

--check writes nothing, so you can run it while the server still serves. How
much it checks depends on the other flags:
  - With --undo-since, --before or --until, it reads all logs, and prints what
    the restore would report. The exception is an --until whose TIME lies
    between two points (restorable moments) of the source archive.
  - In all other cases, it checks only that the sources fit each other and the
    flags, and that the disk has enough free space. So it may miss corruption.
`,
	args:    []string{"SOURCE", "NEWDIR"},
	repeats: true,
	newRun:  func(c *toolCall) toolRun { return &restoreCall{toolCall: c} },
}

// restoreCall is one run of restore.
type restoreCall struct {
	*toolCall
	buckets    int // --set bucket.count
	acceptLoss bool
	compact    bool
	checks     bool // --check
	revisionFlags

	restored []*openedArchive // the archives among the sources, without those of --undo-from
	later    []backup.Source  // the archives in which their store has gone on
	spools   spools
}

func (c *restoreCall) defineFlags(fs *pflag.FlagSet) {
	fs.Var(bucketsFlag{&c.buckets}, "set", "bucket.count=N gives the new database N buckets")
	fs.BoolVar(&c.acceptLoss, "accept-loss", false, "go on although events, positions or groups are lost")
	fs.BoolVar(&c.compact, "compact", false, "leave out the deleted events that the archive still has")
	fs.BoolVar(&c.checks, "check", false, "only check whether the restore can succeed")
	c.revisionFlags.define(fs)
}

func (c *restoreCall) checkFlags(fs *pflag.FlagSet) error { return c.revisionFlags.check(fs) }

func (c *restoreCall) pathFlags() (paths []*string) {
	for i := range c.older {
		paths = append(paths, &c.older[i])
	}
	return paths
}

func (c *restoreCall) archivePaths() []*string {
	paths := c.pathFlags()
	for i := range max(len(c.args)-1, min(len(c.args), 1)) { // a single argument is a source that lacks its NEWDIR
		paths = append(paths, &c.args[i])
	}
	return paths
}

// bucketsFlag is --set of the server, for the one setting that a restore can change.
type bucketsFlag struct{ count *int }

const bucketCount = "bucket.count"

func (bucketsFlag) String() string { return "" }
func (bucketsFlag) Type() string   { return "KEY=VALUE" }

func (f bucketsFlag) Set(s string) error {
	name, value, found := strings.Cut(s, "=")
	if !found || strings.TrimSpace(name) != bucketCount {
		return errors.New("bucket.count=N is expected: a restore can change no other setting")
	}
	n, err := strconv.ParseUint(strings.TrimPrefix(cmdline.WithoutQuotes(value), "+"), 10, 16)
	if err != nil || n == 0 {
		return fmt.Errorf("%s must be an integer of 1 to 65535; got %s", bucketCount, cmdline.Clip(strconv.Quote(value)))
	}
	*f.count = int(n)
	return nil
}

func (bucketsFlag) NearestKey(name string) string {
	return cmdline.Nearest(name, []string{bucketCount})
}

func (c *restoreCall) run() (int, error) {
	from, to := c.args[:len(c.args)-1], c.args[len(c.args)-1]
	for _, dir := range slices.Concat(from, c.older) {
		if isURL(dir) {
			continue
		}
		if _, err := openDir(dir); err != nil {
			return 0, err
		}
		if err := checkOutside(to, dir); err != nil {
			return 0, err
		}
	}
	if err := checkNewDir(to); err != nil {
		return 0, err
	}
	if c.checks {
		return c.checkSources(from, to)
	}
	var p *backup.Plan
	var buckets []backup.Bucket
	var bytes int64
	err := c.withTarget(to, from[0], func(target vfs.FS) error {
		return c.resumably(target, to, func() (err error) {
			if p, err = c.planRestore(from, true); err != nil {
				return err
			}
			c.warnOfSpace(p, target)
			c.meter.expect(p.Bytes)
			if buckets, bytes, err = p.Restore(target, actor.NewRand(rand.Uint64()), c.progress); err != nil {
				return fmt.Errorf("%s was not made: %w", to, c.advice(err))
			}
			return nil
		})
	})
	if err != nil {
		return 0, err
	}
	return c.report(p, buckets, bytes, to)
}

func (c *restoreCall) progress(bytes int64) {
	c.meter.add(bytes)
	c.spools.yield(bytes)
}

// planRestore reads the sources, and chooses the log of each bucket. It looks for the moment of --until only if
// searches is true; the plan is then of use only for its checks.
func (c *restoreCall) planRestore(from []string, searches bool) (*backup.Plan, error) {
	sources, err := c.openSources(from, archivefs.Options{
		AcceptMissing: c.acceptLoss, BehindPoint: c.acceptLoss && c.mode == "",
	})
	if err != nil {
		return nil, c.advice(err)
	}
	c.restored = c.archives
	if c.until != nil && len(c.restored) > 0 {
		c.until.Points = c.restored[0].Points
	}
	if c.journalCorruption != nil && !c.acceptLoss {
		return nil, errors.New("a journal is corrupt: --accept-loss restores what can be read")
	}
	o := backup.PlanOptions{
		AcceptLoss: c.acceptLoss, Buckets: c.buckets, Now: time.Now().UnixMilli(), Undo: c.undo, Until: c.until,
		Compact: c.compact, StopSpool: c.spools.stop, RunJobs: runJobs, NeedsGroups: !c.acceptLoss,
	}
	if !searches && c.until != nil {
		o.Until = nil
		o.Compact = false
	}
	if id, _, err := core.ReadIdentity(sources[0].FS); err == nil { // otherwise the plan reports the error
		c.cluster = id.Cluster
	}
	if o.Older, err = c.openSources(c.older, anyFrames); err != nil {
		return nil, err
	}
	older := c.archives[len(c.restored):]
	if c.later, err = c.openLaterArchives(); err != nil {
		return nil, c.advice(err)
	}
	o.Later = c.later
	p, err := backup.NewPlan(sources, o)
	c.warnOfMissingObjects(older)
	if err != nil {
		return nil, c.advice(err)
	}
	c.warnOfRevision(p)
	losses := slices.Concat(c.lossesOfOlderSources(sources, p), c.lossesOfMoment(p), c.lossesOfBuckets(sources, p))
	return p, c.refuseLosses(losses, c.acceptLoss)
}

func (c *restoreCall) openSources(dirs []string, o archivefs.Options) (sources []backup.Source, err error) {
	for _, dir := range dirs {
		var fs vfs.FS
		if isArchive(dir) && !c.checks {
			fs, err = c.openSpooled(dir, o)
		} else {
			fs, _, err = c.openStoreOrArchive(dir, o)
		}
		if err != nil {
			return nil, err
		}
		sources = append(sources, backup.Source{Name: dir, FS: fs})
	}
	return sources, nil
}

// withTarget makes and locks the directory of a restore, and calls fill. If the process is killed meanwhile, the file
// of the lock keeps a server from making an empty database there. If fill fails and leaves nothing, that file goes.
func (c *toolCall) withTarget(to, from string, fill func(vfs.FS) error) error {
	made := missingDirs(to)
	target, err := c.makeTarget(to, from)
	if err != nil {
		return err
	}
	lock, err := lockStore(to, target, c.name)
	if err != nil {
		return err
	}
	err = fill(target)
	lock.Close()
	if err != nil && !backup.IsUnfinished(target) {
		removeTarget(to, made)
	}
	return err
}

// checkNewDir returns an error unless a directory is missing or empty, or has a restore that can be resumed.
func checkNewDir(dir string) error {
	if fs, err := openDir(dir); err == nil && backup.IsUnfinished(fs) {
		return nil
	}
	if text := datadir.Unfinished(dir); text != "" && datadir.HasBuckets(dir) {
		return errors.New(text)
	}
	if text := datadir.AmongBuckets(dir); text != "" {
		return errors.New(text)
	}
	if _, err := os.Lstat(dir); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	fs, err := openDir(dir)
	if err != nil {
		return err
	}
	if err = backup.CheckEmpty(fs); errors.Is(err, backup.ErrNotEmpty) && datadir.HasStore(dir) {
		err = fmt.Errorf("%w: it holds a database or a backup, and the last argument must name the new directory", err)
	}
	return storeError(dir, err)
}

// removeTarget removes the lock of a failed restore and the directories that it has made. All else stays.
func removeTarget(dir string, made []string) {
	if !datadir.HasBuckets(dir) {
		_ = os.Remove(filepath.Join(dir, "LOCK"))
	}
	for _, dir := range slices.Backward(made) {
		_ = os.Remove(dir)
	}
}

// advice adds what to do to an error.
func (c *restoreCall) advice(err error) error {
	if advised := c.archiveAdvice(err); advised != nil {
		return advised
	}
	without := cmp.Or(c.mode, "--set")
	var missing *backup.MissingError
	var loss *backup.LossError
	switch {
	case errors.As(err, &missing):
		had := ""
		if len(missing.Nodes) > 0 {
			had = fmt.Sprintf(" (replicas were on node %s)", numbersText(missing.Nodes))
		}
		return fmt.Errorf("%w%s: name the backups of all nodes, or accept the loss with --accept-loss", err, had)
	case errors.Is(err, backup.ErrGroupsLost):
		return fmt.Errorf("%w. Choose fewer buckets or another source, or give the groups up with --accept-loss", err)
	case !errors.As(err, &loss):
		return c.revisionAdvice(err)
	case loss.Corruption == nil:
		return fmt.Errorf("%w: restore it without %s", err, without)
	}
	return fmt.Errorf("%w: repair it first with '%s', or restore without %s",
		err, repairCommand(loss.Choice.Name, loss.Choice), without)
}

// repairCommand returns the command that repairs a log in a directory, with the next best backup if there is one.
func repairCommand(dir string, c *backup.Choice) string {
	if len(c.Others) == 0 {
		return fmt.Sprintf("sierradb repair --dir %s --yes", dir)
	}
	return fmt.Sprintf("sierradb repair --dir %s --from %s --yes", dir, c.Others[0])
}

// restoredLog says as JSON where the log of a bucket of the backups came from.
type restoredLog struct {
	Bucket event.BucketID `json:"bucket_id"`
	From   string         `json:"from,omitempty"`
	Lossy  bool           `json:"loss_accepted,omitempty"`
	Stored int64          `json:"deletions_until,omitempty"`
}

func (c *restoreCall) report(p *backup.Plan, buckets []backup.Bucket, bytes int64, to string) (int, error) {
	result := copied{Bytes: bytes}
	var notes []string
	result.Archives, notes = c.describeArchives()
	taken := make(map[string][]int)
	for b := range p.Choices {
		chosen := &p.Choices[b]
		result.Sources = append(result.Sources, restoredLog{event.BucketID(b), chosen.Name, chosen.Lossy, chosen.Stored})
		taken[chosen.Name] = append(taken[chosen.Name], b)
		if chosen.Lossy && chosen.FS != nil {
			notes = append(notes, fmt.Sprintf("bucket %d comes from an outdated replica in %s: later events are lost, "+
				"and their versions and sequences will be reused", b, chosen.Name))
		}
	}
	if none := taken[""]; len(none) > 0 {
		notes = append(notes, fmt.Sprintf("the events of bucket %s are lost, and their versions and sequences will be reused",
			numbersText(none)))
	}
	for _, dir := range c.args[:len(c.args)-1] {
		if len(c.args) > 2 && len(taken[dir]) > 0 {
			notes = append(notes, fmt.Sprintf("from %s: bucket %s", dir, numbersText(taken[dir])))
		}
	}
	notes = append(notes, describeBuckets(p)...)
	if p.PacksAll {
		notes = append(notes, "the disk is small for the logs, so full segments were packed, which makes them slower to read")
	}
	result.LeftRules, result.LeftGroups = p.LeftRules, p.LeftGroups
	result.Split, result.LostGroups = p.WhyNoSplit() == nil, p.LostGroups
	notes = append(notes, undoneDeletions(p, c.until != nil || len(c.restored) > 0)...)
	result.ErasedLater = p.ErasedLater
	for _, later := range c.later {
		notes = append(notes, "given up: what only the later archive "+later.Name+" has, except for its erasures")
	}
	if len(c.later) > 0 {
		notes = append(notes, fmt.Sprintf("events that are erased, since a later archive has erased them: %d", p.ErasedLater))
	}
	if p.ErasesSplitTrims && p.ErasedLater > 0 {
		notes = append(notes, "trims from before the split of a later archive count as erasures, since the target lacks "+
			"the end of the logs that were split. To keep the trimmed events, "+withoutLaterAdvice)
	}
	if c.mode != "" {
		result.Revised = revisedAsJSON(p.Revised)
		notes = append(c.describeRevision(p.Revised), notes...)
	}
	for i := range buckets {
		b := &buckets[i]
		b.Holding = inspect.ReplicaWhole // whatever the log came from
		if slices.ContainsFunc(b.Corruption, func(d backup.Corruption) bool { return !d.Right }) &&
			len(p.Choices[i].Others) > 0 {
			notes = append(notes, fmt.Sprintf("another backup may repair bucket %d: %s", i, repairCommand(to, &p.Choices[i])))
		}
	}
	notes = append(notes, "before clients connect, see After any restore in docs/operating/backup-and-restore.md")
	return result.report(c.toolCall, buckets, notes, to)
}

// undoneDeletions says which deletions and retention policies the restored database lacks. endsAtTime says that another
// note names the time at which all logs end.
func undoneDeletions(p *backup.Plan, endsAtTime bool) (notes []string) {
	var without []int
	var since int64
	for b := range p.Choices {
		if stored := p.Choices[b].Stored; stored == 0 {
			without = append(without, b)
		} else if since == 0 || stored < since {
			since = stored
		}
	}
	switch {
	case endsAtTime:
	case since == 0:
		notes = append(notes, "the backup has no deletions: any that were made since are undone")
	case len(without) > 0:
		notes = append(notes, fmt.Sprintf("bucket %s of the backup has no deletions: any that were made there are undone",
			numbersText(without)))
		fallthrough
	default:
		notes = append(notes, fmt.Sprintf("if the source is older than the store's last state, deletions that were made "+
			"since %s may be undone: repeat them", timeText(since)))
	}
	for _, scope := range p.LeftRules {
		notes = append(notes, fmt.Sprintf("the retention policy for %s is not restored, since only some "+
			"buckets had it: set it again with EKEEP", scope))
	}
	return notes
}
