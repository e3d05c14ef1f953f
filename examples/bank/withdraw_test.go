package main

import (
	"errors"
	"log/slog"
	"testing"

	"sierradb/client"
	"sierradb/client/clienttest"
	"sierradb/node"
)

func TestWithdraw(t *testing.T) {
	c := clienttest.NewWith(t, node.Options{Commands: allCommands(), Logger: slog.Default()})
	deposit := client.NewEvent{Stream: "account-7", Name: "Deposited", Payload: []byte("100")}
	if _, err := c.Append(t.Context(), deposit); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the retry withdraws nothing more
		reply, err := c.DoRepeatable(t.Context(), "BANK.WITHDRAW", "account-7", 70, "550e8400-e29b-41d4-a716-446655440001")
		if err != nil || reply.Int != 1 {
			t.Fatalf("got %v, %v, want version 1", reply, err)
		}
	}
	_, err := c.DoRepeatable(t.Context(), "BANK.WITHDRAW", "account-7", 70, "550e8400-e29b-41d4-a716-446655440002")
	if !errors.Is(err, &client.Error{Code: "OVERDRAWN"}) {
		t.Fatalf("got %v, want OVERDRAWN", err)
	}
	// An erased withdrawal must not make its amount available again.
	if _, err := c.Do(t.Context(), "EERASE", "550e8400-e29b-41d4-a716-446655440001"); err != nil {
		t.Fatal(err)
	}
	_, err = c.DoRepeatable(t.Context(), "BANK.WITHDRAW", "account-7", 70, "550e8400-e29b-41d4-a716-446655440003")
	if !errors.Is(err, &client.Error{Code: "NOTFOUND"}) {
		t.Fatalf("got %v, want NOTFOUND", err)
	}
}
