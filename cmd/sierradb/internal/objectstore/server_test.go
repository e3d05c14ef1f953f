package objectstore

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/internal/recovery/archive/archivetest"
)

const (
	testID     = "the-id-of-the-key"
	testSecret = "the-secret-of-the-key"
	// forever is a time limit that no test reaches.
	forever = time.Hour
)

// useKeys replaces all variables of AWS by the keys of the tests, and leaves no file with keys to be found.
func useKeys(t *testing.T) {
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", t.TempDir())
	t.Setenv(idName, testID)
	t.Setenv(secretName, testSecret)
}

func open(t *testing.T, text string, o Options) *Store {
	t.Helper()
	target, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	s, err := Open(target, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func urlOf(endpoint string) string { return "s3://events/a/b?region=here&endpoint=" + endpoint }

func serve(t *testing.T, h http.HandlerFunc) (endpoint string) {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}

func refuse(w http.ResponseWriter, status int, code, message string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
}

// bucket is as much of S3 as a store needs, for a bucket with the name events.
type bucket struct{ objects archivetest.Memory }

func (b *bucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, "/events/")
	switch {
	case !strings.Contains(r.Header.Get("Authorization"), "Credential="+testID+"/"):
		refuse(w, http.StatusForbidden, "InvalidAccessKeyId", "")
	case r.Method == http.MethodPut:
		data, _ := io.ReadAll(r.Body)
		sum := md5.Sum(data)
		if r.Header.Get("Content-Md5") != base64.StdEncoding.EncodeToString(sum[:]) || r.URL.RawQuery != "" {
			refuse(w, http.StatusBadRequest, "BadDigest", "a single PUT with Content-MD5 is expected")
			return
		}
		_ = b.objects.Put(name, data)
	case r.Method == http.MethodDelete:
		_ = b.objects.Delete(name)
		w.WriteHeader(http.StatusNoContent)
	case name == "":
		b.list(w, r.FormValue("prefix"), r.FormValue("continuation-token"))
	default:
		data, err := b.objects.Get(name)
		if err != nil {
			refuse(w, http.StatusNotFound, "NoSuchKey", "")
			return
		}
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		_, _ = w.Write(data)
	}
}

// list answers with two names at a time.
func (b *bucket) list(w http.ResponseWriter, prefix, after string) {
	type entry struct{ Key, Prefix string }
	var page struct {
		XMLName                  xml.Name `xml:"ListBucketResult"`
		Contents, CommonPrefixes []entry
		IsTruncated              bool
		NextContinuationToken    string
	}
	names, _ := b.objects.List(prefix)
	names = slices.DeleteFunc(names, func(name string) bool { return after != "" && name <= after })
	page.IsTruncated = len(names) > 2
	for _, name := range names[:min(len(names), 2)] {
		page.NextContinuationToken = name
		if strings.HasSuffix(name, "/") {
			page.CommonPrefixes = append(page.CommonPrefixes, entry{Prefix: prefix + name})
		} else {
			page.Contents = append(page.Contents, entry{Key: prefix + name})
		}
	}
	_ = xml.NewEncoder(w).Encode(page)
}

// expectError fails unless an error has some words, and no key.
func expectError(t *testing.T, err error, words ...string) {
	t.Helper()
	text := fmt.Sprint(err)
	isMissing := func(word string) bool { return !strings.Contains(text, word) }
	if err == nil || slices.ContainsFunc(words, isMissing) || !isMissing(testID) || !isMissing(testSecret) {
		t.Errorf("the error is %q; expected %q, and no key", text, words)
	}
}
