package tools

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/inspect"
	"sierradb/internal/archive/archivefs"
	"sierradb/internal/base/split"
)

var verifyTool = tool{
	name: "verify",
	about: `Read a database from disk and verify the checksums of all acknowledged data. A
server may be using the database. Nothing is changed.

Usage:
  sierradb verify --dir DIR [--deleted POSITION | --erased POSITION]
`,
	notes: `
DIR may also be a backup, or the value of backup.to: verify then reads every
object of the archive.

Each corrupt range is printed with its file and offset, and each lost event with
its partition and sequence. To fix corruption, see 'sierradb repair'. On a node
of a cluster, verify also lists the buckets of which the node has no replica.

verify also reports ticks that descend in a log, as they may after corruption.
No event is lost by that, and the exit code stays the same, but readers may get
those events before their causes in other buckets.

--deleted takes the position from a reply to ETRIM or EERASE. It lists the files
that still contain, or may contain, events that were deleted up to that
position, and exits with code 3 if there are any. A backup that is older than
the position also gets exit code 3.

--erased does the same only for EERASE and for ETRIM with ERASE. It is the proof
for an archive, which keeps other deleted events for an undo.
`,
	newRun: func(c *toolCall) toolRun { return &verifyCall{dirCall: dirCall{toolCall: c}} },
}

// verifyCall is one run of verify.
type verifyCall struct {
	dirCall
	deleted, erased string // positions
	audit           *audit // nil unless the directory is an archive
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

func (c *verifyCall) run() (int, error) {
	position, _ := c.sought()
	c.direct = true
	fs, id, err := c.openStoreOrArchive(c.dir, archivefs.Options{AcceptMissing: true})
	if err != nil {
		return 0, err
	}
	verifyBucket, describe := inspect.Search.Verify, describeCorruption
	if len(c.archives) > 0 {
		c.audit = newAudit(c.archives[0], position != "", c.erased != "")
		verifyBucket, describe = c.audit.verifyBucket, describeObject
	}
	upTo, err := c.deletedUpTo(id)
	if err != nil {
		return 0, err
	}
	total, err := inspect.Size(fs, id)
	if err != nil {
		return 0, storeError(c.dir, err)
	}
	c.meter.expect(total)
	result := verified{Lost: []jsonLost{}}
	var corruption []inspect.Corruption
	if _, warnings, err := core.ReadIdentity(fs); err != nil {
		return 0, storeError(c.dir, err)
	} else if len(warnings) > 0 {
		corruption = append(corruption, inspect.Corruption{
			CorruptionError: event.CorruptionError{File: "store.state", Reason: "one of two copies is corrupt"},
		})
	}
	if c.journalCorruption != nil {
		corruption = append(corruption, inspect.Corruption{CorruptionError: *c.journalCorruption})
	}
	ofPlaced, err := inspect.VerifyPlaced(fs, id)
	if err != nil {
		return 0, storeError(c.dir, err)
	}
	corruption = append(corruption, harmless(ofPlaced)...)
	var has holdings
	var remnants []inspect.Remnant
	var events, tombstones uint64
	var bytes int64
	for b := range id.Buckets {
		search := inspect.Search{UpTo: upTo.Place(event.BucketID(b)), OnlyErasures: c.erased != ""}
		r, left, err := verifyBucket(search, fs, id, event.BucketID(b), c.meter.add)
		if err != nil {
			return 0, storeError(c.dir, err)
		}
		corruption, remnants = append(corruption, r.Corruption...), append(remnants, left...)
		if err := inspect.CheckNotDiverged(fs, event.BucketID(b)); errors.Is(err, bucket.ErrDiverged) {
			diverged := event.CorruptionError{File: core.BucketDir(r.Bucket), Reason: err.Error()}
			corruption = append(corruption, inspect.Corruption{CorruptionError: diverged})
		} else if err != nil {
			return 0, storeError(c.dir, err)
		}
		for _, name := range r.Frail {
			d := inspect.FrailCorruption(name)
			d.Reason += "; nothing is lost, and repair fixes it"
			corruption = append(corruption, inspect.Corruption{CorruptionError: d})
		}
		ofIndex, err := inspect.VerifyIndex(fs, id, event.BucketID(b))
		if err != nil {
			return 0, storeError(c.dir, err)
		}
		corruption, has = append(corruption, harmless(ofIndex)...), append(has, r.Holding)
		for _, l := range r.Lost {
			if event.IsOwn(l.Partition, id.Partitions) {
				corruption = append(corruption, inspect.Corruption{CorruptionError: event.CorruptionError{
					File:   core.BucketDir(r.Bucket),
					Reason: "deletions or the progress of consumer groups are among the corrupt entries",
				}})
			} else {
				result.Lost = append(result.Lost, jsonLost(l))
			}
		}
		events = events + r.Events
		tombstones = tombstones + r.Tombstones
		bytes = bytes + r.Bytes
		result.Buckets = append(result.Buckets, verifiedBucket{
			r.Bucket, r.Holding.String(), r.Segments, r.Entries, r.Events, r.Bytes, r.Tombstones, r.TicksBack, r.FirstTickBack,
		})
	}
	if c.audit != nil {
		ofPoints, left, err := c.audit.finish()
		if err != nil {
			return 0, err
		}
		corruption, remnants = append(corruption, ofPoints...), append(remnants, left...)
		if doubt := c.audit.versionsDoubt; doubt != nil {
			c.warnf("if the bucket has ever had versioning, its old versions are not checked: %v", doubt)
		}
		if expiry := c.audit.store.Expiry(); expiry != "" {
			c.warnf("%s", expiry)
		}
		result.Archive = new(c.audit.asJSON())
	}
	if position != "" {
		aside, err := inspect.SetAside(fs)
		if err != nil {
			return 0, storeError(c.dir, err)
		}
		result.Deleted, result.OnlyBuckets = []jsonRemnant{}, upTo.OnlyBuckets(id.Buckets)
		for _, r := range append(remnants, aside...) {
			result.Deleted = append(result.Deleted, jsonRemnant(r))
		}
	}
	code := corruptionUnless(len(corruption)+len(result.Deleted) == 0)
	if c.json {
		result.Corruption = corruptionAsJSON(corruption)
		return code, c.printJSON(result)
	}
	for i := range corruption {
		c.printf("%s", describe(&corruption[i]))
	}
	for _, l := range result.Lost {
		if l.First == l.Last {
			c.printf("partition %d: event %d is corrupt", l.Partition, l.First)
		} else {
			c.printf("partition %d: events %d to %d are corrupt", l.Partition, l.First, l.Last)
		}
	}
	for _, b := range result.Buckets {
		if b.TicksBack > 0 {
			c.printf("bucket %d: ticks descend at %s, first at entry %d: no event is lost, but readers may get some before "+
				"their causes in other buckets", b.Bucket, cmdline.Plural(b.TicksBack, "place"), b.FirstTickBack)
		}
	}
	c.printHoldings(has)
	if c.audit != nil {
		c.printArchive(corruption)
	}
	found := "no corruption"
	if len(corruption) > 0 {
		found = cmdline.Plural(len(corruption), "corrupt range")
	}
	counted := cmdline.Plural(events, "event")
	if tombstones > 0 {
		counted += fmt.Sprintf(" (%d deleted and compacted)", tombstones)
	}
	c.printf("%s, %s, %s: %s", has.count(), counted, bytesText(bytes), found)
	c.printRemnants(result.Deleted, len(corruption) > 0)
	if result.OnlyBuckets != nil {
		c.printf("the position covers only buckets %v: for all deletions, give that of EPREAD * FROM LATEST COUNT 0",
			result.OnlyBuckets)
	}
	return code, nil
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
	noun := "file"
	if c.audit != nil {
		noun = "place"
	}
	switch position, flag := c.sought(); {
	case len(files) > 0:
		c.printf("what was %s up to the position is or may be in %s", flag, cmdline.Plural(len(files), noun))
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
