package objectstore

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"

	"sierradb/internal/recovery/archive"
	"sierradb/vfs"
)

func TestStore_Probe(t *testing.T) {
	useKeys(t)
	for _, to := range []string{t.TempDir(), urlOf(serve(t, new(bucket).ServeHTTP))} {
		s := open(t, to, Options{Limit: forever})
		must(t, s.Put("x", []byte("content")))
		must(t, s.Probe("x"))
		if err := s.Probe("y"); !errors.Is(err, vfs.ErrNotExist) || s.HasVersions() {
			t.Errorf("%s: the probe of a missing object returns %v; versions: %t", to, err, s.HasVersions())
		}
	}
}

func TestDirectory_ProbeOfAnEmptyFile(t *testing.T) {
	s := open(t, t.TempDir(), Options{Limit: forever})
	must(t, s.Put("x", nil))
	if err := s.Probe("x"); !archive.IsCorrupt(err) {
		t.Errorf("the probe returns %v", err)
	}
}

func TestS3_ColdObjects(t *testing.T) {
	useKeys(t)
	s := open(t, urlOf(serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Range") == "bytes=0-0" {
			refuse(w, http.StatusForbidden, coldCode, "")
			return
		}
		fmt.Fprint(w, "<ListBucketResult>")
		for _, class := range []string{"DEEP_ARCHIVE", "GLACIER", "GLACIER_IR", "STANDARD"} {
			fmt.Fprintf(w, "<Contents><Key>a/b/%s</Key><StorageClass>%[1]s</StorageClass></Contents>", class)
		}
		fmt.Fprint(w, "</ListBucketResult>")
	})), Options{Limit: forever})
	names, cold, err := s.ListCold("")
	if err != nil || len(names) != 4 || !slices.Equal(cold, names[:2]) {
		t.Errorf("of %q, %q are cold: %v", names, cold, err)
	}
	if err := s.Probe("GLACIER"); !errors.Is(err, archive.ErrRefused) {
		t.Errorf("the probe returns %v", err)
	}
}

func TestS3_ListAfter(t *testing.T) {
	useKeys(t)
	s := open(t, urlOf(serve(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "<ListBucketResult><Contents><Key>%s+</Key></Contents></ListBucketResult>",
			r.URL.Query().Get("start-after"))
	})), Options{Limit: forever})
	if names, err := s.ListAfter("points/", "7"); err != nil || !slices.Equal(names, []string{"7+"}) {
		t.Errorf("got %q: %v", names, err)
	}
}

func TestS3_HasVersions(t *testing.T) {
	useKeys(t)
	for _, c := range []struct {
		header, value string
		want          bool
	}{{"x-amz-version-id", "null", false}, {"x-amz-version-id", "7", true}, {"x-amz-delete-marker", "true", true}} {
		s := open(t, urlOf(serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(c.header, c.value)
			w.WriteHeader(http.StatusNoContent)
		})), Options{Limit: forever})
		must(t, s.Delete("x"))
		if s.HasVersions() != c.want {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}

func TestStore_ObjectAboveItsLimit(t *testing.T) {
	useKeys(t)
	piece := archive.Piece{Segment: 1, First: 2, Last: 2, Offset: 80, Bytes: 80}.Name()
	for _, to := range []string{t.TempDir(), urlOf(serve(t, new(bucket).ServeHTTP))} {
		s := open(t, to, Options{Limit: forever})
		for _, name := range []string{piece, "point"} {
			for extra := range int64(2) {
				must(t, s.Put(name, make([]byte, archive.SizeMax(name)+extra)))
				if _, err := s.Get(name); archive.IsCorrupt(err) != (extra > 0) || err != nil && extra == 0 {
					t.Errorf("%s: %d bytes above the limit of %s: %v", to, extra, name, err)
				}
			}
		}
	}
}
