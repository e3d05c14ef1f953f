package main

import (
	"time"

	"github.com/google/uuid"

	"sierradb/client"
)

// The streams are a prefix and an id. All customers share a key in braces, because one rule concerns all their
// addresses.
const (
	coursePrefix    = "course-"
	customersKey    = "{customers}"
	customerPrefix  = customersKey + "customer-"
	departurePrefix = "departure-"
)

func courseStream(id uuid.UUID) client.StreamID {
	return client.StreamID{ID: coursePrefix + id.String()}
}

func customerStream(id uuid.UUID) client.StreamID {
	return client.StreamID{ID: customerPrefix + id.String()}
}

type offer struct {
	Title string `json:"title"`
	Seats int    `json:"seats"`
	Cents int    `json:"cents"`
}

// offerInEuros is schema 1 of an offer, which stored events may still have.
type offerInEuros struct {
	Title string `json:"title"`
	Seats int    `json:"seats"`
	Euros int    `json:"euros"`
}

type size struct {
	Seats int `json:"seats"`
}

type booking struct {
	Reservation uuid.UUID `json:"reservation"`
	Customer    uuid.UUID `json:"customer"`
	At          time.Time `json:"at"`
}

type seat struct {
	Reservation uuid.UUID `json:"reservation"`
}

// contact is personal data, so only the stream of its customer has it.
type contact struct {
	Name  string `json:"name"`
	Email string `json:"email"`
}

type erasure struct {
	Position string `json:"position"`
}

var (
	courseOpened = client.EventType[offer]{Name: "CourseOpened", Schema: 2, Upcasters: map[int]client.Upcaster[offer]{
		1: client.Upcast(func(old offerInEuros) offer { return offer{old.Title, old.Seats, old.Euros * 100} }),
	}}
	courseResized      = client.EventType[size]{Name: "CourseResized"}
	seatReserved       = client.EventType[booking]{Name: "SeatReserved"}
	seatPaid           = client.EventType[seat]{Name: "SeatPaid"}
	seatReleased       = client.EventType[seat]{Name: "SeatReleased"}
	customerRegistered = client.EventType[contact]{Name: "CustomerRegistered"}
	customerLeft       = client.EventType[struct{}]{Name: "CustomerLeft"}
	customerErased     = client.EventType[erasure]{Name: "CustomerErased"}
)
