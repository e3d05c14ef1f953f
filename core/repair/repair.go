// Package repair repairs corrupt files of a store that no server uses.
//
// A frame counts as repaired only if its bytes are proven right: its own checksum holds, it
// continues the frame before it, and the frame after it names its crc. Where the bytes come from
// does not matter then, and a stale or corrupt backup can do no harm. They come from a backup or
// another copy of the store, or from the corrupt bytes themselves if a single bit flipped;
// headers, tables and raft.state follow from the log.
package repair

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"slices"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/inspect"
	"sierradb/core/segment"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// Action is one thing that is repaired.
type Action struct {
	event.CorruptionError        // what was wrong
	Entries               uint64 // that were corrupt; 0 for a header or raft.state
	How                   string // "from the copy"
	Note                  string // what the operator should know
}

// Options say how to repair.
type Options struct {
	// From is a copy of the store, nil if there is none.
	From vfs.FS
	// Peer says that From is a running node of the same cluster: what is committed there is right.
	Peer bool
	// AcceptLoss makes logs go on without entries that are lost, or may be. Their versions may be given
	// again then, and their sequences, too, if nothing follows them.
	AcceptLoss bool
	// CutEnd is AcceptLoss for a replica of several, and only for entries at the end of its log.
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
	Acceptable  bool                 // AcceptLoss would repair some of Left
	HasPeers    bool                 // AcceptLoss changes nothing, since other nodes may have what is lost
	Kept        string               // the folder with the replaced files, set by Apply
	LastTerm    uint64               // of the last log that was read, with what is repaired
	Commit      uint64               // the highest commit index that it names
	OwnTerm     uint64               // of what was whole before
	Format      segment.StoreFormat  // what the frames of the logs need, with what is repaired

	fs       vfs.FS
	view     *view
	identity core.Identity
	o        Options
	source   core.Identity           // of the copy
	isCut    map[event.BucketID]bool // its log was cut before lost entries
}

// ErrOtherStore is returned if the copy is not one of the corrupt store.
var ErrOtherStore = errors.New("it holds a copy of another store")

// New reads the store in fs and finds out what can be repaired. The caller holds the lock of the
// store.
func New(fs vfs.FS, o Options) (*Plan, error) {
	p := newPlan(fs, o)
	if err := p.readIdentity(); err != nil {
		return nil, err
	}
	for b := range p.identity.Buckets {
		b, left := event.BucketID(b), len(p.Left)
		look, err := inspect.LookAt(fs, p.identity, b)
		if err != nil {
			return nil, err
		}
		p.Holdings = append(p.Holdings, look.Holding)
		if look.Holding == inspect.ReplicaLost {
			// The log of a backup would be that of a member which has forgotten its votes.
			p.Left = append(p.Left, inspect.LostReplica(b))
		}
		if !look.Holding.HasLog() {
			continue
		}
		if err := p.bucket(b, look.Holding); err != nil {
			return nil, err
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

// NewBucket does the same for one bucket of a store that is open and whole otherwise. Nobody may use the bucket. If
// the plan has a Format, the caller has to raise the store to that before it is applied.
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
	// A repaired segment is a plain file. That has no label, so it is compacted again: the copy may not have been.
	v := &view{FS: packed.FS(fs), files: make(map[string]*repaired)}
	return &Plan{fs: fs, o: o, view: v, isCut: make(map[event.BucketID]bool)}
}

// bucket repairs the log of a bucket, as far as it can, and then raft.state.
func (p *Plan) bucket(b event.BucketID, h inspect.Holding) error {
	var source inspect.State
	if p.o.From != nil {
		var err error
		if source, err = inspect.ReadState(p.o.From, p.identity, b); err != nil {
			return err
		}
	}
	tried, actions, format := make(map[place]bool), len(p.Actions), p.Format
	var readable, spared []stretch
	for first := true; ; first = false {
		log, err := inspect.Open(p.view, p.identity, b)
		if err != nil {
			return err
		}
		log.Evict = true
		if p.source.Node == p.identity.Node && !p.isCut[b] && h == inspect.ReplicaWhole {
			log.Commit = max(log.Commit, source.Commit) // what was committed when the copy was made must still be there
		}
		m := &repairer{Plan: p, bucket: b, source: source, tried: tried, spared: spared}
		if err := log.Walk(m); err != nil {
			return err
		}
		_, p.LastTerm, _ = log.Last()
		if first {
			p.OwnTerm, readable = p.LastTerm, m.read
		}
		p.Commit = log.Commit
		if m.repaired {
			continue // what is right again may help with the rest
		}
		if i := slices.IndexFunc(readable, m.lacks); i >= 0 && !p.o.Peer { // a peer has these entries, too
			// They stood in a wrong place, which the copy has filled. The repair begins again and leaves that alone.
			spared, readable = append(spared, readable[i]), slices.Delete(readable, i, i+1)
			p.Actions, p.Format = p.Actions[:actions], format
			p.view.undo(log.Dir)
			clear(tried)
			continue
		}
		readable = nil // an accepted loss is not undone
		if p.o.AcceptLoss {
			if accepted, err := p.acceptLoss(b, log, m.left); err != nil {
				return err
			} else if accepted {
				continue
			}
		}
		if at, err := p.placeToCut(b, log, m.left); err != nil {
			return err
		} else if at != nil {
			if err := p.cutReplica(b, log, at); err != nil {
				return err
			}
			continue
		}
		m.unpackFrail()
		p.Left = append(p.Left, m.left...)
		p.Acceptable = p.Acceptable || len(m.left) > 0 && !p.o.AcceptLoss && !p.hasPeers(log)
		if err := p.compareHistory(b, log, source.Commit); err != nil {
			return err
		}
		if m.state == nil {
			return nil
		}
		if p.hasPeers(log) {
			m.state.Reason += "; it held the vote of a replica of several, which must not vote again without " +
				"it: replace this node"
			p.Left = append(p.Left, *m.state)
			return nil
		}
		if last, _, _ := log.Last(); last == 0 && (p.o.From == nil || source.Commit > 0) {
			// An empty bucket in place of one that is lost would give its numbers again.
			p.Left = append(p.Left, *m.state)
			return nil
		}
		reserved, err := log.EndsInReserve()
		if err != nil {
			return err
		}
		if last, _, _ := log.Last(); !reserved && !p.o.AcceptLoss {
			m.state.Reason += fmt.Sprintf("; nothing shows whether entries after %d are lost, too", last)
			p.Left, p.Acceptable = append(p.Left, *m.state), true
			return nil
		}
		if !reserved {
			p.loseEnd(b, log)
		}
		p.replaceState(b, log, m.state, reserved)
		return nil
	}
}

// indexFiles takes away corrupt index files: a server that does not find them reads the log, which has it all.
func (p *Plan) indexFiles(b event.BucketID) error {
	corruption, err := inspect.VerifyIndex(p.fs, p.identity, b)
	for _, d := range corruption {
		p.Actions = append(p.Actions, Action{CorruptionError: d, How: "from the log at the next start"})
		p.view.discard(d.File)
	}
	return err
}

// hasPeers says whether the bucket is one of several replicas.
func (p *Plan) hasPeers(log *inspect.Log) bool {
	return p.o.Peer || p.identity.HasPeers() || log.Grown
}

// compareHistory finds out whether the log has gone on in another way than the copy says: an older copy
// was put in its place once, and the numbers of later events were given again.
func (p *Plan) compareHistory(b event.BucketID, log *inspect.Log, commit uint64) error {
	last, _, _ := log.Last()
	commit = min(commit, last)
	if p.source.Node != p.identity.Node || commit == 0 {
		return nil
	}
	theirs, ok, err := inspect.FrameCRC(p.o.From, p.identity, b, commit)
	if err != nil || !ok {
		return err // the copy is corrupt there
	}
	ours, ok, err := inspect.FrameCRC(p.view, p.identity, b, commit)
	if err == nil && ok && ours != theirs {
		p.Left = append(p.Left, inspect.Corruption{CorruptionError: event.CorruptionError{File: core.BucketDir(b),
			Reason: fmt.Sprintf("entry %d is another one than in the copy: the log has gone on without entries that "+
				"the copy has; only a restore of the copy has them", commit)}})
	}
	return err
}

// replaceState makes a new raft.state. It has no vote, which binds nobody in a group of one.
func (p *Plan) replaceState(b event.BucketID, log *inspect.Log, d *inspect.Corruption, reserved bool) {
	last, term, _ := log.Last()
	st := segment.State{Term: max(term, log.State.Term, p.identity.RestoredAt()), Commit: log.Commit}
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

// Apply replaces the corrupt files. It keeps the old ones below Kept, under their names. If it is
// interrupted, each file is either the old or the new one, and it can be done again. With a peer, a failed try
// keeps nothing: there may be many of them, and no space.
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
			p.Kept = "" // all files are new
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

// keep copies a file that will be replaced. It returns false if there is none.
func (p *Plan) keep(name string) (had bool, err error) {
	if path.Ext(name) == index.Ext { // the log has all that it says, and nothing would remove deleted terms from the copy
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

// same returns an error if what was copied is not there when it is read again: a bad read must not become corruption.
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
