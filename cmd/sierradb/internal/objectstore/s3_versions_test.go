package objectstore

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"sierradb/internal/recovery/archive"
)

func everyName(string) bool { return true }

// A dialect has the names that a vendor uses in a listing of versions.
type dialect struct {
	root, id, nextKey, nextID string
	keyMarker, idMarker       string
}

var (
	amazon = dialect{"ListVersionsResult", "VersionId", "NextKeyMarker", "NextVersionIdMarker", "key-marker",
		"version-id-marker"}
	google = dialect{"ListBucketResult", "Generation", "NextMarker", "NextGenerationMarker", "marker", "generation-marker"}
)

// serveVersions lists three versions of one object, one on each page, of which the first is current.
func (d dialect) serveVersions(w http.ResponseWriter, r *http.Request) {
	id := 1
	if r.FormValue(d.keyMarker) == "a/b/x/y" {
		id = int(r.FormValue(d.idMarker)[0]-'0') + 1
	}
	fmt.Fprintf(w, "<%s><Unknown/><IsTruncated>%t</IsTruncated><%s>a/b/x/y</%[3]s><%s>%d</%[4]s>", d.root, id < 3,
		d.nextKey, d.nextID, id)
	fmt.Fprintf(w, "<Version><Key>a/b/x/y</Key><%s>%d</%[1]s><IsLatest>%[3]t</IsLatest></Version></%s>", d.id, id, id == 1,
		d.root)
}

func TestS3_ListsAndDeletesOldVersions(t *testing.T) {
	useKeys(t)
	for d, want := range map[dialect]string{amazon: "<VersionId>2</VersionId>", google: "/events/a/b/x/y generation 2"} {
		requests := make(chan string, 1)
		s := open(t, urlOf(serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet {
				d.serveVersions(w, r)
				return
			}
			body, _ := io.ReadAll(r.Body)
			requests <- fmt.Sprintf("%s generation %s %s", r.URL.Path, r.URL.Query().Get("generation"), body)
			fmt.Fprint(w, "<DeleteResult></DeleteResult>")
		})), Options{Limit: forever})
		found, err := s.OldVersions("x/", everyName, 10)
		if err != nil || !slices.Equal(found, []archive.Version{{Name: "x/y", ID: "2"}, {Name: "x/y", ID: "3"}}) {
			t.Fatalf("%s: found %v: %v", d.root, found, err)
		}
		if dirs, err := s.VersionedDirectories(); err != nil || !slices.Equal(dirs, []string{"x/"}) {
			t.Errorf("%s: the directories are %v: %v", d.root, dirs, err)
		}
		must(t, s.DeleteVersions(found[:1]))
		if got := <-requests; !strings.Contains(got, want) {
			t.Errorf("%s: the deletion is %q", d.root, got)
		}
	}
}

func TestS3_LockedVersion(t *testing.T) {
	useKeys(t)
	s := open(t, urlOf(serve(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<DeleteResult><Error><Code>AccessDenied</Code><Message>locked</Message></Error></DeleteResult>")
	})), Options{Limit: forever})
	err := s.DeleteVersions([]archive.Version{{Name: "x", ID: "1"}})
	expectError(t, err, "s3:DeleteObjectVersion", "locked")
	if !errors.Is(err, archive.ErrRefused) {
		t.Errorf("%v is no refusal", err)
	}
}

func TestS3_WhenAFailedListingOfVersionsCounts(t *testing.T) {
	useKeys(t)
	const (
		refused   = ""
		never     = "<VersioningConfiguration/>"
		suspended = "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>"
		objects   = "<ListBucketResult><Contents><Key>a/b/x</Key></Contents></ListBucketResult>"
		endless   = "<ListVersionsResult><IsTruncated>true</IsTruncated></ListVersionsResult>"
		withoutID = "<ListVersionsResult><Version><Key>x</Key><IsLatest>false</IsLatest></Version></ListVersionsResult>"
	)
	f := func(header, listing, versioning, want string) {
		t.Helper()
		s := open(t, urlOf(serve(t, func(w http.ResponseWriter, r *http.Request) {
			if name, value, found := strings.Cut(header, ": "); found {
				w.Header().Set(name, value)
			}
			body := listing
			if r.URL.Query().Has("versioning") {
				body = versioning
			}
			if body == refused {
				refuse(w, http.StatusForbidden, "AccessDenied", "")
			}
			fmt.Fprint(w, body)
		})), Options{Limit: forever})
		_, err := s.OldVersions("", everyName, 1)
		if want != "" {
			expectError(t, err, want)
		} else if err != nil {
			t.Error(err)
		}
	}
	f("", refused, refused, "")
	f("", objects, refused, "")
	f("", "<Other/>", never, "")
	f("x-amz-version-id: null", refused, never, "")
	f("x-amz-version-id: null", refused, refused, "s3:ListBucketVersions")
	f("x-goog-generation: 1", refused, refused, "s3:ListBucketVersions")
	f("x-amz-version-id: 1", refused, never, "s3:ListBucketVersions")
	f("x-amz-version-id: 1", objects, refused, "does not list versions")
	f("", refused, suspended, "s3:ListBucketVersions")
	for _, listing := range []string{"<Other/>", "<ListVersionsResult><Version>", endless, withoutID} {
		f("", listing, refused, "can't be parsed")
	}
}
