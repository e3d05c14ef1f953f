package main

import (
	"errors"
	"reflect"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/client/clienttest"
)

const stream = "course-1"

var (
	ada      = booking{Reservation: uuid.New(), Customer: uuid.New()}
	grace    = booking{Reservation: uuid.New(), Customer: uuid.New()}
	opened   = courseOpened.New(stream, offer{"Knots", 1, 1500})
	reserved = seatReserved.New(stream, ada)
	paid     = seatPaid.New(stream, seat{ada.Reservation})
	released = seatReleased.New(stream, seat{ada.Reservation})
)

func given(t *testing.T, events ...client.NewEvent) course {
	t.Helper()
	c, err := courseEvents.Fold(course{}, clienttest.Given(t, events...))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// want returns a check of a decision's results.
func want(t *testing.T, refusal error, events ...client.NewEvent) func([]client.NewEvent, error) {
	return func(got []client.NewEvent, err error) {
		t.Helper()
		if !errors.Is(err, refusal) || !reflect.DeepEqual(got, events) {
			t.Errorf("got %+v, %v; want %+v, %v", got, err, events, refusal)
		}
	}
}

func TestOpen(t *testing.T) {
	want(t, nil, opened)(given(t).open(stream, offer{"Knots", 1, 1500}))
	want(t, nil)(given(t, opened).open(stream, offer{"Knots", 1, 1500}))
}

func TestOpen_InEuros(t *testing.T) {
	old := client.EventType[offerInEuros]{Name: "CourseOpened"}.New(stream, offerInEuros{"Knots", 1, 15})
	if got := given(t, old).Cents; got != 1500 {
		t.Errorf("the course costs %d cents, want 1500", got)
	}
}

func TestResize(t *testing.T) {
	larger := courseResized.New(stream, size{2})
	want(t, nil, larger)(given(t, opened, reserved).resize(2))
	want(t, errTooFewSeats)(given(t, opened, larger, reserved, seatReserved.New(stream, grace)).resize(1))
}

func TestReserve(t *testing.T) {
	want(t, nil, reserved)(given(t, opened).reserve(ada, true))
	want(t, nil, seatReserved.New(stream, grace))(given(t, opened, reserved, released).reserve(grace, true))
	want(t, errNoCourse)(given(t).reserve(ada, true))
	want(t, errUnknownCustomer)(given(t, opened).reserve(ada, false))
	want(t, errHasSeat)(given(t, opened, reserved, paid).reserve(ada, true))
	want(t, errFull)(given(t, opened, reserved).reserve(grace, true))
}

func TestPay(t *testing.T) {
	want(t, nil, paid)(given(t, opened, reserved).pay(ada.Reservation))
	want(t, nil)(given(t, opened, reserved, paid).pay(ada.Reservation))
	want(t, errNoReservation)(given(t, opened, reserved, released).pay(ada.Reservation))
}

func TestRelease(t *testing.T) {
	want(t, nil, released)(given(t, opened, reserved).release(ada.Reservation))
	want(t, nil)(given(t, opened, reserved, paid).release(ada.Reservation))
	want(t, nil)(given(t, opened, reserved, released).release(ada.Reservation))
}

func TestRegister(t *testing.T) {
	c := contact{"Ada", "ada@example.com"}
	first, err := register(nil, "customer-1", c, "email:1")
	if len(first) != 1 || err != nil {
		t.Fatalf("got %+v, %v; want one event", first, err)
	}
	want(t, errAddressTaken)(register(clienttest.Given(t, first...), "customer-2", c, "email:1"))
}
