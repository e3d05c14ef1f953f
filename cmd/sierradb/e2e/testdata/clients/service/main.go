// The service of clients/cases/connections.json in Go.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"sierradb/client"
)

func main() {
	ctx, stream := context.Background(), os.Args[2]
	db, err := client.New(client.Options{Addr: os.Args[1]})
	if err == nil {
		err = db.WaitForCluster(ctx)
	}
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		for e, err := range db.Follow(ctx, client.Streams(stream), client.Start) {
			if err != nil {
				log.Fatal(err)
			}
			fmt.Println("event", e.Name)
		}
	}()
	finish := make(chan struct{})
	handle := func(ctx context.Context, job client.Job) error {
		fmt.Println("begun", job.Name)
		if job.Name == "Slow" {
			<-finish
		}
		_, err := db.Once(job).Commit(ctx, client.NewEvent{Stream: "done-" + stream, Name: job.Name})
		if err == nil {
			fmt.Println("done", job.Name)
		}
		return err
	}
	working, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		if err := db.Work(working, client.Worker{Group: stream, Handle: handle}); !errors.Is(err, context.Canceled) {
			log.Fatal(err)
		}
		fmt.Println("stopped")
	}()
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		switch command, name, _ := strings.Cut(in.Text(), " "); command {
		case "append", "create":
			e := client.NewEvent{Stream: stream, Name: name}
			if command == "create" {
				e.Expected = client.Empty
			}
			_, err := db.Append(ctx, e)
			fmt.Println(outcome(err), name)
		case "abandon":
			limited, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
			if _, err := db.Append(limited, client.NewEvent{Stream: "other", Name: name}); err != nil {
				fmt.Println("abandoned")
			}
			cancel()
		case "upload", "download":
			if err := transfer(ctx, command, name); err != nil {
				log.Print(err)
				fmt.Println("failed")
			}
		case "finish":
			close(finish)
		case "stop":
			stop()
			fmt.Println("stopping")
		}
	}
}

// transfer uses a client that gives a node one second.
func transfer(ctx context.Context, command, bytes string) error {
	db, err := client.New(client.Options{Addr: os.Args[1], ReplyTimeout: time.Second, Retry: client.Retry{For: -1}})
	if err != nil {
		return err
	}
	defer db.Close()
	if command == "upload" {
		size, _ := strconv.Atoi(bytes)
		_, err := db.Append(ctx, client.NewEvent{Stream: "up-" + os.Args[2], Name: "Large", Payload: make([]byte, size)})
		if err == nil {
			fmt.Println("uploaded")
		}
		return err
	}
	count := 0
	for _, err := range db.ScanStream(ctx, "down-"+os.Args[2], client.ScanOptions{}) {
		if err != nil {
			return err
		}
		count++
	}
	fmt.Println("downloaded", count)
	return nil
}

func outcome(err error) string {
	switch {
	case errors.As(err, new(*client.UnknownError)):
		return "unknown"
	case errors.Is(err, client.ErrWrongVersion):
		return "refused"
	case err != nil:
		log.Fatal(err)
	}
	return "stored"
}
