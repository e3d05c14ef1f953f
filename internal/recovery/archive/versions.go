package archive

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/status"
)

// A store with versioning keeps each piece that a shipper deletes. So a deletion is proved in two steps: first for the
// current objects, and then by a listing that shows no old version which may have the content. A later old version was
// a current object at the time of the first step, so the proof lasts.
//
// Old versions also protect against the loss of the archive. A shipper therefore deletes only those that may have
// erased content, and only after a purge record has asked for that. All others wait for a lifecycle rule.

// A Version is what a store with versioning keeps of an object that was deleted or replaced.
type Version struct {
	Name string // of the object
	ID   string
}

// VersionsMax is how many old versions are listed at a time.
const VersionsMax = 10_000

// versions is a shipper's part for the second step.
type versions struct {
	clean  marks // no old version has or will get what was deleted up to there
	checks [scopes]versionCheck
}

// A versionCheck takes the proof of one scope to a mark. The mark and the debts stay the same until the check ends.
// Otherwise the old versions that later deletions leave would keep it from ever ending.
type versionCheck struct {
	attempts
	through deletion.Mark // 0 between two checks
	// due has, by segment, the clean mark below which an old version may have the content. It is nil until the current
	// objects are clean.
	due    map[uint64]deletion.Mark
	prefix string // of the names of all pieces of these segments
	why    status.ArchiveWait
}

// noteVersions begins the checks that the progress of the current objects allows.
func (s *Shipper) noteVersions(v *Visit) {
	if !v.ChecksVersions {
		return
	}
	asked := askedIn(v.Log)
	// A check takes its segments from the current pieces. A lost piece may have an old version, too.
	last, _ := s.pieces.whole()
	knowsSegments := last.Last >= s.saved.Index
	for in := range scopes {
		c := &s.versions.checks[in]
		proved, _ := s.proveCurrent(v, in)
		if c.through == 0 && in == erasures {
			c.through = max(asked[erasures], asked[allDeletions])
		} else if c.through == 0 {
			c.through = deletion.Mark(proved)
		}
		switch {
		case c.through <= s.versions.clean[in]:
			*c = versionCheck{}
		case c.due == nil && c.through <= deletion.Mark(proved) && knowsSegments:
			s.beginVersionCheck(v.Log, in)
		}
	}
}

// beginVersionCheck finds the segments that the deletions since the last check concern. If there are none, the check
// needs no request.
func (s *Shipper) beginVersionCheck(log Log, in scope) {
	c, clean := &s.versions.checks[in], s.versions.clean[in]
	c.due = make(map[uint64]deletion.Mark)
	c.why = status.ArchiveVersionsUnchecked
	for i := range s.pieces.segments {
		number := s.pieces.segments[i].number
		debt := debtOf(log, number)[in]
		if debt <= clean {
			continue
		}
		if len(c.due) == 0 {
			c.prefix = segmentPrefix(number)
		}
		for !strings.HasPrefix(segmentPrefix(number), c.prefix) {
			c.prefix = c.prefix[:len(c.prefix)-1]
		}
		c.due[number] = min(debt, c.through)
	}
	if len(c.due) == 0 || !mayHaveRecord(log, clean, c.through) {
		s.versions.end(in)
	}
}

// mayHaveRecord returns false if a log has no record behind one mark and up to another.
func mayHaveRecord(log Log, behind, through deletion.Mark) bool {
	first, err := log.Records(behind, 1)
	return err != nil || len(first) > 0 && deletion.MarkOf(first[0].Place(0)) <= through
}

func (vs *versions) end(in scope) {
	vs.clean.raise(in, vs.checks[in].through)
	vs.checks[in] = versionCheck{}
}

// versionJob returns the next job of a check, or nil. The erasures come first, since their job deletes versions.
func (s *Shipper) versionJob(v *Visit) *Job {
	for _, in := range []scope{erasures, allDeletions} {
		c := &s.versions.checks[in]
		if c.due == nil || !c.isDue(v.Now) {
			continue
		}
		search := &versionSearch{prefix: s.dir + c.prefix, in: in, due: c.due, limit: 1}
		if in == erasures && c.err == nil {
			search.limit = VersionsMax
		}
		through := c.through
		return &Job{
			run: search.run,
			done: func(now actor.Instant, err error) {
				if c.through != through { // the check of all deletions has overtaken this one
					return
				}
				s.note(&c.attempts, now, err)
				c.why = search.why
				if err == nil && search.isClean {
					s.versions.end(in)
				}
			},
		}
	}
	return nil
}

// A versionSearch is the job that looks for old versions with deleted content, and deletes those with erased content.
type versionSearch struct {
	prefix string
	in     scope
	due    map[uint64]deletion.Mark // see versionCheck
	limit  int

	isClean bool
	why     status.ArchiveWait
}

var errVersionsKept = errors.New("old versions may have deleted content, until a lifecycle rule expires them")

func (s *versionSearch) mayHaveContent(name string) bool {
	p, isPiece := ParsePiece(path.Base(name))
	return isPiece && newStored(p).clean[s.in] < s.due[p.Segment]
}

func (s *versionSearch) run(store Store) error {
	inspector, inspects := store.(Inspector)
	if !inspects {
		s.isClean = true
		return nil
	}
	found, err := s.find(inspector, s.limit)
	switch {
	case err != nil || s.isClean:
		return err
	case s.in != erasures:
		return errVersionsKept
	}
	if err := inspector.DeleteVersions(found); err != nil {
		return fmt.Errorf("old versions of objects may have erased content, and can't be deleted: %w", err)
	}
	// Only a listing proves that they are gone.
	left, err := s.find(inspector, 1)
	if len(left) > 0 && left[0] == found[0] {
		return errVersionsKept
	}
	return err
}

func (s *versionSearch) find(store Inspector, limit int) ([]Version, error) {
	found, err := store.OldVersions(s.prefix, s.mayHaveContent, limit)
	if err != nil {
		s.why = status.ArchiveVersionsUnlisted
		return nil, unlisted(err)
	}
	s.why = status.ArchiveVersionsKept
	s.isClean = len(found) == 0
	return found, nil
}

func unlisted(err error) error {
	return fmt.Errorf("the old versions of objects can't be listed: %w", err)
}

// prove is proveCurrent, and also takes the old versions into account.
func (s *Shipper) prove(v *Visit, in scope) (clean uint64, why status.ArchiveWait) {
	clean, why = s.proveCurrent(v, in)
	ofVersions, c := uint64(s.versions.clean[in]), &s.versions.checks[in]
	switch {
	case !v.ChecksVersions || clean <= ofVersions:
		return clean, why
	case c.due != nil:
		return ofVersions, c.why
	case why == status.ArchiveBehind: // no purge record has asked for more
		return ofVersions, status.ArchiveKeeps
	}
	return ofVersions, why
}

// warnOfVersions adds why a check of old versions does not end. An outage does not show that the store has any.
func (o *Options) warnOfVersions(ws *warnings, err error) {
	kind := status.ArchiveUpkeep
	if errors.Is(err, ErrRefused) || errors.Is(err, errVersionsKept) || errors.Is(err, errPrunedKept) {
		kind = status.ArchiveVersions
	}
	ws.add(kind, o.TextOf(err))
}

// err returns why the last job of a check has failed, or nil.
func (vs *versions) err() error { return cmp.Or(vs.checks[erasures].err, vs.checks[allDeletions].err) }
