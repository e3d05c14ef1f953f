package index

import (
	"bytes"
	"errors"
	"slices"

	"sierradb/core/deletion"
	"sierradb/internal/base/sorted"
	"sierradb/internal/base/varint"
	"sierradb/internal/testkit/flatfile"
	"sierradb/vfs"
)

// flatten replaces a file by the one of format 1 or 2 that an older release has written for the same entries. With
// the present format, it does nothing.
func (x *Index) flatten(i, format int) error {
	f := x.files[i]
	if format == sorted.Format {
		return nil
	}
	flat := flatfile.File{
		Format: format, Seed: x.o.path(f.name).Seed, Sparse: x.o.Small, Prefixes: f.events + f.streams,
		Facts: flatFacts(f.facts, format), Records: flatRecords(f, format),
	}
	if format > 1 {
		flat.Prefixes += f.facts.terms
	}
	err := errors.Join(x.o.Names.closeFile(f), x.o.FS.Remove(termsName(f.name)),
		vfs.WriteFile(x.o.FS, f.name, flat.Encode()))
	if err != nil {
		return err
	}
	if x.files[i], err = x.open(f.first, f.Entry); err != nil {
		return err
	}
	if format > 1 {
		x.files[i].debt = f.debt
	}
	if x.o.Names != nil {
		err = x.files[i].readNames()
		x.o.Names.addFile(x.files[i])
	}
	return err
}

func flatFacts(f facts, format int) []byte {
	terms, postings := f.terms, f.postings
	f.terms, f.postings, f.keyed = 0, 0, 0
	b := appendFacts(nil, &f)
	b = b[:len(b)-3]
	if format == 1 {
		return b
	}
	return varint.Append(b, terms, postings, uint64(f.clean), uint64(deletion.MarkOf(f.learned)), uint64(f.learned.CRC))
}

func flatRecords(f *file, format int) (list []flatfile.Record) {
	for in := (fileInput{f.records.Scan(), f.terms}); healthy(in.Next()); {
		key, value := in.Record()
		r := flatfile.Record{Key: bytes.Clone(key), Value: bytes.Clone(value)}
		switch key[0] {
		case categoryRecord, termRecord:
			if format == 1 {
				continue
			}
			r.Key[0], r.Prefix = termRecord, termKeySize
		case idRecord:
			r.Prefix = idKeySize
		case streamRecord:
			var events run
			healthy(0, events.decode(key, value))
			events.sequences = nil
			r.Value, r.Prefix = events.appendValue(nil), len(events.source)
		}
		list = append(list, r)
	}
	slices.SortFunc(list, func(a, b flatfile.Record) int { return bytes.Compare(a.Key, b.Key) })
	return list
}
