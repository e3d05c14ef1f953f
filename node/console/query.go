package console

import (
	"fmt"
	"html"
	"html/template"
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
	err                error
	wrong, expectation string // the argument that err is about, and the rest of its text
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
		q.wrong = name
		q.expectation = fmt.Sprintf("expected %s, but got %.80q.", what, q.Get(name))
		q.err = &failure{http.StatusBadRequest, name + ": " + q.expectation}
	}
}

// Field returns the attributes of the field of a form. A field with a mistake has the focus, and keeps what was typed.
func (q *query) Field(name string) template.HTMLAttr {
	attributes := fmt.Sprintf(`name="%s" value="%s"`, name, html.EscapeString(strings.ToValidUTF8(q.Get(name), "")))
	if q.wrong == name {
		attributes += ` aria-invalid="true" aria-describedby="mistake" autofocus`
	}
	return template.HTMLAttr(attributes)
}

// number also reads one that was copied from a page, with its commas and its #.
func (q *query) number(name string) (n uint64, given bool) {
	text := strings.ReplaceAll(strings.TrimSpace(q.Get(name)), ",", "")
	n, err := strconv.ParseUint(strings.TrimPrefix(text, "#"), 10, 63)
	if text != "" && err != nil {
		q.expected(name, "a whole number of up to 18 digits, such as 12")
	}
	return n, text != ""
}

func (q *query) uuid(name string) uuid.UUID {
	text := strings.TrimSpace(q.Get(name))
	id, err := uuid.Parse(text)
	if text != "" && err != nil {
		q.expected(name, "a UUID, such as 550e8400-e29b-41d4-a716-446655440000")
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

// prefixIn returns the beginning of stream ids that was typed. It may end with *, as rights and categories are written.
func prefixIn(typed string) string { return strings.TrimSuffix(typed, "*") }

// isID reports whether what was typed may be the id of an event.
func isID(typed string) bool { return uuid.Validate(strings.TrimSpace(typed)) == nil }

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
