package tools

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/internal/base/split"
	"sierradb/internal/base/wording"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

var verifyTool = tool{
	name: "verify",
	about: `Check a database, a backup or the archive for corruption. verify reads all
acknowledged data from disk, and checks its checksums. It changes nothing, and a
server may be using the database.

Usage:
  sierradb verify --dir DIR [--deleted POSITION | --erased POSITION]
`,
	notes: `
Examples:
  sierradb verify --dir data                      check a database or a backup
  sierradb verify --dir s3://BUCKET/PREFIX        check each object of an archive
  sierradb verify --dir data --deleted POSITION   prove that deleted data is gone
  sierradb verify --dir s3://BUCKET/PREFIX --erased POSITION

verify prints each corrupt range with its file and offset, and each lost event
with its partition and sequence. To fix corruption, see 'sierradb repair'. On a
node of a cluster, it checks only the replicas of that node, and lists the other
buckets.

Each transaction has a number called its tick, by which readers merge the events
of all buckets into one order. The ticks in a log should ascend, but after
corruption, verify may report events whose ticks descend. These events are not
lost, and they don't change the exit code. But readers may get them before their
causes in other buckets.

--deleted lists the files that still contain, or may contain, events that were
deleted up to POSITION. The exit code is 3 if there are any, or if DIR is a
backup from before POSITION. To check all deletions so far, take the position
from the reply to EPREAD * FROM LATEST COUNT 0. With the position from the reply
to ETRIM or EERASE, verify checks only the bucket of that stream.

--erased works like --deleted, but looks only for events that were erased, by
EERASE or by ETRIM with ERASE. Use it for an archive, which keeps the other
deleted events on purpose, so that you can undo their deletion.
`,
	newRun: func(c *toolCall) toolRun { return &verifyCall{dirCall: dirCall{toolCall: c}} },
}

// verifyCall is one run of verify.
type verifyCall struct {
	dirCall
	deleted, erased string   // positions
	audit           *audit   // nil unless the directory is an archive
	cached          []string // the files that warnOfCachedBytes has named
}

func (c *verifyCall) defineFlags(fs *pflag.FlagSet) {
	c.dirCall.defineFlags(fs)
	fs.Var(positionFlag{&c.deleted}, "deleted", "also find events that were deleted up to this position")
	fs.Var(positionFlag{&c.erased}, "erased", "also find events that were erased up to this position")
}

func (c *verifyCall) checkFlags(fs *pflag.FlagSet) error {
	if c.deleted != "" && c.erased != "" {
		return errors.New("give --deleted or --erased, not both: --deleted covers the erasures, too")
	}
	return c.dirCall.checkFlags(fs)
}

// sought returns the position up to which deletions count, or "", and the flag that has given it.
func (c *verifyCall) sought() (position, flag string) {
	if c.erased != "" {
		return c.erased, "erased"
	}
	return c.deleted, "deleted"
}

func (c *verifyCall) archivePaths() []*string { return []*string{&c.dir} }

// positionFlag refuses an empty position, which a script may pass by mistake: no file would be named then.
type positionFlag struct{ text *string }

func (positionFlag) String() string { return "" }
func (positionFlag) Type() string   { return "POSITION" }

func (f positionFlag) Set(s string) error {
	*f.text = strings.Trim(s, "\" \t\r\n") // as redis-cli prints it
	if _, err := event.Reached(*f.text, *f.text); err != nil {
		return errors.New("the position in the reply to a deletion is expected")
	}
	return nil
}

// verified is the result of verify as JSON.
type verified struct {
	Buckets    []verifiedBucket `json:"buckets"`
	Corruption []jsonCorruption `json:"damage"`
	Lost       []jsonLost       `json:"lost"`
	Deleted    []jsonRemnant    `json:"deleted,omitzero"` // with --deleted or --erased

	OnlyBuckets []event.BucketID `json:"only_buckets,omitzero"` // if its position is not about all

	Archive *jsonArchive `json:"archive,omitempty"`
}

type jsonRemnant struct {
	File   string `json:"file"`
	Events uint64 `json:"events"`
	Reason string `json:"reason"`
}

type verifiedBucket struct {
	Bucket     event.BucketID `json:"bucket_id"`
	Replica    string         `json:"copy"`
	Segments   int            `json:"segments"`
	Entries    uint64         `json:"entries"`
	Events     uint64         `json:"events"`
	Bytes      int64          `json:"bytes"`
	Tombstones uint64         `json:"swept_events,omitempty"`

	TicksBack     uint64 `json:"descending_ticks,omitempty"`
	FirstTickBack uint64 `json:"first_descending_entry,omitempty"`
}

// findings is what a run of verify has found so far.
type findings struct {
	verified
	corruption []inspect.Corruption
	remnants   []inspect.Remnant
	has        holdings
}

func (f *findings) addCorruption(file, reason string) {
	found := event.CorruptionError{File: file, Reason: reason}
	f.corruption = append(f.corruption, inspect.Corruption{CorruptionError: found})
}

func (c *verifyCall) run() (int, error) {
	position, _ := c.sought()
	c.onCached = c.warnOfCachedBytes
	fs, id, err := c.openStoreOrArchive(c.dir, archivefs.Options{AcceptMissing: true})
	if err != nil {
		return 0, err
	}
	if len(c.archives) > 0 {
		c.audit = newAudit(c.archives[0], position != "", c.erased != "")
	}
	upTo, err := c.deletedUpTo(id)
	if err != nil {
		return 0, err
	}
	found := &findings{verified: verified{Lost: []jsonLost{}}}
	if err := c.verifyStore(fs, id, &upTo, found); err != nil {
		return 0, storeError(c.dir, err)
	}
	if c.audit != nil {
		if err := c.finishAudit(found); err != nil {
			return 0, err
		}
	}
	if position != "" {
		aside, err := inspect.SetAside(fs)
		if err != nil {
			return 0, storeError(c.dir, err)
		}
		found.Deleted, found.OnlyBuckets = []jsonRemnant{}, upTo.OnlyBuckets(id.Buckets)
		for _, r := range append(found.remnants, aside...) {
			found.Deleted = append(found.Deleted, jsonRemnant(r))
		}
	}
	code := corruptionUnless(len(found.corruption)+len(found.Deleted) == 0)
	if c.json {
		found.Corruption = corruptionAsJSON(found.corruption)
		return code, c.printJSON(found.verified)
	}
	c.printFindings(fs, found)
	return code, nil
}

// warnOfCachedBytes warns once for each file of which some bytes can't be read from the disk.
func (c *verifyCall) warnOfCachedBytes(name string, off int64) {
	if !slices.Contains(c.cached, name) {
		c.cached = append(c.cached, name)
		c.warnf("%s is checked only in the page cache from offset %d on, because it is growing or the system has no "+
			"direct I/O: verify again while the server is idle or stopped", name, off)
	}
}

// verifyStore reads the files of the store itself, and then those of each bucket.
func (c *verifyCall) verifyStore(fs vfs.FS, id core.Identity, upTo *event.Position, found *findings) error {
	total, err := inspect.Size(fs, id)
	if err != nil {
		return err
	}
	c.meter.expect(total)
	if _, warnings, err := core.ReadIdentity(fs); err != nil {
		return err
	} else if len(warnings) > 0 {
		found.addCorruption("store.state", "one of two copies is corrupt")
	}
	if c.journalCorruption != nil {
		found.corruption = append(found.corruption, inspect.Corruption{CorruptionError: *c.journalCorruption})
	}
	ofPlaced, err := inspect.VerifyPlaced(fs, id)
	if err != nil {
		return err
	}
	found.corruption = append(found.corruption, harmless(ofPlaced)...)
	for b := range id.Buckets {
		if err := c.verifyBucket(fs, id, event.BucketID(b), upTo, found); err != nil {
			return err
		}
	}
	return nil
}

func (c *verifyCall) verifyBucket(
	fs vfs.FS, id core.Identity, b event.BucketID, upTo *event.Position, found *findings,
) error {
	verifyLog := inspect.Search.Verify
	if c.audit != nil {
		verifyLog = c.audit.verifyBucket
	}
	r, left, err := verifyLog(inspect.Search{UpTo: upTo.Place(b), OnlyErasures: c.erased != ""}, fs, id, b, c.meter.add)
	if err != nil {
		return err
	}
	found.corruption, found.remnants = append(found.corruption, r.Corruption...), append(found.remnants, left...)
	if err := inspect.CheckNotDiverged(fs, b); errors.Is(err, bucket.ErrDiverged) {
		found.addCorruption(core.BucketDir(r.Bucket), err.Error())
	} else if err != nil {
		return err
	}
	for _, name := range r.Frail {
		frail := inspect.FrailCorruption(name)
		found.addCorruption(frail.File, frail.Reason+"; nothing is lost, and repair fixes it")
	}
	ofIndex, err := inspect.VerifyIndex(fs, id, b)
	if err != nil {
		return err
	}
	found.corruption, found.has = append(found.corruption, harmless(ofIndex)...), append(found.has, r.Holding)
	for _, l := range r.Lost {
		if event.IsOwn(l.Partition, id.Partitions) {
			found.addCorruption(core.BucketDir(r.Bucket),
				"deletions or the progress of consumer groups are among the corrupt entries")
		} else {
			found.Lost = append(found.Lost, jsonLost(l))
		}
	}
	found.Buckets = append(found.Buckets, verifiedBucket{
		r.Bucket, r.Holding.String(), r.Segments, r.Entries, r.Events, r.Bytes, r.Tombstones, r.TicksBack, r.FirstTickBack,
	})
	return nil
}

// finishAudit checks what an archive has besides the logs.
func (c *verifyCall) finishAudit(found *findings) error {
	ofPoints, left, err := c.audit.finish()
	if err != nil {
		return err
	}
	found.corruption, found.remnants = append(found.corruption, ofPoints...), append(found.remnants, left...)
	if expiry := c.audit.store.Expiry(); expiry != "" {
		c.warnf("%s", expiry)
	}
	found.Archive = new(c.audit.asJSON())
	return nil
}

func (c *verifyCall) printFindings(fs vfs.FS, found *findings) {
	describe := describeCorruption
	if c.audit != nil {
		describe = describeObject
	}
	for i := range found.corruption {
		c.printf("%s", describe(&found.corruption[i]))
	}
	for _, l := range found.Lost {
		if l.First == l.Last {
			c.printf("partition %d: event %d is corrupt", l.Partition, l.First)
		} else {
			c.printf("partition %d: events %d to %d are corrupt", l.Partition, l.First, l.Last)
		}
	}
	for _, b := range found.Buckets {
		if b.TicksBack > 0 {
			c.printf("bucket %d: ticks descend at %s, first at entry %d: no event is lost, but readers may get some before "+
				"their causes in other buckets", b.Bucket, wording.Plural(b.TicksBack, "place"), b.FirstTickBack)
		}
	}
	if lists := backup.RereadLists(fs, found.corruption); len(lists) > 0 {
		c.printf("this is a backup: to have its corrupt segments copied again, delete its file %s, and repeat "+
			"'sierradb backup'", strings.Join(lists, ", "))
	}
	c.printHoldings(found.has)
	if c.audit != nil {
		c.printArchive(found.corruption)
	}
	c.printf("%s", found.summary())
	c.printRemnants(found.Deleted, len(found.corruption) > 0)
	if found.OnlyBuckets != nil {
		c.printf("the position covers only buckets %v: for all deletions, give that of EPREAD * FROM LATEST COUNT 0",
			found.OnlyBuckets)
	}
}

func (f *findings) summary() string {
	var all verifiedBucket
	for _, b := range f.Buckets {
		all.Events += b.Events
		all.Tombstones += b.Tombstones
		all.Bytes += b.Bytes
	}
	counted := wording.Plural(all.Events, "event")
	if all.Tombstones > 0 {
		counted += fmt.Sprintf(" (%d deleted and compacted)", all.Tombstones)
	}
	verdict := "no corruption"
	if len(f.corruption) > 0 {
		verdict = wording.Plural(len(f.corruption), "corrupt range")
	}
	return fmt.Sprintf("%s, %s, %s: %s", f.has.count(), counted, wording.Size(all.Bytes), verdict)
}

// deletedUpTo returns the position of --deleted or --erased; without one, that before all events.
func (c *verifyCall) deletedUpTo(id core.Identity) (p event.Position, err error) {
	position, flag := c.sought()
	if position == "" {
		return p, nil
	}
	p, err = event.ParsePosition([]byte(position), id.Buckets, id.Partitions)
	if split.MayPrecede(&p, event.ClusterOf(id.Cluster)) {
		return p, fmt.Errorf("--%s: the buckets were split between the position and %s: give the position that the "+
			"servers of these files return for EPREAD * FROM LATEST COUNT 0, which covers all earlier deletions", flag, c.dir)
	}
	if err != nil || p.Cluster != event.ClusterOf(id.Cluster) {
		return p, fmt.Errorf("--%s: the position is not of %s, but of another database, or of one with another "+
			"number of buckets", flag, c.dir)
	}
	return p, nil
}

func (c *verifyCall) printRemnants(files []jsonRemnant, corrupt bool) {
	for _, f := range files {
		c.printf("%s: %s", f.File, f.Reason)
	}
	isReplaced := func(f jsonRemnant) bool { return strings.HasPrefix(f.File, inspect.ReplacedDir+"/") }
	isFinished := func(f jsonRemnant) bool { return !strings.HasSuffix(f.File, vfs.TempSuffix) || isReplaced(f) }
	if c.audit == nil && slices.ContainsFunc(files, isReplaced) {
		c.printf("a repair has left the folder %s: delete it once the server is healthy", inspect.ReplacedDir)
	}
	if c.audit == nil && !corrupt && len(files) > 0 && !slices.ContainsFunc(files, isFinished) {
		c.printf("only unfinished files are in doubt: verify again when the server or backup has finished them, " +
			"or stop the server first. If they were left over, the next start of that program removes them")
	}
	noun := "file"
	if c.audit != nil {
		noun = "place"
	}
	switch position, flag := c.sought(); {
	case len(files) > 0:
		c.printf("what was %s up to the position is or may be in %s", flag, wording.Plural(len(files), noun))
	case position != "" && corrupt:
		c.printf("nothing %s was found, but corrupt entries may have been deletions", flag)
	case position != "":
		c.printf("nothing that was %s up to the position is left", flag)
	}
}

// harmless returns the corruption of files that no event depends on.
func harmless(files []event.CorruptionError) (corruption []inspect.Corruption) {
	for _, d := range files {
		d.Reason += "; nothing is lost: the server rebuilds this file"
		corruption = append(corruption, inspect.Corruption{CorruptionError: d})
	}
	return corruption
}
