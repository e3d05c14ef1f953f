package objectstore

import (
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"sierradb/internal/recovery/archive"
)

// OldVersions implements [archive.Inspector].
func (s *Store) OldVersions(prefix string, matches func(name string) bool, limit int) ([]archive.Version, error) {
	bucket, isS3 := s.backend.(*s3)
	if !isS3 {
		return nil, nil
	}
	return read(s, func(r request) (found []archive.Version, err error) {
		err = bucket.listVersions(r, url.Values{"prefix": {bucket.prefix + prefix}}, func(page *versionPage) bool {
			for _, v := range page.Versions {
				name := strings.TrimPrefix(v.Key, bucket.prefix)
				if v.isOld() && len(found) < limit && matches(name) {
					found = append(found, archive.Version{Name: name, ID: v.id()})
				}
			}
			return len(found) < limit
		})
		return found, err
	})
}

// Remains returns up to limit entries that versioning keeps of the deleted objects with a prefix. These are the old
// versions, and the delete markers once no old version is left, because an object comes back without its marker.
func (s *Store) Remains(prefix string, limit int) ([]archive.Version, error) {
	old, err := s.OldVersions(prefix, func(string) bool { return true }, limit)
	bucket, isS3 := s.backend.(*s3)
	if err != nil || len(old) > 0 || !isS3 {
		return old, err
	}
	return read(s, func(r request) (found []archive.Version, err error) {
		err = bucket.listVersions(r, url.Values{"prefix": {bucket.prefix + prefix}}, func(page *versionPage) bool {
			for _, marker := range page.Markers {
				if marker.id() != "" && len(found) < limit {
					found = append(found, archive.Version{Name: strings.TrimPrefix(marker.Key, bucket.prefix), ID: marker.id()})
				}
			}
			return len(found) < limit
		})
		return found, err
	})
}

// VersionedDirectories implements [archive.Inspector].
func (s *Store) VersionedDirectories() ([]string, error) {
	bucket, isS3 := s.backend.(*s3)
	if !isS3 {
		return nil, nil
	}
	return read(s, func(r request) ([]string, error) {
		dirs := make(map[string]bool)
		add := func(key string) {
			if top, _, isBelow := strings.Cut(strings.TrimPrefix(key, bucket.prefix), "/"); isBelow {
				dirs[top+"/"] = true
			}
		}
		query := url.Values{"prefix": {bucket.prefix}, "delimiter": {"/"}}
		err := bucket.listVersions(r, query, func(page *versionPage) bool {
			for _, prefix := range page.Prefixes {
				add(prefix)
			}
			for _, v := range page.Versions { // a server may ignore the delimiter
				add(v.Key)
			}
			return true
		})
		return slices.Sorted(maps.Keys(dirs)), err
	})
}

// listVersions shows the pages of a listing of versions for as long as wantsMore returns true. A bucket that has never
// had versioning needs neither the right nor the request, so its listing may fail.
func (s *s3) listVersions(r request, query url.Values, wantsMore func(*versionPage) bool) error {
	err := s.walkVersions(r, query, wantsMore)
	if err == nil || s.hasVersions() {
		return err
	}
	versioning, askErr := s.reader.GetBucketVersioning(r, s.bucket)
	switch {
	case askErr == nil && versioning.Status != "":
		return err
	case askErr == nil || minio.ToErrorResponse(askErr).StatusCode == http.StatusNotImplemented:
		return nil
	case errors.Is(err, archive.ErrRefused) && !s.answers.mayHaveVersions.Load():
		return nil
	}
	return err
}

// DeleteVersions implements [archive.Inspector].
func (s *Store) DeleteVersions(versions []archive.Version) error {
	bucket, isS3 := s.backend.(*s3)
	if !isS3 {
		return nil
	}
	_, err := run(s.open, s, func(r request) (any, error) { return nil, bucket.deleteVersions(r, versions) })
	return err
}

// deletedAtOnce is how many versions one request deletes, at most.
const deletedAtOnce = 1000

func (s *s3) deleteVersions(r request, versions []archive.Version) error {
	remove, count := s.removeVersions, deletedAtOnce
	if s.hasGenerations.Load() {
		remove, count = s.removeGeneration, 1
	}
	for some := range slices.Chunk(versions, count) {
		if err := remove(r, some); err != nil {
			return s.explain(err, "DeleteObjectVersion", some[0].Name)
		}
		r.progress()
	}
	return nil
}

// removeVersions never asks to bypass a retention lock.
func (s *s3) removeVersions(r request, versions []archive.Version) error {
	var objects []minio.ObjectInfo
	for _, v := range versions {
		objects = append(objects, minio.ObjectInfo{Key: s.prefix + v.Name, VersionID: v.ID})
	}
	results, err := s.writer.RemoveObjectsWithIter(r, s.bucket, slices.Values(objects), minio.RemoveObjectsOptions{})
	if err != nil {
		return err
	}
	for result := range results {
		refusal := minio.ToErrorResponse(result.Err)
		if refusal.Code == minio.AccessDenied { // the answer for a single object has no status of its own
			refusal.StatusCode = http.StatusForbidden
			return refusal
		}
		if result.Err != nil {
			return result.Err
		}
	}
	return nil
}

// removeGeneration deletes one version on Google Cloud Storage, whose parameter the S3 library does not know.
func (s *s3) removeGeneration(r request, versions []archive.Version) error {
	v := versions[0]
	_, err := s.send(r, http.MethodDelete, s.prefix+v.Name, url.Values{"generation": {v.ID}})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return nil
	}
	return err
}
