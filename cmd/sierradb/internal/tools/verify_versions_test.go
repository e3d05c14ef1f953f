package tools

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/objectstore"
	"sierradb/internal/recovery/archive"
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

func TestPrune_DeletesOldVersionsIfItMay(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "the-id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "the-secret")
	dir := archive.Directory([16]byte{1}, 0)
	key := "to/" + archive.LogDirectory(dir, 0) + archive.Piece{Segment: 1, First: 1, Last: 1}.Name()
	var mayDelete, isDeleted atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPost && !mayDelete.Load():
			w.WriteHeader(http.StatusForbidden)
		case r.Method == http.MethodPost:
			isDeleted.Store(true)
			fmt.Fprint(w, "<DeleteResult/>")
		case isDeleted.Load():
			fmt.Fprint(w, "<ListVersionsResult/>")
		default:
			fmt.Fprintf(w, "<ListVersionsResult><Version><Key>%s</Key><VersionId>1</VersionId><IsLatest>false</IsLatest>"+
				"</Version></ListVersionsResult>", key)
		}
	}))
	defer server.Close()
	old, err := new(toolCall).locateArchive("s3://events/to/" + dir + "?region=here&endpoint=" + server.URL)
	must(t, err)
	err = deleteOldVersions(old)
	if !strings.Contains(fmt.Sprint(err), "s3:DeleteObjectVersion") || !hasOldVersions(old) {
		t.Errorf("without the right, the error is %v", err)
	}
	mayDelete.Store(true)
	if err := deleteOldVersions(old); err != nil || hasOldVersions(old) {
		t.Errorf("with the right, the version is left: %v", err)
	}
}
