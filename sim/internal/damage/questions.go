package damage

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/journal"
	"sierradb/core/segment"
)

// IsCorrupt says whether a bucket has corrupted bytes; -1 stands for the store's own
// files.
func (d *Disk) IsCorrupt(bucket int) bool {
	for _, c := range d.corruptions {
		if !c.repaired && c.bucket == bucket {
			return true
		}
	}
	return false
}

// WasCorrupt says whether a bucket has corrupted bytes, or had some.
func (d *Disk) WasCorrupt(bucket int) bool {
	return slices.ContainsFunc(d.corruptions, func(c corruption) bool { return c.bucket == bucket })
}

// LogWasCorrupt says whether a file with entries of a bucket has corrupted bytes, or had some. Those files are its
// segments and the journal.
func (d *Disk) LogWasCorrupt(bucket int) bool {
	return slices.ContainsFunc(d.corruptions, func(c corruption) bool {
		_, isSegment := segmentNumber(c.name)
		return isSegment && c.bucket == bucket || c.name == journal.Name
	})
}

// NamesRemovedFile says whether an error reports corruption in a file that was corrupt, and is gone.
func (d *Disk) NamesRemovedFile(err error) bool {
	var report *event.CorruptionError
	return errors.As(err, &report) && slices.ContainsFunc(d.corruptions, func(c corruption) bool {
		return c.name == report.File && c.isMissing(d.ReadFile)
	})
}

// IsRestored says whether the node reads the right bytes of a bucket again, wherever they were wrong. The medium may
// still lack them.
func (d *Disk) IsRestored(bucket int) bool {
	return !slices.ContainsFunc(d.corruptions, func(c corruption) bool {
		return c.bucket == bucket && !c.repaired && !c.restored(d.ReadFile)
	})
}

// RepairedSince says whether corruption of a bucket was repaired at t or later.
func (d *Disk) RepairedSince(bucket int, t actor.Instant) bool {
	return slices.ContainsFunc(d.corruptions, func(c corruption) bool {
		return c.bucket == bucket && c.repaired && c.repairedAt >= t
	})
}

// TermsWereCorruptSince says whether a corrupt terms file of a bucket was removed or replaced at t or later.
func (d *Disk) TermsWereCorruptSince(bucket int, t actor.Instant) bool {
	return slices.ContainsFunc(d.corruptions, func(c corruption) bool {
		return c.bucket == bucket && strings.HasSuffix(c.name, ".terms"+index.Ext) && c.repaired && c.repairedAt >= t
	})
}

// CorruptIndexes returns the index files and the tables of deletions with wrong bytes. Nobody can say what the corrupt
// part would answer.
func (d *Disk) CorruptIndexes() (names []string) {
	for _, c := range d.corruptions {
		isDerived := strings.HasSuffix(c.name, index.Ext) || strings.HasSuffix(c.name, deletion.TableExt)
		if !c.repaired && isDerived {
			names = append(names, c.name)
		}
	}
	return names
}

// LogIsCorrupt says whether corruption may cost entries of a bucket now. Corruption of raft.state costs none.
func (d *Disk) LogIsCorrupt(bucket int) bool {
	_, costs := d.mayCostEntries(bucket)
	return costs
}

// IsHit says whether a corruption hits the frame of an entry.
func (d *Disk) IsHit(bucket int, entry uint64) bool {
	for i := range d.corruptions {
		c := &d.corruptions[i]
		if c.bucket == bucket && !c.repaired && c.hitFirst > 0 && c.hitFirst <= entry && entry <= c.hitLast {
			return true
		}
	}
	return false
}

// ZerosPrecedeMisplacedBytes says whether the file of a frame has these before it, in this order: at least as many
// wrong zeros as the frame is long, and wrong bytes that can hold a frame, and don't belong where the zeros are.
func (d *Disk) ZerosPrecedeMisplacedBytes(f *Frame) bool {
	for _, zeros := range d.corruptions {
		if zeros.name != f.File || zeros.repaired || !bytes.Contains(zeros.written, make([]byte, f.Size)) {
			continue
		}
		if slices.ContainsFunc(d.corruptions, func(c corruption) bool {
			isBetween := c.name == f.File && !c.repaired && zeros.off < c.off && c.off < f.Offset
			canHoldFrame := len(bytes.Trim(c.written, "\x00")) >= segment.FrameMin
			return isBetween && canHoldFrame && !bytes.Equal(c.written, zeros.original)
		}) {
			return true
		}
	}
	return false
}

// IsBeyondRepair says whether the node has written over a corruption of a bucket, so that
// nobody knows what it would read without it.
func (d *Disk) IsBeyondRepair(bucket int) bool {
	for i := range d.corruptions {
		if c := &d.corruptions[i]; c.bucket == bucket && !c.repaired && c.isAbandoned() {
			return true
		}
	}
	return false
}
