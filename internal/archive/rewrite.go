package archive

import (
	"errors"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// Joining and purging both read pieces from the archive, and never from the log. A replica compacts when it likes, so
// its log may lack content that an undo needs.

// builderAt begins a piece where another one begins.
func (s *Shipper) builderAt(p Piece) *builder {
	return newBuilder(p.Segment, s.o.seed(s.bucket, p.Segment), p.Before(), p.Offset)
}

// rewriteJob gives the frames of some pieces to a builder, and stores the result. That makes the pieces obsolete, so a
// later job deletes them.
func (s *Shipper) rewriteJob(v *Visit, b *builder, parts []stored, isJoin bool) *Job {
	parts = slices.Clone(parts)
	b.pause = s.o.newPause()
	var bytes int64
	for i := range parts {
		bytes += parts[i].Bytes
	}
	o, dir, hooks := s.o, s.dir, v.Hooks
	var took actor.Instant // by the Put
	var lost *Piece        // that is missing or corrupt
	hasPut := false
	return &Job{
		Bytes: 3 * bytes, IsJoin: isJoin,
		run: func(store Store) (err error) {
			for i := range parts {
				p := parts[i].Piece
				content, err := FetchPiece(store, dir, p, b.seed)
				if IsCorrupt(err) && store.Delete(dir+p.Name()) == nil || errors.Is(err, vfs.ErrNotExist) {
					lost = &p
					return err
				}
				if err == nil {
					err = b.addPiece(content, bytes)
				}
				if err != nil {
					return asFlaw(err)
				}
			}
			hasPut = true
			object := b.object()
			took = o.timed(func() { err = store.Put(dir+b.Name(), object) })
			return err
		},
		done: func(now actor.Instant, err error) {
			s.note(&s.upkeep, now, err)
			if hasPut {
				s.notePut(b.Piece, now, err)
			}
			if hasPut && isJoin {
				s.joins.note(now, bytes, took, err)
			}
			if lost != nil {
				// A late job of an earlier leader may have replaced the piece. If not, the log has to replace it.
				hooks.Sometimes("archive: piece lost")
				s.pieces.remove(*lost)
				s.isListed = false
			}
			if errors.Is(err, errOtherHistory) {
				s.listAt = now
			}
		},
	}
}

// addPiece adds the frames that the builder does not have yet. bytes is how many it will have in the end, at most.
func (b *builder) addPiece(content Content, bytes int64) error {
	if b.plain == nil {
		b.plain = append(make([]byte, 0, int64(len(content.Header))+bytes), content.Header...)
	}
	return content.Walk(func(_ int64, f *segment.Frame) error {
		if f.Entry.Index <= b.Last {
			return nil
		}
		return b.add(f)
	})
}
