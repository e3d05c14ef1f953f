package tools

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"sierradb/cmd/sierradb/internal/objectstore"
	"sierradb/internal/recovery/archive"
	"sierradb/vfs"
)

// oldObjects are the objects of a directory that prune deletes.
type oldObjects struct {
	points  []string                // the last one last
	rest    []string                // pieces, beats and unfinished objects
	fence   []string                // the lease and the claim, which lie beside the directory
	origin  []string                // one or none
	folders []string                // each before its parent
	pieces  map[int][]archive.Piece // by bucket
}

// ends returns the last entries of the pieces of a bucket that no other piece continues. There are several if two
// servers have written the directory.
func (o *oldObjects) ends(bucket int) (ends []archive.End) {
	isContinued := make(map[archive.End]bool)
	for _, p := range o.pieces[bucket] {
		isContinued[p.Before()] = true
	}
	for _, p := range o.pieces[bucket] {
		if !isContinued[p.End()] {
			ends = append(ends, p.End())
		}
	}
	return ends
}

func (o *oldObjects) count() int { return len(o.points) + len(o.rest) + len(o.origin) }

func isSameTarget(a, b objectstore.Target) bool {
	if a.Dir == "" || b.Dir == "" {
		return a.String() == b.String()
	}
	infoA, errA := os.Stat(a.Dir)
	infoB, errB := os.Stat(b.Dir)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// listOldObjects refuses a directory with anything that no server has written.
func listOldObjects(a *openedArchive) (*oldObjects, error) {
	o := &oldObjects{pieces: make(map[int][]archive.Piece)}
	beside, err := a.store.List("")
	if err != nil {
		return nil, err
	}
	for _, name := range beside {
		switch {
		case !strings.HasPrefix(name, archive.LeaseName(a.dir)) && !strings.HasPrefix(name, archive.ClaimName(a.dir)):
		case strings.HasSuffix(name, archive.FolderSuffix):
			numbered, err := a.store.List(name)
			if err != nil {
				return nil, err
			}
			for _, base := range numbered {
				o.fence = append(o.fence, name+base)
			}
			o.folders = append(o.folders, name)
		default:
			o.fence = append(o.fence, name)
		}
	}
	return o, o.list(a, a.dir)
}

func (o *oldObjects) list(a *openedArchive, dir string) error {
	names, err := a.store.List(dir)
	if err != nil {
		return err
	}
	slices.Sort(names)
	bucket, bucketErr := strconv.Atoi(path.Base(dir))
	isLog := bucketErr == nil && bucket >= 0 && strings.HasPrefix(dir, a.dir+"log/")
	for _, name := range names {
		piece, isPiece := archive.ParsePiece(name)
		_, isPoint := archive.ParsePointName(name)
		_, isBeat := archive.ParseBeatName(name)
		switch {
		case name == "": // an object of S3 that stands for the folder itself
		case dir == a.dir && slices.Contains([]string{"log/", "points/", "beats/"}, name),
			dir == a.dir+"log/" && strings.HasSuffix(name, "/"):
			if err := o.list(a, dir+name); err != nil {
				return err
			}
		case dir == a.dir && name == archive.OriginName:
			o.origin = append(o.origin, dir+name)
		case isPoint && dir == archive.PointDirectory(a.dir):
			o.points = append(o.points, dir+name)
		case isPiece && isLog:
			o.rest = append(o.rest, dir+name)
			o.pieces[bucket] = append(o.pieces[bucket], piece)
		case isBeat && dir == archive.BeatDirectory(a.dir), strings.HasSuffix(name, vfs.TempSuffix):
			o.rest = append(o.rest, dir+name)
		default:
			return fmt.Errorf("%s has %s, which is no object of an archive: move it away first", a,
				strings.TrimPrefix(dir+name, a.dir))
		}
	}
	o.folders = append(o.folders, dir)
	return nil
}

// delete has an order that is safe to interrupt. The last point goes after the others and before any piece, so a
// restore finds either the whole archive or no point. The origin goes last, so the next run needs no further flag.
func (o *oldObjects) delete(a *openedArchive) error {
	last := max(len(o.points)-1, 0)
	for _, names := range [][]string{o.points[:last], o.points[last:], o.rest, o.fence, o.origin} {
		if err := deleteInParallel(a.store, names); err != nil {
			return fmt.Errorf("%w; the same command deletes the rest", err)
		}
	}
	for _, folder := range o.folders { // a file system and some servers of S3 keep empty ones
		parent, name := path.Split(strings.TrimSuffix(folder, "/"))
		names, err := a.store.List(parent)
		if err == nil && slices.Contains(names, name+"/") {
			err = a.store.Delete(folder)
		}
		if err != nil {
			return fmt.Errorf("%w; the same command deletes the rest", err)
		}
	}
	return nil
}

func deleteInParallel(store archive.Store, names []string) error {
	errs := make([]error, objectstore.RequestsMax/2)
	var workers sync.WaitGroup
	for first := range errs {
		workers.Go(func() {
			for i := first; i < len(names) && errs[first] == nil; i += len(errs) {
				errs[first] = store.Delete(names[i])
			}
		})
	}
	workers.Wait()
	return cmp.Or(errs...)
}

// hasOldVersions says whether a directory is known to have old versions or delete markers.
func hasOldVersions(a *openedArchive) bool {
	if a.dir == "" {
		return false
	}
	found, _ := a.store.WithoutPauses().Remains(a.dir, 1) // the caller refuses the name otherwise
	return len(found) > 0
}

// deleteOldVersions deletes what an S3 bucket with versioning keeps of a directory. MinIO lists the directory, and so
// the servers take it for an archive, for as long as it has even a delete marker.
func deleteOldVersions(a *openedArchive) error {
	var deleted archive.Version
	for {
		found, err := a.store.WithoutPauses().Remains(a.dir, archive.VersionsMax)
		if err != nil || len(found) == 0 {
			return err
		}
		if found[0] == deleted {
			return fmt.Errorf("the server still lists a version of %s after its deletion", deleted.Name)
		}
		if err := a.store.DeleteVersions(found); err != nil {
			return err
		}
		deleted = found[0]
	}
}
