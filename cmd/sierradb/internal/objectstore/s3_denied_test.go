package objectstore

import (
	"errors"
	"net/http"
	"testing"

	"sierradb/internal/recovery/archive"
	"sierradb/vfs"
)

func TestS3_DeniedObjectIsMissingUnlessListed(t *testing.T) {
	useKeys(t)
	b := new(bucket)
	s := open(t, urlOf(serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPut && r.URL.Path != "/events/" {
			refuse(w, http.StatusForbidden, "AccessDenied", "")
			return
		}
		b.ServeHTTP(w, r)
	})), Options{Limit: forever})
	if err := s.Put("stored", []byte("data")); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]error{"stored": archive.ErrRefused, "store": vfs.ErrNotExist} {
		_, getErr := s.Get(name)
		if probeErr := s.Probe(name); !errors.Is(getErr, want) || !errors.Is(probeErr, want) {
			t.Errorf("%s gives %v and %v, expected %v", name, getErr, probeErr, want)
		}
	}
	// A listing may lag, so it proves no deletion.
	if err := s.Delete("store"); !errors.Is(err, archive.ErrRefused) {
		t.Errorf("a denied deletion gives %v", err)
	}
}
