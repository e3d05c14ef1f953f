package sorted

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"

	"github.com/bits-and-blooms/bloom/v3"

	"sierradb/vfs"
)

// Layout says how a file is written. The zero value gives full blocks.
type Layout struct {
	// Sparse limits each block to a few records, so that tests and the simulator get deep trees from little data.
	Sparse bool
}

// sparseRecords and sparseKeys are the most records of a block, and of a key block, in a sparse file.
const sparseRecords, sparseKeys = 16, 2

// Writer writes a file under its name with [vfs.TempSuffix]. The caller renames it once it is durable.
type Writer struct {
	path   Path
	facts  []byte
	blocks blockWriter

	recordsMax, keysMax int

	records blockBuilder
	levels  []*blockBuilder // the key blocks that are not full yet, from the leaf upwards
	// prefixes are those for the filter of the leaf, and blockStart is how many of them the earlier blocks have.
	prefixes   keyList
	blockStart int
}

// Create begins a file with some facts. It overwrites what an earlier attempt has left. Unless the writer is nil, it
// has to be closed or finished, also after an error.
func Create(p Path, l Layout, facts []byte) (*Writer, error) {
	w := &Writer{path: p, facts: facts, recordsMax: math.MaxInt, keysMax: math.MaxInt}
	w.levels = []*blockBuilder{{}}
	w.blocks.seed = Sum(p.Seed, 0, facts)
	if l.Sparse {
		w.recordsMax, w.keysMax = sparseRecords, sparseKeys
		w.blocks.seed = Sum(p.Seed, 1, facts) // its blocks differ from those of a full file with these facts
	}
	var err error
	if w.blocks.file, err = p.FS.Open(p.Name+vfs.TempSuffix, vfs.Write|vfs.Create); err != nil {
		return nil, err
	}
	return w, w.blocks.file.Truncate(0)
}

// Add appends a record, whose key is above that of the last one. A key has 1 to 1,000 bytes, and a record fits a block.
// If prefix is above 0, so many bytes of the key go into the filter: see [Reader.MayHave]. All keys that begin with
// these bytes must give the same prefix.
func (w *Writer) Add(key, value []byte, prefix int) error {
	if w.records.room(key, value) < 0 || w.records.count == w.recordsMax {
		if err := w.endRecords(); err != nil {
			return err
		}
	}
	if w.records.count == 0 {
		if err := w.beginRecords(key, key[:prefix]); err != nil {
			return err
		}
	}
	w.addPrefix(key[:prefix])
	w.records.add(key, value)
	return nil
}

// Last returns the key of the last record.
func (w *Writer) Last() []byte { return w.records.last }

// Size returns the bytes of the blocks so far.
func (w *Writer) Size() int64 { return w.blocks.next * BlockSize }

func (w *Writer) addPrefix(prefix []byte) {
	if n := len(w.prefixes.ends); len(prefix) > 0 && (n == 0 || !bytes.Equal(prefix, w.prefixes.key(n-1))) {
		w.prefixes.add(prefix)
	}
}

func (w *Writer) endRecords() error {
	if w.records.count == 0 {
		return nil
	}
	return w.blocks.block(w.records.end(0))
}

// beginRecords gives the first key of a block of records to the leaf. The leaf ends before it if its filter would be
// too small for as many more prefixes as the last block had.
func (w *Writer) beginRecords(key, prefix []byte) error {
	leaf, prefixes := w.levels[0], len(w.prefixes.ends)
	filter := max(filterBytesMin, (2*prefixes-w.blockStart)*filterBytesEach)
	if leaf.count > 0 && (leaf.room(key, nil) < binary.MaxVarintLen64+filter || leaf.count == w.keysMax) {
		// A prefix sorts before its keys, so that a lookup of this one comes to the leaf that ends here.
		w.addPrefix(prefix)
		if err := w.endKeys(0); err != nil {
			return err
		}
	}
	w.blockStart = len(w.prefixes.ends)
	leaf.add(key, binary.AppendUvarint(nil, uint64(w.blocks.next)))
	return nil
}

// writeKeys writes the key block of a level.
func (w *Writer) writeKeys(level int) error {
	if level > 0 {
		return w.blocks.block(w.levels[level].end(keyFlag))
	}
	block := w.levels[0].end(keyFlag | leafFlag)
	filter := bloom.From(make([]uint64, (blockRoom-len(block))/8), filterProbes)
	for i := range w.prefixes.ends {
		filter.Add(w.prefixes.key(i))
	}
	w.prefixes.reset()
	return w.blocks.block(appendFilter(block, filter))
}

// endKeys writes the key block of a level, and gives its first key to the level above.
func (w *Writer) endKeys(level int) error {
	first, number := w.levels[level].first, binary.AppendUvarint(nil, uint64(w.blocks.next))
	if err := w.writeKeys(level); err != nil {
		return err
	}
	if level+1 == len(w.levels) {
		w.levels = append(w.levels, new(blockBuilder))
	}
	above := w.levels[level+1]
	if above.room(first, number) < 0 || above.count == w.keysMax {
		if err := w.endKeys(level + 1); err != nil {
			return err
		}
	}
	above.add(first, number)
	return nil
}

// endTree writes the key blocks that are not full. The last of them is the root.
func (w *Writer) endTree() (root section, err error) {
	if w.levels[0].count == 0 {
		return root, nil
	}
	for level := 0; level < len(w.levels)-1; level++ {
		if err := w.endKeys(level); err != nil {
			return root, err
		}
	}
	root = section{w.blocks.next, blockRoom}
	return root, w.writeKeys(len(w.levels) - 1)
}

// Finish writes the rest of the file, and returns it for reading. It is not durable before [Writer.Sync]. Closing
// either the file or the writer closes both.
func (w *Writer) Finish() (_ *File, err error) {
	if err := w.endRecords(); err != nil {
		return nil, err
	}
	foot := footer{format: Format, probes: filterProbes}
	if foot.sections[0], err = w.endTree(); err != nil {
		return nil, err
	}
	foot.sections[factsSection] = section{w.blocks.next, int64(len(w.facts))}
	if err := w.blocks.bytes(w.facts); err != nil {
		return nil, err
	}
	seed := w.blocks.seed
	w.blocks.seed = w.path.Seed
	if err := errors.Join(w.blocks.block(foot.encode(seed)), w.blocks.flush()); err != nil {
		return nil, err
	}
	f := &File{
		blocks: blockReader{file: w.blocks.file, name: w.path.Name, seed: seed, health: new(health)},
		size:   w.Size(), cache: w.path.Cache,
	}
	f.takeFooter(&foot)
	return f, nil
}

// Sync makes what was written durable.
func (w *Writer) Sync() error { return w.blocks.file.Sync() }

// Close closes a file that is given up. The caller removes it.
func (w *Writer) Close() error { return w.blocks.file.Close() }
