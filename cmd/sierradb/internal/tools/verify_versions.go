package tools

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"sierradb/internal/base/split"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/inspect"
)

// oldVersions returns where an S3 bucket with versioning may keep deleted content. It has to follow the reading of the
// pieces, or it would miss one that a server deletes in between.
func (a *audit) oldVersions() (remnants []inspect.Remnant) {
	// While versioning is suspended, only this listing may show that old versions remain.
	counts, err := a.store.WithoutPauses().CountOldVersions(a.mayHaveDeleted)
	if err != nil && a.mayHaveVersions(err) {
		return []inspect.Remnant{{
			File: a.String(), Reason: fmt.Sprintf("its old versions may have deleted content, and can't be listed: %v", err),
		}}
	}
	for _, dir := range slices.Sorted(maps.Keys(counts)) {
		remnants = append(remnants, inspect.Remnant{File: dir, Reason: fmt.Sprintf(
			"it has old versions that may have deleted content, until a lifecycle rule expires them: %d", counts[dir])})
	}
	return remnants
}

// mayHaveVersions decides about a bucket whose versions can't be listed. One that never had versioning needs neither
// the right nor the call, so a server that gives no sign of versioning causes only a warning.
func (a *audit) mayHaveVersions(listingErr error) bool {
	if a.store.HasVersions() {
		return true
	}
	had, err := a.store.WithoutPauses().HadVersioning()
	if err == nil {
		return had
	}
	if a.store.HasNullVersions() {
		return true
	}
	a.versionsDoubt = listingErr
	return false
}

// mayHaveDeleted judges an object by its name. The clean marks in another archive of the store are those of another
// history, and prove nothing.
func (a *audit) mayHaveDeleted(name string) bool {
	dir, base := path.Split(name)
	piece, isPiece := archive.ParsePiece(base)
	if !isPiece {
		return false
	}
	top := strings.SplitAfter(name, "/")[0]
	if cluster, isArchive := archive.ParseDirectory(top); isArchive && top != a.dir {
		return split.SameStore(cluster, a.Identity.Cluster)
	}
	if a.onlyErasures {
		return piece.CleanOfErasures() < a.through[dir]
	}
	return piece.Clean < a.through[dir]
}
