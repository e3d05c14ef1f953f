// Package backup copies a store, the original, to a target directory, which a server can open like any other. Backups
// and restored stores are made in the same way.
//
// A server may append meanwhile. For each bucket the target gets a prefix of the log, with at least everything that was
// acknowledged before the copying began. The logs of a backup end at one cut, so that no effect lacks its cause
// (contract D15). Segments are read frame by frame, and only what the target lacks is written. raft.state is written
// anew, since the live file would name entries that the target lacks.
//
// A backup has the buckets of which its node has a whole replica. A [Plan] combines the backups of several nodes.
//
// The tool must also work while the server is down, so it relies only on the files. Their commit index may be older
// than the last acknowledged event, so the cut includes the complete frames behind it. A restored backup may therefore
// have an event whose append was never answered, or that its Raft group has dropped later. It may also lack a deletion
// that was acknowledged while the cut was being taken, because a backup that started over for each of those would never
// end beside retention policies.
//
// Files are copied, and not linked, because recovery truncates files in place, and corruption of a linked file would
// hit the store and its backup. A segment is compared with the target's copy byte by byte. Checksums would not reveal a
// deletion or its undo, since a frame keeps its checksum when tombstones replace its events.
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
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"

	"github.com/google/uuid"
)

// Options say how to copy.
type Options struct {
	// Node is the id of the copy's node if the copy is to live on beside the original, or
	// uuid.Nil for a backup. With a new id, the target must be empty, and the original must have all buckets.
	Node uuid.UUID
	// HasLinks, if not nil, reports whether a file of the target has other names, too. Such a file is never changed.
	HasLinks func(name string) bool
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
	Copied     int    // segments that were written or extended
	Kept       int    // segments that the copy had already
	Corruption []Corruption
	// Err says why the bucket was not copied. The copy has what it had before.
	Err error
}

// mayKeepOlderFrames reports whether the copy may have frames that were not compared with those of the original.
func (b Bucket) mayKeepOlderFrames() bool {
	return b.Err != nil || slices.ContainsFunc(b.Corruption, func(d Corruption) bool { return d.Segment > 0 })
}

// Corruption is a corrupt range of the original.
type Corruption struct {
	inspect.Corruption
	// Right says that the copy is right there: the log before it says what was there, or the older
	// backup has it. It is false if OlderKept is true.
	Right bool
	// OlderKept says that a corrupt segment was not copied, since it would have replaced that of the older backup.
	OlderKept bool
}

// Copy copies a store, one segment at a time. It is not safe for concurrent use.
type Copy struct {
	Identity core.Identity // of the original
	Buckets  []Bucket      // those that were begun
	Bytes    int64         // that were written
	// Uncut says that the server has outdated each cut before it was copied, so the logs end at different moments.
	Uncut bool

	from, to vfs.FS
	o        Options
	plan     *Plan               // of a restore: it says what from is for each bucket
	term     uint64              // the highest of all buckets
	stale    bool                // store.state of the target is missing or old
	restored bool                // a restore lies between the store and the older backup: their clusters differ
	revised  bool                // that restore has undone deletions
	started  bool                // Step was called
	allowed  segment.StoreFormat // what store.state of the target is known to allow of frames
	round    round
	written  map[string]bool // the segment files that were written in any round

	// Of the last of Buckets.
	look     inspect.Look     // when it was begun
	older    inspect.Newest   // of the older backup
	accepted segment.Accepted // lost entries that were given up
	again    bool             // it is read for the second time
	reading  *logCopy         // nil: it is complete
}

// logCopy is the state of one reading of the log of a bucket.
type logCopy struct {
	log       *inspect.Log
	lastOlder uint64 // the last segment of the older backup
	tail      olderTail
	reread    rereadList

	last        uint64 // the last segment that the copy has of the log
	corruptHead uint64 // a segment that begins inside the corruption of an earlier one
	endsCorrupt bool   // the log does not go on behind a corrupt range
	isShort     bool   // the older backup's file of the last segment was kept, so the copy ends where that ends
}

// noteCorruption notes a corrupt range of a segment, before any of its bytes are copied.
func (r *logCopy) noteCorruption(c *Copy, d *inspect.Corruption) error {
	if d.Next > d.Segment && d.To > 0 {
		r.corruptHead = d.Next
	}
	r.endsCorrupt = d.Next == 0
	r.reread.addRange(d)
	return c.saveReread(r)
}

// saveReread writes the list of the segments that the next backup has to read. A restored store has no such list.
func (c *Copy) saveReread(r *logCopy) error {
	if c.plan != nil {
		return nil
	}
	return r.reread.save(c.to, r.log.Bucket)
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
	names, err := listTarget(to, ".")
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
	c.revised = !old.SameRevision(c.Identity)
	c.Identity.Format = max(c.Identity.Format, old.Format) // buckets that are left out may need it
	c.stale = old.Complete != c.Identity.Complete || c.restored || c.Identity.Placed && old != c.Identity ||
		old.Format != c.Identity.Format
	return c, c.checkNode(old)
}

// Step looks at the end of a log, or copies the next segment. It returns false when the copy is complete. An error ends
// the copy; what belongs to one bucket only is in Buckets.
func (c *Copy) Step() (more bool, err error) {
	switch {
	case !c.started:
		return true, c.start()
	case c.round.seeking:
		c.round.seeking = c.round.cut.Step()
		return true, nil
	case c.reading != nil:
		return true, c.unlessMoved(c.step(), nil)
	case len(c.Buckets) < c.Identity.Buckets:
		err := c.begin(event.BucketID(len(c.Buckets)))
		return true, c.unlessMoved(err, c.Buckets[len(c.Buckets)-1].Err)
	case c.round.repeat:
		c.beginRound(c.round.number + 1)
		return true, nil
	}
	if err := c.syncRemovals(); err != nil {
		return false, err
	}
	if c.revised && slices.ContainsFunc(c.Buckets, Bucket.mayKeepOlderFrames) {
		c.stale = false // they may be undone records, so a repair must still know the backup as the older one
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
	if c.plan != nil {
		return false, c.plan.commit(c.to, id)
	}
	return false, core.WriteIdentity(c.to, id)
}

// syncRemovals makes the removal of files durable. Otherwise a power cut would bring back index files that are corrupt,
// or that have the terms of deleted events.
func (c *Copy) syncRemovals() error {
	for i := range c.Buckets {
		if err := c.to.SyncDir(core.BucketDir(c.Buckets[i].ID)); err != nil {
			return err
		}
	}
	return nil
}

// start is the first step. Unlike New, it may change the target, which the caller has locked by now.
func (c *Copy) start() error {
	c.started = true
	c.written = make(map[string]bool)
	if c.plan == nil {
		c.beginRound(0)
	}
	if c.restored {
		return c.distrustOlder()
	}
	return nil
}

// alone returns the identity of a copy that lives on beside the original, without the other nodes of its cluster. What
// the log says of them no longer counts: that has to be of earlier terms than all that the copy will say of its own.
// The same terms tell a reader with RESUME where the restored history ends.
func (c *Copy) alone() (core.Identity, error) {
	id := c.Identity.Restored(c.o.Node, c.term, false)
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
	return id, nil
}

// begin begins a bucket.
func (c *Copy) begin(id event.BucketID) (err error) {
	c.Buckets = append(c.Buckets, Bucket{ID: id})
	defer func() { c.again = c.again && c.reading != nil }() // a bucket that is refused or left out ends here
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
	}
	if err := inspect.CheckNotDiverged(c.from, id); errors.Is(err, bucket.ErrDiverged) {
		b.Err = err
		return nil
	} else if err != nil {
		return err
	}
	if c.plan == nil && c.Identity.Placed {
		if err := c.markUntilCopied(id); err != nil {
			return err
		}
	}
	log, err := inspect.Open(c.from, c.Identity, id)
	if err != nil {
		return err
	}
	log.IgnoresSynced = c.plan != nil // no leader counts on the entries of a restored log
	if c.accepted, err = bucket.ReadAccepted(c.from, dir, segment.Seed(c.Identity.Salt, id, 0)); err != nil {
		return err
	}
	commit, why, err := c.checkHistory(id)
	b.Err = why
	if err != nil || why != nil {
		return err
	}
	if err := bucket.CopyFork(c.from, c.to, dir); err != nil {
		return err
	}
	log.Commit = max(log.Commit, commit) // raft.state may name less
	r, err := c.newLogCopy(log)
	if err != nil {
		return err
	}
	last := c.stopAtCut(log)
	if err := c.copyIndex(r, last); err != nil { // now, so that the copy's log has all of their entries
		return err
	}
	if err := c.copyDeletions(id, last); err != nil {
		return err
	}
	c.reading = r
	return nil
}

// newLogCopy looks at what the older backup has of a log.
func (c *Copy) newLogCopy(log *inspect.Log) (*logCopy, error) {
	b := log.Bucket
	files, err := inspect.Segments(c.to, b)
	if err != nil {
		return nil, err
	}
	r := &logCopy{log: log}
	if len(files) > 0 {
		r.lastOlder = files[len(files)-1]
		if err := c.syncInterrupted(b, r.lastOlder); err != nil {
			return nil, err
		}
	}
	if r.tail, err = c.readTail(b, files); err != nil {
		return nil, err
	}
	r.reread, err = readRereadList(c.to, b, files)
	return r, err
}

// syncInterrupted syncs what an interrupted backup has appended to a segment, since this backup will count on it.
func (c *Copy) syncInterrupted(b event.BucketID, number uint64) error {
	state, err := inspect.ReadState(c.to, c.Identity, b)
	if err != nil || state.Batch.Count == 0 {
		return err
	}
	f, err := c.to.Open(inspect.SegmentPath(b, number), vfs.Write)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// checkHistory returns the commit index of a bucket in the older backup, 0 if there is none. why says that the backup
// has committed entries that the bucket lacks, which copying would destroy for good.
func (c *Copy) checkHistory(id event.BucketID) (commit uint64, why, err error) {
	old, err := inspect.ReadState(c.to, c.Identity, id)
	if err != nil {
		return 0, nil, err
	}
	// raft.state may be missing, corrupt, or older than the segments of an interrupted backup.
	c.older, err = inspect.ReadNewest(c.to, c.Identity, id, old.Commit)
	if err != nil || c.older.Commit == 0 {
		return 0, nil, err
	}
	accepted, err := bucket.ReadAccepted(c.to, core.BucketDir(id), segment.Seed(c.Identity.Salt, id, 0))
	if err != nil {
		return 0, nil, err
	}
	if !slices.Equal(accepted, c.accepted) {
		return 0, givenUpError(id), nil
	}
	commit = c.older.Committed.Index
	if commit == 0 {
		return 0, nil, nil
	}
	has, err := c.older.Committed.IsIn(c.from, c.Identity, id)
	switch {
	case err != nil || has:
	case c.restored:
		c.stale = false // the backup keeps the identity of the store whose entries it keeps
		why = fmt.Errorf("the backup there has entry %d of bucket %d, which this store lacks; "+
			"their histories differ since a restore: back up to a new directory", commit, id)
	case c.Identity.HasPeers(): // what a follower had not synced yet, it may lose
		why = fmt.Errorf("the older backup has entry %d of bucket %d, which this node lacks: "+
			"wait until it has caught up with the others, or back up to a new directory", commit, id)
	default:
		var now inspect.State
		now, err = inspect.ReadState(c.from, c.Identity, id)
		why = fmt.Errorf("the older backup has entry %d of bucket %d, which the store has lost: "+
			"repair it from there, or back up to a new directory", commit, id)
		if now.Term >= old.Term+bucket.CutTerms { // only an accepted loss of the log's end skips so many terms
			why = givenUpError(id)
		}
	}
	return commit, why, err
}

// givenUpError does not advise a repair, which brings back no entry whose loss was accepted.
func givenUpError(id event.BucketID) error {
	return fmt.Errorf("the older backup may have entries of bucket %d that the store has given up: back up to a new "+
		"directory, and keep this one for as long as you may want to restore it", id)
}

// step copies the next segment of the present bucket.
func (c *Copy) step() error {
	b, r := &c.Buckets[len(c.Buckets)-1], c.reading
	if skipped, err := c.skip(b, r); err != nil || skipped {
		return err
	}
	w := &segmentWriter{copy: c, bucket: b}
	more, err := r.log.Step(w)
	if moved := c.checkMoved(); moved != nil {
		return w.finish(moved) // what is left of a deleted replica must not replace a segment of the older backup
	}
	err = w.finish(err)
	switch {
	case errors.Is(err, errReadAgain):
		c.again = true
		c.Buckets = c.Buckets[:len(c.Buckets)-1]
		c.reading = nil
		return nil
	case w.refusal != nil:
		b.Err, b.Corruption = w.refusal, nil
		err = c.removeIndex(b.ID) // its files reach beyond the entries that the backup has
	case err != nil || more:
		return err
	default:
		err = c.end(b, r)
	}
	c.again = false
	c.reading = nil
	return err
}

// skip passes over the next segment without reading it, if the backup has that already.
func (c *Copy) skip(b *Bucket, r *logCopy) (skipped bool, err error) {
	number := r.log.NextFile()
	if c.plan != nil || !r.log.CanSkip() || r.reread.has(number) {
		return false, nil
	}
	same, err := inspect.SameSegment(c.from, c.to, c.Identity, b.ID, number)
	if err != nil || !same {
		return false, err
	}
	c.count(b, number, false)
	r.last = number
	r.isShort = false
	size, err := r.log.Skip()
	c.passed(size)
	return true, err
}

// count counts a segment as copied if this or an earlier reading has written it, and otherwise as kept.
func (c *Copy) count(b *Bucket, number uint64, isWritten bool) {
	name := inspect.SegmentPath(b.ID, number)
	if isWritten {
		c.written[name] = true
	}
	if c.written[name] {
		b.Copied++
	} else {
		b.Kept++
	}
}

// end writes raft.state, after all segments.
func (c *Copy) end(b *Bucket, r *logCopy) error {
	log := r.log
	if err := c.removeBehind(b, r); err != nil {
		return err
	}
	if err := c.saveReread(r); err != nil {
		return err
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
	if !r.endsCorrupt {
		st.Commit = min(st.Commit, last)
	}
	if r.isShort {
		if err := c.endShort(b, &st); err != nil {
			return err
		}
	}
	older, err := inspect.ReadState(c.to, c.Identity, b.ID)
	if err == nil && (!older.Valid || older.State != st) {
		err = writeState(c.to, c.Identity, b.ID, st)
	}
	if err != nil {
		return err
	}
	if err := c.unmark(b.ID); err != nil {
		return err
	}
	return c.checkCut(b, r)
}

// endShort lowers st and the count of entries to a copy that ends with a file of the older backup. A commit index
// beyond that file would make an intact log look corrupt.
func (c *Copy) endShort(b *Bucket, st *segment.State) error {
	older, err := inspect.ReadState(c.to, c.Identity, b.ID)
	if err != nil {
		return err
	}
	end, err := inspect.ReadEnd(c.to, c.Identity, b.ID)
	if err != nil {
		return err
	}
	b.Entries = end.Index
	st.Commit = max(older.Commit, min(st.Commit, end.Index))
	st.Batch = older.Batch // the file may end with a torn append
	return c.removeIndex(b.ID)
}

// removeBehind removes the segments behind the end of the log. Their entries were not committed when the older backup
// was made, and never were.
func (c *Copy) removeBehind(b *Bucket, r *logCopy) error {
	files, err := inspect.Segments(c.to, b.ID)
	if err != nil || r.endsCorrupt {
		return err
	}
	last := r.last
	for i := range b.Corruption {
		last = max(last, b.Corruption[i].Next)
	}
	for i := len(files) - 1; i >= 0 && files[i] > last; i-- {
		if err := c.to.Remove(inspect.SegmentPath(b.ID, files[i])); err != nil {
			return err
		}
		r.reread.remove(files[i])
	}
	return nil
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
// It syncs the names that remain, since this backup will count on them.
func removeUnfinished(fs vfs.FS, b event.BucketID) error {
	names, err := fs.List(core.BucketDir(b))
	for _, name := range names {
		if err == nil && strings.HasSuffix(name, vfs.TempSuffix) {
			err = fs.Remove(path.Join(core.BucketDir(b), name))
		}
	}
	if err != nil {
		return err
	}
	return fs.SyncDir(core.BucketDir(b))
}

func (c *Copy) passed(n int64) {
	if c.o.Progress != nil && c.round.number == 0 {
		c.o.Progress(n)
	}
}
