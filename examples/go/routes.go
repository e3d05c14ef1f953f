package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
)

type service struct {
	db      *client.Client
	catalog catalog
	secret  string
}

func (s *service) routes() http.Handler {
	// Authorization belongs here: wrap the routes in a handler that checks the caller.
	mux := http.NewServeMux()
	mux.Handle("POST /courses", route(http.StatusCreated, s.openCourse))
	mux.Handle("GET /courses", route(http.StatusOK, s.listCourses))
	mux.Handle("GET /courses/{id}", route(http.StatusOK, s.showCourse))
	mux.Handle("PATCH /courses/{id}", route(http.StatusNoContent, s.resizeCourse))
	mux.Handle("POST /courses/{id}/reservations", route(http.StatusCreated, s.reserveSeat))
	mux.Handle("POST /courses/{id}/reservations/{reservation}/payment", route(http.StatusNoContent, s.paySeat))
	mux.Handle("POST /customers", route(http.StatusCreated, s.registerCustomer))
	mux.Handle("GET /customers/{id}", route(http.StatusOK, s.showCustomer))
	mux.Handle("DELETE /customers/{id}", route(http.StatusAccepted, s.removeCustomer))
	return mux
}

// hash has a key, so that nobody can test a guess against what stays of a forgotten customer.
func (s *service) hash(text string) string {
	mac := hmac.New(sha256.New, []byte(s.secret))
	mac.Write([]byte(text))
	return hex.EncodeToString(mac.Sum(nil))
}

// once stores the events of a request one time, however often it comes, and refuses its key for another request.
func (s *service) once(r *request) *client.Once {
	return s.db.OnceForRequest(r.key).WithContent([]byte(s.hash(r.URL.Path + "\n" + string(r.body))))
}

type created struct {
	ID uuid.UUID `json:"id"`
}

func (s *service) openCourse(r *request) (any, error) {
	o := offer{Title: r.text("title"), Seats: r.number("seats", 1, seatsMax), Cents: r.number("cents", 0, centsMax)}
	if r.invalid != nil {
		return nil, r.invalid
	}
	stream := courseStream(r.key)
	decide := func(c course) ([]client.NewEvent, error) { return c.open(stream.ID, o) }
	_, err := client.DecideAggregate(r.Context(), s.once(r), stream, courses, decide)
	return created{r.key}, err
}

func (s *service) listCourses(r *request) (any, error) { return s.catalog.courses(r.Context()) }

func (s *service) showCourse(r *request) (any, error) {
	c, err := client.Load(r.Context(), s.db, courseStream(r.id), courses)
	if err != nil {
		return nil, err
	}
	if !c.Found {
		return nil, errNoCourse
	}
	r.replyHeader.Set("ETag", fmt.Sprintf(`"%d"`, c.Version))
	return courseView{r.id, c.State.offer, len(c.State.taken)}, nil
}

func (s *service) resizeCourse(r *request) (any, error) {
	seats, tags := r.number("seats", 1, seatsMax), r.ifMatch()
	if r.invalid != nil {
		return nil, r.invalid
	}
	present, err := client.Load(r.Context(), s.db, courseStream(r.id), courses)
	aggregate := courses
	switch {
	case err != nil:
		return nil, err
	case !present.Found:
		return nil, errNoCourse
	case slices.Contains(tags, fmt.Sprintf(`"%d"`, present.Version)):
		aggregate = courses.At(present.Version)
	case !slices.Contains(tags, "*"):
		return nil, errStale
	}
	decide := func(c course) ([]client.NewEvent, error) { return c.resize(seats) }
	_, err = client.DecideAggregate(r.Context(), s.db, courseStream(r.id), aggregate, decide)
	if errors.Is(err, client.ErrWrongVersion) {
		return nil, errStale
	}
	return nil, err
}

func (s *service) reserveSeat(r *request) (any, error) {
	b := booking{Reservation: r.key, Customer: r.uuid("customer"), At: time.Now().UTC()}
	if r.invalid != nil {
		return nil, r.invalid
	}
	customer, err := client.Load(r.Context(), s.db, customerStream(b.Customer), registered)
	if err != nil {
		return nil, err
	}
	// The decision refuses an unknown customer, because there a repeat of a stored request still succeeds.
	decide := func(c course) ([]client.NewEvent, error) { return c.reserve(b, customer.State) }
	_, err = client.DecideAggregate(r.Context(), s.once(r), courseStream(r.id), courses, decide)
	return created{r.key}, err
}

func (s *service) paySeat(r *request) (any, error) {
	id, ok := parseID(r.PathValue("reservation"))
	if !ok {
		return nil, errBadPath
	}
	decide := func(c course) ([]client.NewEvent, error) { return c.pay(id) }
	_, err := client.DecideAggregate(r.Context(), s.once(r), courseStream(r.id), courses, decide)
	return nil, err
}

func (s *service) registerCustomer(r *request) (any, error) {
	c := contact{Name: r.text("name"), Email: r.text("email")}
	r.require(strings.Contains(c.Email, "@"), "email must have an @")
	if r.invalid != nil {
		return nil, r.invalid
	}
	tag := "email:" + s.hash(strings.Map(lowerASCII, strings.TrimSpace(c.Email)))
	sameAddress := client.Query{Prefixes: []string{customersKey}, Items: []client.QueryItem{{Tags: []string{tag}}}}
	decide := func(found []client.Event) ([]client.NewEvent, error) {
		return register(found, customerStream(r.key).ID, c, tag)
	}
	_, err := s.once(r).Decide(r.Context(), customersKey, sameAddress, decide)
	return created{r.key}, unlessStored(err)
}

// lowerASCII leaves other letters alone, whose lower case differs between programming languages.
func lowerASCII(r rune) rune {
	if r >= 'A' && r <= 'Z' {
		return r - 'A' + 'a'
	}
	return r
}

func (s *service) showCustomer(r *request) (any, error) { return s.catalog.customer(r.Context(), r.id) }

func (s *service) removeCustomer(r *request) (any, error) {
	_, found, err := s.db.StreamVersion(r.Context(), customerStream(r.id).ID)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, errNoCustomer
	}
	left := customerLeft.New(departurePrefix+r.id.String(), struct{}{})
	left.Expected = client.Empty
	_, err = s.db.Append(r.Context(), left)
	return nil, unlessStored(err)
}

// unlessStored drops the error of an event that must be the first of its stream: an earlier request has stored it.
func unlessStored(err error) error {
	if errors.Is(err, client.ErrWrongVersion) {
		return nil
	}
	return err
}
