package replica

import (
	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/forget"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/node/feed"
	"sierradb/vfs"
)

// Log is what a replica needs of its bucket's storage; core/bucket provides
// it. It is used by the replica alone, inside its Step and Flush.
//
// Entries go through four states: appended (written, not durable), synced
// (named by a completed barrier), committed (Raft says so) and applied
// (indexed and visible). Nothing is visible before Apply.
type Log interface {
	// What is applied, and where: reads need the same as subscriptions.
	feed.Log

	// HardState is what raft.state holds: the last term and vote, and a commit
	// index at or below the last index. All zero for a new log.
	HardState() segment.State
	// SaveState writes term, vote and commit to raft.state, and syncs it when
	// sync is set. commit must not name an entry that is not synced here.
	SaveState(st segment.State, sync bool) error

	// LastIndex is the index of the last appended entry, 0 for none.
	LastIndex() uint64
	// Term is the term of an entry from 0 (term 0) to LastIndex.
	Term(index uint64) (uint64, bool)
	// Unapplied returns the entries above the applied index that recovery found, in
	// order; the replica keeps them in memory.
	Unapplied() []segment.Entry
	// Entries appends to dst the entries from lo up to, but not including, hi, of any age, from
	// their files: at most maxBytes of frames, but at least one entry. If one can't be read they
	// end before it; if that is lo, the error says why.
	Entries(dst []segment.Entry, lo, hi uint64, maxBytes int64) ([]segment.Entry, error)

	// Reserve makes sure that frames for data bytes in n entries can be written
	// without running out of disk. After a shortage (vfs.IsShortage) everything is as it was.
	Reserve(n int, data int64) error
	// LowOnSpace says whether Reserve found less space than it likes to reserve ahead.
	LowOnSpace() bool
	// DataMax is the largest Data an entry may have: it must fit one segment.
	DataMax() int
	// Append writes entries. The first continues the log, or replaces what is
	// there from its index on (never an applied entry). It rolls to a new
	// segment when the entry does not fit. After a shortage the log is as it
	// was before, but what was to be replaced may be gone; any other error poisons the log.
	Append(entries []segment.Entry) error
	// UseBuffer gives the log memory for the frames of the next Append. The caller must not use it any more.
	UseBuffer(buf []byte)
	// NoteSynced notes that all entries are durable, before they are confirmed to others. After a shortage it may be
	// called again; any other error poisons the log.
	NoteSynced() error
	// Unwrite removes the entries from first on, whose sync has failed with a shortage: they have to be appended again.
	Unwrite(first uint64) error
	// Unsynced adds to files and dirs what was changed since the last call and must be
	// synced by the caller, older segments first.
	Unsynced(files []vfs.File, dirs []string) ([]vfs.File, []string)

	// Bytes is the size of the log.
	Bytes() int64
	// IndexBytes estimates the memory that the index takes.
	IndexBytes() int64
	// DeletionBytes does the same for what it knows of deletions.
	DeletionBytes() int64
	// NextIndexJob returns work on the files of the index, nil if there is none. merges says whether some may be
	// merged. Another actor can do it; then it is given back with IndexJobDone, done or not.
	NextIndexJob(merges bool) *index.Job
	IndexJobDone(j *index.Job) error
	// Finish prepares for an orderly end, so that the next start has little to read.
	Finish() error
	// Scrub returns the work of reading what recovery has skipped, to find damage, nil if there is none. Another actor
	// can do it: step reads about n bytes, and returns true at the end.
	Scrub() (step func(n int64) (done bool, err error))
	// Distrust notes that a file of the index is damaged, if found names one.
	Distrust(found error)
	// IndexDamaged says whether a file of the index can't be used until it is made anew.
	IndexDamaged() bool
	// FindWound returns the first damaged entry up to a place of the log that was found damaged, or a little behind it;
	// 0 if there is none or nothing can be done. Mend writes entries again from there on, as many as are damaged in a
	// row: n, up to the offset end in their file. They come from another replica. A packed file loses many at once.
	FindWound(found error) (entry uint64, err error)
	IsWoundPacked() bool
	Mend(entries []segment.Entry) (n int, end int64, err error)

	// Upgraded says whether the store is of format 5.
	Upgraded() bool
	// Timeline says when the applied transactions count as stored.
	Timeline() forget.Timeline
	// Rules says how much is kept, by ascending prefix. Nobody may change them.
	Rules() []event.Rule
	// Deletions tells the fate of events.
	Deletions() *forget.Current
	// Expiry is what a prefix loses if all goes that was stored before a time; false if that is nothing new.
	Expiry(prefix string, millis int64) (forget.Expiry, bool, error)
	// Hurried is where the last record stands that asks for a sweep at once.
	Hurried() forget.Mark
	// EndOfRound is where the rules that were set up to a mark have been applied once: not before the mark, and
	// forget.Never if they have not yet.
	EndOfRound(at forget.Mark) forget.Mark
	// Overdue says whether something deleted is in the files for too long, or stays until somebody helps.
	Overdue(wall, patience int64) bool
	// NeedsSeal says whether the last segment has to be swept. patience is how long deleted content may stay.
	NeedsSeal(wall, patience int64) bool
	// NextWork returns what deletions need next, nil if nothing. Another actor can do it; then it is given back with
	// WorkDone, which may return more.
	NextWork(wall, patience int64) forget.Work
	WorkDone(w forget.Work, failed error) (next forget.Work, err error)
	// Swept says up to where all deletions are out of the files, and what is left.
	Swept() (through forget.Mark, why string)

	// Applied is the index of the last applied entry.
	Applied() uint64
	// Apply makes the next entry visible: it indexes its events. The entry
	// must be appended, and its sequences and versions must continue what is
	// there; otherwise the error says which invariant is broken.
	Apply(e segment.Entry) error

	// Changes returns the changes of members among the applied entries, in order.
	Changes() []segment.Entry

	// Frozen is why nothing can be appended until the files are repaired, nil
	// for a log that goes on. What is applied can be read.
	Frozen() error
	// SortStreams prepares Streams, in steps of n streams, and returns true once that is done.
	SortStreams(n int) bool
	// Streams appends to dst the next streams behind one whose ids begin with prefix, in order: at most
	// limit. SortStreams must have returned true, with nothing applied since.
	Streams(dst []event.StreamEnd, prefix string, after event.StreamKey, limit int) ([]event.StreamEnd, error)
	// AllStreams does the same with those of the bucket's own partition.
	AllStreams(dst []event.StreamEnd, prefix string, after event.StreamKey, limit int) ([]event.StreamEnd, error)
	// Find returns where the event with an id is, in a partition or, with any
	// set, in all of the bucket. With an error it is not found and may be there all the same.
	Find(id uuid.UUID, p event.PartitionID, any bool) (segment.Position, bool, error)
	// Transaction reads the whole transaction that an event at pos belongs to;
	// for telling a retry from a conflict.
	Transaction(pos segment.Position) (segment.Stored, error)
}
