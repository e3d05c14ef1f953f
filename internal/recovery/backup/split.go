package backup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/split"
	"sierradb/vfs"
)

// A split is a restore to a multiple of the number of buckets, after which positions, consumer groups and the archive
// go on (decision 0292). Each new log has, in this order:
//
//  1. the transactions of its partitions, which all come from one old log
//  2. the outlines, if the log has the number of that old log
//  3. its share of the consumer groups
//  4. the trims and retention policies, and the erasures that it repeats for later archives
//  5. the marker

// The reasons why a restore to another number of buckets is no split.
var (
	ErrNoMultiple    = errors.New("the new number of buckets is no multiple of the old one")
	ErrRevised       = errors.New("the restore is also an undo, or ends at an earlier moment")
	ErrBucketLost    = errors.New("no source has some of the buckets")
	ErrSmallSegments = errors.New("the segments are too small for so many partitions")
)

const (
	// workersMax is how many old logs are split at once. Each worker writes up to logsMax logs.
	workersMax = 4
	// ownOverhead is more than a transaction of the own partition needs in addition to its payload, in bytes.
	ownOverhead = 320
	// surveyShare says that the first reading of the logs takes about one in so many parts of the time.
	surveyShare = 8
)

// ErrGroupsLost is the error of [PlanOptions.NeedsGroups].
var ErrGroupsLost = errors.New("the split can't keep all consumer groups")

// WhyNoSplit returns nil if the plan is a split.
func (p *Plan) WhyNoSplit() error {
	switch {
	case p.Buckets <= p.Identity.Buckets || p.Buckets%p.Identity.Buckets != 0:
		return ErrNoMultiple
	case p.takesBack:
		return ErrRevised
	case slices.ContainsFunc(p.Choices, func(c Choice) bool { return c.FS == nil }):
		return ErrBucketLost
	case split.ChunkMin(p.partitionsPerLog()) > p.payloadMax():
		return ErrSmallSegments
	}
	return nil
}

// partitionsPerLog returns how many partitions an old log has at most.
func (p *Plan) partitionsPerLog() int {
	return (p.Identity.Partitions + p.Identity.Buckets - 1) / p.Identity.Buckets
}

// payloadMax returns the most bytes that an event of the own partition may have.
func (p *Plan) payloadMax() int { return bucket.DataMax(p.Identity.SegmentSize) - ownOverhead }

// A splitter is what the workers of a split share. Each worker changes only its own source and its own buckets.
type splitter struct {
	*rebucketing
	sources []*splitSource // by old bucket
	marker  split.Marker
	groups  []*event.Group
	catalog []byte // for the new store; nil: it gets none
}

// split makes a store with a multiple of the buckets.
func (p *Plan) split(to vfs.FS, r *actor.Rand, progress func(int64)) (_ []Bucket, bytes int64, err error) {
	s := &splitter{rebucketing: p.newRebucketing(to, r, func(n int64) { progress(n - n/surveyShare) })}
	for b := range p.Choices {
		s.sources = append(s.sources, newSplitSource(p.oldLog(event.BucketID(b)), actor.NewRand(r.Uint64())))
	}
	err = s.run(func(n int64) { progress(n / surveyShare) })
	for _, source := range s.sources {
		err = errors.Join(err, source.scratch.remove())
		p.LostGroups = append(p.LostGroups, source.lostGroups...)
	}
	p.LostGroups = sortedSet(p.LostGroups)
	if err == nil && p.needsGroups && len(p.LostGroups) > 0 {
		err = fmt.Errorf("%w: the source lacks progress of %q", ErrGroupsLost, p.LostGroups)
	}
	if err != nil {
		return nil, 0, err
	}
	return s.commit()
}

func (s *splitter) run(surveyed func(int64)) error {
	readers, writers := workersMax, workersMax
	if s.plan.readsArchive { // an archive downloads ahead of one reader, and keeps the pieces of two in memory
		readers, writers = 1, 2
	}
	err := s.plan.runJobs(len(s.sources), readers, func(b int) error {
		return s.sources[b].collect(s.plan, s.files, surveyed)
	})
	if err != nil {
		return err
	}
	var logs []*oldLog
	for _, source := range s.sources {
		logs = append(logs, source.oldLog)
		if len(source.marker.Ancestors) > len(s.marker.Ancestors) {
			s.marker = source.marker
		}
	}
	s.rules, s.plan.LeftRules = carriedRules(logs)
	was := s.plan.Identity
	s.marker.Ancestors = append(s.marker.Ancestors,
		split.Ancestor{Cluster: event.ClusterOf(was.Cluster), Buckets: was.Buckets, Salt: was.Salt})
	s.id.Cluster = core.InheritRevision(s.marker.NewCluster(was.Cluster, s.id.Cluster), was.Cluster)
	if err := s.readCatalog(); err != nil {
		return err
	}
	if s.plan.needsGroups && s.plan.LeftGroups {
		return fmt.Errorf("%w: the source lacks their list, or no segment has room for it with so many buckets",
			ErrGroupsLost)
	}
	return s.plan.runJobs(len(s.sources), writers, func(b int) error { return s.splitLog(s.sources[b]) })
}

// splitLog writes all parts of an old log.
func (s *splitter) splitLog(from *splitSource) error {
	groups, err := from.readGroups(s.groups)
	if err != nil {
		return err
	}
	var parts []event.BucketID
	for b := int(from.bucket); b < s.id.Buckets; b += len(s.sources) {
		parts = append(parts, event.BucketID(b))
	}
	begin := func(l *newLog) {
		// The marker needs a commit time, and events without one count as stored at the first commit time of their log.
		l.firstCommitTime = cmp.Or(from.first, s.plan.now)
	}
	end := func(l *newLog) error { return (&part{newLog: l, splitter: s, from: from}).end(groups) }
	for buckets := range slices.Chunk(parts, logsMax) {
		if err := s.writeLogs(buckets, []*oldLog{from.oldLog}, from.rand, begin, end); err != nil {
			return err
		}
	}
	return from.scratch.remove()
}

// A part is a new log that has got all transactions of clients from an old log.
type part struct {
	*newLog
	splitter *splitter
	from     *splitSource
	cursor   segment.Cursor
}

func (p *part) end(groups []oldGroup) error {
	// A leader doubts its clock if the last commit time is old, as that of an idle partition may be.
	p.nextCommitTime(p.from.lastTime())
	if err := p.write(); err != nil {
		return err
	}
	marker := p.splitter.marker
	marker.OutlinesFrom = p.bucket.LastIndex() + 1
	if err := p.addOutlines(); err != nil {
		return err
	}
	if err := p.addGroups(groups); err != nil {
		return err
	}
	if err := p.addRecords(p.splitter.rules); err != nil {
		return err
	}
	return p.addEvent(event.NewEvent{Stream: split.MarkerStream, Name: "split", Payload: marker.Encode()})
}

func (p *part) addOutlines() error {
	if p.id != p.from.bucket {
		return nil
	}
	for _, a := range p.splitter.marker.Ancestors {
		outline := p.from.outlineOf(a.Cluster)
		for n := range outline.Chunks {
			chunk, err := outline.Read(n)
			if err == nil {
				err = p.addEvent(event.NewEvent{Stream: split.OutlineStream(a.Cluster), Name: "outline", Payload: chunk})
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// addEvent adds an event to the own partition.
func (p *part) addEvent(ev event.NewEvent) error {
	p.addOwn(ev, p.splitter.id.Format)
	if p.isDue() {
		return p.write()
	}
	return nil
}

// SplitError refuses an undo or a moment that reaches back before a split. The split has written the trims, retention
// policies and groups anew at the ends of the logs, so only some buckets would keep them.
type SplitError struct {
	Time int64 // at which the logs of the split end, in milliseconds since 1970
}

func (e *SplitError) Error() string {
	return "the restore reaches back before the split of the buckets"
}

// splitError returns that error for some logs, which were surveyed.
func splitError(logs []*revision) *SplitError {
	e := new(SplitError)
	for _, r := range logs {
		e.Time = max(e.Time, r.source.splitTime())
	}
	return e
}
