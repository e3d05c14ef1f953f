package archive

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/vfs"
)

// A listing finds out which pieces of a bucket the store has, and whether they can be read.
type listing struct {
	dir    string
	limits Limits
	recent []written
	random uint64
	probed Piece // before the listing, the one whose probe has failed, if any

	listed     pieces
	unfinished []string
	heads      []End
	gone       []Piece // of recent
	probeErr   error
}

func (s *Shipper) listJob(v *Visit, a *attempts) *Job {
	began, doubt := v.Now, v.Doubt
	s.pieces.expire(began)
	l := &listing{dir: s.dir, limits: s.o.Limits, recent: slices.Clone(s.pieces.recent), random: actor.Mix(uint64(began))}
	if s.probeErr != nil {
		l.probed = s.probed
	}
	return &Job{
		run: l.run,
		done: func(now actor.Instant, err error) {
			s.note(a, now, err)
			if err != nil {
				return
			}
			if !s.isListed && len(l.heads)+len(l.unfinished) > 0 { // a copy of the store has been shipping
				s.knowsAllPuts = false
			}
			for _, p := range l.gone {
				s.pieces.remove(p)
			}
			s.pieces.replace(l.listed, began)
			s.unfinished, s.mayBeSending = l.unfinished, true
			s.unchecked = l.heads
			s.isListed = true
			s.listedAt = began
			s.listAt = began + s.o.listEvery()
			s.doubt = doubt
			s.noteProbe(l, now)
		},
	}
}

func (s *Shipper) noteProbe(l *listing, now actor.Instant) {
	s.probed = l.probed
	if l.probeErr == nil || isFlaw(l.probeErr) || !isFlaw(s.probeErr) { // an outage does not disprove a flaw
		s.probeErr = l.probeErr
	}
	if s.probeErr != nil {
		s.listAt = min(s.listAt, now+s.o.checkEvery())
	}
}

func (l *listing) run(store Store) (err error) {
	var names, cold []string
	inspector, inspects := store.(Inspector)
	if inspects {
		names, cold, err = inspector.ListCold(l.dir)
	} else {
		names, err = store.List(l.dir)
	}
	if err != nil {
		return err
	}
	sorted, unfinished := parsePieces(names)
	l.listed, l.unfinished = newPieces(sorted, l.limits), unfinished
	l.heads = heads(sorted)
	if inspects {
		l.findGone(inspector, sorted)
		l.probeErr = l.probe(inspector, cold)
	}
	return nil
}

// findGone tells the recent pieces that are lost from those that the store lists late.
func (l *listing) findGone(store Inspector, sorted []Piece) {
	for _, p := range l.recent {
		if _, isListed := slices.BinarySearchFunc(sorted, p.Piece, Piece.compare); isListed {
			continue
		}
		err := store.Probe(l.dir + p.Name())
		if errors.Is(err, vfs.ErrNotExist) {
			l.gone = append(l.gone, p.Piece)
		} else if err != nil {
			return
		}
	}
}

// probe returns why a piece that a restore needs can't be read. A listing shows neither a missing right nor every cold
// tier, so it also tries one piece. That is a random one, since always reading the same would keep just that one warm.
func (l *listing) probe(store Inspector, cold []string) error {
	for _, name := range cold {
		if p, ok := ParsePiece(name); ok && l.listed.needs(p) {
			return flawError{fmt.Errorf("the object %s is in a storage class that can't be read at once: bring all "+
				"objects back into one that can, and remove the rule that moves them", l.dir+name)}
		}
	}
	segments := l.listed.segments
	if len(segments) == 0 {
		return nil
	}
	if !l.listed.needs(l.probed) {
		list := segments[l.random%uint64(len(segments))].list
		l.probed = list[actor.Mix(l.random)%uint64(len(list))].Piece
	}
	err := store.Probe(l.dir + l.probed.Name())
	if errors.Is(err, vfs.ErrNotExist) { // a late job of an earlier leader may have replaced it
		return nil
	}
	return asFlaw(err)
}

// heads returns the ends of the pieces that no other piece continues. Checksums chain the frames, so all pieces belong
// to a log that has these entries.
func heads(listed []Piece) (ends []End) {
	continued := make(map[End]bool, len(listed))
	for _, p := range listed {
		continued[p.Before()] = true
	}
	for _, p := range listed {
		if !continued[p.End()] {
			ends = append(ends, p.End())
		}
	}
	return ends
}
