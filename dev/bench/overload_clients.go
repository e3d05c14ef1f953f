package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"sierradb/client"
)

// The applications of a storm. They are impatient, so that their clients retry within its ten seconds.
const (
	stormClients = 6
	attemptMax   = time.Second
	callMax      = 3 * time.Second

	// A read passes over all stored events, since the index knows only the category of its prefix. So it costs the
	// server far more than its client, which can then ask for three times the capacity on the same cores.
	stormPrefix = "bulk-{none}"
	stormEvents = 20_000
)

// startForStorm returns a cluster with events, and the addresses of each client. The clients begin at different nodes.
func (t *trial) startForStorm(ctx context.Context) (c *cluster, clients []string, err error) {
	c = t.newCluster(t.binary)
	if err := t.start(ctx, c); err != nil {
		return nil, nil, err
	}
	for first := range stormClients {
		var nodes []string
		for i := range t.nodes {
			nodes = append(nodes, "redis://"+c.nodes[(first+i)%t.nodes].addr)
		}
		clients = append(clients, strings.Join(nodes, ","))
	}
	_, err = lonePipeline(ctx, c.nodes[0], int(stormEvents*t.overloadScale))
	return c, clients, err
}

func (t *trial) stormOfGoAppends(ctx context.Context) error {
	var transactions [bulkKeys][]client.NewEvent
	for key := range transactions {
		one := client.NewEvent{Stream: bulkStream(key), Name: "Bench", Payload: []byte(bulkPayload)}
		transactions[key] = slices.Repeat([]client.NewEvent{one}, bulkEvents)
	}
	c, addresses, err := t.startForStorm(ctx)
	if err != nil {
		return err
	}
	clients := make([]*client.Client, len(addresses))
	for i, addr := range addresses {
		if clients[i], err = client.New(client.Options{Addr: addr, ReplyTimeout: attemptMax}); err != nil {
			return err
		}
		defer clients[i].Close()
	}
	return t.storm(ctx, "a storm of transactions from Go", c, func(number int) error {
		ctx, cancel := context.WithTimeout(ctx, callMax)
		defer cancel()
		_, err := clients[number%len(clients)].AppendAll(ctx, transactions[number%bulkKeys]...)
		return err
	})
}

func (t *trial) stormOfPythonReads(ctx context.Context) error {
	if runProgram(ctx, "python3", "-c", "import redis; from asyncio import timeout") != nil {
		return fmt.Errorf("%w: it needs python3, 3.11 or newer, with the package redis", errSkipped)
	}
	root, err := inModule(ctx, ".")
	if err != nil {
		return err
	}
	c, addresses, err := t.startForStorm(ctx)
	if err != nil {
		return err
	}
	cmd := exec.Command("python3", "-B", "dev/bench/overload_client.py", stormPrefix, fmt.Sprint(callMax.Seconds()))
	cmd.Args = append(cmd.Args, addresses...)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "PYTHONPATH=clients/python/src")
	python, err := t.startCoprocess(cmd)
	if err != nil {
		return err
	}
	do := callsOf(python)
	if err := do(0); err != nil { // which waits for its start
		return err
	}
	return t.storm(ctx, "a storm of reads from Python", c, do)
}

// callsOf leaves calls to a program. It gets the number of each, and prints that with the error, if there is one.
func callsOf(p *coprocess) call {
	var waiting sync.Map // of channels, by number
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for line, err := p.out.ReadString('\n'); err == nil; line, err = p.out.ReadString('\n') {
			number, problem, _ := strings.Cut(strings.TrimSpace(line), " ")
			if result, ok := waiting.LoadAndDelete(number); ok {
				result.(chan string) <- problem
			}
		}
	}()
	return func(number int) error {
		result := make(chan string, 1)
		waiting.Store(fmt.Sprint(number), result)
		if _, err := fmt.Fprintln(p.in, number); err != nil {
			return err
		}
		select {
		case <-ended:
			return errors.New("the client's process has ended")
		case problem := <-result:
			if problem != "" {
				return errors.New(problem)
			}
			return nil
		}
	}
}
