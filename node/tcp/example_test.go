package tcp_test

import (
	"context"
	"fmt"
	"log"
	"net"

	"sierradb/client"
	"sierradb/node"
	"sierradb/node/tcp"
)

// A program that embeds the store can also serve it to Redis clients, on a listener of its own. For a whole server,
// with settings, health checks, metrics and clustering, see package sierradb/cmd/sierradb/cli.
func ExampleServe() {
	ctx := context.Background()
	db, err := node.OpenMemory(node.Options{SegmentSize: 1 << 20})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	server := tcp.Serve(db, ln, tcp.Options{})
	defer server.Shutdown(ctx)

	c, err := client.New(client.Options{Addr: ln.Addr().String()})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	appended, err := c.Append(ctx, client.NewEvent{Stream: "user-123", Name: "UserCreated"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("version", appended.Version)
	// Output: version 0
}
