package crashenum

import (
	"errors"

	"sierradb/core/segment"
	"sierradb/vfs"
)

// logNode is an entry of some log that the script wrote, with the one before it.
type logNode struct {
	entry segment.Entry
	prev  *logNode
}

// guarantee is what a script may rely on at one point of its life. It is not changed
// once it is in use.
type guarantee struct {
	number  int // counts the guarantees of a script
	synced  []*logNode
	ever    map[uint64][]*logNode // all entries that were ever written, by index
	commit  uint64                // the highest index that Raft committed
	hint    uint64                // the highest commit index that was synced
	states  []segment.State       // the last that was synced, and those that were being written since
	id      string                // of the store, once known
	formed  bool                  // the store's cluster is formed
	corrupt string                // a file in which the script flipped an acknowledged bit
	full    bool                  // the disk may be full
}

// check compares what a recovery found with a guarantee.
func (x *explorer) check(r *recovered, g *guarantee) {
	if g.id != "" && r.id != g.id {
		x.violate("the identity stays", "found %s, expected %s", r.id, g.id)
	}
	if g.formed && !r.formed {
		x.violate("the identity stays", "%s has forgotten that its cluster is formed", r.id)
	}
	if len(r.log) < len(g.synced) {
		x.violate("D1 synced entries", "found %v, %d entries were synced", r, len(g.synced))
	}
	var prev *logNode
	for i, e := range r.log {
		var n *logNode
		for _, old := range g.ever[e.Index] {
			if old.prev == prev && equal(old.entry, e) {
				n = old
			}
		}
		if n == nil {
			x.violate("D3 the log is what was written", "entry %d of %v was not written in this place", i+1, r)
		}
		if i < len(g.synced) && n != g.synced[i] {
			x.violate("D1 synced entries", "entry %d of %v is not the one that was synced, which has term %d",
				i+1, r, g.synced[i].entry.Term)
		}
		prev = n
	}
	if r.applied > g.commit || r.applied < g.hint || r.applied != r.state.Commit {
		x.violate("D3 what is applied is committed", "found %v; %d entries are committed, and a synced hint says %d",
			r, g.commit, g.hint)
	}
	known := false
	for _, st := range g.states {
		known = known || st.Term == r.state.Term && st.Vote == r.state.Vote
	}
	if !known {
		x.violate("D1 term and vote", "found %v; term and vote are one of %+v", r, g.states)
	}
}

// useAfterRecovery uses a copy of the disk that a recovery left: the bucket takes a new
// term and two entries, after the log and in place of what is not committed. A power
// cut after that must lose none of it.
func (x *explorer) useAfterRecovery(disk *vfs.Mem, r *recovered) {
	x.appendAfter(disk, r, uint64(len(r.log)))
	if r.applied < uint64(len(r.log)) {
		x.appendAfter(disk, r, r.applied)
	}
}

// appendAfter adds entries after entry last.
func (x *explorer) appendAfter(disk *vfs.Mem, f *recovered, last uint64) {
	c := disk.Clone()
	c.SetCapacity(0)
	st := segment.State{Term: f.state.Term + 1, Vote: 2, Commit: f.state.Commit}
	more := []segment.Entry{
		{Kind: segment.Empty, Term: st.Term, Index: last + 1},
		{Kind: segment.ConfChange, Term: st.Term, Index: last + 2, Data: make([]byte, 40)},
	}
	err := func() error {
		r, err := x.system(c, 4)
		if err != nil {
			return err
		}
		if err := errors.Join(r.b.SaveState(st, true), r.b.Append(more)); err != nil {
			return err
		}
		return syncPending(c, r)
	}()
	if err != nil {
		x.violate("D8 takes entries", "%v after entry %d, where %v was found", err, last, f)
	}
	c.CutKeeping(func(int) bool { return false })
	x.result.Recoveries += 2
	got, err := openAndRead(x.system, c, 5)
	if err != nil {
		x.violate("D8 takes entries", "recovery after two entries were added after entry %d: %v", last, err)
	}
	want := *f
	want.log = append(f.log[:last:last], more...)
	want.state = st
	if got.digest() != want.digest() {
		x.violate("D8 takes entries", "found %v after two entries were added after entry %d of %v", got, last, f)
	}
}

// syncPending makes durable what is pending in a bucket.
func syncPending(fs vfs.FS, r *openBucket) error {
	files, dirs := r.b.Unsynced(nil, nil)
	r.syncOwn(files)
	return syncAll(fs, files, dirs)
}
