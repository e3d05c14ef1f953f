package client_test

import (
	"errors"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/client/clienttest"
)

func TestDue_IsStoredInAllForms(t *testing.T) {
	db, due := clienttest.New(t), time.UnixMilli(4_000_000_000_000).UTC()
	events := []client.NewEvent{
		{Stream: "s", Name: "E", Due: due.Add(-time.Microsecond)}, {Stream: "s", Name: "E"},
		{Stream: "s", Name: "E", Tags: []string{"a"}}, {Stream: "s", Name: "E", Tags: []string{"a"}, Due: due},
	}
	for range 3 { // from the second time on, the connection knows that it may pack the transaction
		if _, err := db.AppendAll(t.Context(), events...); err != nil {
			t.Fatal(err)
		}
	}
	read := 0
	for e, err := range db.Follow(t.Context(), client.Streams("s").UntilEnd(), client.Start) {
		single, _, getErr := db.Get(t.Context(), e.ID)
		want := events[read%len(events)].Due.Round(time.Millisecond)
		if err := errors.Join(err, getErr); err != nil || !e.Due.Equal(want) || !single.Due.Equal(want) {
			t.Errorf("event %d is due at %v in a page, and at %v alone: %v", read, e.Due, single.Due, err)
		}
		read++
	}
	if read != 3*len(events) {
		t.Errorf("the stream has %d events", read)
	}
}

func TestDue_BeforeTheEpochIsRefused(t *testing.T) {
	db := clienttest.New(t)
	e := client.NewEvent{Stream: "s", Name: "E", Due: time.Unix(-5, 0)}
	_, err := db.AppendTransaction(t.Context(), uuid.New(), e)
	wantError(t, err, client.ErrInvalidArg, "due time")
}

func TestDue_IsPartOfATypedRequest(t *testing.T) {
	db, request := clienttest.New(t), uuid.New()
	paid := client.EventType[payment]{Name: "Paid"}
	e := paid.New("s", payment{})
	e.Due = time.UnixMilli(4_000_000_000_000)
	_, err := db.OnceForRequest(request).Commit(t.Context(), e)
	noError(t, err)
	e.Due = e.Due.Add(time.Millisecond)
	_, err = db.OnceForRequest(request).Commit(t.Context(), e)
	wantError(t, err, client.ErrIDConflict, "")
}

func TestDue_Group(t *testing.T) {
	db := clienttest.New(t)
	if err := db.CreateGroup(t.Context(), client.Group{Name: "g", From: client.Beginning, AfterDue: true}); err != nil {
		t.Fatal(err)
	}
	if groups, err := db.Groups(t.Context()); err != nil || !groups[0].AfterDue {
		t.Errorf("the groups are %+v, %v", groups, err)
	}
}
