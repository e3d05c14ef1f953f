package objectstore

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/minio/minio-go/v7"

	"sierradb/internal/recovery/archive"
)

// The S3 library fails at each tag of a listing of versions that it does not know, and so at the listings of Google
// Cloud Storage. So it only signs these requests, and the pages are decoded here.

// A versionPage is a page of a listing of versions. Of each pair of fields, Amazon has the first and Google the second.
type versionPage struct {
	XMLName     xml.Name
	IsTruncated bool
	Versions    []listedVersion `xml:"Version"`
	Markers     []listedVersion `xml:"DeleteMarker"`
	Prefixes    []string        `xml:"CommonPrefixes>Prefix"`
	Contents    []struct{}      // a server that does not know versions lists its objects

	NextKeyMarker, NextMarker string
	NextVersionIDMarker       string `xml:"NextVersionIdMarker"`
	NextGenerationMarker      string
}

type listedVersion struct {
	Key         string
	VersionID   string `xml:"VersionId"`
	Generation  string
	IsLatest    *bool
	DeletedTime string // Google has it for each version that is no longer current
}

func (v listedVersion) id() string { return cmp.Or(v.VersionID, v.Generation) }

func (v listedVersion) isOld() bool { return v.DeletedTime != "" || v.IsLatest != nil && !*v.IsLatest }

// isIncomplete says whether a version can't be told from the current object, which its deletion might then hit.
func (v listedVersion) isIncomplete() bool {
	return v.Key == "" || v.IsLatest == nil && v.DeletedTime == "" || v.isOld() && v.id() == ""
}

const (
	// answerMax is the most bytes of an answer that [s3.send] reads. A page has up to 1,000 names of up to 1,024 bytes.
	answerMax = 16 << 20

	errNoVersionPage answerError = "the server's listing of versions can't be parsed: check the server and its proxy, " +
		"or move the archive to an S3 bucket without versioning"
)

var errListsNoVersions = refusalError{
	errors.New("the server does not list versions: move the archive to an S3 bucket without versioning"),
}

// walkVersions is listVersions for a bucket that may have versions.
func (s *s3) walkVersions(r request, first url.Values, wantsMore func(*versionPage) bool) error {
	pages := &listing{progress: r.progress, answered: make(map[string]bool)}
	for query := (url.Values{}); ; {
		maps.Copy(query, first)
		query.Set("versions", "")
		page, err := s.fetchVersionPage(r, query)
		if err != nil {
			return err
		}
		if err := pages.notePage(query.Encode()); err != nil {
			return err
		}
		if slices.ContainsFunc(page.Versions, listedVersion.isOld) {
			s.answers.hasVersions.Store(true)
		}
		if slices.ContainsFunc(page.Versions, func(v listedVersion) bool { return v.id() != v.VersionID }) {
			s.hasGenerations.Store(true)
		}
		if !wantsMore(page) || !page.IsTruncated {
			return nil
		}
		query = page.next()
		if len(query) == 0 {
			return errNoVersionPage
		}
	}
}

// next returns the parameters that ask for the next page.
func (p *versionPage) next() url.Values {
	query := url.Values{
		"key-marker": {p.NextKeyMarker}, "version-id-marker": {p.NextVersionIDMarker},
		"marker": {p.NextMarker}, "generation-marker": {p.NextGenerationMarker},
	}
	maps.DeleteFunc(query, func(_ string, values []string) bool { return values[0] == "" })
	return query
}

func (s *s3) fetchVersionPage(r request, query url.Values) (*versionPage, error) {
	var body []byte
	var err error
	for range readTries {
		body, err = s.send(r, http.MethodGet, "", query)
		if minio.ToErrorResponse(err).StatusCode == http.StatusNotImplemented {
			return nil, errListsNoVersions
		}
		err = s.explain(err, "ListBucketVersions", "")
		if err == nil || errors.Is(err, archive.ErrRefused) {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	page := new(versionPage)
	err = xml.Unmarshal(body, page)
	isListing := page.XMLName.Local == "ListVersionsResult" || page.XMLName.Local == "ListBucketResult"
	switch {
	case err != nil || !isListing || slices.ContainsFunc(page.Versions, listedVersion.isIncomplete):
		return nil, errNoVersionPage
	case len(page.Contents) > 0:
		return nil, errListsNoVersions
	}
	return page, nil
}

// send sends a request for an object, or for the bucket if key is "", and returns the body of the answer.
func (s *s3) send(r request, method, key string, query url.Values) ([]byte, error) {
	const validFor = 15 * time.Minute // as long as the signature of any other request
	signed, err := s.reader.Presign(r, method, s.bucket, key, validFor, maps.Clone(query))
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(r, method, signed.String(), nil)
	if err != nil {
		return nil, err
	}
	response, err := s.answers.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, answerMax+1))
	switch {
	case err != nil:
		return nil, err
	case len(body) > answerMax:
		return nil, answerError(fmt.Sprintf("an answer has more than %d bytes: check the server and its proxy", answerMax))
	case response.StatusCode < http.StatusMultipleChoices:
		return body, nil
	}
	refusal := minio.ErrorResponse{Code: response.Status}
	_ = xml.Unmarshal(body, &refusal) // an answer without a body has only its status
	refusal.StatusCode = response.StatusCode
	return nil, refusal
}
