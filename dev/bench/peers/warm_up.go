package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// A JVM interprets code at first, and optimizes a method only after up to 15,000 calls. So Kafka first gets more
// requests than that. Before each row, it also gets the work of that row until its compilers rest.
const (
	warmUpRequests = 30_000
	warmUpTopic    = "warm-up" // it does not sync, so that a slow disk does not hold the requests up
	warmUpStep     = 2 * time.Second
	// compilingMax is the share of a core below which the compilers count as resting.
	compilingMax = 0.02
)

// warmUpBroker appends to a topic without the dataset, while a subscriber fetches from it.
func warmUpBroker(ctx context.Context, broker *server, limit time.Duration) error {
	kafka := &contestant{name: broker.name, server: broker, connect: kafkaConnector(broker.address, warmUpTopic)}
	subscriber, err := kafka.connect()
	if err != nil {
		return err
	}
	defer subscriber.close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	follow, err := subscriber.follow(ctx)
	if err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- follow(func(string, []string, []byte) error { return nil }) }()
	r := appendRow(1, 4)
	r.ownClients = true // a shared client would join the appends into fewer requests
	x, err := r.newCell(kafka)
	if err != nil {
		return err
	}
	defer x.close()
	for end := time.Now().Add(limit); x.completed < warmUpRequests && time.Now().Before(end); {
		if err := x.turn(ctx, &r, warmUpStep); err != nil {
			return err
		}
	}
	if len(ended) > 0 {
		return fmt.Errorf("the subscription has ended: %w", <-ended)
	}
	broker.isCold = x.completed < warmUpRequests
	return nil
}

// warmUp repeats the work of a cell until the compilers of its JVM rest. After the limit, it marks the cell as cold.
func (x *cell) warmUp(ctx context.Context, r *row, limit time.Duration) error {
	for end := time.Now().Add(limit); time.Now().Before(end); {
		began := time.Now()
		before, err := x.server.compilerTime()
		for err == nil && time.Since(began) < warmUpStep {
			err = x.turn(ctx, r, warmUpStep)
		}
		if err != nil {
			return err
		}
		after, err := x.server.compilerTime()
		if err != nil || (after-before).Seconds() < compilingMax*time.Since(began).Seconds() {
			x.isCold = x.server.isCold
			return err
		}
	}
	x.isCold = true
	return nil
}

// compilerTime returns how long the compiler threads of a JVM have run, or have waited for a core.
func (s *server) compilerTime() (sum time.Duration, _ error) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", s.process.Cmd.Process.Pid))
	for _, thread := range threads {
		name, _ := os.ReadFile(filepath.Join(thread, "comm")) // another thread may have ended meanwhile
		if !strings.Contains(string(name), "Compiler") {
			continue
		}
		text, err := os.ReadFile(filepath.Join(thread, "schedstat"))
		if err != nil {
			return 0, err
		}
		var running, waiting int64
		if _, err := fmt.Sscan(string(text), &running, &waiting); err != nil {
			return 0, fmt.Errorf("parse the schedstat of %s: %w", thread, err)
		}
		sum += time.Duration(running + waiting)
	}
	if sum == 0 {
		return 0, fmt.Errorf("%s shows no work of compiler threads: use a JVM with HotSpot, such as OpenJDK", s.name)
	}
	return sum, nil
}
