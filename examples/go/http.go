package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/google/uuid"

	"sierradb/client"
)

const (
	bodyMax  = 16 << 10
	textMax  = 200
	seatsMax = 10_000
	centsMax = 100_000_000
)

var (
	errInput     = errors.New("invalid input")
	errBadPath   = errors.New("an id in the path is no UUID")
	errTooLarge  = errors.New("the body has more than 16 KiB")
	errNoVersion = errors.New("send the course's ETag as If-Match")
	errStale     = errors.New("If-Match is not the course's present ETag")
)

// The standard for Idempotency-Key puts it in quotes, and many callers leave them out.
var inQuotes = regexp.MustCompile(`^"(.*)"$`)

// statuses lists the errors that the caller may read, and those after which it should repeat the request.
var statuses = []struct {
	status int
	errors []error
}{
	{http.StatusBadRequest, []error{errInput}},
	{http.StatusNotFound, []error{errBadPath, errNoCourse, errNoCustomer}},
	{http.StatusConflict, []error{errFull, errHasSeat, errTooFewSeats, errNoReservation, errAddressTaken}},
	{http.StatusPreconditionFailed, []error{errStale}},
	{http.StatusRequestEntityTooLarge, []error{errTooLarge}},
	{http.StatusUnprocessableEntity, []error{errUnknownCustomer, client.ErrIDConflict}},
	{http.StatusPreconditionRequired, []error{errNoVersion}},
	{http.StatusServiceUnavailable, []error{
		client.ErrUnknown, client.ErrBehind, client.ErrConnection, client.ErrUnavailable, client.ErrLoading,
		client.ErrBusy, client.ErrTimeout, client.ErrNotLeader, client.ErrWrongVersion, client.ErrMatched,
		client.ErrDatabase, client.ErrDiskFull, client.ErrReadOnly, client.ErrUnreadable,
	}},
}

func statusOf(err error) int {
	for _, s := range statuses {
		for _, known := range s.errors {
			if errors.Is(err, known) {
				return s.status
			}
		}
	}
	return http.StatusInternalServerError
}

// route answers with the result of a function as JSON, or with its error.
func route(success int, handle func(*request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, raw *http.Request) {
		var result any
		r, err := readRequest(w, raw)
		if err == nil {
			result, err = handle(r)
		}
		status := success
		if err != nil {
			status = statusOf(err)
			result = map[string]string{"error": err.Error()}
		}
		if status >= http.StatusInternalServerError {
			slog.Error("a request has failed", "route", raw.Pattern, "error", err)
			result = map[string]string{"error": http.StatusText(status)}
		}
		if result == nil {
			w.WriteHeader(status)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(result) // it fails only if the caller has gone
	}
}

// A request has its input checked before anything is stored: an event that the read model's database refuses, such as
// a text with NUL, would stop that model.
type request struct {
	*http.Request
	replyHeader http.Header
	id, key     uuid.UUID // of the path, and the Idempotency-Key of a POST
	body        []byte
	invalid     error // the first mistake that the methods have found
}

func readRequest(w http.ResponseWriter, raw *http.Request) (*request, error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, raw.Body, bodyMax))
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, errTooLarge
	}
	r := &request{Request: raw, replyHeader: w.Header(), body: body}
	r.require(err == nil, "the body is incomplete")
	r.require(isUnicode(body), "the body must be UTF-8, without lone surrogates")
	var ok bool
	if r.id, ok = parseID(raw.PathValue("id")); !ok && raw.PathValue("id") != "" {
		return nil, errBadPath
	}
	r.key, _ = parseID(inQuotes.ReplaceAllString(raw.Header.Get("Idempotency-Key"), "$1"))
	r.require(raw.Method != http.MethodPost || r.key != uuid.Nil, "the header Idempotency-Key must be a new UUID")
	return r, r.invalid
}

// escapes matches a surrogate pair, the start of a lone surrogate as its group, or any other escape of JSON.
var escapes = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]|(\\ud[89a-f])|\\.`)

// isUnicode is false for a body in which encoding/json would replace characters without an error.
func isUnicode(body []byte) bool {
	isLone := func(match [][]byte) bool { return match[1] != nil }
	return utf8.Valid(body) && !slices.ContainsFunc(escapes.FindAllSubmatch(body, -1), isLone)
}

func parseID(text string) (uuid.UUID, bool) {
	id, err := uuid.Parse(text)
	if err != nil || len(text) != len(id.String()) {
		return uuid.Nil, false
	}
	return id, true
}

func (r *request) require(isValid bool, format string, args ...any) {
	if !isValid && r.invalid == nil {
		r.invalid = fmt.Errorf("%w: %s", errInput, fmt.Sprintf(format, args...))
	}
}

// field decodes one field of the body, and reports whether it is there and has the right type.
func (r *request) field(name string, into any) bool {
	var fields map[string]json.RawMessage
	r.require(json.Unmarshal(r.body, &fields) == nil, "the body must be a JSON object")
	return string(fields[name]) != "null" && json.Unmarshal(fields[name], into) == nil
}

func (r *request) text(name string) (text string) {
	ok := r.field(name, &text) && text != "" && utf8.RuneCountInString(text) <= textMax
	r.require(ok && !strings.Contains(text, "\x00"), "%s must be a text of 1 to %d characters without NUL", name, textMax)
	return text
}

func (r *request) number(name string, least, most int) (n int) {
	ok := r.field(name, &n) && n >= least && n <= most
	r.require(ok, "%s must be a whole number from %d to %d", name, least, most)
	return n
}

func (r *request) uuid(name string) uuid.UUID {
	id, ok := parseID(r.text(name))
	r.require(ok, "%s must be a UUID", name)
	return id
}

// ifMatch returns the ETags of that header. It accepts weak ones, because a proxy that compresses makes them weak.
func (r *request) ifMatch() (tags []string) {
	for tag := range strings.SplitSeq(strings.Join(r.Header.Values("If-Match"), ","), ",") {
		tags = append(tags, strings.TrimPrefix(strings.TrimSpace(tag), "W/"))
	}
	if r.Header.Get("If-Match") == "" && r.invalid == nil {
		r.invalid = errNoVersion
	}
	return tags
}
