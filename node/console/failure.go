package console

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"sierradb/client"
)

// A failure is an error, and the page that tells of it.
type failure struct {
	Status int
	Text   string
}

func (f *failure) Error() string                      { return f.Text }
func (f *failure) Title() string                      { return http.StatusText(f.Status) }
func (f *failure) load(context.Context, *visit) error { return nil }

// IsTemporary reports whether the same request may succeed later.
func (f *failure) IsTemporary() bool { return f.Status == http.StatusServiceUnavailable }

var statusOfCode = map[string]int{
	"NOAUTH": http.StatusUnauthorized, "WRONGPASS": http.StatusUnauthorized,
	"NOPERM": http.StatusForbidden, "DENIED": http.StatusForbidden,
	"INVALIDARG": http.StatusBadRequest, "SYNTAX": http.StatusBadRequest, "READERR": http.StatusInternalServerError,
}

// codeOf returns the code of an error of the node, and "" for any other.
func codeOf(err error) string {
	if e, ok := errors.AsType[*client.Error](err); ok {
		return e.Code
	}
	return ""
}

func failureOf(err error) *failure {
	if f, ok := errors.AsType[*failure](err); ok {
		return f
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return &failure{http.StatusServiceUnavailable, "The node did not answer in time."}
	}
	return &failure{cmp.Or(statusOfCode[codeOf(err)], http.StatusServiceUnavailable), err.Error()}
}

func fail(w http.ResponseWriter, r *http.Request, err error) {
	switch f := failureOf(err); {
	case f.Status == http.StatusUnauthorized:
		AskForLogin(w, r, NoLogin)
	case codeOf(err) == "NOPERM" && userOf(r) == "":
		AskForLogin(w, r, f.Text)
	default:
		frameFor(r, "failure", f).respond(w, f.Status)
	}
}

func notFound(w http.ResponseWriter, r *http.Request) {
	fail(w, r, &failure{http.StatusNotFound, "There is no such page."})
}

// keepForm answers a mistake in what was typed with the form that has it. It returns any other error.
func (f frame) keepForm(w http.ResponseWriter, err error) error {
	mistake := failureOf(err)
	isMistake := mistake.Status == http.StatusBadRequest
	if f.Name == "event" && f.Query.Has("id") && (isMistake || mistake.Status == http.StatusNotFound) {
		f.Name = "lookup"
		f.Page = lookupPage{}
		isMistake = true
	}
	fields := formFields[f.Name]
	label, isField := fields[f.Query.wrong]
	switch {
	case !isMistake || fields == nil || f.Query.wrong != "" && !isField:
		return err
	case isField:
		f.Mistake = label + ": " + f.Query.expectation
	default:
		f.Mistake = mistake.Text
	}
	f.Live = false
	f.respond(w, mistake.Status)
	return nil
}

// formFields has the labels of the fields of each page with a form, by their names in the address.
var formFields = map[string]map[string]string{
	"streams": {"prefix": "Stream id prefix"},
	"latest":  {"prefix": "Stream id prefix"},
	"stream":  {"to": "Version"},
	"lookup":  {"id": "Event id"},
	"search": {
		"prefix": "Stream id prefix", "events": "Event names", "tag": "Tag", "correlation": "Correlation id",
		"since": "Committed since",
	},
}

// lookupPage has only the form for the id of an event.
type lookupPage struct{}

func (lookupPage) Title() string                      { return "Open an event" }
func (lookupPage) load(context.Context, *visit) error { return nil }
