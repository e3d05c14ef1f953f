package backup

import (
	"cmp"
	"errors"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// rewrite makes a store of the revised logs. It writes each frame anew, so that no erased content gets into the
// target, and no index files, which lack the names and tags of revived events. The first start builds those.
func (p *Plan) rewrite(to vfs.FS, r *actor.Rand, progress func(int64)) (made []Bucket, bytes int64, err error) {
	id := p.Identity
	term := id.RestoredAt()
	for b := range p.Choices {
		if revised := p.Choices[b].revision; revised != nil {
			term = max(term, revised.source.term)
		}
	}
	if p.archive != nil {
		if err := p.fit(to, p.Bytes); err != nil {
			return nil, 0, err
		}
	}
	for b := range event.BucketID(len(p.Choices)) {
		w := &logWriter{fs: to, progress: progress, format: id.Format, packsAll: p.PacksAll, made: Bucket{ID: b}}
		revised := p.Choices[b].revision
		err := makeBucketDir(to, b)
		if err == nil && revised != nil {
			err = w.writeLog(revised.log())
		}
		if err == nil {
			err = writeState(to, id, b, segment.State{Term: term, Commit: w.made.Entries})
		}
		if err == nil && revised != nil && len(revised.added) > 0 {
			err = p.appendAdded(to, revised, term+1, r)
			w.made.Entries += uint64(len(revised.added))
			if err == nil { // the notes of a batch would make the new server doubt the end of its log
				err = writeState(to, id, b, segment.State{Term: term + 1, Commit: w.made.Entries})
			}
		}
		if err != nil {
			return nil, 0, err
		}
		id.Format = w.format
		made = append(made, w.made)
		bytes += w.bytes
	}
	return made, bytes, p.commit(to, id.Restored(core.NewNode(r), term, true))
}

// logWriter writes the segments of one bucket.
type logWriter struct {
	fs       vfs.FS
	progress func(int64)
	format   segment.StoreFormat // that the store needs; a running server may have raised that of the source
	packsAll bool                // see Plan.PacksAll
	made     Bucket
	bytes    int64

	number  uint64 // of the present segment
	file    vfs.File
	packer  *packed.Writer // nil: the file is plain
	written int64
	buf     []byte
}

func (w *logWriter) writeLog(log *oldLog) error {
	g := &gapless{log: log}
	g.each = func(at event.Place, f *segment.Frame) error {
		if at.Segment != w.number {
			if err := w.beginSegment(g.segment, w.packs(log, g.segment)); err != nil {
				return err
			}
			w.buf = append(w.buf, g.header...)
		}
		w.made.Entries = f.Entry.Index
		w.format = max(w.format, segment.FormatOf(f.Entry))
		w.buf, _ = segment.AppendFrame(w.buf, segment.Seed(log.identity.Salt, log.bucket, at.Segment), f.PrevCRC, f.Entry)
		if len(w.buf) < writeMax {
			return nil
		}
		return w.flush()
	}
	if err := w.endSegment(log.read(g)); err != nil {
		return err
	}
	return w.fs.SyncDir(core.BucketDir(log.bucket))
}

// packs reports whether a segment is written packed. An archive does not say which ones the store had packed.
func (w *logWriter) packs(log *oldLog, s *inspect.Segment) bool {
	switch {
	case s.Number == log.end.segment: // appends go on there
		return false
	case log.isArchive():
		return w.packsAll || log.revised.compacted[s.Number]
	}
	return s.Packed != nil
}

func (w *logWriter) beginSegment(s *inspect.Segment, pack bool) (err error) {
	if err := w.endSegment(nil); err != nil {
		return err
	}
	if w.file, err = w.fs.Open(s.Name, vfs.Write|vfs.Create|vfs.Excl); err != nil {
		w.file = nil
		return err
	}
	w.number, w.written = s.Number, 0
	w.made.Copied++
	w.packer = nil
	if pack {
		w.packer = packed.NewWriter(w.file, s.Size, packed.Label{})
	}
	return nil
}

func (w *logWriter) flush() (err error) {
	if w.packer != nil {
		err = w.packer.Write(w.buf)
	} else {
		_, err = w.file.WriteAt(w.buf, w.written)
	}
	w.written += int64(len(w.buf))
	if w.progress != nil {
		w.progress(int64(len(w.buf)))
	}
	w.buf = w.buf[:0]
	return err
}

// endSegment closes the present file, if there is one. Unless err says that the walk has failed, it completes the file.
func (w *logWriter) endSegment(err error) error {
	if w.file == nil {
		return err
	}
	if err == nil {
		err = w.flush()
	}
	if err == nil && w.packer != nil {
		err = w.packer.Finish()
	}
	if err == nil {
		var size int64
		size, err = w.file.Size()
		w.bytes += size
	}
	if err == nil {
		err = w.file.Sync()
	}
	err = errors.Join(err, w.file.Close())
	w.file = nil
	return err
}

// appendAdded ends a log that was written with the transactions that its revision adds to the system partition. They
// have a later term than all others, like everything that the source's history lacks.
func (p *Plan) appendAdded(to vfs.FS, revised *revision, term uint64, r *actor.Rand) (err error) {
	l, err := openLog(to, p.Identity, revised.source.bucket, r)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.bucket.Close()) }()
	l.waiting, l.term = nil, term
	if err := l.bucket.SaveState(segment.State{Term: term, Commit: l.bucket.LastIndex()}, true); err != nil {
		return err
	}
	commitTime := segment.CommitTime{Stored: l.bucket.Stored(), Tick: l.bucket.LastTick(), Format: p.Identity.Format}
	for i := range revised.added {
		txn := &revised.added[i]
		if i == revised.purgeAt && revised.purged > 0 {
			covered := deletion.Archival{Purged: min(revised.purged, deletion.MarkOf(l.bucket.End()))}
			*txn = (&deletion.Record{Kind: deletion.Purge, Archival: covered}).Transaction(l.own)
		}
		first := l.bucket.NextSequence(l.own)
		version, err := l.bucket.NextVersion(l.own, event.StreamKey{Key: txn.Key, ID: txn.Events[0].Stream})
		if err != nil {
			return err
		}
		known := max(commitTime.Stored, min(txn.Events[0].Timestamp, p.now))
		commitTime.Stored = cmp.Or(known, max(1, min(p.until, p.now)))
		txn.ID = event.NewID(r, commitTime.Stored, txn.Key)
		commitTime.Noise = uint32(r.Uint64())
		l.add(commitTime, txn, first, []event.Assigned{{ID: txn.ID, Version: version, Timestamp: commitTime.Stored}})
		if err := l.write(); err != nil {
			return err
		}
	}
	return l.commit()
}
