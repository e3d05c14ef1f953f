package main

import (
	"errors"
	"maps"
	"slices"

	"github.com/google/uuid"

	"sierradb/client"
)

// The refusals of the decisions.
var (
	errNoCourse        = errors.New("there is no such course")
	errUnknownCustomer = errors.New("the customer is not registered")
	errFull            = errors.New("the course is full")
	errHasSeat         = errors.New("the customer already has a seat")
	errTooFewSeats     = errors.New("more seats are taken")
	errNoReservation   = errors.New("the reservation is unknown or released")
	errAddressTaken    = errors.New("the address is taken")
)

// A course is the state of one stream. Its methods are decisions: they return new events, and have no side effects.
type course struct {
	offer
	stream string                    // empty until the course is opened
	taken  map[uuid.UUID]reservation // by id
}

type reservation struct {
	customer uuid.UUID
	isPaid   bool
}

var courseEvents = client.NewEvolver(
	client.Evolve(courseOpened, func(_ course, e client.Typed[offer]) course {
		return course{offer: e.Data, stream: e.Stream, taken: make(map[uuid.UUID]reservation)}
	}),
	client.Evolve(courseResized, func(c course, e client.Typed[size]) course {
		c.Seats = e.Data.Seats
		return c
	}),
	client.Evolve(seatReserved, func(c course, e client.Typed[booking]) course {
		c.taken[e.Data.Reservation] = reservation{customer: e.Data.Customer}
		return c
	}),
	client.Evolve(seatPaid, func(c course, e client.Typed[seat]) course {
		c.taken[e.Data.Reservation] = reservation{customer: c.taken[e.Data.Reservation].customer, isPaid: true}
		return c
	}),
	client.Evolve(seatReleased, func(c course, e client.Typed[seat]) course {
		delete(c.taken, e.Data.Reservation)
		return c
	}),
)

var courses = client.Aggregate[course]{Evolve: courseEvents.Evolve}

func (c course) open(stream string, o offer) ([]client.NewEvent, error) {
	if c.stream != "" {
		return nil, nil
	}
	return []client.NewEvent{courseOpened.New(stream, o)}, nil
}

func (c course) resize(seats int) ([]client.NewEvent, error) {
	if seats < len(c.taken) {
		return nil, errTooFewSeats
	}
	return []client.NewEvent{courseResized.New(c.stream, size{seats})}, nil
}

func (c course) reserve(b booking, isRegistered bool) ([]client.NewEvent, error) {
	isOfCustomer := func(r reservation) bool { return r.customer == b.Customer }
	switch {
	case c.stream == "":
		return nil, errNoCourse
	case !isRegistered:
		return nil, errUnknownCustomer
	case slices.ContainsFunc(slices.Collect(maps.Values(c.taken)), isOfCustomer):
		return nil, errHasSeat
	case len(c.taken) >= c.Seats:
		return nil, errFull
	}
	return []client.NewEvent{seatReserved.New(c.stream, b)}, nil
}

func (c course) pay(id uuid.UUID) ([]client.NewEvent, error) {
	switch r, isTaken := c.taken[id]; {
	case c.stream == "":
		return nil, errNoCourse
	case !isTaken:
		return nil, errNoReservation
	case r.isPaid:
		return nil, nil
	}
	return []client.NewEvent{seatPaid.New(c.stream, seat{id})}, nil
}

func (c course) release(id uuid.UUID) ([]client.NewEvent, error) {
	if r, isTaken := c.taken[id]; !isTaken || r.isPaid {
		return nil, nil
	}
	return []client.NewEvent{seatReleased.New(c.stream, seat{id})}, nil
}

// registered says whether a customer exists. Of a forgotten one, only the notice is left.
var registered = client.Aggregate[bool]{AllowDeleted: true, Evolve: client.NewEvolver(
	client.Evolve(customerRegistered, func(bool, client.Typed[contact]) bool { return true }),
	client.Evolve(client.Forgotten, func(bool, client.Typed[struct{}]) bool { return false }),
).Evolve}

// register decides on the events that have the tag of the address.
func register(sameAddress []client.Event, stream string, c contact, tag string) ([]client.NewEvent, error) {
	if len(sameAddress) > 0 {
		return nil, errAddressTaken
	}
	e := customerRegistered.New(stream, c)
	e.Tags = []string{tag}
	e.Expected = client.Empty // a late repeat of the request must not bring a forgotten customer back
	return []client.NewEvent{e}, nil
}
