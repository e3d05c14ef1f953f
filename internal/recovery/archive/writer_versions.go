package archive

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/internal/base/split"
)

// pruned is what the point writer knows of the other directories of its store that only have old versions left. No
// purge has reached their pieces, so no deletion is proved while any of those versions exists.
type pruned struct {
	attempts
	isGone bool // a check has found none, and the store has had no other directory since
	why    status.ArchiveWait
}

var errPrunedKept = errors.New("a deleted archive of this store still has old versions")

// setOthers notes the other directories of the store. Each of them may be deleted next.
func (w *PointWriter) setOthers(others []string) {
	w.others = others
	if len(others) > 0 {
		w.pruned = pruned{}
	}
}

// doubtsPruned says whether only the old versions of deleted directories may be in the way of a proof.
func (w *PointWriter) doubtsPruned() bool {
	return w.format >= segment.Format8 && !w.pruned.isGone && len(w.others) == 0
}

// withPruned returns the proof of a bucket as far as it also holds for the deleted directories.
func (w *PointWriter) withPruned(p status.ArchiveProof) status.ArchiveProof {
	if !w.doubtsPruned() {
		return p
	}
	why := cmp.Or(w.pruned.why, status.ArchiveVersionsUnchecked)
	return status.ArchiveProof{Term: p.Term, Purged: p.Purged, Why: why, ErasedWhy: why}
}

func (w *PointWriter) prunedJob() *Job {
	o, own := w.o, w.dir
	return &Job{
		run: func(store Store) error { return findPruned(store, o, own) },
		done: func(now actor.Instant, err error) {
			w.pruned.note(now, err, o.PutLimit())
			w.pruned.isGone = err == nil
			w.pruned.why = status.ArchiveVersionsUnlisted
			if errors.Is(err, errPrunedKept) {
				w.pruned.why = status.ArchiveVersionsPruned
			}
			w.hasNews = true
		},
	}
}

// findPruned returns an error unless the store has no old version of a piece in another directory of its own.
func findPruned(store Store, o *Options, own string) error {
	inspector, inspects := store.(Inspector)
	if !inspects {
		return nil
	}
	dirs, err := inspector.VersionedDirectories()
	if err != nil {
		return unlisted(err)
	}
	for _, dir := range dirs {
		cluster, isArchive := ParseDirectory(dir)
		if !isArchive || dir == own || !split.SameStore(cluster, o.Cluster) {
			continue
		}
		found, err := inspector.OldVersions(dir+"log/", isPieceName, 1)
		if err != nil {
			return unlisted(err)
		}
		if len(found) > 0 {
			return fmt.Errorf("%w: %s", errPrunedKept, strings.TrimSuffix(dir, "/"))
		}
	}
	return nil
}

func isPieceName(name string) bool {
	_, isPiece := ParsePiece(path.Base(name))
	return isPiece
}
