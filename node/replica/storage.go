package replica

import (
	"fmt"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// raftLog is the part of a [Log] that stores the entries and the state of Raft.
type raftLog interface {
	// DeferSyncs makes SaveState, Append, FindRepairRange and Repair return deferred work in place of a sync. When that
	// work has ended, SaveState is complete, and the other three have to be repeated with the same arguments.
	DeferSyncs()
	// HardState is what raft.state holds: the last term and vote, and a commit
	// index at or below the last index. All zero for a new log.
	HardState() segment.State
	// WasUnmarked says whether raft.state could not tell, when it was opened, how the last run had ended.
	WasUnmarked() bool
	// SaveState writes term, vote and commit to raft.state, and syncs it when
	// sync is set. commit must not name an entry that is not synced here.
	SaveState(st segment.State, sync bool) error

	// LastIndex is the index of the last appended entry, 0 for none.
	LastIndex() uint64
	// Term is the term of an entry from 0 (term 0) to LastIndex.
	Term(index uint64) (uint64, bool)
	// Unapplied returns the entries above the applied index that recovery found, in
	// order; the replica keeps them in memory.
	Unapplied() []segment.Entry
	// Entries appends to dst the entries from lo up to, but not including, hi, of any age, from
	// their files: at most maxBytes of frames, but at least one entry. If one can't be read they
	// end before it; if that is lo, the error says why.
	Entries(dst []segment.Entry, lo, hi uint64, maxBytes int64) ([]segment.Entry, error)

	// Reserve makes sure that frames for data bytes in n entries can be written
	// without running out of disk. After a shortage (vfs.IsShortage) everything is as it was.
	Reserve(n int, data int64) error
	// ReserveRecord does the same if the last entry is a record, for which the store keeps a reserve.
	ReserveRecord(n int, data int64) error
	// AppendBacklog is Append for entries that may use that reserve, because the bucket takes no further events.
	AppendBacklog(entries []segment.Entry) error
	// LowOnSpace says whether Reserve found less space than it likes to reserve ahead.
	LowOnSpace() bool
	// RecheckSpace finds out whether that is still so.
	RecheckSpace()
	// DataMax is the largest Data an entry may have: it must fit one segment.
	DataMax() int
	// Append writes entries. The first continues the log, or replaces what is
	// there from its index on (never an applied entry). It rolls to a new
	// segment when the entry does not fit. After a shortage the log is as it
	// was before, but what was to be replaced may be gone; any other error poisons the log.
	Append(entries []segment.Entry) error
	// UseBuffer gives the log memory for the frames of the next Append. The caller must not use it any more.
	UseBuffer(buf []byte)
	// NoteSynced notes that all entries are durable, before they are confirmed to others. After a shortage it may be
	// called again; any other error poisons the log.
	NoteSynced() error
	// NoteSyncedAndCommit does the same, and saves a commit index in the same write.
	NoteSyncedAndCommit(commit uint64) error
	// Unwrite removes the entries from first on, whose sync has failed with a shortage: they have to be appended again.
	Unwrite(first uint64) error
	// Unsynced adds to files and dirs what was changed since the last call and must be
	// synced by the caller, older segments first.
	Unsynced(files []vfs.File, dirs []string) ([]vfs.File, []string)

	// Applied is the index of the last applied entry.
	Applied() uint64
	// Apply makes the next entry visible: it indexes its events. The entry
	// must be appended, and its sequences and versions must continue what is
	// there; otherwise the error says which invariant is broken.
	Apply(e segment.Entry) error
	// AppliedReads estimates how many blocks the last Apply has read. Only a record of a deletion reads any.
	AppliedReads() int
	// Changes returns the changes of members among the applied entries, in order.
	Changes() []segment.Entry

	// Bytes is the size of the log.
	Bytes() int64
	// Frozen is why nothing can be appended until the files are repaired, nil
	// for a log that goes on. What is applied can be read.
	Frozen() error
}

// storage shows the log to Raft. Entries above the applied index are kept in
// memory, so that applying never reads the disk (rule S7).
type storage struct {
	log       raftLog
	hooks     actor.Hooks
	unapplied []*pb.Entry   // entries above the applied index that were written, in order
	commit    uint64        // what Raft takes for committed when it starts
	conf      *pb.ConfState // as of the applied index when Raft starts
	// unreadable is an entry that could not be read and that another member needs, 0 if there is none.
	unreadable uint64
	failure    error // why, until the replica has looked after it
	catchUp    catchUp
	diverged   func() uint64 // returns the entry at which the log has diverged, or 0
}

var _ raft.Storage = (*storage)(nil)

func newStorage(log raftLog, commit uint64, conf *pb.ConfState) *storage {
	s := &storage{log: log, hooks: actor.NoHooks{}, commit: commit, conf: conf}
	s.diverged = func() uint64 { return 0 }
	for _, e := range log.Unapplied() {
		s.unapplied = append(s.unapplied, toRaft(e))
	}
	return s
}

// toRaft and toLog translate entries; Data is shared.
func toRaft(e segment.Entry) *pb.Entry {
	kind := pb.EntryNormal
	if e.Kind == segment.ConfChange {
		kind = pb.EntryConfChangeV2
	}
	return &pb.Entry{Term: ptr(e.Term), Index: ptr(e.Index), Type: kind.Enum(), Data: e.Data}
}

func toLog(e *pb.Entry) segment.Entry {
	out := segment.Entry{Kind: segment.Transaction, Term: e.GetTerm(), Index: e.GetIndex(), Data: e.GetData()}
	switch {
	case e.GetType() == pb.EntryConfChangeV2:
		out.Kind = segment.ConfChange
	case len(e.GetData()) == 0:
		out.Kind = segment.Empty
	}
	return out
}

// append notes entries that were written to the log. They replace what it held from
// their first index on.
func (s *storage) append(entries []*pb.Entry) {
	if len(entries) == 0 {
		return
	}
	s.cut(entries[0].GetIndex())
	s.unapplied = append(s.unapplied, entries...)
	for _, e := range entries {
		s.catchUp.written += len(e.GetData())
	}
}

// cut drops the entries from index first on.
func (s *storage) cut(first uint64) {
	for len(s.unapplied) > 0 && s.unapplied[len(s.unapplied)-1].GetIndex() >= first {
		s.unapplied = s.unapplied[:len(s.unapplied)-1]
	}
}

// dropApplied drops the entries up to index.
func (s *storage) dropApplied(index uint64) {
	n := 0
	for n < len(s.unapplied) && s.unapplied[n].GetIndex() <= index {
		n++
	}
	if n == len(s.unapplied) {
		// Raft may still hold a slice of the array, so it is not reused.
		s.unapplied = nil
		return
	}
	s.unapplied = s.unapplied[n:]
}

func (s *storage) InitialState() (*pb.HardState, *pb.ConfState, error) {
	st := s.log.HardState()
	hs := &pb.HardState{Term: ptr(st.Term), Vote: ptr(st.Vote), Commit: ptr(s.commit)}
	return hs, s.conf, nil
}

func (s *storage) FirstIndex() (uint64, error) { return 1, nil }

func (s *storage) LastIndex() (uint64, error) { return s.log.LastIndex(), nil }

func (s *storage) Term(i uint64) (uint64, error) {
	t, ok := s.log.Term(i)
	if !ok {
		return 0, raft.ErrUnavailable
	}
	return t, nil
}

func (s *storage) Entries(lo, hi, sizeMax uint64) ([]*pb.Entry, error) {
	// To Raft this looks as if applyBatch or the size of a message were reached.
	if hi-lo > 1 && s.hooks.Buggify("replica/few-entries") {
		sizeMax = min(sizeMax, fewBytes)
	}
	if len(s.unapplied) > 0 && lo >= s.unapplied[0].GetIndex() {
		base := s.unapplied[0].GetIndex()
		view := s.unapplied[lo-base : hi-base : hi-base]
		return view[:fit(view, sizeMax)], nil
	}
	if len(s.unapplied) > 0 {
		hi = min(hi, s.unapplied[0].GetIndex())
	}
	// A member that lacks the first different entry must get it from the majority. Later entries may exist only here.
	diverged := s.diverged()
	if lo == diverged {
		return nil, raft.ErrCompacted
	}
	if lo < diverged {
		hi = min(hi, diverged)
	}
	message := catchUpMessage
	if s.hooks.Buggify("replica/catch-up-slowly") {
		message = fewBytes / 8
	}
	if !s.catchUp.mayRead(message) {
		s.hooks.Sometimes("replica: catching up left for a later turn")
		return nil, raft.ErrCompacted // Raft asks again after the member's next answer
	}
	entries, err := s.log.Entries(nil, lo, hi, int64(min(sizeMax, uint64(message))))
	if err != nil {
		s.unreadable, s.failure = lo, err
		// Raft panics on any other error, and compares without unwrapping.
		return nil, raft.ErrCompacted
	}
	if lo <= s.unreadable && s.unreadable < lo+uint64(len(entries)) {
		s.unreadable = 0 // the read went wrong, and not what is stored
	}
	out := make([]*pb.Entry, len(entries))
	for i, e := range entries {
		out[i] = toRaft(e)
		s.catchUp.count(segment.FrameHead + len(e.Data))
	}
	return out[:fit(out, sizeMax)], nil
}

// fewBytes takes the place of limits that the short logs of the simulator would never reach.
const fewBytes = 512

func (s *storage) Snapshot() (*pb.Snapshot, error) {
	return nil, raft.ErrSnapshotTemporarilyUnavailable
}

// fit is how many entries, at least one, have at most sizeMax bytes of data.
func fit(entries []*pb.Entry, sizeMax uint64) int {
	var size uint64
	for i, e := range entries {
		size += uint64(len(e.GetData()))
		if size > sizeMax && i > 0 {
			return i
		}
	}
	return len(entries)
}

// quiet drops the log lines of Raft. Its panics stay: they name broken invariants.
type quiet struct{}

func (quiet) Debug(...any)              {}
func (quiet) Debugf(string, ...any)     {}
func (quiet) Error(...any)              {}
func (quiet) Errorf(string, ...any)     {}
func (quiet) Info(...any)               {}
func (quiet) Infof(string, ...any)      {}
func (quiet) Warning(...any)            {}
func (quiet) Warningf(string, ...any)   {}
func (quiet) Fatal(v ...any)            { panic(fmt.Sprint(v...)) }
func (quiet) Fatalf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
func (quiet) Panic(v ...any)            { panic(fmt.Sprint(v...)) }
func (quiet) Panicf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
