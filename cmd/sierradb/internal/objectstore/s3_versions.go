package objectstore

import (
	"net/http"
	"path"
	"strings"

	"github.com/minio/minio-go/v7"
)

// CountOldVersions returns, by directory, how many versions of deleted or overwritten objects a bucket keeps whose
// names match. It returns no names, since a busy store leaves millions. matches is called by another goroutine.
func (s *Store) CountOldVersions(matches func(name string) bool) (map[string]int, error) {
	bucket, isS3 := s.backend.(*s3)
	if !isS3 {
		return nil, nil
	}
	return read(s, func(r request) (map[string]int, error) { return bucket.countOldVersions(r, matches) })
}

func (s *s3) countOldVersions(r request, matches func(name string) bool) (map[string]int, error) {
	counts := make(map[string]int)
	o := minio.ListObjectsOptions{Prefix: s.prefix, WithVersions: true, Recursive: true}
	for version := range s.reader.ListObjectsIter(withListing(r), s.bucket, o) {
		if version.Err != nil {
			return nil, s.explain(version.Err, "ListBucketVersions", "")
		}
		if !version.IsLatest { // so that the failure of a later page counts
			s.answers.hasVersions.Store(true)
		}
		name := strings.TrimPrefix(version.Key, s.prefix)
		if !version.IsLatest && !version.IsDeleteMarker && matches(name) {
			dir, _ := path.Split(name)
			counts[dir]++
		}
	}
	return counts, nil
}

// HadVersioning asks whether the versioning of a bucket is enabled or suspended.
func (s *Store) HadVersioning() (bool, error) {
	bucket, isS3 := s.backend.(*s3)
	if !isS3 {
		return false, nil
	}
	return read(s, func(r request) (bool, error) {
		versioning, err := bucket.reader.GetBucketVersioning(r, bucket.bucket)
		if minio.ToErrorResponse(err).StatusCode == http.StatusNotImplemented {
			return false, nil
		}
		return versioning.Status != "", bucket.explain(err, "GetBucketVersioning", "")
	})
}

// HasNullVersions says whether any answer so far has named the version "null". Amazon does that while versioning is
// suspended, but some servers also do for a bucket that never had it.
func (s *Store) HasNullVersions() bool {
	bucket, isS3 := s.backend.(*s3)
	return isS3 && bucket.answers.hasNullVersions.Load()
}
