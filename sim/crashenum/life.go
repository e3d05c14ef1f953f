package crashenum

import (
	"bytes"
	"errors"
	"fmt"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// life is what a script drives: the system, its disk, and what is guaranteed. Its
// methods end the enumeration when something fails that the script did not want to
// fail.
type life struct {
	explorer *explorer
	disk     *vfs.Mem
	fs       vfs.FS // the disk, with the crash injector
	*openBucket

	log           []*logNode // in memory
	guaranteed    guarantee  // as it is now; copied when it is handed out
	lastGuarantee *guarantee
	rand          *actor.Rand
	term          uint64

	notExplored bool // crashes are not explored now
}

func newLife(x *explorer) *life {
	l := &life{explorer: x, disk: vfs.NewMem(vfs.MemOptions{}), rand: actor.NewRand(1)}
	l.guaranteed.ever = make(map[uint64][]*logNode)
	l.guaranteed.states = []segment.State{{}}
	l.fs = vfs.Inject(l.disk, &crashInjector{disk: l.disk, point: func(c *vfs.Mem, what func() string) {
		l.die(c, func() string { return "the script dies " + what() })
	}})
	return l
}

// die explores the death of the process with a copy of the disk.
func (l *life) die(disk *vfs.Mem, step func() string) {
	if l.notExplored {
		return
	}
	if l.lastGuarantee == nil {
		g := l.guaranteed
		g.number++
		l.guaranteed.number = g.number
		l.lastGuarantee = &g
	}
	l.explorer.point(disk, l.lastGuarantee, l.explorer.depth.Recoveries, step)
}

// point lets the process die between operations.
func (l *life) point(what func() string) { l.die(l.disk.Clone(), what) }

// guaranteeChanged must be called when the guarantee has changed.
func (l *life) guaranteeChanged() { l.lastGuarantee = nil }

// setUp does what comes before the part of a script that is explored.
func (l *life) setUp(what func()) {
	l.notExplored = true
	what()
	l.notExplored = false
}

// startWith sets up a bucket with a term and a committed batch, which may be empty.
func (l *life) startWith(b batch) {
	l.setUp(func() {
		l.open()
		l.saveTerm()
		if len(b) > 0 {
			l.commitBatch(b)
		}
	})
}

// check ends the enumeration on an error.
func (l *life) check(doing string, err error) {
	if err == nil {
		return
	}
	l.explorer.push(func() string { return "the script, in " + doing })
	property := "the script runs"
	if isCorruption(err) {
		property = "D6 no false damage"
	}
	l.explorer.violate(property, "%s: %v", doing, err)
}

// open starts the process. What it finds is guaranteed from then on.
func (l *life) open() {
	r, err := l.explorer.system(l.fs, scriptSeed)
	l.check("open", err)
	f, err := r.readAll()
	l.check("open", err)
	l.explorer.check(f, &l.guaranteed)
	l.openBucket = r
	var log []*logNode
	var prev *logNode
	for _, e := range f.log {
		for _, n := range l.guaranteed.ever[e.Index] {
			if n.prev == prev && equal(n.entry, e) {
				prev = n
				break
			}
		}
		log = append(log, prev)
	}
	l.log, l.guaranteed.synced = log, log
	l.guaranteed.states = []segment.State{f.state}
	l.guaranteed.id = f.id
	l.term = max(l.term, f.state.Term)
	l.guaranteeChanged()
}

// kill ends the process; the next one starts with open.
func (l *life) kill() {
	l.disk.Kill()
	l.openBucket = nil
}

// saveTerm saves the next term with a vote, and syncs it.
func (l *life) saveTerm() {
	l.term++
	l.saveHardState(segment.State{Term: l.term, Vote: 1 + l.term%3, Commit: l.b.Applied()}, true)
}

// saveHint writes the commit index.
func (l *life) saveHint(sync bool) {
	st := l.b.HardState()
	st.Commit = l.b.Applied()
	l.saveHardState(st, sync)
}

func (l *life) saveHardState(st segment.State, sync bool) {
	l.check("save the state", l.saveState(st, sync))
}

// saveState writes raft.state and notes what it may hold.
func (l *life) saveState(st segment.State, sync bool) error {
	l.guaranteed.states = append(l.guaranteed.states[:len(l.guaranteed.states):len(l.guaranteed.states)], st)
	l.guaranteeChanged()
	err := l.b.SaveState(st, sync)
	if err == nil && sync {
		l.guaranteed.states = []segment.State{st}
		l.guaranteed.hint = max(l.guaranteed.hint, st.Commit)
		l.guaranteeChanged()
	}
	return err
}

// transaction makes the next entry of a log: n events of size bytes each.
func (l *life) transaction(log []*logNode, n, size int) segment.Entry {
	key := route.KeyOf("stream")
	txn := event.Transaction{Key: key, Partition: route.PartitionOf(key, partitions)}
	seq := event.Sequence(0)
	version := event.Version(0)
	index := uint64(len(log)) + 1
	for _, old := range log {
		for range eventsOf(old.entry) {
			seq++
			version++
		}
	}
	var placed []event.Assigned
	for i := range n {
		payload := make([]byte, size)
		l.rand.Read(payload)
		placed = append(placed, event.Assigned{
			ID: event.NewID(l.rand, 1_700_000_000_000, key), Version: version + event.Version(i), Timestamp: int64(index),
		})
		txn.Events = append(txn.Events, event.NewEvent{Stream: "stream", Name: "Happened", Payload: payload})
	}
	txn.ID = placed[0].ID
	if n > 1 {
		txn.ID = event.NewTransactionID(l.rand)
	}
	data := segment.AppendBody(nil, &txn, seq, placed, index, min(l.guaranteed.commit, index-1))
	return segment.Entry{Kind: segment.Transaction, Term: l.term, Index: index, Data: data}
}

// batch is a list of transactions that are appended together.
type batch []struct{ events, size int }

// singles is a batch of n transactions of one event.
func singles(n, size int) batch {
	b := make(batch, n)
	for i := range b {
		b[i].events, b[i].size = 1, size
	}
	return b
}

// append writes a batch after the log.
func (l *life) append(b batch) { l.check("append", l.write(uint64(len(l.log))+1, b)) }

// replace writes a batch from index first on, in place of what is there.
func (l *life) replace(first uint64, b batch) { l.check("replace", l.write(first, b)) }

// write appends a batch. After an error the log is unchanged.
func (l *life) write(first uint64, b batch) error {
	log := l.log[: first-1 : first-1]
	var entries []segment.Entry
	for _, t := range b {
		e := l.transaction(log, t.events, t.size)
		log = append(log, &logNode{entry: e})
		entries = append(entries, e)
	}
	return l.put(entries)
}

// put appends entries and notes them.
func (l *life) put(entries []segment.Entry) error {
	first := entries[0].Index
	log := l.log[: first-1 : first-1]
	for _, e := range entries {
		e.Data = bytes.Clone(e.Data)
		n := &logNode{entry: e}
		if len(log) > 0 {
			n.prev = log[len(log)-1]
		}
		l.guaranteed.ever[e.Index] = append(l.guaranteed.ever[e.Index], n)
		log = append(log, n)
	}
	if len(l.guaranteed.synced) >= int(first) {
		l.guaranteed.synced = l.guaranteed.synced[:first-1]
	}
	l.guaranteeChanged()
	if err := l.b.Append(entries); err != nil {
		return err
	}
	l.log = log
	return nil
}

// reserve asks for space as a leader does before it proposes.
func (l *life) reserve(n, bytes int) { l.check("reserve", l.b.Reserve(n, int64(bytes))) }

// sync makes the log durable.
func (l *life) sync() {
	l.check("sync", syncPending(l.fs, l.openBucket))
	l.guaranteed.synced = l.log
	l.guaranteeChanged()
}

// beginSync begins a sync of all that was written so far; end completes it.
func (l *life) beginSync() (end func()) {
	p := l.disk.BeginSync(l.b.Unsynced(nil, nil))
	covered := l.log
	return func() {
		l.point(func() string { return "the script dies before its barrier ends" })
		l.check("barrier", p.Complete())
		l.guaranteed.synced = covered
		l.guaranteeChanged()
		l.point(func() string { return "the script dies when its barrier has ended" })
	}
}

// failSync lets a sync fail, with its pages dropped or not.
func (l *life) failSync(drop bool) {
	p := l.disk.BeginSync(l.b.Unsynced(nil, nil))
	if err := p.Fail(drop); !errors.Is(err, vfs.ErrIO) {
		panic(fmt.Sprintf("crashenum: a failed barrier says %v", err))
	}
	l.point(func() string {
		return fmt.Sprintf("the script dies when its barrier has failed, dropped pages: %v", drop)
	})
}

// commit applies the entries up to index, which must be synced.
func (l *life) commit(index uint64) {
	l.guaranteed.commit = max(l.guaranteed.commit, index)
	l.guaranteeChanged()
	for l.b.Applied() < index {
		l.check("apply", l.b.Apply(l.log[l.b.Applied()].entry))
	}
}

// form notes in the store that all nodes of the cluster have its founding.
func (l *life) form() {
	l.check("form the cluster", l.store.SetFormed())
	l.guaranteed.formed = true
	l.guaranteeChanged()
}

// committedElsewhere notes that other replicas have committed the entries up to index. What is
// written from now on says so.
func (l *life) committedElsewhere(index uint64) {
	l.guaranteed.commit = max(l.guaranteed.commit, index)
	l.guaranteeChanged()
}

// commitBatch appends, syncs and commits a batch.
func (l *life) commitBatch(b batch) {
	l.append(b)
	l.sync()
	l.commit(uint64(len(l.log)))
}

// limitSpace leaves this many pages of the disk free.
func (l *life) limitSpace(pages int) {
	l.disk.SetCapacity(l.disk.Used() + uint64(pages)*4096)
	l.guaranteed.full = true
	l.guaranteeChanged()
}

// freeSpace ends the limit.
func (l *life) freeSpace() {
	l.disk.SetCapacity(0)
	l.guaranteed.full = false
	l.guaranteeChanged()
}

// appendWithoutSpace appends a batch for which there is no space.
func (l *life) appendWithoutSpace(b batch) {
	err := l.write(uint64(len(l.log))+1, b)
	if !errors.Is(err, vfs.ErrNoSpace) {
		l.check("append to a full disk", fmt.Errorf("the answer is %v", err))
	}
	if got := l.b.LastIndex(); got != uint64(len(l.log)) {
		l.check("append to a full disk", fmt.Errorf("the log ends at %d, before it ended at %d", got, len(l.log)))
	}
}

// startRefused starts a store with other settings, which must be refused.
func (l *life) startRefused(change func(*core.Options)) {
	o := settings(1)
	change(&o)
	s, err := core.Open(lockless{l.fs}, o)
	var fixed *core.FixedSettingError
	if !errors.As(err, &fixed) {
		l.check("start with other settings", fmt.Errorf("the answer is %v, %v", s, err))
	}
}

// flipBit flips a bit of a file. From then on recovery must report it.
func (l *life) flipBit(file string, off int64) {
	name := bucketDir + "/" + file
	l.check("flip a bit", l.disk.FlipBit(name, off, 3))
	l.guaranteed.corrupt = name
	l.guaranteeChanged()
}
