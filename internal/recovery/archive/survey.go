package archive

import (
	"errors"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/vfs"
)

// A survey is the job in which the point writer looks at the other directories of its store, and writes its own origin
// and beats.
type survey struct {
	o      *Options
	dir    string
	time   int64 // of day, even if that is in doubt
	began  actor.Instant
	before []neighbor // as the previous survey has left them
	// isFull has the survey also read what seldom changes: the own origin, and the points of silent directories.
	isFull    bool
	last      *Point // of the own directory; nil if there is none
	ownBeat   int64  // see histories.beat
	mayBeat   bool
	mayDelete bool
	wasFenced bool

	origin     *Origin // nil while it is unknown
	isOriginOK bool    // no survey has to write the origin
	neighbors  []neighbor
	foundBeat  int64 // the last one in the own directory
	isRead     bool  // the results above are complete
	beat       int64 // that the survey has written, or 0
	deleteErr  error
}

// A neighbor is another directory of the store.
type neighbor struct {
	dir string
	Activity
	hasOrigin  bool
	host       string        // of its origin; "" if that is not known
	isRefused  bool          // it can't be listed
	hasChanged bool          // it was written after the first survey
	changedAt  actor.Instant // when it was first seen, or last seen to be written
	liveUntil  actor.Instant // its server counts as running until then
}

func (s *survey) run(store Store) error {
	others, err := otherDirectories(store, s.o, s.dir)
	if err != nil {
		return err
	}
	for _, name := range others {
		n, err := s.readNeighbor(store, name+"/")
		if err != nil {
			return err
		}
		s.neighbors = append(s.neighbors, n)
	}
	var beats []string
	if s.foundBeat, beats, err = listBeats(store, s.dir); err != nil {
		return err
	}
	if err := s.readOrigin(store); err != nil {
		return err
	}
	s.isRead = true
	if !s.isOriginOK {
		if err := store.Put(s.dir+OriginName, s.origin.encode()); err != nil {
			return err
		}
		s.isOriginOK = true
	}
	if s.mayBeat && len(others) > 0 {
		return s.writeBeat(store, beats)
	}
	return nil
}

// readNeighbor saves the long listing of the points of a directory that has been silent, and whose server would beat.
func (s *survey) readNeighbor(store Store, dir string) (n neighbor, err error) {
	n = neighbor{dir: dir, changedAt: s.began}
	if i := slices.IndexFunc(s.before, func(b neighbor) bool { return b.dir == dir }); i >= 0 {
		n = s.before[i]
	}
	isSilent := n.hasOrigin && !s.isFull && s.began > n.changedAt+s.o.liveFor()
	if isSilent {
		beat, _, err := listBeats(store, dir)
		if err == nil && beat <= n.Beat {
			return n, nil
		}
	}
	now, err := ReadActivity(store, dir)
	// A directory that another user has written may be closed to this one, which must not keep it from shipping.
	n.isRefused = errors.Is(err, ErrRefused)
	if n.isRefused {
		return n, nil
	}
	if err != nil {
		return n, err
	}
	n.Beat = max(n.Beat, now.Beat)
	if now.Point.compare(n.Point) > 0 {
		n.Point = now.Point
	}
	if n.hasOrigin {
		return n, nil
	}
	origin, err := FetchOrigin(store, dir)
	switch {
	case err == nil:
		n.hasOrigin, n.host = true, origin.Host
	case isFlaw(asFlaw(err)):
		n.hasOrigin = true
	case !errors.Is(err, vfs.ErrNotExist):
		return n, err
	}
	return n, nil
}

// readOrigin gets the own origin, or makes the one that has to be written.
func (s *survey) readOrigin(store Store) error {
	if s.isOriginOK && s.origin != nil && !s.isFull {
		return nil
	}
	origin, err := FetchOrigin(store, s.dir)
	switch {
	case err == nil:
		s.origin, s.isOriginOK = origin, true
	case errors.Is(err, vfs.ErrNotExist) || IsCorrupt(err):
		s.isOriginOK = false
		if s.origin == nil {
			s.origin = s.newOrigin()
		}
	case errors.Is(err, ErrRefused): // see histories.undecided
		s.isOriginOK = true
	default:
		return err
	}
	return nil
}

// newOrigin names all other directories if the own one is new. A directory that already has points may be that of an
// old site that returns, so it replaces only those that are as old as itself, and have no origin either.
func (s *survey) newOrigin() *Origin {
	o := &Origin{Time: s.time, Host: s.o.Host, Cause: CauseNew}
	isOfCluster := func(n neighbor) bool { return strings.HasPrefix(n.dir, s.o.Cluster.String()) }
	switch {
	case s.last != nil:
		o.Cause = CauseUnknown
	case s.wasFenced && slices.ContainsFunc(s.neighbors, isOfCluster):
		o.Cause = CauseFenced
	case slices.ContainsFunc(s.neighbors, isOfCluster):
		o.Cause = CauseFork
	case len(s.neighbors) > 0:
		o.Cause = CauseRestore
	}
	for _, n := range s.neighbors {
		if !n.isRefused && (s.last == nil || !n.hasOrigin && n.Time() <= s.last.Time) {
			o.Found = append(o.Found, Found{Directory: n.dir, Activity: n.Activity})
		}
	}
	return o
}

// writeBeat writes a beat that is later than all others whatever the clock says, and deletes the listed ones.
func (s *survey) writeBeat(store Store, listed []string) error {
	beat := max(s.time, s.foundBeat+1, s.ownBeat+1)
	if err := store.Put(BeatDirectory(s.dir)+BeatName(beat), compress([]byte(beatMagic), nil)); err != nil {
		return err
	}
	s.beat = beat
	if s.mayDelete {
		listed = slices.DeleteFunc(listed, func(name string) bool {
			_, isBeat := ParseBeatName(name)
			return !isBeat && !strings.HasSuffix(name, vfs.TempSuffix)
		})
		s.deleteErr = deleteAll(store, BeatDirectory(s.dir), listed[:min(len(listed), deletesMax)])
	}
	return nil
}
