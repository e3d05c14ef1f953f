package archive_test

import (
	"errors"
	"path"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
)

func (s *refusingStore) OldVersions(prefix string, matches func(string) bool, limit int) ([]archive.Version, error) {
	if err := s.failure("list versions", prefix); err != nil {
		return nil, err
	}
	found := slices.DeleteFunc(slices.Clone(s.versions), func(v archive.Version) bool {
		return !strings.HasPrefix(v.Name, prefix) || !matches(v.Name)
	})
	return found[:min(len(found), limit)], nil
}

func (s *refusingStore) VersionedDirectories() (dirs []string, err error) {
	for _, v := range s.versions {
		dirs = append(dirs, strings.SplitAfter(v.Name, "/")[0])
	}
	return dirs, nil
}

func (s *refusingStore) DeleteVersions(versions []archive.Version) error {
	if err := s.failure("delete versions", versions[0].Name); err != nil {
		return err
	}
	s.versions = slices.DeleteFunc(s.versions, func(v archive.Version) bool { return slices.Contains(versions, v) })
	return nil
}

// versionedLedger has two segments in a store with versioning. Event 0 is in the first, and event 7 in the second.
func versionedLedger(t *testing.T, format segment.StoreFormat) *ledger {
	l := newLedger(t)
	l.format = format
	l.store.hasVersions = true
	for _, stream := range strings.Split("abcdefgh", "") {
		l.add(stream)
		l.run(2 * l.o.Interval)
	}
	l.run(rigCheckEvery)
	return l
}

// versionsWith returns how many old versions have the content of an event.
func (l *ledger) versionsWith(i int) (count int) {
	for _, v := range l.store.versions {
		if p, isPiece := archive.ParsePiece(path.Base(v.Name)); isPiece && l.has(p, l.events[i]) {
			count++
		}
	}
	return count
}

// wantErased checks whether the nodes are told that the erasure of an event is done, or else why not.
func (l *ledger) wantErased(i int, isDone bool, why status.ArchiveWait) {
	l.Helper()
	p := l.ask.State.Proofs[0]
	if (p.Erased >= uint64(l.events[i].erasedBy)) != isDone || !isDone && p.ErasedWhy != why {
		l.Fatalf("the proof is %+v; expected that event %d is done: %t, or else the reason %d", p, i, isDone, why)
	}
}

func (l *ledger) eraseAndPurge(i int) {
	l.erase(i)
	l.askFor(deletion.PurgeErased)
	l.run(rigSoon)
}

func TestVersions_PurgeDeletesOnlyThoseThatMayHaveErasedContent(t *testing.T) {
	l := versionedLedger(t, segment.Format8)
	l.trim(deletion.Trim, 0)
	l.erase(7)
	l.run(rigSoon)
	before := len(l.store.versions)
	l.askFor(deletion.Purge)
	l.run(rigSoon)
	l.wantErased(7, true, 0)
	if p := l.progress.Proof; l.versionsWith(7) > 0 || l.versionsWith(0) == 0 || len(l.store.versions) <= before ||
		p.Why != status.ArchiveVersionsKept || p.Clean >= uint64(l.events[0].deletedBy) {
		t.Fatalf("the proof is %+v beside the versions %v", p, l.store.versions)
	}
	l.store.versions = nil
	l.run(rigSoon)
	l.wantWait(status.ArchiveBehind, status.ArchiveBehind, false)
}

func TestVersions_ErasureWaitsForEachRight(t *testing.T) {
	l := versionedLedger(t, segment.Format8)
	l.store.refused = []string{"list versions log"}
	l.eraseAndPurge(0)
	l.wantErased(0, false, status.ArchiveVersionsUnlisted)
	l.store.refused = []string{"delete versions log"}
	l.run(rigSoon)
	l.wantErased(0, false, status.ArchiveVersionsKept)
	if warning := l.ask.State.Warnings[status.ArchiveVersions]; !strings.Contains(warning, "can't be deleted") {
		t.Errorf("the warning is %q", warning)
	}
	l.store.refused = nil
	l.run(rigSoon)
	l.wantErased(0, true, 0)
}

func TestVersions_LostPiecesHideNoOldVersion(t *testing.T) {
	l := versionedLedger(t, segment.Format8)
	l.erase(0)
	l.run(rigSoon)
	isPiece := func(v archive.Version) bool { return strings.Contains(v.Name, "/log/") }
	dir := path.Dir(l.store.versions[slices.IndexFunc(l.store.versions, isPiece)].Name) + "/"
	names, _ := l.store.List(dir)
	for _, name := range names {
		_ = l.store.Delete(dir + name)
	}
	l.run(rigListEvery)
	if p := l.progress.Proof; l.versionsWith(0) == 0 || p.Erased >= uint64(l.events[0].erasedBy) {
		t.Fatalf("the proof is %+v beside %d versions with the erased event", p, l.versionsWith(0))
	}
	l.askFor(deletion.PurgeErased)
	l.run(rigCheckEvery + rigSoon)
	l.wantErased(0, true, 0)
}

func TestVersions_OutageProvesNothing(t *testing.T) {
	l := versionedLedger(t, segment.Format8)
	l.store.fail("list versions", "/log/", errors.New("the listing can't be parsed"))
	l.eraseAndPurge(0)
	l.wantErased(0, false, status.ArchiveVersionsUnlisted)
}

// With a lifecycle rule alone, there may always be old versions of some later erasure.
func TestVersions_LaterErasureHoldsUpNoEarlierOne(t *testing.T) {
	l := versionedLedger(t, segment.Format8)
	l.store.refused = []string{"delete versions log"}
	l.eraseAndPurge(7)
	expiring := len(l.store.versions)
	l.eraseAndPurge(0)
	l.store.versions = l.store.versions[expiring:]
	l.run(rigSoon)
	l.wantErased(7, true, 0)
	l.wantErased(0, false, status.ArchiveVersionsKept)
}

func TestVersions_Format7NeitherWaitsNorDeletes(t *testing.T) {
	l := versionedLedger(t, segment.Format7)
	l.eraseAndPurge(0)
	l.wantErased(0, true, 0)
	warning := l.ask.State.Warnings[status.ArchiveVersions]
	if l.versionsWith(0) == 0 || !strings.Contains(warning, "ECLUSTER UPGRADE") {
		t.Fatalf("the warning is %q, and the versions are %v", warning, l.store.versions)
	}
	l.format = segment.Format8
	l.run(rigSoon)
	l.wantErased(0, true, 0)
	if l.versionsWith(0) > 0 {
		t.Errorf("after the upgrade, the versions are %v", l.store.versions)
	}
}

func TestVersions_OfADeletedArchive(t *testing.T) {
	l := versionedLedger(t, segment.Format8)
	l.eraseAndPurge(0)
	piece := archive.Piece{Segment: 1, First: 1, Last: 1}
	old := archive.LogDirectory(archive.Directory(l.o.Cluster, 1), 0) + piece.Name()
	must(t, l.store.Put(old, nil))
	l.pass(rigCheckEvery + actor.Second)
	must(t, l.store.Delete(old))
	l.pass(rigCheckEvery + actor.Second)
	l.wantErased(0, false, status.ArchiveVersionsPruned)
	l.store.versions = nil
	l.pass(rigSoon)
	l.wantErased(0, true, 0)
}
