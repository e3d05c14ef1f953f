package tools

import (
	"fmt"
	"slices"
	"time"

	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/core"
	"sierradb/core/event"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
)

// backupsApart is how far apart the backups of a cluster may begin and still count as made at the same time.
const backupsApart = time.Minute

// A datedSource is a source of a restore, with what shows its age. The times in its logs do not: an idle bucket has
// none that is recent, and clients may choose the timestamps of events.
type datedSource struct {
	backup.Source
	id    core.Identity
	began time.Time    // when its last backup began; zero if it does not say
	whole map[int]bool // the buckets of which it has a complete replica
	ends  map[int]inspect.End
}

// dateSource leaves out what it can't read, since corruption must not make a restore fail.
func dateSource(from backup.Source) *datedSource {
	s := &datedSource{
		Source: from, began: datadir.BackupTime(from.Name), whole: map[int]bool{}, ends: map[int]inspect.End{},
	}
	s.id, _, _ = core.ReadIdentity(s.FS)
	for b := range s.id.Buckets {
		look, err := inspect.LookAt(s.FS, s.id, event.BucketID(b))
		s.whole[b] = err == nil && look.Holding == inspect.ReplicaWhole
	}
	return s
}

// end returns where the log of a bucket ends, and false if that can't be read.
func (s *datedSource) end(b int) (inspect.End, bool) {
	if end, known := s.ends[b]; known {
		return end, true
	}
	end, err := inspect.ReadEnd(s.FS, s.id, event.BucketID(b))
	if err == nil {
		s.ends[b] = end
	}
	return end, err == nil
}

// olderThan says why a source is clearly older than another one, or returns "". If the two have buckets in common, one
// of those must show that the database has changed in between.
func (s *datedSource) olderThan(other *datedSource) string {
	dated := !s.began.IsZero() && !other.began.IsZero()
	gap := other.began.Sub(s.began)
	if s == other || dated && gap <= backupsApart {
		return ""
	}
	var shared, lacks, leads bool
	for b := range s.id.Buckets {
		if !s.whole[b] || !other.whole[b] {
			continue
		}
		ours, haveOurs := s.end(b)
		theirs, haveTheirs := other.end(b)
		if haveOurs && haveTheirs {
			shared = true
			lacks = lacks || min(theirs.Commit, theirs.Index) > ours.Index
			leads = leads || min(ours.Commit, ours.Index) > theirs.Index
		}
	}
	switch {
	case dated && (lacks || !shared):
		return fmt.Sprintf("was backed up %s before %s", gap, other.Name)
	case lacks && !leads:
		return "lacks committed entries that " + other.Name + " has"
	}
	return ""
}

// lossesOfOlderSources names the buckets that only sources have which are clearly older than another one. Of data
// directories it only warns, because a node that was stopped first lacks the entries of the elections that followed.
func (c *toolCall) lossesOfOlderSources(from []backup.Source, p *backup.Plan) (losses []string) {
	if len(from) == 1 {
		return nil
	}
	var sources []*datedSource
	for _, f := range from {
		sources = append(sources, dateSource(f))
	}
	reasons := make(map[string]string)
	for _, s := range sources {
		for _, other := range sources {
			if reasons[s.Name] == "" {
				reasons[s.Name] = s.olderThan(other)
			}
		}
	}
	for _, s := range sources {
		var buckets []int
		for b := range p.Choices {
			isRecent := func(other *datedSource) bool { return other.whole[b] && reasons[other.Name] == "" }
			if p.Choices[b].Name == s.Name && !slices.ContainsFunc(sources, isRecent) {
				buckets = append(buckets, b)
			}
		}
		if reasons[s.Name] == "" || len(buckets) == 0 {
			continue
		}
		loss := fmt.Sprintf("bucket %s comes from %s, which %s: later events, deletions and retention policies may be "+
			"missing there. Name a newer backup if you have one; otherwise check EKEEP LIST afterwards, and set each "+
			"policy again that is not complete", numbersText(buckets), s.Name, reasons[s.Name])
		if s.began.IsZero() {
			c.warnf("%s", loss)
		} else {
			losses = append(losses, loss)
		}
	}
	return losses
}
