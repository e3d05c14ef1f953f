package archive

import (
	"errors"

	"sierradb/core/actor"
	"sierradb/core/segment"
)

// A replica that has diverged may have led the bucket before anybody knew. The ends of its pieces don't show that once
// a compacted frame has made the checksums equal again. So a shipper reads the first different entry itself.

// forkJob fetches the frame at which the logs of the bucket have once differed, so that it is compared with this log.
// It returns nil if that is done, or if there is no such frame.
func (s *Shipper) forkJob(v *Visit) *Job {
	fork := v.Log.Divergence().Fork
	p, found := s.pieces.reaching(fork)
	if fork == s.forkChecked || !found || p.First > fork {
		return nil
	}
	dir := s.dir
	seed := s.o.seed(s.bucket, p.Segment)
	end := End{Index: fork}
	return &Job{
		Bytes: 2 * p.Bytes,
		run: func(store Store) error {
			content, err := FetchPiece(store, dir, p, seed)
			if IsCorrupt(err) {
				return errors.Join(err, store.Delete(dir+p.Name()))
			}
			if err != nil {
				return err
			}
			return content.Walk(func(_ int64, f *segment.Frame) error {
				if f.Entry.Index == fork {
					end.CRC = f.CRC
				}
				return nil
			})
		},
		done: func(now actor.Instant, err error) {
			s.note(&s.upkeep, now, err)
			if err != nil {
				s.listAt = now // if the piece is gone, the log replaces it
				return
			}
			s.forkChecked = fork
			s.unchecked = append(s.unchecked, end)
		},
	}
}
