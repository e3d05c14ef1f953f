package tools

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/objectstore"
	"sierradb/node"
)

// serveAsS3 serves the working directory as the bucket "events", and returns the options of its URL. intercept sees
// the name or prefix of each request first, and returns whether it has answered.
func serveAsS3(t *testing.T, intercept func(w http.ResponseWriter, name string) bool) string {
	t.Setenv("AWS_ACCESS_KEY_ID", "the-id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "the-secret")
	files, err := objectstore.Open(objectstore.Target{Dir: "."}, objectstore.Options{Limit: time.Hour})
	must(t, err)
	t.Cleanup(func() { files.Close() })
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, prefix := strings.TrimPrefix(r.URL.Path, "/events/"), r.FormValue("prefix")
		switch {
		case intercept(w, name+prefix):
		case name == "":
			names, _ := files.List(prefix)
			fmt.Fprint(w, "<ListBucketResult>")
			for _, name := range names {
				fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", prefix+name)
			}
			fmt.Fprint(w, "</ListBucketResult>")
		default:
			http.ServeFile(w, r, name)
		}
	}))
	t.Cleanup(server.Close)
	return "?region=here&endpoint=" + server.URL
}

// withColdSegment returns a URL of the archive "to", in which the pieces of one segment can't be read. It fails the
// test if any other piece is downloaded twice.
func withColdSegment(t *testing.T, number int) string {
	var downloaded sync.Map
	return "s3://events/to" + serveAsS3(t, func(w http.ResponseWriter, name string) bool {
		if strings.Contains(name, fmt.Sprintf("/%010d-", number)) {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, "<Error><Code>InvalidObjectState</Code></Error>")
			return true
		}
		if _, again := downloaded.LoadOrStore(name, true); again && strings.HasSuffix(name, ".zst") {
			t.Errorf("%s is downloaded twice", name)
		}
		return false
	})
}

// Each second run can't read a segment that the first one has had.
func TestRestore_Resumes(t *testing.T) {
	t.Chdir(t.TempDir())
	var last string
	withArchive(t, "data", func(c *client.Client) { last = appendShipped(t, c, 40, "to", 40) })
	wantRun(t, "restore "+withColdSegment(t, 2)+" new", cmdline.ExitError, "new keeps the events", "resume")
	wantRun(t, "verify --dir new", cmdline.ExitError, "the same 'sierradb restore' resumes")
	wantRun(t, "repair --dir new --from data --yes", cmdline.ExitError, "the same 'sierradb restore' resumes")
	wantRun(t, "restore --compact data new", cmdline.ExitError, "restore without --compact", "new keeps the events")
	wantRun(t, "restore "+withColdSegment(t, 3)+" new", cmdline.ExitOK, "in 2 segments copied")
	wantRun(t, "verify --dir new", cmdline.ExitOK, "40 events")
	wantRun(t, "restore to new", cmdline.ExitError, "it holds a database")

	before := "restore --before " + last + " "
	wantRun(t, before+withColdSegment(t, 3)+" early", cmdline.ExitError, "early keeps the events")
	must(t, os.Truncate(glob(t, "early/restore.tmp/0/*_0000000001-*")[0], 10)) // as by a power cut
	wantRun(t, before+withColdSegment(t, 2)+" early", cmdline.ExitOK, `version 38 of "order-1"`)
	wantRun(t, "verify --dir early", cmdline.ExitOK, "39 events")
	if left := glob(t, "*/restore.*"); len(left) > 0 {
		t.Errorf("%q are left", left)
	}
}

func TestRestore_Compact(t *testing.T) {
	t.Chdir(t.TempDir())
	var position string
	withArchive(t, "data", func(c *client.Client) {
		appendShipped(t, c, 20, "to", 20)
		ask(t, c, "ETRIM", "order-1", "MAXLEN", 1)
		var err error
		position, err = c.End(t.Context())
		must(t, err)
		appendShipped(t, c, 1, "to", 21)
	})
	wantRun(t, "restore to whole", cmdline.ExitOK)
	wantRun(t, "verify --dir whole --deleted "+position, cmdline.ExitCorruption, "the content of deleted events")
	wantRun(t, "restore --compact to small", cmdline.ExitOK, "deletions so far are final")
	wantRun(t, "verify --dir small --deleted "+position, cmdline.ExitOK, "21 events")
	withOptions(t, "small", node.Options{Buckets: 1}, func(_ string, _ *node.DB, c *client.Client) {
		ask(t, c, "EAPPEND", "order-1", "Noted", "EXPECTED_VERSION", 20)
		awaitCompaction(t, c)
	})
}
