package console

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/core/route"
)

// A query is the arguments of a page, and the first mistake in them. Names of streams never stand in the path, where
// browsers and proxies would resolve ".." and "//".
type query struct {
	url.Values
	err error
}

func parseQuery(raw string) *query {
	values, err := url.ParseQuery(raw)
	q := &query{Values: values}
	if err == nil {
		// Browsers change line ends in the fields of a form, so a form passes its stream on as a query within the query.
		values, err = url.ParseQuery(q.Get("of"))
		maps.Copy(q.Values, values)
	}
	if err != nil {
		q.err = &failure{http.StatusBadRequest, "Expected an address with percent-encoded arguments: " + err.Error()}
	}
	return q
}

func (q *query) expected(name, what string) {
	if q.err == nil {
		q.err = &failure{http.StatusBadRequest, fmt.Sprintf("%s: expected %s, got %.80q", name, what, q.Get(name))}
	}
}

// number also reads one that was copied from a page, with its commas.
func (q *query) number(name string) (n uint64, given bool) {
	text := strings.ReplaceAll(strings.TrimSpace(q.Get(name)), ",", "")
	n, err := strconv.ParseUint(text, 10, 63)
	if text != "" && err != nil {
		q.expected(name, "a whole number from 0 to 2^63-1")
	}
	return n, text != ""
}

func (q *query) uuid(name string) uuid.UUID {
	text := strings.TrimSpace(q.Get(name))
	id, err := uuid.Parse(text)
	if text != "" && err != nil {
		q.expected(name, "a UUID")
	}
	return id
}

func (q *query) oneOf(name string, words ...string) string {
	word := strings.ToLower(q.Get(name))
	if word != "" && !slices.Contains(words, word) {
		q.expected(name, "one of "+strings.Join(words, ", "))
	}
	return word
}

const nameMax = 255

func (q *query) name(name string) string {
	if len(q.Get(name)) > nameMax {
		q.expected(name, fmt.Sprintf("at most %d bytes", nameMax))
	}
	return q.Get(name)
}

func (q *query) stream() stream {
	if q.Get("stream") == "" {
		q.expected("stream", "the id of a stream")
	}
	return stream{ID: q.name("stream"), PartitionKey: q.uuid("key")}
}

// link adds arguments to an address, given as names and values in turn. Empty ones are left out. Addresses are
// relative, since a proxy may serve the console below a path of its own.
func link(address string, pairs ...any) string {
	path, raw, _ := strings.Cut(address, "?")
	values, _ := url.ParseQuery(raw) // it was encoded here
	for pair := range slices.Chunk(pairs, 2) {
		if value := fmt.Sprint(pair[1]); value != "" {
			values.Set(fmt.Sprint(pair[0]), value)
		}
	}
	return strings.TrimSuffix(path+"?"+values.Encode(), "?")
}

// A stream can name itself in links.
type stream client.StreamID

// Key returns the partition key, or "" if it is the one that the id has anyway.
func (s stream) Key() string {
	if s.PartitionKey == uuid.Nil || s.PartitionKey == route.HomeOf(s.ID) {
		return ""
	}
	return s.PartitionKey.String()
}

func (s stream) Query() string { return link("", "stream", s.ID, "key", s.Key())[1:] }
func (s stream) Link() string  { return "stream?" + s.Query() }
func (s stream) EventLink(version uint64) string {
	return link("event?"+s.Query(), "version", version)
}
