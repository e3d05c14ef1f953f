package vfs

import (
	"fmt"
	"slices"
)

// Rand is the source of the random choices of [Mem.PowerCut]; *actor.Rand implements it.
type Rand interface {
	// Uint64n returns a number in [0, n). n must be positive.
	Uint64n(n uint64) uint64
}

// CutMode says how a power cut chooses what survives of the unsynced operations.
type CutMode uint8

// The modes. Real disks and file systems do each of them.
const (
	// CutLosesAll loses everything that was not synced.
	CutLosesAll CutMode = iota
	// CutKeepsAll loses nothing, as if everything had just been written back.
	CutKeepsAll
	// CutKeepsPrefix keeps all operations up to some point, on files and on names, as if they
	// had been written in order. If a write is interrupted at that point, its first bytes are
	// kept, which may tear a sector.
	CutKeepsPrefix
	// CutKeepsSubset chooses separately for each sector whether it is new, old, in an
	// intermediate state or torn, and for each file which of its lengths it has. Of the
	// changed names it keeps a prefix, or any subset in which no change depends on a lost one.
	CutKeepsSubset
	// CutKeepsLast keeps only the last operation on each file, and only the last change of a
	// name in each directory, with the changes that it depends on: later changes survive
	// without the earlier ones.
	CutKeepsLast
)

var cutModes = [...]string{"loses-all", "keeps-all", "keeps-prefix", "keeps-subset", "keeps-last"}

func (c CutMode) String() string {
	if int(c) < len(cutModes) {
		return cutModes[c]
	}
	return fmt.Sprintf("cutmode(%d)", uint8(c))
}

// CutModes is the number of modes, which are 0 to CutModes-1.
const CutModes = uint64(len(cutModes))

// CutReport counts what a power cut did. It ignores sectors whose bytes did not change.
type CutReport struct {
	Mode           CutMode
	KeptSectors    int // have the bytes that were written last
	LostSectors    int // have the bytes of the last sync
	TornSectors    int // have neither
	GarbageSectors int // have bytes that nobody wrote; also counted as torn, kept or lost
	KeptNames      int // changed names that survived
	LostNames      int // changed names that did not
}

func (r CutReport) String() string {
	return fmt.Sprintf("%v: sectors %d kept %d lost %d torn %d garbage, names %d kept %d lost",
		r.Mode, r.KeptSectors, r.LostSectors, r.TornSectors, r.GarbageSectors, r.KeptNames, r.LostNames)
}

// PowerCut kills the process like [Mem.Kill] and cuts the power of the disk. mode and d decide
// which unsynced operations survive; afterwards nothing is unsynced. Everything that was
// synced survives. A file whose name is lost is gone. Overwriting is power-safe: a torn sector
// has old, new or (with CutKeepsSubset) random bytes only where the value has changed since
// the last sync. The same disk and the same random numbers give the same result.
func (m *Mem) PowerCut(d Rand, mode CutMode) CutReport {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := cut{m: m, d: d, report: CutReport{Mode: mode}}
	switch mode {
	case CutLosesAll:
		c.keepOps(func(uint64) bool { return false })
	case CutKeepsAll:
		c.keepOps(func(uint64) bool { return true })
	case CutKeepsPrefix:
		c.prefix()
	case CutKeepsSubset:
		c.subset()
	case CutKeepsLast:
		c.last()
	default:
		panic(fmt.Sprintf("vfs: PowerCut with unknown mode %v", mode))
	}
	m.restart()
	return c.report
}

// Unsynced returns the number of operations on files and names that are not synced.
func (m *Mem) Unsynced() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.unsynced())
}

// CutKeeping is a power cut that keeps exactly the unsynced operations for which keep returns
// true, numbered from 0 in the order in which they were made. Changed names that depend on a
// lost one are lost too. Together with Unsynced and Clone it can enumerate all states in which
// no operation is torn; see CutParts for torn ones.
func (m *Mem) CutKeeping(keep func(i int) bool) CutReport {
	m.mu.Lock()
	defer m.mu.Unlock()
	kept := make(map[uint64]bool)
	for i, seq := range m.unsynced() {
		if keep(i) {
			kept[seq] = true
		}
	}
	c := cut{m: m, report: CutReport{Mode: CutKeepsSubset}}
	c.keepOps(func(seq uint64) bool { return kept[seq] })
	m.restart()
	return c.report
}

// unsynced returns the numbers of all unsynced operations in ascending order.
func (m *Mem) unsynced() []uint64 {
	var seqs []uint64
	for i := range m.nameOps {
		seqs = append(seqs, m.nameOps[i].seq)
	}
	for _, ino := range m.dirtyFiles() {
		for i := range ino.ops {
			seqs = append(seqs, ino.ops[i].seq)
		}
	}
	slices.Sort(seqs)
	return slices.Compact(seqs) // Fail may have split an operation into several with the same number
}

// dirtyFiles returns the files with unsynced or dropped data, oldest first.
func (m *Mem) dirtyFiles() []*inode {
	files := make([]*inode, 0, len(m.dirty))
	for _, ino := range m.dirty { // sorted below
		files = append(files, ino)
	}
	slices.SortFunc(files, func(a, b *inode) int { return int(a.id) - int(b.id) })
	return files
}

// cut is the state of one power cut.
type cut struct {
	m      *Mem
	d      Rand
	report CutReport
}

// keepOps keeps the operations for which keep returns true, untorn.
func (c *cut) keepOps(keep func(seq uint64) bool) {
	kept := make([]bool, len(c.m.nameOps))
	for i := range c.m.nameOps {
		kept[i] = keep(c.m.nameOps[i].seq)
	}
	dropDependents(kept, c.m.dependencies(true))
	c.keepNames(kept)
	for _, ino := range c.m.dirtyFiles() {
		var ops []fileOp
		for _, op := range ino.ops {
			if keep(op.seq) {
				ops = append(ops, op)
			}
		}
		c.keepFileOps(ino, ops)
	}
}

// keepNames makes the changes of names for which kept is set durable. The others are lost.
func (c *cut) keepNames(kept []bool) {
	for _, k := range kept {
		if k {
			c.report.KeptNames++
		} else {
			c.report.LostNames++
		}
	}
	c.m.persistNames(kept)
	c.m.nameOps = nil
}

// keepFileOps applies the operations that survived to the medium. The others are lost.
func (c *cut) keepFileOps(ino *inode, survived []fileOp) {
	old := ino.disk.clone()
	for i := range survived {
		survived[i].apply(&ino.disk)
	}
	c.countSectors(ino, &old)
}

func (c *cut) prefix() {
	all := c.m.unsynced()
	k := int(c.d.Uint64n(uint64(len(all)) + 1))
	if k == len(all) {
		c.keepOps(func(uint64) bool { return true })
		return
	}
	stop := all[k]
	// The interrupted write becomes a shorter one that survives.
	for _, ino := range c.m.dirtyFiles() {
		for i := range ino.ops {
			if op := &ino.ops[i]; op.seq == stop && op.kind == opWrite {
				part := *op
				part.seq = stop - 1 // kept like the operation before it
				part.data = op.data[:c.d.Uint64n(uint64(len(op.data))+1)]
				ino.ops = slices.Insert(ino.ops, i, part)
				break
			}
		}
	}
	c.keepOps(func(seq uint64) bool { return seq < stop })
}

func (c *cut) last() {
	pending := c.m.nameOps
	kept := make([]bool, len(pending))
	seen := make(map[*inode]bool)
	for i := len(pending) - 1; i >= 0; i-- {
		op := &pending[i]
		for _, dir := range []*inode{op.from.dir, op.to.dir} {
			if dir != nil && !seen[dir] {
				seen[dir] = true
				kept[i] = true
			}
		}
	}
	keepDependencies(kept, c.m.dependencies(true))
	c.keepNames(kept)
	for _, ino := range c.m.dirtyFiles() {
		c.keepFileOps(ino, ino.ops[max(0, len(ino.ops)-1):])
	}
}

// restart makes the next process see exactly what is on the medium.
func (m *Mem) restart() {
	for _, ino := range m.dirtyFiles() {
		ino.cache = ino.disk.clone()
		ino.ops, ino.dropped = nil, nil
	}
	clear(m.dirty)
	m.powerCuts++
	m.endProcess()
	m.root.reload()
	m.used = m.root.pageCount()
}

// reload resets a directory, and everything below it, to its durable names.
func (ino *inode) reload() {
	ino.names = make(map[string]*inode, len(ino.durable))
	for name, below := range ino.durable { //det:ok each entry by itself
		ino.names[name] = below
		below.linked = true
		below.parent = ino
		below.open = 0
		if below.dir {
			below.reload()
		}
	}
}

// pageCount returns the number of pages of all files below a directory.
func (ino *inode) pageCount() int64 {
	n := ino.cache.blocks
	for _, below := range ino.names { //det:ok a sum
		n += below.pageCount()
	}
	return n
}

// Kill ends the process: its locks are released, and its handles must not be used any more.
// The next process sees the files unchanged, and what was unsynced stays unsynced.
func (m *Mem) Kill() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.endProcess()
	m.root.closeAll()
	m.used = m.root.pageCount() // removed files whose handles are now closed are gone
}

func (m *Mem) endProcess() {
	m.process++
	clear(m.locks)
	m.unnamed = nil
}

func (ino *inode) closeAll() {
	ino.open = 0
	for _, below := range ino.names { //det:ok each entry by itself
		below.closeAll()
	}
}
