// Package backup copies a store, the original, to a target directory, which a server can open like any other. Backups
// and restored stores are made in the same way.
//
// A server may append meanwhile. For each bucket the target gets a prefix of the log, with at least everything that was
// acknowledged before the copying began. Segments are copied frame by frame, up to the last whole frame. raft.state is
// written anew, since the live file would name entries that the target lacks. Buckets are copied one after another, so
// they show different moments; that is consistent, because no transaction spans two buckets.
//
// A backup has the buckets of which its node has a whole replica. A [Plan] combines the backups of several nodes.
package backup

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/inspect"
	"sierradb/core/segment"
	"sierradb/vfs"

	"github.com/google/uuid"
)

// Options say how to copy.
type Options struct {
	// Node is the id of the copy's node if the copy is to live on beside the original, or
	// uuid.Nil for a backup. With a new id, the target must be empty, and the original must have all buckets.
	Node uuid.UUID
	// Progress, if not nil, is called with the number of bytes that were copied, or found in the
	// copy, since the last call.
	Progress func(bytes int64)
}

// Bucket says what was copied of a bucket.
type Bucket struct {
	ID event.BucketID
	// Holding is what the original has. A backup leaves out all but whole replicas.
	Holding inspect.Holding
	// Outdated says that the bucket was left out, and that the backup still has an older log of it.
	Outdated   bool
	Entries    uint64 // in the copy
	Copied     int    // segments
	Kept       int    // segments that the copy had already
	Corruption []Corruption
	// Err says why the bucket was not copied. The copy has what it had before.
	Err error
}

// Corruption is a corrupt range of the original.
type Corruption struct {
	inspect.Corruption
	// Right says that the copy is right there: the log before it says what was there, or the older
	// backup has it.
	Right bool
	// OlderKept says that a segment was not copied, since that of the older backup has entries which the store lacks.
	OlderKept bool
}

// Copy copies a store, one segment at a time. It is not safe for concurrent use.
type Copy struct {
	Identity core.Identity // of the original
	Buckets  []Bucket      // those that were begun
	Bytes    int64         // that were written
	from, to vfs.FS
	o        Options
	plan     *Plan               // of a restore: it says what from is for each bucket
	look     inspect.Look        // at the last of Buckets, when it was begun
	term     uint64              // the highest of all buckets
	stale    bool                // store.state of the target is missing or old
	restored bool                // a restore lies between the store and the older backup: their clusters differ
	log      *inspect.Log        // of the last of Buckets; nil: it is complete
	older    uint64              // its commit index in the older backup
	tail     olderTail           // its entries beyond that index in the older backup
	last     uint64              // its last segment that the copy has
	written  uint64              // its first segment that was copied now
	head     corruptHead         // of one of its next segments
	again    bool                // it is read for the second time
	allowed  segment.StoreFormat // what store.state of the target is known to allow of frames
	accepted segment.Accepted    // lost entries that were given up
}

// ErrOtherStore is returned if the target holds a copy of another store.
var ErrOtherStore = errors.New("there is a copy of another store")

// ErrNotEmpty is returned if the target holds files that are no copy of a store, or any if it
// must be empty.
var ErrNotEmpty = errors.New("the directory is not empty")

// New prepares a copy of the store in from to the root of to. If a backup of the same store is
// there, only what is new is copied. Whenever a backup is interrupted, the older one is still
// whole.
func New(from, to vfs.FS, o Options) (*Copy, error) {
	if o.Node != uuid.Nil {
		p, err := NewPlan([]Source{{Name: "the backup", FS: from}}, PlanOptions{})
		if err != nil {
			return nil, err
		}
		if err := CheckEmpty(to); err != nil {
			return nil, err
		}
		return p.newCopy(to, o), nil
	}
	c := &Copy{from: from, to: to, o: o}
	var err error
	if c.Identity, _, err = core.ReadIdentity(from); err != nil {
		return nil, err
	}
	names, err := to.List(".")
	if err != nil {
		return nil, err
	}
	old, _, err := core.ReadIdentity(to)
	switch {
	case errors.Is(err, vfs.ErrNotExist):
		c.stale = true
		for _, name := range names {
			// An interrupted first backup leaves buckets and no store.state.
			if name != lockName && name != "buckets/" && name != core.MapName && !strings.HasSuffix(name, vfs.TempSuffix) {
				return nil, ErrNotEmpty
			}
		}
		return c, nil
	case err != nil:
		return nil, err
	case !old.Same(c.Identity):
		return nil, ErrOtherStore
	}
	c.restored = old.Cluster != c.Identity.Cluster
	c.Identity.Format = max(c.Identity.Format, old.Format) // buckets that are left out may need it
	c.stale = old.Complete != c.Identity.Complete || c.restored || c.Identity.Placed && old != c.Identity ||
		old.Format != c.Identity.Format
	return c, c.checkNode(old)
}

// Step copies the next segment. It returns false when the copy is complete. An error ends the
// copy; what belongs to one bucket only is in Buckets.
func (c *Copy) Step() (more bool, err error) {
	switch {
	case c.log != nil:
		return true, c.unlessMoved(c.step(), nil)
	case len(c.Buckets) < c.Identity.Buckets:
		err := c.begin(event.BucketID(len(c.Buckets)))
		return true, c.unlessMoved(err, c.Buckets[len(c.Buckets)-1].Err)
	}
	id := c.Identity
	if c.plan != nil {
		id, err = c.alone()
	} else if id.Placed && (c.stale || !c.restored) {
		err = c.copyMap()
	}
	if err != nil || !c.stale {
		return false, err
	}
	c.stale = false
	return false, core.WriteIdentity(c.to, id)
}

// alone returns the identity of a copy that lives on beside the original, without the other nodes of its cluster. What
// the log says of them no longer counts: that has to be of earlier terms than all that the copy will say of its own.
// The same terms tell a reader with RESUME where the restored history ends.
func (c *Copy) alone() (core.Identity, error) {
	id := withNode(c.Identity, c.o.Node)
	for b := range c.Buckets {
		b := event.BucketID(b)
		st, err := inspect.ReadState(c.to, id, b)
		if err != nil {
			return id, err
		}
		st.Term = c.term
		if err := writeState(c.to, id, b, st.State); err != nil {
			return id, err
		}
	}
	return id.Alone(c.term), nil
}

// begin begins a bucket.
func (c *Copy) begin(id event.BucketID) (err error) {
	c.Buckets = append(c.Buckets, Bucket{ID: id})
	defer func() { c.again = c.again && c.log != nil }() // a bucket that is refused or left out ends here
	b := &c.Buckets[len(c.Buckets)-1]
	dir := core.BucketDir(id)
	if c.plan != nil {
		chosen := &c.plan.Choices[id]
		c.from, c.look = chosen.FS, chosen.look
	} else if c.look, err = inspect.LookAt(c.from, c.Identity, id); err != nil {
		return err
	}
	if err := errors.Join(makeBucketDir(c.to, id), removeUnfinished(c.to, id)); err != nil {
		return err
	}
	b.Holding = c.look.Holding
	switch {
	case c.from == nil: // its loss is accepted
		return writeState(c.to, c.Identity, id, segment.State{Term: c.Identity.RestoredAt()})
	case c.plan == nil && b.Holding != inspect.ReplicaWhole:
		return c.leaveOut(b)
	case c.plan == nil && c.Identity.Placed:
		if err := c.markUntilCopied(id); err != nil {
			return err
		}
	}
	log, err := inspect.Open(c.from, c.Identity, id)
	if err != nil {
		return err
	}
	if c.accepted, err = bucket.ReadAccepted(c.from, dir, segment.Seed(c.Identity.Salt, id, 0)); err != nil {
		return err
	}
	commit, why, err := c.checkHistory(id)
	b.Err = why
	if err != nil || why != nil {
		return err
	}
	if !c.again { // the first reading may have added segments to the backup
		c.tail, err = c.readTail(id)
		if err != nil {
			return err
		}
	}
	log.Commit = max(log.Commit, commit)    // raft.state may name less
	if err := c.copyIndex(id); err != nil { // now, so that the copy's log has all of their entries
		return err
	}
	c.log, c.last, c.head = log, 0, corruptHead{}
	if !c.again {
		c.written = 0
	}
	return nil
}

// checkHistory returns the commit index of a bucket in the older backup, 0 if there is none. why says that the backup
// has committed entries that the bucket lacks, which copying would destroy for good.
func (c *Copy) checkHistory(id event.BucketID) (commit uint64, why, err error) {
	old, err := inspect.ReadState(c.to, c.Identity, id)
	if err == nil { // it may be missing, corrupt, or older than the segments of an interrupted backup
		var named uint64
		named, err = inspect.Committed(c.to, c.Identity, id)
		old.Commit = max(old.Commit, named)
	}
	c.older = old.Commit
	if err != nil || old.Commit == 0 {
		return 0, nil, err
	}
	accepted, err := bucket.ReadAccepted(c.to, core.BucketDir(id), segment.Seed(c.Identity.Salt, id, 0))
	if err != nil {
		return 0, nil, err
	}
	if !slices.Equal(accepted, c.accepted) {
		return 0, fmt.Errorf("the older backup may have entries of bucket %d that the store has given up: "+
			"repair it from there, or back up to a new directory", id), nil
	}
	var crc uint32
	if old.Commit, crc, err = inspect.LastFrame(c.to, c.Identity, id, old.Commit); err != nil || old.Commit == 0 {
		return 0, nil, err
	}
	now, ok, err := inspect.FrameCRC(c.from, c.Identity, id, old.Commit)
	switch {
	case err != nil || ok && crc == now:
	case c.restored:
		c.stale = false // the backup keeps the identity of the store whose entries it keeps
		why = fmt.Errorf("the backup there has entry %d of bucket %d, which this store lacks; "+
			"their histories differ since a restore: back up to a new directory", old.Commit, id)
	case c.Identity.HasPeers(): // what a follower had not synced yet, it may lose
		why = fmt.Errorf("the older backup has entry %d of bucket %d, which this node lacks: "+
			"wait until it has caught up with the others, or back up to a new directory", old.Commit, id)
	default:
		why = fmt.Errorf("the older backup has entry %d of bucket %d, which the store has lost: "+
			"repair it from there, or back up to a new directory", old.Commit, id)
	}
	return old.Commit, why, err
}

// step copies the next segment of the present bucket.
func (c *Copy) step() error {
	b := &c.Buckets[len(c.Buckets)-1]
	number := c.log.NextFile()
	if c.log.CanSkip() && (!c.again || number < c.written) { // what was just copied proves nothing
		same, err := inspect.SameSegment(c.from, c.to, c.Identity, b.ID, number)
		if err != nil {
			return err
		}
		if same {
			b.Kept++
			c.last = number
			size, err := c.log.Skip()
			c.passed(size)
			return err
		}
	}
	w := &segmentWriter{copy: c, bucket: b}
	more, err := c.log.Step(w)
	if moved := c.checkMoved(); moved != nil {
		err = moved // what is left of a deleted replica must not take the place of a segment of the older backup
	}
	if err = w.finish(err); err != nil || more && w.refusal == nil {
		return err
	}
	if len(b.Corruption) > 0 && !c.again {
		// If the server was restarted meanwhile, what was not committed may have changed between
		// two steps. Corruption is still there when the bucket is read again.
		c.again = true
		c.Buckets = c.Buckets[:len(c.Buckets)-1]
		c.log = nil
		return nil
	}
	c.again = false
	if w.refusal != nil {
		b.Err, b.Corruption = w.refusal, nil
		c.log = nil
		return c.removeIndex(b.ID) // its files reach beyond the entries that the backup has
	}
	c.log, err = nil, c.end(b, c.log)
	return err
}

// end writes raft.state, after all segments.
func (c *Copy) end(b *Bucket, log *inspect.Log) error {
	files, err := inspect.Segments(c.to, b.ID)
	if err != nil {
		return err
	}
	for i := len(files) - 1; i >= 0 && files[i] > c.last && len(b.Corruption) == 0; i-- {
		// Entries that were not committed when the older backup was made, and never were.
		if err := c.to.Remove(inspect.SegmentPath(b.ID, files[i])); err != nil {
			return err
		}
	}
	if len(c.accepted) > 0 {
		data := segment.EncodeAccepted(segment.Seed(c.Identity.Salt, b.ID, 0), c.accepted)
		if err := vfs.WriteFile(c.to, path.Join(core.BucketDir(b.ID), bucket.AcceptedName), data); err != nil {
			return err
		}
	}
	last, term, _ := log.Last()
	b.Entries = last
	if c.plan != nil {
		c.plan.Choices[b.ID].Stored = log.Stored
	}
	st := segment.State{Term: max(term, log.State.Term, c.Identity.RestoredAt()), Commit: log.Commit}
	c.term = max(c.term, st.Term)
	if len(b.Corruption) == 0 {
		st.Commit = min(st.Commit, last)
	}
	if err := writeState(c.to, c.Identity, b.ID, st); err != nil {
		return err
	}
	return c.unmark(b.ID)
}

func writeState(fs vfs.FS, id core.Identity, b event.BucketID, st segment.State) error {
	return vfs.WriteFile(fs, inspect.StatePath(b), segment.EncodeState(segment.Seed(id.Salt, b, 0), st))
}

// makeBucketDir makes the directory of a bucket, durably.
func makeBucketDir(fs vfs.FS, b event.BucketID) error {
	if err := fs.MkdirAll(core.BucketDir(b)); err != nil {
		return err
	}
	return errors.Join(fs.SyncDir("buckets"), fs.SyncDir("."))
}

// removeUnfinished removes what an interrupted backup has left of a bucket: it may have events that are deleted by now.
func removeUnfinished(fs vfs.FS, b event.BucketID) error {
	names, err := fs.List(core.BucketDir(b))
	for _, name := range names {
		if err == nil && strings.HasSuffix(name, vfs.TempSuffix) {
			err = fs.Remove(path.Join(core.BucketDir(b), name))
		}
	}
	return err
}

func (c *Copy) passed(n int64) {
	if c.o.Progress != nil {
		c.o.Progress(n)
	}
}
