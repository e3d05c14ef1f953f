package main

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"time"

	"sierradb/internal/testkit/servertest"
	"sierradb/sim/linear"
)

// Each round has one consumer group of all events of its history. Nobody replays its parked events, so it overtakes.
const (
	groupName    = "everything"
	groupWorkers = 4
	groupLease   = time.Second
	groupTries   = "1000" // so that faults park no event
)

// startGroup creates the group, and lets workers run until ctx ends.
func (r *round) startGroup(ctx context.Context) error {
	create := func(conn *servertest.Conn) error {
		lease := strconv.FormatInt(groupLease.Milliseconds(), 10)
		command := append([]string{"EGROUP", "CREATE", groupName, "FROM", "0"}, r.judgedStreams()...)
		_, err := ask(conn, append(command, "TIMEOUT", lease, "TRIES", groupTries, "ONPARK", "OVERTAKE")...)
		return err
	}
	end := time.Now().Add(agreeMax)
	for err := r.atFirstNode(create); err != nil; err = r.atFirstNode(create) {
		if time.Now().After(end) || !rest(ctx, 100*time.Millisecond) {
			return fmt.Errorf("create the consumer group: %w", err)
		}
	}
	for i := range groupWorkers {
		r.followers.Go(func() { newWorker(r, i).run(ctx) })
	}
	return nil
}

// awaitGroup waits until the group has finished all events, for as long as its lag shrinks. A wrong result counts only
// if it lasts, because a new leader may open events again between two requests.
func (r *round) awaitGroup(ctx context.Context, final contents) {
	least, shrunkAt := uint64(math.MaxUint64), time.Now()
	judge := func(conn *servertest.Conn) error {
		state, err := ask(conn, "EGROUP", "STATE", groupName)
		if err != nil {
			return err
		}
		lag := state.number("lag")
		if lag < least {
			least, shrunkAt = lag, time.Now()
		}
		if lag > 0 || state.err != nil {
			return fmt.Errorf("its state stays %s", state.v)
		}
		parked, err := listParked(conn)
		if err != nil {
			return err
		}
		return r.group.judgeEnd(final, parked)
	}
	for err := r.atFirstNode(judge); err != nil && rest(ctx, 50*time.Millisecond); err = r.atFirstNode(judge) {
		if time.Since(shrunkAt) > catchUpMax {
			r.violate("the consumer group, after all faults: %v", err)
			return
		}
	}
}

func listParked(conn *servertest.Conn) (parked []linear.Event, _ error) {
	for from, more := uint64(0), true; more; {
		page, err := ask(conn, "EGROUP", "PARKED", groupName, "FROM", strconv.FormatUint(from, 10))
		if err != nil {
			return nil, err
		}
		for _, j := range page.jobs() {
			parked = append(parked, j.Event)
		}
		flag := page.get("has_more")
		more, _ = flag.Bool()
		from = page.number("next")
		if page.err != nil {
			return nil, fmt.Errorf("a page of parked events is malformed: %w", page.err)
		}
	}
	return parked, nil
}

// atFirstNode calls use with a new connection.
func (r *round) atFirstNode(use func(*servertest.Conn) error) error {
	conn, err := dial(r.cluster.servers[r.cluster.others()[0]].client)
	if err != nil {
		return err
	}
	defer conn.Close()
	return use(conn)
}

// ask returns the reply to a command, unless that is an error.
func ask(conn *servertest.Conn, args ...string) (*fields, error) {
	v, err := conn.Do(args...)
	if err == nil && v.IsError() {
		err = fmt.Errorf("%s is answered with %s", args[0], v)
	}
	return &fields{v: v}, err
}
