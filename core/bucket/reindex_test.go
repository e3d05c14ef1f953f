package bucket_test

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/base/reserve"
	"sierradb/vfs"
)

// The event with the tag "secret" has this sequence.
const secretAt = 2 * eachStream

var eraseSecret = deletion.Record{Kind: deletion.Erase, Event: deletion.Numbered{Partition: 1, Sequence: secretAt}}

// newTagged returns a bucket with index files, and some events behind the one with the tag "secret".
func newTagged(t *testing.T, behind int) *deletingLog {
	f := newDeletingLog(t)
	f.reopenIndexed()
	for i := range 1 + behind {
		tags, err := event.NewTags([]string{"secret", "plain"}[min(i, 1)])
		must(t, err)
		f.commit(event.Transaction{Key: keyOf("c").Key, Partition: 1,
			Events: []event.NewEvent{{Stream: "c", Name: "n", Tags: tags}}}, segment.CommitTime{})
	}
	f.settle(0)
	return f
}

func (f *deletingLog) reopenIndexed() {
	must(f.t, f.Close())
	o := options
	o.TableEvents = 10
	var err error
	f.Bucket, err = bucket.Open(f.fs, dir, o)
	must(f.t, err)
}

// settle does all work and all jobs that are due at a time.
func (f *deletingLog) settle(wall int64) {
	f.t.Helper()
	for jobs := 1; jobs > 0; {
		_, err := f.work(wall)
		must(f.t, err)
		jobs, err = doJobs(f.Bucket)
		must(f.t, err)
	}
}

// hasSecret says whether an index file has the term of that tag.
func (f *deletingLog) hasSecret() (found bool) {
	o := bucket.IndexOptions(f.fs, dir, options.Salt, options.Bucket, options.Partitions)
	for _, name := range indexFiles(f.t, f.fs) {
		_, err := index.ReadFile(o, path.Base(name), func(r *index.Record) error {
			found = found || r.Term == index.TermHash(o.Salt, index.TagTerm, "secret")
			return nil
		})
		must(f.t, err)
	}
	return found
}

func (f *deletingLog) candidates(tag string) []uint64 {
	lookups := 1000
	found, _, err := f.Candidates(nil, 1, &event.Filter{Tags: []string{tag}}, 0, 1000, &lookups)
	must(f.t, err)
	return found
}

func TestReindex(t *testing.T) {
	for _, behind := range []int{0, 15, 90} { // the event is in memory, in a file, and in a merged file
		f := newTagged(t, behind)
		f.record(eraseSecret, seal, deletion.Record{Kind: deletion.Applied})
		f.settle(2000)
		if behind > 0 && !f.hasSecret() {
			t.Fatal("an index file is rebuilt before that is due")
		}
		f.settle(week)
		must(t, f.Finish())
		for range 2 {
			if through, why := f.Compacted(); through != deletion.MarkOf(f.End()) || f.hasSecret() {
				t.Fatalf("with %d events behind it, the term is left: %v, %q", behind, f.hasSecret(), why)
			}
			if secret, plain := f.candidates("secret"), f.candidates("plain"); len(secret) > 0 || len(plain) != behind {
				t.Fatalf("the candidates are %v and %v", secret, plain)
			}
			f.reopenIndexed()
		}
	}
}

// TestReindex_OnFullDisk: the index file is larger than a segment, and the erasure frees next to nothing.
func TestReindex_OnFullDisk(t *testing.T) {
	f := newTagged(t, 0)
	must(t, f.Close())
	o := options
	o.TableEvents, o.Reserve = 500, reserve.New(f.fs)
	var err error
	f.Bucket, err = bucket.Open(f.fs, dir, o)
	must(t, err)
	for i := range 8 * o.TableEvents / 20 {
		txn := event.Transaction{Key: keyOf("c").Key, Partition: 1}
		for n := range 20 {
			tags, err := event.NewTags(fmt.Sprint(i, ":", n))
			must(t, err)
			txn.Events = append(txn.Events, event.NewEvent{Stream: "c", Name: "n", Tags: tags})
		}
		f.commit(txn, segment.CommitTime{})
	}
	f.settle(0)
	f.record(eraseSecret, seal, deletion.Record{Kind: deletion.Applied})
	f.settle(2000) // nothing is due, so the reserve is filled
	f.fs.SetCapacity(f.fs.Used())
	_, err = f.work(week)
	if through, why := f.Compacted(); through != deletion.MarkOf(f.End()) || f.hasSecret() {
		t.Fatalf("the term is left: %v, %q, %v", f.hasSecret(), why, err)
	}
}

func TestStoredBytes_CountsNewIndexFiles(t *testing.T) {
	f := newTagged(t, 90)
	must(t, f.Finish())
	written := f.StoredBytes()
	f.reopenIndexed()
	if f.StoredBytes() != written {
		t.Errorf("the bucket had %d bytes, and has %d after a restart", written, f.StoredBytes())
	}
}

// TestReindex_AfterRestart: the segment is compacted, and the index file is not rebuilt yet.
func TestReindex_AfterRestart(t *testing.T) {
	f := newTagged(t, 15)
	stale := f.fs.Clone()
	f.record(eraseSecret, hurry, seal, deletion.Record{Kind: deletion.Applied})
	f.settle(2000)
	f.takeIndexOf(stale)
	if through, why := f.Compacted(); through == deletion.MarkOf(f.End()) ||
		!strings.HasPrefix(why, "index files to rebuild") {
		t.Fatalf("with the old index files it says %q", why)
	}
	f.settle(2000)
	if f.hasSecret() {
		t.Fatal("the term is left")
	}
}

// newWithLaterIndex returns a backup that has copied the log before an erasure, and the index files after it.
func newWithLaterIndex(t *testing.T) *deletingLog {
	f := newTagged(t, 19)
	backup := f.fs.Clone()
	f.record(eraseSecret, hurry, seal, deletion.Record{Kind: deletion.Applied})
	f.settle(2000)
	later := f.fs
	f.fs = backup
	f.takeIndexOf(later)
	return f
}

func TestReindex_LogLacksDeletion(t *testing.T) {
	f := newWithLaterIndex(t)
	if f.hasSecret() || !slices.Contains(f.candidates("secret"), secretAt) {
		t.Fatalf("the candidates are %v", f.candidates("secret"))
	}
	f.settle(0)
	if !slices.Equal(f.candidates("secret"), []uint64{secretAt}) {
		t.Fatalf("after the rebuild the candidates are %v", f.candidates("secret"))
	}
}

// takeIndexOf restarts the bucket with the index files of another disk.
func (f *deletingLog) takeIndexOf(other *vfs.Mem) {
	for _, name := range indexFiles(f.t, f.fs) {
		must(f.t, f.fs.Remove(name))
	}
	for _, name := range indexFiles(f.t, other) {
		data, err := other.ReadFile(name)
		must(f.t, err)
		must(f.t, vfs.WriteFile(f.fs, name, data))
	}
	f.reopenIndexed()
}

func TestLimitRewrites_HoldsBackSegmentsAndIndexFiles(t *testing.T) {
	f := newTagged(t, 40)
	var isAllowed, wasAsked bool
	f.Compactor().LimitRewrites(func() bool {
		wasAsked = true
		return isAllowed
	})
	f.settle(1000)
	if wasAsked {
		t.Fatal("a bucket without deletions asks whether it may rewrite a file")
	}
	f.record(trim("a", 3), eraseSecret, hurry)
	for _, isAllowed = range []bool{false, true} {
		f.settle(1000)
		if inSegment, inIndex := f.inFiles("a", 0), f.hasSecret(); inSegment == isAllowed || inIndex == isAllowed {
			t.Fatalf("rewrites allowed: %v, deleted content in a segment: %v, in the index: %v", isAllowed, inSegment, inIndex)
		}
	}
}

// tableFailure fails each operation on a table of deletions.
type tableFailure struct{ count int }

func (f *tableFailure) Before(op vfs.Op) vfs.Verdict {
	if !strings.Contains(op.Name, deletion.TableExt) {
		return vfs.Verdict{}
	}
	f.count++
	return vfs.Verdict{Err: vfs.ErrIO}
}

func (*tableFailure) After(vfs.Op) {}

func TestLimitRewrites_FailingSnapshotDoesNotStarveTheIndex(t *testing.T) {
	f := newTagged(t, 40)
	o := tableOptions()
	o.TableEvents = 10
	fault := new(tableFailure)
	f.reopenWith(vfs.Inject(f.fs, fault), o)
	f.trimOthers(0, 12)
	f.record(eraseSecret, hurry)
	var hasPermit, wasAsked bool
	f.Compactor().LimitRewrites(func() bool {
		wasAsked = true
		return hasPermit
	})
	for range 100 { // a permit is there for the call after a refusal
		hasPermit = wasAsked && !hasPermit
		wasAsked = false
		_, _ = f.work(1000) // the failure is the purpose
	}
	if fault.count == 0 || f.hasSecret() {
		t.Fatalf("after %d failures, the term is left: %v", fault.count, f.hasSecret())
	}
}

// A rebuild that removes no deleted terms claims no reserve, so only the permit limits how many run at once.
func TestLimitRewrites_RebuildAfterAFullDisk(t *testing.T) {
	f := newWithLaterIndex(t)
	o := options
	o.TableEvents, o.Reserve = 10, reserve.New(f.fs)
	f.reopenWith(f.fs, o)
	asks := 0
	f.Compactor().LimitRewrites(func() bool {
		asks++
		f.fs.SetCapacity(f.fs.Used()) // such a rebuild does not begin on a disk that is full already
		return asks == 1
	})
	_, err := f.work(0)
	f.fs.SetCapacity(1 << 30)
	if w := f.Compactor().Next(0, week); err == nil || w != nil || asks != 2 {
		t.Fatalf("after the error %v and %d asks for a permit, the work is %T", err, asks, w)
	}
}
