package tools

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/objectstore"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/testkit/slowtest"
)

// serveVersioned serves the directory "to" from a bucket that has old versions of some objects, one on each page. If
// there are none, it refuses to list versions.
func serveVersioned(t *testing.T, old ...string) (url string) {
	return serveWithID(t, "1", refusedPage, old...)
}

// refusedPage stands among the old versions for a page, or another answer, that the server refuses.
const refusedPage = "refused"

// serveWithID is serveVersioned with the version id of the current objects, and the status of versioning.
func serveWithID(t *testing.T, id, versioning string, old ...string) (url string) {
	return serveWithHeader(t, http.Header{"X-Amz-Version-Id": {id}}, versioning, old...)
}

// serveWithHeader is serveWithID with any header in each answer.
func serveWithHeader(t *testing.T, header http.Header, versioning string, old ...string) (url string) {
	files, err := objectstore.Open(objectstore.Target{Dir: "."}, objectstore.Options{Limit: time.Hour})
	must(t, err)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		maps.Copy(w.Header(), header)
		switch query := r.URL.Query(); {
		case query.Has("versioning") && versioning == refusedPage:
			w.WriteHeader(http.StatusForbidden)
		case query.Has("versioning"):
			fmt.Fprintf(w, "<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>", versioning)
		case !query.Has("prefix"):
			http.ServeFile(w, r, strings.TrimPrefix(r.URL.Path, "/events/"))
		case !query.Has("versions"):
			names, _ := files.List(query.Get("prefix"))
			contents := ""
			for _, name := range names {
				contents += "<Contents><Key>" + query.Get("prefix") + name + "</Key></Contents>"
			}
			fmt.Fprintf(w, "<ListBucketResult>%s</ListBucketResult>", contents)
		case len(old) == 0 || old[slices.Index(old, query.Get("key-marker"))+1] == refusedPage:
			w.WriteHeader(http.StatusForbidden)
		default:
			at := slices.Index(old, query.Get("key-marker")) + 1
			fmt.Fprintf(w, "<ListVersionsResult><IsTruncated>%t</IsTruncated><NextKeyMarker>%s</NextKeyMarker>"+
				"<Version><Key>%[2]s</Key><IsLatest>true</IsLatest></Version><DeleteMarker><Key>%[2]s</Key></DeleteMarker>"+
				"<Version><Key>%[2]s</Key><VersionId>1</VersionId><IsLatest>false</IsLatest></Version></ListVersionsResult>",
				at+1 < len(old), old[at])
		}
	}))
	t.Cleanup(server.Close)
	return "s3://events/to?region=here&endpoint=" + server.URL
}

func TestVerify_OldVersions(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("AWS_ACCESS_KEY_ID", "the-id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "the-secret")
	var position client.Value
	withArchive(t, "data", func(c *client.Client) {
		appendShipped(t, c, 2, "to", 2)
		position, _ = ask(t, c, "ETRIM", "order-1", "MAXLEN", 1, "ERASE").Get("position")
		appendShipped(t, c, 1, "to", 3)
		pollUntil(t, "the purge", func() bool {
			ask(t, c, "EDELETED", position.Text(), "ERASED")
			return runTool("verify", "--dir", "to", "--erased", position.Text()).code == cmdline.ExitOK
		})
	})
	own := glob(t, "to/*")[0]
	other, stranger := own[:len(own)-1]+"f", "to/"+strings.TrimSuffix(archive.Directory([16]byte{1}, 0), "/")
	earlier := "/log/00000/" + archive.Piece{Segment: 1, First: 1, Last: 2, Clean: 1 << 32}.Name()
	later := "/log/00000/" + archive.Piece{Segment: 1, First: 1, Last: 2, Clean: 2 << 32}.Name()
	verify := "verify --deleted " + position.Text() + " --dir "
	wantRun(t, verify+serveVersioned(t, own+later, other+"/points/1", stranger+earlier), cmdline.ExitOK)
	wantRun(t, verify+serveVersioned(t, own+later, own+earlier), cmdline.ExitCorruption, "expires them: 1")
	wantRun(t, verify+serveVersioned(t, other+later), cmdline.ExitCorruption, "f/log/00000/")
	wantRun(t, verify+serveVersioned(t), cmdline.ExitCorruption, "s3:ListBucketVersions")
	wantRun(t, "verify --dir "+serveVersioned(t), cmdline.ExitOK)

	const suspended = "null"
	wantRun(t, verify+serveWithID(t, suspended, refusedPage, own+earlier), cmdline.ExitCorruption, "expires them: 1")
	wantRun(t, verify+serveWithID(t, "", "", own+earlier, refusedPage), cmdline.ExitCorruption, "can't be listed")

	// The versions can't be listed.
	wantRun(t, verify+serveWithID(t, suspended, refusedPage), cmdline.ExitCorruption, "can't be listed")
	wantRun(t, verify+serveWithID(t, "", "Suspended"), cmdline.ExitCorruption, "can't be listed")
	wantRun(t, verify+serveWithID(t, suspended, ""), cmdline.ExitOK)
	wantRun(t, verify+serveWithID(t, "", refusedPage), cmdline.ExitOK)

	erased := own + "/log/00000/" + archive.Piece{Segment: 1, First: 1, Last: 2, Clean: 1 << 32, Erased: 2 << 32}.Name()
	verifyErased := strings.Replace(verify, "--deleted", "--erased", 1)
	wantRun(t, verify+serveVersioned(t, erased), cmdline.ExitCorruption, "expires them: 1")
	wantRun(t, verifyErased+serveVersioned(t, erased), cmdline.ExitOK)
	wantRun(t, verifyErased+serveVersioned(t, own+earlier), cmdline.ExitCorruption, "expires them: 1")

	// No deletion concerns the second segment, so the server leaves its versions.
	untouched := own + "/log/00000/" + archive.Piece{Segment: 2, First: 3, Last: 4}.Name()
	wantRun(t, verify+serveVersioned(t, untouched), cmdline.ExitOK)
}

func TestVerify_WarnsOfARuleThatExpiresCurrentVersions(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("AWS_ACCESS_KEY_ID", "the-id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "the-secret")
	withArchive(t, "data", func(c *client.Client) { appendShipped(t, c, 2, "to", 2) })
	expires := http.Header{"X-Amz-Expiration": {`expiry-date="Tue, 01 Jan 2030 00:00:00 GMT", rule-id="month"`}}
	wantRun(t, "verify --dir "+serveWithHeader(t, expires, ""), cmdline.ExitOK, `lifecycle rule "month"`, "2030-01-01")
}

// A server writes beats only while the target has another archive, so none comes during the second run.
func TestPrune_DeletesOldVersionsOnlyInASecondRun(t *testing.T) {
	slowtest.Skip(t)
	t.Setenv("AWS_ACCESS_KEY_ID", "the-id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "the-secret")
	old, kept := takeOver(t)
	piece := glob(t, old+"/log/*/*.zst")[0]
	remains := []string{
		"<Version><Key>" + piece + "</Key><VersionId>1</VersionId><IsLatest>false</IsLatest></Version>",
		"<DeleteMarker><Key>" + piece + "</Key><VersionId>2</VersionId><IsLatest>true</IsLatest></DeleteMarker>",
	}
	_, endpoint, _ := strings.Cut(serveVersioned(t), "endpoint=")
	reads, err := url.Parse(endpoint)
	must(t, err)
	var mayDelete atomic.Bool
	var deleted atomic.Int32 // first the version, and then its delete marker
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodDelete:
			_ = os.Remove(strings.TrimPrefix(r.URL.Path, "/events/")) // the test looks for what is left
			w.WriteHeader(http.StatusNoContent)
		case r.Method == http.MethodPost && !mayDelete.Load():
			w.WriteHeader(http.StatusForbidden)
		case r.Method == http.MethodPost:
			body, _ := io.ReadAll(r.Body) // a part of it fails the test, too
			if want := fmt.Sprintf("<VersionId>%d<", deleted.Add(1)); !strings.Contains(string(body), want) ||
				strings.Count(string(body), "<VersionId>") != 1 {
				t.Errorf("the deletion of %s is %s", want, body)
			}
			fmt.Fprint(w, "<DeleteResult/>")
		case !r.URL.Query().Has("versions"):
			httputil.NewSingleHostReverseProxy(reads).ServeHTTP(w, r)
		default:
			fmt.Fprintf(w, "<ListVersionsResult>%s</ListVersionsResult>", strings.Join(remains[deleted.Load():], ""))
		}
	}))
	defer server.Close()
	prune := fmt.Sprintf("prune --keep s3://events/%s?%s s3://events/%s?%[2]s", kept, "region=here&endpoint="+server.URL,
		old)

	mayDelete.Store(true)
	beatIn(t, kept)
	wantRun(t, prune+" --yes --accept-loss", cmdline.ExitOK, "keeps their old versions")
	beatIn(t)
	wantRun(t, prune+" --yes", cmdline.ExitError, "is deleted already", "for good with --accept-loss")
	wantRun(t, prune+" --accept-loss", cmdline.ExitOK, "nothing is deleted", "deletes the old versions")
	if _, err := os.Stat(old); err == nil || deleted.Load() > 0 {
		t.Fatalf("the objects are left: %t; the old versions are deleted: %t", err == nil, deleted.Load() > 0)
	}

	mayDelete.Store(false)
	wantRun(t, prune+" --yes --accept-loss", cmdline.ExitError, "s3:DeleteObjectVersion")
	mayDelete.Store(true)
	wantRun(t, prune+" --yes --accept-loss", cmdline.ExitOK, "deleted the old versions")
	wantRun(t, prune+" --yes --accept-loss", cmdline.ExitError, "does not exist, or is deleted already")
	if int(deleted.Load()) != len(remains) {
		t.Errorf("%q is left", remains[deleted.Load():])
	}
}
