// This web service sells the seats of courses. README.md says how to start and use it.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"sierradb/client"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the program at once
	if err := run(ctx); err != nil && !errors.Is(err, context.Cause(ctx)) {
		log.Fatal(err)
	}
}

func run(ctx context.Context) (err error) {
	timeToPay, err := time.ParseDuration(cmp.Or(os.Getenv("PAYMENT_SECONDS"), "600") + "s")
	if err != nil || timeToPay <= 0 {
		return errors.New("PAYMENT_SECONDS must be a positive number")
	}
	data := cmp.Or(os.Getenv("DATA"), "data")
	if err := os.MkdirAll(data, 0o700); err != nil {
		return err
	}
	secret, err := loadSecret(data)
	if err != nil {
		return err
	}
	db, disconnect, err := connect(ctx, data)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disconnect()) }()

	queries, err := openPool(data, 8)
	if err != nil {
		return err
	}
	defer queries.Close()
	if err := createTables(ctx, queries); err != nil {
		return err
	}
	modelPool, err := openPool(data, 2) // its own, so that no request can hold up the read model
	if err != nil {
		return err
	}
	defer modelPool.Close()
	model, err := client.NewReadModel(db, "catalog", client.SQL(modelPool), projection)
	if err != nil {
		return err
	}

	tasks := []func(context.Context) error{model.Run}
	for _, w := range workers(db, timeToPay) {
		if err := db.CreateGroup(ctx, w.group); err != nil {
			return err
		}
		tasks = append(tasks, func(ctx context.Context) error {
			return db.Work(ctx, client.Worker{Group: w.group.Name, Handle: w.handler.Handle})
		})
	}
	s := &service{db: db, catalog: catalog{model, queries}, secret: secret}
	return serve(ctx, s.routes(), tasks)
}

// serve answers requests until ctx ends or a task fails. It stops the tasks last, because requests may wait for them.
func serve(ctx context.Context, routes http.Handler, tasks []func(context.Context) error) error {
	listener, err := net.Listen("tcp", "127.0.0.1:"+cmp.Or(os.Getenv("PORT"), "8080"))
	if err != nil {
		return err
	}
	server := &http.Server{Handler: routes, ReadTimeout: 10 * time.Second, WriteTimeout: time.Minute}
	running, stopTasks := context.WithCancel(context.Background())
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return except(server.Serve(listener), http.ErrServerClosed) })
	for _, task := range tasks {
		group.Go(func() error { return except(task(running), context.Canceled) })
	}
	fmt.Println("listening on http://" + listener.Addr().String())

	<-ctx.Done()
	err = server.Shutdown(context.Background())
	stopTasks()
	return errors.Join(err, group.Wait())
}

func except(err, expected error) error {
	if errors.Is(err, expected) {
		return nil
	}
	return err
}
