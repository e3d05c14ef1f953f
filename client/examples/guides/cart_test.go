package main

import (
	"errors"
	"testing"

	"sierradb/client"
	"sierradb/client/clienttest"
)

func TestCartIsOpenedOnce(t *testing.T) {
	db := clienttest.New(t)
	opened := client.NewEvent{Stream: "cart-1", Name: "Opened", Expected: client.Empty}
	if _, err := db.Append(t.Context(), opened); err != nil {
		t.Fatal(err)
	}
	if _, err := db.Append(t.Context(), opened); !errors.Is(err, client.ErrWrongVersion) {
		t.Fatalf("the second append returns %v", err)
	}
}
