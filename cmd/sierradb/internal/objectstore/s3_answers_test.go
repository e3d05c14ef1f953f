package objectstore

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"

	"sierradb/internal/recovery/archive"
	"sierradb/vfs"
)

// A proof of deletion relies on each Delete that has succeeded, and --accept-loss gives up each missing object.
func TestS3_DistrustsABare404(t *testing.T) {
	useKeys(t)
	b := new(bucket)
	must(t, b.objects.Put("a/b/x", []byte("content")))
	var isDown atomic.Bool
	s := open(t, urlOf(serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/events/" && !isDown.Load() {
			b.ServeHTTP(w, r)
		} else {
			http.NotFound(w, r)
		}
	})), Options{Limit: forever})
	expectOutage := func(name string) {
		t.Helper()
		_, err := s.Get(name)
		for _, err := range []error{err, s.Delete(name), s.Put(name, nil)} {
			expectError(t, err, "404, but not as S3")
		}
	}
	expectOutage("x")
	must(t, s.Delete("y"))
	if _, err := s.Get("y"); !errors.Is(err, vfs.ErrNotExist) {
		t.Errorf("an object that is not listed gives %v", err)
	}
	isDown.Store(true)
	expectOutage("y")
	_, err := s.List("")
	expectError(t, err, "404, but not as S3")
}

func writePage(w http.ResponseWriter, next string) {
	fmt.Fprintf(w, "<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken>"+
		"<NextMarker>%[1]s</NextMarker></ListBucketResult>", next)
}

func TestS3_EmptyPagesAreProgress(t *testing.T) {
	useKeys(t)
	const empty = 5
	s := open(t, urlOf(serve(t, func(w http.ResponseWriter, r *http.Request) {
		if n, _ := strconv.Atoi(r.FormValue("continuation-token")); n < empty {
			writePage(w, strconv.Itoa(n+1))
		} else {
			fmt.Fprint(w, "<ListBucketResult><Contents><Key>a/b/x</Key></Contents></ListBucketResult>")
		}
	})), Options{Limit: forever})
	renewals := 0
	l, err := s.backend.list(request{Context: t.Context(), progress: func() { renewals++ }}, "", "")
	if err != nil || !slices.Equal(l.names, []string{"x"}) || renewals != empty+1 {
		t.Errorf("the listing is %q after %d renewals of the time limit: %v", l.names, renewals, err)
	}
}

func TestS3_WrongListings(t *testing.T) {
	useKeys(t)
	f := func(options, want string, answer http.HandlerFunc) {
		t.Helper()
		_, err := open(t, urlOf(serve(t, answer))+options, Options{Limit: forever}).List("")
		expectError(t, err, want)
	}
	circle := func(w http.ResponseWriter, r *http.Request) {
		n, _ := strconv.Atoi(r.FormValue("continuation-token") + r.FormValue("marker"))
		writePage(w, strconv.Itoa(n%3+1))
	}
	f("", "repeats the pages", circle)
	f("&list=v1", "repeats the pages", circle)
	f("", "try list=v1", func(w http.ResponseWriter, _ *http.Request) { writePage(w, "") })
	f("", "a web page", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<!DOCTYPE html>\n<html><body>Down for maintenance</body></html>")
	})
}

func TestListing_Ends(t *testing.T) {
	l := listing{progress: func() {}, answered: make(map[string]bool)}
	for page := range pagesMax {
		must(t, l.notePage(strconv.Itoa(page)))
	}
	expectError(t, l.notePage("more"), "more than 100000 pages")
}

func TestS3_OnlyAReadConfirmsTheVersionOfAPut(t *testing.T) {
	useKeys(t)
	for _, isVersioned := range []bool{false, true} {
		b := new(bucket)
		var reads atomic.Int32
		s := open(t, urlOf(serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet {
				reads.Add(1)
			}
			if r.Method == http.MethodPut || isVersioned {
				w.Header().Set("X-Amz-Version-Id", "7")
			}
			b.ServeHTTP(w, r)
		})), Options{Limit: forever})
		for range 2 {
			must(t, s.Put("x", []byte("content")))
			if s.HasVersions() != isVersioned || reads.Load() != 1 {
				t.Errorf("versions: %t after %d reads, want %t after one", s.HasVersions(), reads.Load(), isVersioned)
			}
		}
	}
}

func TestS3_ThrottlingIsNoRefusal(t *testing.T) {
	useKeys(t)
	f := func(status int, code string, lasts bool) {
		t.Helper()
		err := open(t, urlOf(serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
		})), Options{Limit: forever}).Delete("x")
		if errors.Is(err, archive.ErrRefused) != lasts {
			t.Errorf("%d %s: %v, want a refusal: %t", status, code, err, lasts)
		}
		if !lasts {
			expectError(t, err, "too busy")
		}
	}
	f(400, "ThrottlingException", false)
	f(400, "RequestTimeout", false)
	f(403, "RequestThrottled", false)
	f(408, "Other", false)
	f(400, "ExpiredToken", true)
	f(403, "AccessDenied", true)
}
