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
	found, err := a.store.WithoutPauses().OldVersions("", a.mayHaveDeleted, archive.VersionsMax)
	if err != nil {
		return []inspect.Remnant{{
			File: a.String(), Reason: fmt.Sprintf("its old versions may have deleted content, and can't be listed: %v", err),
		}}
	}
	counts := make(map[string]int)
	for _, version := range found {
		dir, _ := path.Split(version.Name)
		counts[dir]++
	}
	orMore := ""
	if len(found) == archive.VersionsMax {
		orMore = " or more"
	}
	for _, dir := range slices.Sorted(maps.Keys(counts)) {
		remnants = append(remnants, inspect.Remnant{File: dir, Reason: fmt.Sprintf("it has old versions that may have "+
			"deleted content, until a lifecycle rule expires them: %d%s", counts[dir], orMore)})
	}
	return remnants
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
		return piece.CleanOfErasures() < a.debts[dir][piece.Segment]
	}
	return piece.Clean < a.debts[dir][piece.Segment]
}
