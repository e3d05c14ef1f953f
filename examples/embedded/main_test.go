package main

import (
	"context"
	"fmt"
	"log"
	"os"
)

// The first run gets its second event live. The second run needs the directory released, and finds both events there.
func Example() {
	dir, err := os.MkdirTemp("", "sierradb-embedded")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	for range 2 {
		if err := run(context.Background(), dir); err != nil {
			fmt.Println(err)
		}
	}
	// Output:
	// user-123 0 UserCreated
	// user-123 1 UserWelcomed
	// user-123 0 UserCreated
	// user-123 1 UserWelcomed
}
