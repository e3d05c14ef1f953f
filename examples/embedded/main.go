// Command embedded keeps a store in ./data, and subscribes to it, without a server or a port.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"

	"sierradb/client"
	"sierradb/node/embedded"
)

func main() {
	if err := run(context.Background(), "data"); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, dir string) error {
	store, err := embedded.Open(dir, embedded.Options{})
	if err != nil {
		return err
	}
	return errors.Join(welcome(ctx, store.Client), store.Close())
}

// welcome creates a user, and reacts to that event with another one.
func welcome(ctx context.Context, db *client.Client) error {
	_, err := db.Append(ctx, client.NewEvent{Stream: "user-123", Name: "UserCreated", Expected: client.Empty})
	if err != nil && !errors.Is(err, client.ErrWrongVersion) { // an earlier run may have created the user
		return err
	}
	// The subscription delivers the stored events, and then each new one.
	for e, err := range db.Follow(ctx, client.All(), client.Start) {
		if err != nil {
			return err
		}
		fmt.Println(e.Stream, e.Version, e.Name)
		if e.Name == "UserWelcomed" {
			break // a service would go on until ctx ends
		}
		_, err = db.Append(ctx, client.NewEvent{Stream: e.Stream, Name: "UserWelcomed", Expected: client.Exactly(0)})
		if err != nil && !errors.Is(err, client.ErrWrongVersion) {
			return err
		}
	}
	return nil
}
