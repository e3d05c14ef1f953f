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
	o := s.o
	dir := s.dir
	hooks := v.Hooks
	var took actor.Instant // by the Put
	var reads pieceReads
	hasPut := false
	return &Job{
		Bytes: 3 * bytes, IsJoin: isJoin,
		run: func(store Store) (err error) {
			for i := range parts {
				content, err := reads.fetch(store, dir, parts[i].Piece, b.seed)
				if err == nil {
					err = b.addPiece(content, bytes)
				}
				if err != nil {
					return err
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
			s.noteReads(&reads, hooks, now)
			if errors.Is(err, errOtherHistory) {
				s.listAt = now
			}
		},
	}
}

// A flawedPiece is one that a restore needs, and can't read. The errors of upkeep would not do, since any other job
// replaces them.
type flawedPiece struct {
	Piece
	err    error         // nil if there is no such piece
	readAt actor.Instant // when to try it again
}

// pieceReads is what a job has learned of the pieces that it has fetched.
type pieceReads struct {
	whole  []Piece
	lost   *Piece // that is missing, or was corrupt and is deleted
	flawed flawedPiece
}

// fetch deletes a piece that is corrupt, so that it is shipped again.
func (r *pieceReads) fetch(store Store, dir string, p Piece, seed uint32) (Content, error) {
	content, err := FetchPiece(store, dir, p, seed)
	if IsCorrupt(err) && store.Delete(dir+p.Name()) == nil || errors.Is(err, vfs.ErrNotExist) {
		r.lost = &p
		return content, err
	}
	err = asFlaw(err)
	if err == nil {
		r.whole = append(r.whole, p)
	} else if isFlaw(err) {
		r.flawed = flawedPiece{Piece: p, err: err}
	}
	return content, err
}

func (s *Shipper) noteReads(r *pieceReads, hooks actor.Hooks, now actor.Instant) {
	for _, p := range r.whole {
		s.clearFlaw(p)
	}
	if r.flawed.err != nil {
		s.flawed = r.flawed
		s.delayReread(now)
	}
	if r.lost != nil {
		// A late job of an earlier leader may have replaced the piece. If not, the log has to replace it.
		hooks.Sometimes("archive: piece lost")
		s.pieces.remove(*r.lost)
		s.isListed = false
	}
}

func (s *Shipper) clearFlaw(p Piece) {
	if s.flawed.Piece == p {
		s.flawed = flawedPiece{}
	}
}

func (s *Shipper) delayReread(now actor.Instant) {
	s.flawed.readAt = now + min(s.o.checkEvery(), s.o.PutLimit())
}

// rereadJob finds out whether the flaw is gone, since no further join or purge may come to its piece.
func (s *Shipper) rereadJob(v *Visit) *Job {
	p := s.flawed.Piece
	dir := s.dir
	hooks := v.Hooks
	seed := s.o.seed(s.bucket, p.Segment)
	var reads pieceReads
	return &Job{
		Bytes: 3 * p.Bytes,
		run: func(store Store) error {
			_, err := reads.fetch(store, dir, p, seed)
			return err
		},
		done: func(now actor.Instant, _ error) {
			s.delayReread(now) // also after an outage, which does not disprove a flaw
			s.noteReads(&reads, hooks, now)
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
