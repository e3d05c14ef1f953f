// Package repair repairs the corrupt files of a store, or of one bucket, that no server is using. [New] plans the
// repair without changing a file, and [Plan.Apply] carries the plan out.
//
// The right bytes come from a source, which is a backup or the files of another node, or from the corrupt bytes
// themselves if a single bit has flipped. Segment headers, their tables of sequences, and raft.state are rebuilt from
// the log.
//
// Each frame contains the checksum of the frame before it, so the log is a hash chain. A repaired frame is proven right
// if its own checksum holds, it continues the frame before it, and the frame after it names its checksum. With that
// proof a stale or corrupt source can do no harm. If no frame follows, a frame is taken only if the source knows that
// it is committed, and nothing in the log contradicts it.
package repair

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"slices"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// Action describes one repair.
type Action struct {
	event.CorruptionError        // what was wrong
	Entries               uint64 // how many entries were corrupt; 0 for a header or raft.state
	How                   string // where the right bytes come from, such as "from the log"
	Note                  string // what the operator should know
}

// Options say how to repair.
type Options struct {
	// From is the source: a backup, or the files of another node. It is nil if there is no source.
	From vfs.FS
	// Peer says that From is a running node of the same cluster, so every entry that is committed there is right.
	Peer bool
	// AcceptLoss lets logs go on without entries that are lost, or may be lost. The versions of the lost events may
	// then be assigned again. So may their sequences, if no later entry exists.
	AcceptLoss bool
	// CutEnd is AcceptLoss for a replica that has peers, and applies only to entries at the end of its log.
	CutEnd bool
	// Progress, if not nil, is called with the number of bytes that were read since the last call.
	Progress func(bytes int64)
}

// Plan says how to repair a store. Nothing is changed before [Plan.Apply].
type Plan struct {
	Actions     []Action
	Left        []inspect.Corruption // what can't be repaired
	Losses      []Loss               // what AcceptLoss gives up
	Holdings    []inspect.Holding    // by bucket, set by New
	EndRepaired bool                 // the end of a log was taken from another node, or cut: more may have followed
	Acceptable  bool                 // AcceptLoss would resolve some of Left
	HasPeers    bool                 // AcceptLoss changes nothing, since other nodes may have what is lost
	Kept        string               // the folder with the replaced files, set by Apply
	LastTerm    uint64               // the last term of the log that was read last, after the repair
	Commit      uint64               // the highest commit index that this log names
	OwnTerm     uint64               // the last term of this log before the repair
	Format      segment.StoreFormat  // the format that the frames and files of the logs need after the repair

	fs       vfs.FS
	view     *view
	identity core.Identity
	o        Options
	source   core.Identity           // of the source
	isCut    map[event.BucketID]bool // the buckets whose logs were cut before lost entries
	corrupt  []event.BucketID        // the buckets whose logs needed a repair, set by New

	isIdentityCopied bool // store.state is lost, so identity does not show whether the store was restored since
}

// ErrOtherStore is returned if the source belongs to another store.
var ErrOtherStore = errors.New("it holds a copy of another store")

// New reads the store in fs and finds out what can be repaired. The caller holds the lock of the
// store.
func New(fs vfs.FS, o Options) (*Plan, error) {
	p := newPlan(fs, o)
	if err := p.readIdentity(); err != nil {
		return nil, err
	}
	for b := range p.identity.Buckets {
		b := event.BucketID(b)
		left, actions := len(p.Left), len(p.Actions)
		look, err := inspect.LookAt(fs, p.identity, b)
		if err != nil {
			return nil, err
		}
		p.Holdings = append(p.Holdings, look.Holding)
		if look.Holding == inspect.ReplicaLost {
			// With the log of a backup, the replica would rejoin its Raft group without the votes that it has given
			// since.
			p.Left = append(p.Left, inspect.LostReplica(b))
		}
		if !look.Holding.HasLog() {
			continue
		}
		if err := p.bucket(b, look.Holding); err != nil {
			return nil, err
		}
		if len(p.Left) > left || len(p.Actions) > actions {
			p.corrupt = append(p.corrupt, b)
		}
		if len(p.Left) > left {
			continue // the index may know of events that the log has lost
		}
		if err := p.indexFiles(b); err != nil {
			return nil, err
		}
	}
	p.raiseFormat()
	return p, nil
}

// NewBucket is [New] for one bucket of a store that is open and otherwise intact. Nobody may use the bucket meanwhile.
// If the plan has a Format, the caller must raise the store to that format before it applies the plan.
func NewBucket(fs vfs.FS, b event.BucketID, o Options) (*Plan, error) {
	p := newPlan(fs, o)
	var err error
	if p.identity, _, err = core.ReadIdentity(fs); err == nil && o.From != nil {
		p.source, _, err = core.ReadIdentity(o.From)
	}
	switch {
	case err != nil:
		return nil, err
	case o.From != nil && !p.identity.Same(p.source):
		return nil, ErrOtherStore
	}
	return p, p.bucket(b, inspect.ReplicaWhole)
}

func newPlan(fs vfs.FS, o Options) *Plan {
	if o.From != nil {
		o.From = packed.FS(o.From)
	}
	// The view reads packed (compressed) segments as plain files, so a repaired segment is written as a plain file. It
	// thereby loses its label, the field of a packed file that says how far the segment is compacted, and the server
	// compacts the segment again. That is necessary, because the source may still have had deleted events.
	v := &view{FS: packed.FS(fs), files: make(map[string]*patchedFile)}
	return &Plan{fs: fs, o: o, view: v, isCut: make(map[event.BucketID]bool)}
}

// bucket plans the repair of a bucket's log, and then of its raft.state. It walks the log again after each change,
// until a walk changes nothing.
func (p *Plan) bucket(b event.BucketID, h inspect.Holding) error {
	source, err := p.stateOfSource(b)
	if err != nil {
		return err
	}
	tried := make(map[place]bool)
	actions, format := len(p.Actions), p.Format // to go back to if the repair starts again
	var readable, spared []stretch
	for first := true; ; first = false {
		log, err := inspect.Open(p.view, p.identity, b)
		if err != nil {
			return err
		}
		log.Evict = true
		if p.source.Node == p.identity.Node && !p.isCut[b] && h == inspect.ReplicaWhole {
			log.Commit = max(log.Commit, source.Commit) // what the backup has as committed must still be there
		}
		r := &repairer{Plan: p, bucket: b, source: source, tried: tried, spared: spared}
		if err := log.Walk(r); err != nil {
			return err
		}
		_, p.LastTerm, _ = log.Last()
		if first {
			p.OwnTerm, readable = p.LastTerm, r.read
		}
		p.Commit = log.Commit
		if r.repaired {
			continue // the repaired frames may prove further repairs
		}
		if i := slices.IndexFunc(readable, r.lacks); i >= 0 && !p.o.Peer { // a peer has these entries, too
			// Entries that were readable at first are missing now: a misdirected write had put them in a wrong place,
			// which the source's frames have overwritten. Start again, and leave that place alone.
			spared = append(spared, readable[i])
			readable = slices.Delete(readable, i, i+1)
			p.Actions, p.Format = p.Actions[:actions], format
			p.view.undo(log.Dir)
			clear(tried)
			continue
		}
		readable = nil // an accepted loss is not undone
		isChanged, err := p.giveUpLost(b, log, r.left)
		if err != nil {
			return err
		}
		if !isChanged {
			return r.conclude(log, source.Commit)
		}
	}
}

// stateOfSource returns the source's raft.state of a bucket, which is zero if there is no source.
func (p *Plan) stateOfSource(b event.BucketID) (inspect.State, error) {
	if p.o.From == nil {
		return inspect.State{}, nil
	}
	if err := inspect.CheckNotDiverged(p.o.From, b); err != nil {
		return inspect.State{}, fmt.Errorf("bucket %d of the source: %w", b, err)
	}
	return inspect.ReadState(p.o.From, p.identity, b)
}

// giveUpLost lets a log go on without entries that can't be repaired, as far as the options allow that.
func (p *Plan) giveUpLost(b event.BucketID, log *inspect.Log, left []inspect.Corruption) (isChanged bool, err error) {
	if p.o.AcceptLoss {
		if accepted, err := p.acceptLoss(b, log, left); err != nil || accepted {
			return accepted, err
		}
	}
	at, err := p.placeToCut(b, log, left)
	if err != nil || at == nil {
		return false, err
	}
	return true, p.cutReplica(b, log, at)
}

// conclude adds to the plan what the last walk of a log has left. commit is that of the source's raft.state.
func (r *repairer) conclude(log *inspect.Log, commit uint64) error {
	r.unpackFrail()
	r.Left = append(r.Left, r.left...)
	if len(r.left) > 0 && !r.o.AcceptLoss && !r.hasPeers(log) {
		r.Acceptable = true
	}
	if err := r.compareHistory(r.bucket, log, commit); err != nil || r.state == nil {
		return err
	}
	return r.repairState(r.bucket, log, r.state, commit)
}

// repairState plans the repair of a corrupt raft.state, or reports in p.Left why a new one would not be safe. commit is
// that of the source's raft.state.
func (p *Plan) repairState(b event.BucketID, log *inspect.Log, d *inspect.Corruption, commit uint64) error {
	if p.hasPeers(log) {
		d.Reason += "; it held the vote of a replica of several, so the repair needs the other nodes"
		if !p.o.Peer {
			d.Reason += ": start the node"
		}
		p.Left = append(p.Left, *d)
		return nil
	}
	last, _, _ := log.Last()
	if last == 0 && (p.o.From == nil || commit > 0) {
		// An empty bucket in place of a lost bucket would assign the lost sequences and versions again.
		p.Left = append(p.Left, *d)
		return nil
	}
	reserved, err := log.EndsInReserve()
	if err != nil {
		return err
	}
	if !reserved && !p.o.AcceptLoss {
		d.Reason += fmt.Sprintf("; nothing shows whether entries after %d are lost, too", last)
		p.Left = append(p.Left, *d)
		p.Acceptable = true
		return nil
	}
	if !reserved {
		p.loseEnd(b, log)
	}
	p.replaceState(b, log, d, reserved)
	return nil
}

// indexFiles discards corrupt index files and saved deletions. The server rebuilds missing ones from the log.
func (p *Plan) indexFiles(b event.BucketID) error {
	corruption, err := inspect.VerifyIndex(p.fs, p.identity, b)
	for _, d := range corruption {
		p.Actions = append(p.Actions, Action{CorruptionError: d, How: "from the log at the next start"})
		p.view.discard(d.File)
	}
	return err
}

// hasPeers reports whether other nodes may have replicas of the bucket.
func (p *Plan) hasPeers(log *inspect.Log) bool {
	return p.o.Peer || p.identity.HasPeers() || log.Grown
}

// compareHistory reports it in p.Left if the log has diverged from a backup of the same node. That happens if an even
// older backup was once put in place, and the numbers of later events were assigned again.
func (p *Plan) compareHistory(b event.BucketID, log *inspect.Log, commit uint64) error {
	last, _, _ := log.Last()
	commit = min(commit, last)
	if p.source.Node != p.identity.Node || commit == 0 {
		return nil
	}
	theirs, ok, err := inspect.FrameCRC(p.o.From, p.identity, b, commit)
	if err != nil || !ok {
		return err // the source is corrupt there
	}
	ours, ok, err := inspect.FrameCRC(p.view, p.identity, b, commit)
	if err == nil && ok && ours != theirs {
		p.Left = append(p.Left, inspect.Corruption{CorruptionError: event.CorruptionError{File: core.BucketDir(b),
			Reason: fmt.Sprintf("entry %d is another one than in the copy: the log has gone on without entries that "+
				"the copy has; only a restore of the copy has them", commit)}})
	}
	return err
}

// replaceState makes a new raft.state. The new file has no vote, which is safe in a Raft group of one member.
func (p *Plan) replaceState(b event.BucketID, log *inspect.Log, d *inspect.Corruption, reserved bool) {
	last, term, _ := log.Last()
	st := segment.State{Term: max(term, log.State.Term, p.identity.RestoredAt()), Commit: log.Commit}
	if !reserved {
		st.Term += bucket.CutTerms
	}
	if len(p.Left) == 0 {
		st.Commit = min(st.Commit, last)
	}
	data := segment.EncodeState(segment.Seed(p.identity.Salt, b, 0), st)
	a := Action{CorruptionError: d.CorruptionError, How: "from the log"}
	if !reserved {
		a.Note = fmt.Sprintf("if entries after %d were lost, their numbers will be given again", last)
	}
	p.Actions = append(p.Actions, a)
	p.view.replace(d.File, piece{data: data, size: int64(len(data))}, true)
}

// Apply replaces the corrupt files, and keeps the old files below p.Kept, under their names. After an interruption each
// file is either old or new, and the repair can be repeated. If the source is a peer, a failed attempt keeps no old
// files, because a node retries often and could fill its disk.
func (p *Plan) Apply() error {
	var names []string
	for name := range p.view.files { //det:ok sorted below
		names = append(names, name)
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	if i := slices.Index(names, identityFile); i > 0 && p.Format > 0 { // before the frames that need its format
		names = slices.Insert(slices.Delete(names, i, i+1), 0, identityFile)
	}
	if err := p.removeInventories(names); err != nil {
		return err
	}
	err := p.apply(names)
	if err != nil && p.o.Peer {
		for _, name := range names {
			if removeErr := p.fs.Remove(path.Join(p.Kept, name)); !errors.Is(removeErr, vfs.ErrNotExist) {
				err = errors.Join(err, removeErr)
			}
		}
	}
	return err
}

// removeInventories makes the next start open each segment of the buckets in which some files are about to change.
func (p *Plan) removeInventories(names []string) error {
	for _, name := range names {
		err := p.fs.Remove(path.Join(path.Dir(name), bucket.InventoryName))
		if err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (p *Plan) apply(names []string) error {
	used, err := p.fs.List(inspect.ReplacedDir)
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return err
	}
	for n := 1; p.Kept == "" || slices.Contains(used, path.Base(p.Kept)+"/"); n++ {
		p.Kept = fmt.Sprintf("%s/%d", inspect.ReplacedDir, n)
	}
	kept := false
	defer func() {
		if !kept {
			p.Kept = "" // no file was replaced, so none was kept
		}
	}()
	for _, name := range names {
		had, err := p.keep(name)
		kept = kept || had
		if err != nil {
			return err
		}
		if p.view.files[name].isGone() {
			if err := errors.Join(p.fs.Remove(name), p.fs.SyncDir(path.Dir(name))); err != nil {
				return err
			}
			continue
		}
		if err := makeDir(p.fs, path.Dir(name)); err != nil {
			return err
		}
		from, err := p.view.Open(name, vfs.Read)
		if err != nil {
			return err
		}
		err = vfs.ReplaceFile(p.fs, name, func(f vfs.File) error { return errors.Join(p.copy(f, from), same(f, from)) })
		if err = errors.Join(err, from.Close()); err != nil {
			return err
		}
	}
	return nil
}

// keep copies a file that will be replaced to p.Kept. It returns false if there is nothing to keep.
func (p *Plan) keep(name string) (had bool, err error) {
	// The log can rebuild an index file, and nothing would remove the hashes of deleted names and tags from a kept one.
	if path.Ext(name) == index.Ext {
		return false, nil
	}
	f, err := p.fs.Open(name, vfs.Read)
	if errors.Is(err, vfs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	to := path.Join(p.Kept, name)
	if err = makeDir(p.fs, path.Dir(to)); err == nil {
		err = vfs.ReplaceFile(p.fs, to, func(k vfs.File) error { return p.copy(k, f) })
	}
	return true, errors.Join(err, f.Close())
}

// copyMax is the most bytes that are copied at once.
const copyMax = 1 << 20

func (p *Plan) copy(to, from vfs.File) error {
	size, err := from.Size()
	if err != nil {
		return err
	}
	b := make([]byte, min(size, copyMax))
	for off := int64(0); off < size; off += int64(len(b)) {
		b = b[:min(size-off, copyMax)]
		if n, err := from.ReadAt(b, off); n < len(b) {
			return err
		}
		if _, err := to.WriteAt(b, off); err != nil {
			return err
		}
		p.passed(int64(len(b)))
	}
	return nil
}

// same reads both files again, and returns an error if they differ: a bad read must not become lasting corruption.
func same(copied, from vfs.File) error {
	if err := from.Evict(); err != nil {
		return err
	}
	size, err := copied.Size()
	a, b := make([]byte, min(size, copyMax)), make([]byte, min(size, copyMax))
	for off := int64(0); off < size && err == nil; off += int64(len(a)) {
		a, b = a[:min(size-off, copyMax)], b[:min(size-off, copyMax)]
		if n, readErr := copied.ReadAt(a, off); n < len(a) {
			return readErr
		}
		if n, readErr := from.ReadAt(b, off); n < len(b) {
			return readErr
		}
		if !bytes.Equal(a, b) {
			err = fmt.Errorf("%w: the file reads differently twice after offset %d: the disk, "+
				"its cable or the memory is failing", event.ErrUnavailable, off)
		}
	}
	return err
}

func (p *Plan) passed(n int64) {
	if p.o.Progress != nil {
		p.o.Progress(n)
	}
}

// makeDir creates a directory whose name is durable.
func makeDir(fs vfs.FS, dir string) error {
	if err := fs.MkdirAll(dir); err != nil {
		return err
	}
	for dir != "." {
		dir = path.Dir(dir)
		if err := fs.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}

func split(name string) (dir, base string) { return path.Dir(name), path.Base(name) }
