package objectstore

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"sync/atomic"
	"time"
)

// answerChecker is an [http.RoundTripper] that sees what the S3 library hides: the pages of a listing, whether an
// answer comes from S3 at all, whether the bucket has versions, and whether its objects expire.
type answerChecker struct {
	next        http.RoundTripper
	hasVersions atomic.Bool
	// mayHaveVersions is a weaker sign. Amazon names the version "null" while versioning is suspended, but some servers
	// also do for a bucket that never had it. Google names a generation with and without versioning.
	mayHaveVersions atomic.Bool
	expiry          expiry
}

// An answerError says what is wrong with an answer, and what to do about it.
type answerError string

func (e answerError) Error() string { return string(e) }

const (
	// The library would take this answer for a missing object or bucket.
	errBare404 answerError = "the server answers 404, but not as S3 does: check the endpoint, and the server behind " +
		"its proxy"
	// The library would take this answer for an empty listing.
	errWebPage answerError = "the server answers with a web page, and not as S3 does: check the endpoint and its proxy"

	pagesAdvice = "check the server and its proxy, or try list=v1 in the URL"
)

// headMax is how much of a body is enough to tell its kind.
const headMax = 1024

var (
	s3Error = regexp.MustCompile(`<Error[\s>]`)
	webPage = regexp.MustCompile(`(?i)^\s*<(!doctype html|html)`)
)

// RoundTrip implements [http.RoundTripper].
func (c *answerChecker) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := c.next.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if err := checkAnswer(request, response); err != nil {
		_ = response.Body.Close() // nothing was written to it
		return nil, err
	}
	c.expiry.note(response.Header.Get("X-Amz-Expiration"), time.Now())
	version := response.Header.Get("X-Amz-Version-Id")
	// Cloudflare R2 has no versions, but names one in its answer to each PUT.
	if isVersion(version) && request.Method != http.MethodPut || response.Header.Get("X-Amz-Delete-Marker") == "true" {
		c.hasVersions.Store(true)
	}
	if version == "null" || response.Header.Get("X-Goog-Generation") != "" {
		c.mayHaveVersions.Store(true)
	}
	return response, nil
}

func isVersion(id string) bool { return id != "" && id != "null" }

func checkAnswer(request *http.Request, response *http.Response) error {
	query := request.URL.Query()
	pages, isListing := request.Context().Value(listingKey{}).(*listing)
	isPage := isListing && query.Has("prefix") && response.StatusCode == http.StatusOK // and not the region
	if !isPage && response.StatusCode != http.StatusNotFound {
		return nil
	}
	head, err := peek(response)
	switch {
	case err != nil:
		return err
	case isPage && webPage.Match(head):
		return errWebPage
	case isPage:
		return pages.notePage(cmp.Or(query.Get("continuation-token"), query.Get("marker")))
	case !s3Error.Match(head):
		return errBare404
	}
	return nil
}

// peek returns the first bytes of a body, and leaves them to be read.
func peek(response *http.Response) ([]byte, error) {
	buffered := bufio.NewReaderSize(response.Body, headMax)
	response.Body = struct {
		io.Reader
		io.Closer
	}{buffered, response.Body}
	head, err := buffered.Peek(headMax)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return head, err
}

// A listing follows the pages of one listing. An empty page, as among many delete markers, is progress, too.
type listing struct {
	progress func()
	answered map[string]bool // the tokens of the pages so far
}

type listingKey struct{}

// pagesMax ends a listing whose server invents tokens forever. Full pages would have 100 million names.
const pagesMax = 100_000

// withListing returns the context for the requests of one listing.
func withListing(r request) context.Context {
	return context.WithValue(r, listingKey{}, &listing{progress: r.progress, answered: make(map[string]bool)})
}

func (l *listing) notePage(token string) error {
	switch {
	case l.answered[token]:
		return answerError("the server repeats the pages of a listing: " + pagesAdvice)
	case len(l.answered) == pagesMax:
		return answerError(fmt.Sprintf("a listing has more than %d pages: %s", pagesMax, pagesAdvice))
	}
	l.answered[token] = true
	l.progress()
	return nil
}
