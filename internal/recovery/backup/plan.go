package backup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// Source is a backup, or the directory of a node.
type Source struct {
	Name string // for people
	FS   vfs.FS
}

func (s Source) isArchive() bool {
	_, is := s.FS.(*archivefs.FS)
	return is
}

// logSize returns the plain size of a log. An archive would download a piece for each segment that is opened.
func (s Source) logSize(b event.BucketID) (bytes int64, err error) {
	a, isArchive := s.FS.(*archivefs.FS)
	if !isArchive {
		return inspect.BucketSize(s.FS, b)
	}
	segments, _ := a.Segments(b)
	for _, one := range segments {
		bytes += one.Bytes
	}
	return bytes, nil
}

// PlanOptions say what a restore is to make.
type PlanOptions struct {
	// AcceptLoss goes on without what no source has: such a bucket has the best log that is left, or none, and an event
	// that comes back without its content reads as erased. It also goes on without the events that a purge keeps trimmed.
	AcceptLoss bool
	// Buckets is the number of buckets of the new store; 0: as before.
	Buckets int
	// Now is the time in milliseconds since 1970. Where events without a commit time join a log that has them, they get
	// their timestamp as one, up to this time.
	Now int64
	// Compact leaves out the deleted content that is kept for an undo. Without Undo or Until, it needs one archive.
	Compact bool
	// StopSpool, if not nil, is called when all sources have been read. Nothing may write to [SpoolDir] afterwards.
	StopSpool func()
	// RunJobs, if not nil, lets a split work in parallel. The progress of the restore is then reported concurrently.
	RunJobs JobRunner

	// At most one of these is set. Each brings back deleted events, whose content the Older sources may still have.
	Undo  *Undo
	Until *Until
	Older []Source

	// Later are the archives in which the store of the sources has gone on. The restore repeats their erasures.
	Later []Source
	// NeedsGroups makes a split fail with [ErrGroupsLost] if it can't keep all consumer groups.
	NeedsGroups bool
}

// A JobRunner calls job with each number below count, at most limit at a time. It returns the first error after all
// calls have ended.
type JobRunner func(count, limit int, job func(int) error) error

func runInTurn(count, _ int, job func(int) error) (err error) {
	for i := 0; i < count && err == nil; i++ {
		err = job(i)
	}
	return err
}

// Choice says where the log of a bucket comes from.
type Choice struct {
	Source      // zero if none has any
	Lossy  bool // no source has a whole replica, and that loss is accepted
	// Others are the names of the other sources that have a log of the bucket.
	Others []string
	// Stored is the latest commit time of the log, once it is restored: it has the deletions up to then. 0: it has none.
	Stored int64

	id   core.Identity // of the source: the file member is valid under no other
	look inspect.Look
	end  inspect.End

	revision *revision         // nil: the log is restored as it is, or split
	repeated []deletion.Record // the erasures of later archives that concern the log
}

// Plan says how the backups of the nodes of one cluster become one store. Making it changes nothing.
type Plan struct {
	Identity core.Identity // of the first source, with the highest format of all
	Buckets  int           // of the new store
	Choices  []Choice      // by bucket of the sources
	Bytes    int64         // of the logs that are chosen

	// What a restore to another number of buckets has left out.
	LeftRules  []string // the scopes of retention policies that not all old buckets had, in ascending order
	LeftGroups bool     // there are groups, or were; a split leaves them out if their catalog is lost or too large
	LostGroups []string // the groups of which a split has found no progress in some bucket, in ascending order

	// PacksAll says that the restore has found the disk too small for the plain segments of an archive.
	PacksAll bool

	// Revised says what an undo or a restore to a moment changes. It is nil for any other restore, unless that
	// repeats later erasures, and is no split.
	Revised *Revised
	// ErasedLater counts the events that the restore erases because a later archive has.
	ErasedLater uint64
	// ErasesSplitTrims says that trims from before the split of a later archive's store count as its erasures.
	ErasesSplitTrims bool

	now   int64
	until int64 // the time at which the logs end, if they end at a moment

	archive      *archivefs.FS // the only source, if that is an archive
	readsArchive bool          // any source is one, so the restore can be resumed
	compacts     bool
	takesBack    bool // it is an undo, or ends at an earlier moment
	needsGroups  bool
	stopSpool    func()
	runJobs      JobRunner
}

// ErrNoArchive says that [PlanOptions.Compact] is set for a plain restore from other sources than one archive.
var ErrNoArchive = errors.New("a restore of the latest state can compact only if its source is one archive")

// The reasons why sources can't be put together.
var (
	ErrOtherCluster = errors.New("they are backups of different databases")
	ErrTwice        = errors.New("they are backups of the same node, with the same buckets")
)

// MissingError says that no source has a whole replica of some buckets.
type MissingError struct {
	Buckets []int
	Nodes   []int // that had them, as far as the sources know
}

func (e *MissingError) Error() string {
	return fmt.Sprintf("no backup has the present state of bucket %s", placement.List(e.Buckets))
}

// source is a Source that was looked at.
type source struct {
	Source
	id    core.Identity
	looks []inspect.Look // by bucket
}

// NewPlan chooses the best log of each bucket among one or more sources.
func NewPlan(from []Source, o PlanOptions) (*Plan, error) {
	sources, err := readSources(from)
	if err != nil {
		return nil, err
	}
	id := sources[0].id
	id.Format = segment.FormatMin // the new store gets files as a server writes them
	for i := range sources {
		id.Format = max(id.Format, sources[i].id.Format) // a node may have missed the upgrade
	}
	p := &Plan{
		Identity: id, Buckets: cmp.Or(o.Buckets, id.Buckets), now: o.Now, compacts: o.Compact, stopSpool: o.StopSpool,
		runJobs: o.RunJobs, needsGroups: o.NeedsGroups, takesBack: o.Undo != nil || o.Until != nil,
	}
	if p.runJobs == nil {
		p.runJobs = runInTurn
	}
	p.readsArchive = slices.ContainsFunc(slices.Concat(from, o.Older), Source.isArchive)
	if len(from) == 1 {
		p.archive, _ = from[0].FS.(*archivefs.FS)
	}
	if o.Compact && p.archive == nil && !p.takesBack {
		return nil, ErrNoArchive
	}
	if p.Buckets != id.Buckets && (p.Buckets < 1 || p.Buckets > id.Partitions) {
		return nil, fmt.Errorf("bucket.count must be 1 to %d, the partition.count of %s, which can't be changed; got %d",
			id.Partitions, sources[0].Name, p.Buckets)
	}
	var missing []int
	for b := range id.Buckets {
		c, err := choose(sources, event.BucketID(b))
		if err == nil && c.FS != nil {
			var size int64
			size, err = c.logSize(event.BucketID(b))
			p.Bytes += size
		}
		if err != nil {
			return nil, fmt.Errorf("bucket %d: %w", b, err)
		}
		p.Choices = append(p.Choices, c)
		if c.Lossy {
			missing = append(missing, b)
		}
	}
	if len(missing) > 0 && !o.AcceptLoss {
		return nil, &MissingError{Buckets: missing, Nodes: assignedNodesOf(sources, missing)}
	}
	later, err := p.readLaterErasures(o.Later)
	if err != nil {
		return nil, err
	}
	if p.takesBack || later != nil {
		if err := p.revise(from, o, later); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// readSources finds out what the sources have, and whether they belong together.
func readSources(from []Source) (sources []source, err error) {
	for _, f := range from {
		s := source{Source: f}
		s.id, _, err = core.ReadIdentity(s.FS)
		for b := 0; b < s.id.Buckets && err == nil; b++ {
			var look inspect.Look
			look, err = inspect.LookAt(s.FS, s.id, event.BucketID(b))
			s.looks = append(s.looks, look)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.Name, err)
		}
		for i := range sources {
			if err := sources[i].goesWith(&s); err != nil {
				return nil, fmt.Errorf("%s and %s: %w", sources[i].Name, s.Name, err)
			}
		}
		sources = append(sources, s)
	}
	return sources, nil
}

// goesWith returns why two sources can't be used together. An older backup of a node can, if it has other buckets.
func (s *source) goesWith(other *source) error {
	switch {
	case !s.id.Same(other.id):
		return fmt.Errorf("%w: name those of one cluster only; 'sierradb dump OUT/store.state' prints its id",
			ErrOtherCluster)
	case s.id.Cluster != other.id.Cluster:
		return fmt.Errorf("%w, since there was a restore between them: name only those from before it, or only those "+
			"from after it", ErrOtherCluster)
	case s.id.Node == other.id.Node &&
		slices.EqualFunc(s.looks, other.looks, func(a, b inspect.Look) bool { return a.Holding == b.Holding }):
		return fmt.Errorf("%w: name the newest backup of each node once", ErrTwice)
	}
	return nil
}

// choose returns the best log of a bucket.
func choose(sources []source, b event.BucketID) (Choice, error) {
	id, lossy := sources[0].id, true
	var logs []Choice
	var diverged error
	for i := range sources {
		s := &sources[i]
		if !s.looks[b].Holding.HasLog() {
			continue
		}
		if err := inspect.CheckNotDiverged(s.FS, b); err != nil {
			diverged = fmt.Errorf("%s: bucket %d: %w", s.Name, b, err)
			if !errors.Is(err, bucket.ErrDiverged) {
				return Choice{}, diverged
			}
			continue
		}
		logs = append(logs, Choice{Source: s.Source, id: s.id, look: s.looks[b]})
		lossy = lossy && s.looks[b].Holding != inspect.ReplicaWhole
	}
	if len(logs) == 0 && diverged != nil {
		return Choice{}, diverged
	}
	if len(logs) == 0 {
		return Choice{Lossy: true, look: inspect.Look{Holding: inspect.ReplicaAbsent}}, nil
	}
	best := 0
	if len(logs) > 1 {
		var err error
		if best, err = bestOf(logs, id, b); err != nil {
			return Choice{}, err
		}
	}
	chosen := logs[best]
	chosen.Lossy = lossy
	for _, other := range slices.Delete(logs, best, best+1) {
		chosen.Others = append(chosen.Others, other.Name)
	}
	return chosen, nil
}

// bestOf sorts several logs of a bucket, and returns which one to take. It is the one that Raft would elect: that with
// the higher last term, then the longer one. A longer one of an earlier term may be what a leader wrote that was cut
// off. The commit indexes can't decide, since backups have acknowledged entries beyond them.
func bestOf(logs []Choice, id core.Identity, b event.BucketID) (best int, err error) {
	for i := range logs {
		if logs[i].end, err = inspect.ReadEnd(logs[i].FS, id, b); err != nil {
			return 0, fmt.Errorf("%s: %w", logs[i].Name, err)
		}
	}
	slices.SortStableFunc(logs, func(x, y Choice) int {
		return cmp.Or(cmp.Compare(y.end.Term, x.end.Term), cmp.Compare(y.end.Index, x.end.Index))
	})
	for i := 1; i < len(logs); i++ {
		if better, err := logs[i].overrules(&logs[best], id, b); err != nil {
			return 0, err
		} else if better {
			best = i
		}
	}
	return preferIntact(logs, best, id, b), nil
}

// overrules reports whether a log is known to be committed further than another one, which lacks that or has other
// entries there. An election would tell the same only if the backups were of a majority, and of one moment.
func (c *Choice) overrules(other *Choice, id core.Identity, b event.BucketID) (bool, error) {
	commit := min(c.end.Commit, c.end.Index)
	if commit <= other.end.Commit {
		return false, nil
	}
	differs := func(index uint64) (bool, error) {
		ours, haveOurs, err := inspect.FrameCRC(c.FS, id, b, index)
		theirs, haveTheirs, otherErr := inspect.FrameCRC(other.FS, id, b, index)
		return index > other.end.Index || haveOurs && haveTheirs && ours != theirs, errors.Join(err, otherErr)
	}
	if lacks, err := differs(commit); err != nil || !lacks {
		return false, err
	}
	// If both have committed entries of their own, an operator has given up those of the earlier term.
	parted, err := differs(min(other.end.Commit, other.end.Index))
	return !parted, err
}

// preferIntact passes over logs that are corrupt or can't be read, as long as the next one has the same end.
func preferIntact(logs []Choice, best int, id core.Identity, b event.BucketID) int {
	for end := logs[best].end; best+1 < len(logs); best++ {
		if next := logs[best+1].end; next.Term != end.Term || next.Index != end.Index {
			break
		}
		if r, err := inspect.Verify(logs[best].FS, id, b, nil); err == nil && len(r.Corruption) == 0 {
			break
		}
	}
	return best
}

// assignedNodesOf returns the nodes that have some buckets, by the newest map among the sources.
func assignedNodesOf(sources []source, buckets []int) (nodes []int) {
	newest := new(placement.Map)
	for i := range sources {
		if m, err := core.ReadMap(sources[i].FS, sources[i].id); err == nil && m.Number > newest.Number {
			newest = m
		}
	}
	for node := range newest.Nodes {
		if slices.ContainsFunc(buckets, func(b int) bool { return newest.IsHome(b, node) }) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}
