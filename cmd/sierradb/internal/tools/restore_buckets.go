package tools

import (
	"context"
	"fmt"
	"runtime"
	"strings"

	"golang.org/x/sync/errgroup"

	"sierradb/internal/base/wording"
	"sierradb/internal/recovery/backup"
	"sierradb/vfs"
)

// What a restore to another number of buckets tells the operator.

// runJobs is a [backup.JobRunner] with up to one goroutine for each processor.
func runJobs(count, limit int, job func(int) error) error {
	jobs, failed := errgroup.WithContext(context.Background())
	jobs.SetLimit(min(limit, runtime.GOMAXPROCS(0)))
	for i := range count {
		jobs.Go(func() error {
			if err := failed.Err(); err != nil {
				return err
			}
			return job(i)
		})
	}
	return jobs.Wait()
}

// lossesOfBuckets says before the work begins what the applications will lose.
func (c *restoreCall) lossesOfBuckets(sources []backup.Source, p *backup.Plan) (losses []string) {
	if p.Buckets == p.Identity.Buckets {
		return nil
	}
	why := p.WhyNoSplit()
	if why == nil && c.mode != "" { // --check has not searched for the moment
		why = backup.ErrRevised
	}
	if why != nil {
		return []string{fmt.Sprintf("stored positions and consumer groups will be lost, because %v%s", why,
			splitRemedy(p, why))}
	}
	for _, s := range sources {
		if isServed(s.FS) && !c.checks {
			losses = append(losses, fmt.Sprintf("a server runs on %s: its later events will be lost, their readers will get "+
				"WRONGPOS, and the jobs that it finishes will run again. Unless this is a rehearsal, stop all servers first",
				s.Name))
		}
	}
	return losses
}

// isServed reports whether another process is known to hold the lock of a directory.
func isServed(fs vfs.FS) bool {
	lock, err := fs.Open("LOCK", vfs.Write) // a lock needs that, but nothing is written
	if err != nil {
		return false
	}
	defer lock.Close()
	isFree, err := lock.TryLock()
	return err == nil && !isFree
}

func splitRemedy(p *backup.Plan, why error) string {
	switch why {
	case backup.ErrNoMultiple:
		return fmt.Sprintf(": only a multiple of %d keeps them", p.Identity.Buckets)
	case backup.ErrRevised, backup.ErrBucketLost:
		return ": to keep them, restore without --set, let the readers resume, and then split that database"
	}
	return ""
}

// describeBuckets returns the notes about another number of buckets.
func describeBuckets(p *backup.Plan) (notes []string) {
	counts := fmt.Sprintf("%s instead of %d", wording.Plural(p.Buckets, "bucket"), p.Identity.Buckets)
	whyLeft := "their progress and parked events refer to positions in the old logs"
	switch {
	case p.Buckets == p.Identity.Buckets:
	case p.WhyNoSplit() != nil:
		notes = append(notes, counts+": positions that consumers have stored are refused",
			"backup.to needs a new prefix, and EDELETED does not see the old archive: delete that yourself")
	default:
		kept := "stored positions, consumer groups and backup.to"
		if p.LeftGroups {
			kept = "stored positions and backup.to"
			whyLeft = "the source lacks their list, or no segment has room for it with so many buckets"
		}
		notes = append(notes, fmt.Sprintf("%s: %s go on from where the source ends", counts, kept),
			"earlier trims can't be undone in the new database")
	}
	if p.LeftGroups {
		notes = append(notes, "consumer groups are not restored, since "+whyLeft+": create them again",
			"a group that is created again runs its finished jobs again, unless FROM skips them, and has no parked jobs")
	}
	for _, name := range p.LostGroups {
		notes = append(notes, fmt.Sprintf("the source lacks progress of group %q: drop it and create it again, "+
			"which runs its finished jobs again", name))
	}
	return notes
}

// describeOtherArchives names the other archives of the store beside the source, if there are any.
func (c *restoreCall) describeOtherArchives() string {
	if len(c.restored) == 0 {
		return ""
	}
	others, _ := c.restored[0].others() // the refusal stands without the hint
	if len(others) == 0 {
		return ""
	}
	return "; the target also has " + strings.Join(others, " and ")
}
