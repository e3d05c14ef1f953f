package crashenum

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"path"
	"slices"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/job"
	"sierradb/vfs"
)

// sample is a data directory that a release has written.
type sample struct {
	disk *vfs.Mem // all of it is durable
	id   core.Identity
	want []string // see describe
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// loadSample unpacks a directory of a stored sample, such as "format4/data", and reads it without an upgrade.
func loadSample(t *testing.T, name string) *sample {
	archive, err := zip.OpenReader("../../cmd/sierradb/e2e/testdata/stores/" + path.Dir(name) + ".zip")
	must(t, err)
	defer archive.Close()
	files, err := fs.Sub(archive, path.Base(name))
	must(t, err)
	s := &sample{disk: vfs.NewMem(vfs.MemOptions{Sector: 4096})}
	must(t, fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return errors.Join(err, s.disk.MkdirAll(name), s.disk.SyncDir(path.Dir(name)))
		}
		data, err := fs.ReadFile(files, name)
		return errors.Join(err, vfs.WriteFile(s.disk, name, data))
	}))
	s.id, _, err = core.ReadIdentity(s.disk)
	must(t, err)
	store, err := core.Open(lockless{s.disk.Clone()}, core.Options{ReadOnly: true})
	must(t, err)
	r, err := applyAll(store)
	must(t, err)
	s.want, err = r.describe()
	must(t, err)
	if s.id.Format >= segment.FormatMin || len(s.want) < 100 {
		t.Fatalf("%s has format %d, and %d lines describe it", name, s.id.Format, len(s.want))
	}
	if slices.Contains(s.disk.Names(), "journal") {
		s.loseLastWrites(t)
	}
	return s
}

// loseLastWrites leaves the end of each log in the journal alone, as a power cut can. The sample's server was only
// killed, so its segments have all that its journal has.
func (s *sample) loseLastWrites(t *testing.T) {
	const lost = 32 // bytes
	last := make(map[string]string)
	for _, name := range slices.Sorted(slices.Values(s.disk.Names())) {
		if path.Ext(name) == ".seg" {
			last[path.Dir(name)] = name
		}
	}
	for _, name := range slices.Sorted(maps.Values(last)) {
		data, _ := s.disk.ReadFile(name)
		end := len(bytes.TrimRight(data, "\x00"))
		data = slices.Concat(data[:end-lost], make([]byte, len(data)-end+lost))
		must(t, vfs.WriteFile(s.disk, name, data))
	}
}

// eagerSaving lets the few deletions of a sample get a snapshot and a table.
type eagerSaving struct{ actor.NoHooks }

func (eagerSaving) Buggify(site string) bool {
	return site == "bucket/save-deletions" || site == "bucket/deletion-table"
}

func (s *sample) open(disk vfs.FS) (*core.Store, error) {
	return core.Open(lockless{disk}, core.Options{
		Buckets: s.id.Buckets, Partitions: s.id.Partitions, Node: s.id.Index(), Rand: actor.NewRand(1),
		Hooks: eagerSaving{}, Boot: vfs.Boot(disk),
	})
}

// running is a store whose buckets have applied their whole logs.
type running struct {
	*core.Store
	buckets []*bucket.Bucket
}

func applyAll(store *core.Store) (*running, error) {
	r := &running{Store: store}
	for i := range store.Buckets() {
		b, err := store.Bucket(event.BucketID(i))
		if err != nil {
			return nil, err
		}
		for _, e := range b.Unapplied() {
			if err := b.Apply(e); err != nil {
				return nil, err
			}
		}
		r.buckets = append(r.buckets, b)
	}
	return r, nil
}

// commit notes in raft.state that all entries are committed.
func (r *running) commit() (err error) {
	for _, b := range r.buckets {
		if st := b.HardState(); st.Commit < b.LastIndex() {
			st.Commit = b.LastIndex()
			err = errors.Join(err, b.SaveState(st, true))
		}
	}
	return err
}

// patience is how many milliseconds a deletion may wait for its compaction.
const patience = 24 * 3600 * 1000

// upkeep does all work that the buckets have at the time of their last records.
func (r *running) upkeep() error {
	for _, b := range r.buckets {
		for {
			if j := b.NextIndexJob(true); j != nil {
				if err := errors.Join(j.Run(job.Unpaced()), b.IndexJobDone(j)); err != nil {
					return err
				}
				continue
			}
			j := b.Compactor().Next(b.Stored(), patience)
			if j == nil {
				break
			}
			for err := error(nil); j != nil; {
				if j, err = b.Compactor().End(j, j.Run(job.Unpaced())); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (r *running) oldIndexFiles() (n int) {
	for _, b := range r.buckets {
		n += b.OldIndexFiles()
	}
	return n
}

// describe returns a line for each bucket and each of its events.
func (r *running) describe() (lines []string, err error) {
	for _, b := range r.buckets {
		lines = append(lines, fmt.Sprint(b.LastIndex(), b.End(), b.RecordCount(), b.Rules(), b.Timeline(), b.IsWhole()))
		for p := range event.PartitionID(event.WithOwn(r.Partitions())) {
			if lines, err = describePartition(lines, b, p, event.IsOwn(p, r.Partitions())); err != nil {
				return nil, err
			}
		}
	}
	return lines, nil
}

// describePartition adds the events as a reader gets them. Each must be found by its sequence, its version and its id,
// and unless it is deleted or the server's own, by its name.
func describePartition(lines []string, b *bucket.Bucket, p event.PartitionID, isOwn bool) ([]string, error) {
	positions, err := b.PartitionPositions(nil, p, 0, math.MaxInt32, math.MaxInt32, false)
	if err != nil {
		return nil, err
	}
	var cursor segment.Cursor
	for _, at := range positions {
		var ev event.Event
		if err := cursor.Event(at, &ev); err != nil {
			return nil, err
		}
		version, sequence := uint64(ev.Version), uint64(ev.Sequence)
		inStream, err := b.StreamPositions(nil, p, event.StreamKey{Key: ev.Key, ID: ev.Stream}, version, version, 1, false)
		byID, _, idErr := b.Find(ev.ID, p, false)
		if err := errors.Join(err, idErr); err != nil || byID != at || !slices.Equal(inStream, []segment.Position{at}) {
			return nil, fmt.Errorf("%w: event %v: %v", errReads, ev.ID, err)
		}
		line := fmt.Sprint(p, sequence, ev.ID, ev.Stream, version, at.Place(0), ev.Fate)
		if ev.Fate == event.Kept {
			line += fmt.Sprint(ev.Name, ev.Timestamp, ev.Tags, string(ev.Metadata), string(ev.Payload))
		}
		lines = append(lines, line)
		if ev.Fate != event.Kept || isOwn {
			continue
		}
		lookups := math.MaxInt
		named, _, err := b.Candidates(nil, p, &event.Filter{Names: []string{ev.Name}}, sequence, 1, &lookups)
		if err != nil || !slices.Equal(named, []uint64{sequence}) {
			return nil, fmt.Errorf("%w: the name of event %v leads to %v: %v", errReads, ev.ID, named, err)
		}
	}
	return lines, nil
}

// compare returns an error unless the store has the events and deletions of the sample.
func (s *sample) compare(r *running) error {
	got, err := r.describe()
	if err != nil || len(got) != len(s.want) {
		return errors.Join(err, fmt.Errorf("%d lines describe the store, and %d the sample", len(got), len(s.want)))
	}
	for i := range got {
		if got[i] != s.want[i] {
			return fmt.Errorf("the store has %q, and the sample %q", got[i], s.want[i])
		}
	}
	return nil
}
