package vfs

import (
	"bytes"
	"math"
)

// inode is a file or directory of Mem. It has two views: what the process sees and what is on
// the medium. They differ by the operations that are not synced yet. For a file
//
//	cache = disk + ops, except in the ranges in dropped
//
// dropped are ranges of pages that a failed sync marked as clean. The process still reads its
// data there, but it will never be written to the medium.
type inode struct {
	id uint64 // in order of creation

	// For a directory.
	dir     bool
	parent  *inode // nil for the root and for what was removed
	names   map[string]*inode
	durable map[string]*inode

	// For a file.
	cache   content
	disk    content
	ops     []fileOp // unsynced operations in the order in which they were made
	dropped []span

	linked bool // has a name that the process sees
	open   int  // number of open handles of the current process
}

type opKind uint8

const (
	opWrite    opKind = iota // data at off
	opTruncate               // to size
	opReserve                // space for the first size bytes
	opExtend                 // the file is at least size long; this is what remains of a dropped write
)

// fileOp is a change of a file that is not synced. data is never modified, so clones share it.
type fileOp struct {
	seq  uint64
	kind opKind
	off  int64
	size int64
	data []byte
}

func (op *fileOp) apply(c *content) {
	switch op.kind {
	case opWrite:
		c.write(op.data, op.off)
	case opTruncate:
		c.truncate(op.size)
	case opReserve:
		c.reserve(op.size)
	case opExtend:
		c.size = max(c.size, op.size)
	}
}

// sizeAfter returns the length that op gives to a file of the given size.
func (op *fileOp) sizeAfter(size int64) int64 {
	switch op.kind {
	case opWrite:
		return max(size, op.off+int64(len(op.data)))
	case opTruncate:
		return op.size
	}
	return max(size, op.size)
}

// patch applies op to p, which holds the bytes of the file from off on.
func (op *fileOp) patch(p []byte, off int64) {
	switch op.kind {
	case opWrite:
		if from := op.off - off; from >= 0 && from < int64(len(p)) {
			copy(p[from:], op.data)
		} else if from < 0 && -from < int64(len(op.data)) {
			copy(p, op.data[-from:])
		}
	case opTruncate:
		if from := max(op.size-off, 0); from < int64(len(p)) {
			clear(p[from:])
		}
	}
}

// fileOpsMax is the number of unsynced operations of a file at which the older half is written
// to the medium, as a kernel does after some time. It bounds the memory of a file that is
// never synced.
const fileOpsMax = 4096

func (ino *inode) add(op fileOp) {
	op.apply(&ino.cache)
	ino.ops = append(ino.ops, op)
	if len(ino.ops) >= fileOpsMax {
		ino.persist(ino.ops[fileOpsMax/2-1].seq)
	}
}

// persist makes the operations up to number upTo durable.
func (ino *inode) persist(upTo uint64) {
	k := 0
	for k < len(ino.ops) && ino.ops[k].seq <= upTo {
		ino.ops[k].apply(&ino.disk)
		k++
	}
	n := copy(ino.ops, ino.ops[k:])
	clear(ino.ops[n:])
	ino.ops = ino.ops[:n]
}

// write adds a write of p at off, for which there must be space. A kernel writes whole pages,
// so dropped data on the pages that become dirty will be written too.
func (ino *inode) write(p []byte, off int64, seq func() uint64) {
	if len(ino.dropped) > 0 {
		pages := span{off / pageSize * pageSize, pagesOf(off+int64(len(p))) * pageSize}
		var rest []span
		for _, g := range ino.dropped {
			hit := g.intersect(pages)
			if hit.empty() {
				rest = append(rest, g)
				continue
			}
			data := make([]byte, hit.to-hit.from)
			ino.cache.read(data, hit.from)
			ino.add(fileOp{seq: seq(), kind: opWrite, off: hit.from, data: data})
			rest = appendSpan(rest, span{g.from, hit.from})
			rest = appendSpan(rest, span{hit.to, g.to})
		}
		ino.dropped = rest
	}
	ino.add(fileOp{seq: seq(), kind: opWrite, off: off, data: bytes.Clone(p)})
}

// drop does what a kernel does to pages that it failed to write: it marks them as clean. The
// data of writes up to number upTo is lost, except on pages that were written again since. The
// length stays unsynced.
func (ino *inode) drop(upTo uint64) {
	dirty := make(map[int64]bool)
	for i := range ino.ops {
		op := &ino.ops[i]
		if op.seq <= upTo || op.kind != opWrite {
			continue
		}
		for pg := op.off / pageSize; pg < pagesOf(op.off+int64(len(op.data))); pg++ {
			dirty[pg] = true
		}
	}
	var kept []fileOp
	for i, op := range ino.ops {
		if op.seq > upTo || op.kind != opWrite {
			kept = append(kept, op)
			continue
		}
		end := op.off + int64(len(op.data))
		kept = append(kept, fileOp{seq: op.seq, kind: opExtend, size: end})
		visible := span{0, smallestTruncate(ino.ops[i+1:])}
		for from := op.off; from < end; {
			pg := from / pageSize
			to := min(end, (pg+1)*pageSize)
			if dirty[pg] {
				kept = append(kept, fileOp{seq: op.seq, kind: opWrite, off: from, data: op.data[from-op.off : to-op.off]})
			} else {
				ino.dropped = appendSpan(ino.dropped, span{from, to}.intersect(visible))
			}
			from = to
		}
	}
	ino.ops = kept
}

// smallestTruncate returns the smallest size to which one of ops truncates a file.
func smallestTruncate(ops []fileOp) int64 {
	least := int64(math.MaxInt64)
	for i := range ops {
		if ops[i].kind == opTruncate {
			least = min(least, ops[i].size)
		}
	}
	return least
}

// truncate adds a truncation to size bytes. Dropped ranges after them are forgotten.
func (ino *inode) truncate(size int64, seq uint64) {
	var in []span
	for _, g := range ino.dropped {
		in = appendSpan(in, g.intersect(span{0, size}))
	}
	ino.dropped = in
	ino.add(fileOp{seq: seq, kind: opTruncate, size: size})
}

// evict makes the process see what the medium and the unsynced operations really hold in the
// dropped ranges.
func (ino *inode) evict() {
	for _, g := range ino.dropped {
		p := make([]byte, g.to-g.from)
		ino.readUncached(p, g.from)
		ino.cache.write(p, g.from)
	}
	ino.dropped = nil
}

// readUncached fills p with what the medium and the unsynced operations hold from off on.
func (ino *inode) readUncached(p []byte, off int64) {
	ino.disk.read(p, off)
	for i := range ino.ops {
		ino.ops[i].patch(p, off)
	}
}

// isDirty reports whether the two views of the file may differ.
func (ino *inode) isDirty() bool { return len(ino.ops) > 0 || len(ino.dropped) > 0 }

// span is a range of bytes: from included, to excluded.
type span struct{ from, to int64 }

func (s span) empty() bool { return s.from >= s.to }

func (s span) intersect(t span) span { return span{max(s.from, t.from), min(s.to, t.to)} }

func appendSpan(to []span, s span) []span {
	if s.empty() {
		return to
	}
	return append(to, s)
}
