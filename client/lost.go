package client

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"sierradb/core/event"
	"sierradb/core/route"
)

// OnLost lets [Client.Follow] and [Client.Pages] go on from a position whose events a restore or ECLUSTER RECOVER has
// removed, where they would otherwise end with [ErrWrongPosition]. Between two turns of the loop, discard gets the
// first lost sequence of each affected partition. It must remove what the program has made of the events from there on,
// because the loop then gets the events that have these sequences now. An error of discard ends the loop.
//
// If the program ends before it has stored a later position, discard is called again at its next start.
func (s Selection) OnLost(discard func(from map[PartitionID]uint64) error) Selection {
	s.onLost = discard
	return s
}

// resumes reports whether the program wants to go on after an error.
func (s *Selection) resumes(err error) bool {
	return s.onLost != nil && errors.Is(err, ErrWrongPosition)
}

// resume tells the program what is lost of a position that a node has refused, and returns where the loop goes on.
func (c *Client) resume(ctx context.Context, what *Selection, at string, refusal error) (string, error) {
	lost, at, err := c.askLost(ctx, what, at, refusal)
	if err != nil {
		return "", err
	}
	return at, what.onLost(lost)
}

// askLost returns the first lost sequences of a position that a node has refused, and the position before them.
func (c *Client) askLost(
	ctx context.Context, what *Selection, at string, refusal error,
) (lost map[PartitionID]uint64, position string, err error) {
	ask, done := c.consumer()
	defer done()
	cmd, err := c.readOf(ctx, ask, what, at, refusal)
	if err != nil {
		return nil, "", err
	}
	lost, position, err = lostOf(ctx, ask, cmd)
	if len(what.streams) > 1 && codeOf(err) == "NOPERM" {
		lost, position, err = c.lostByStream(ctx, ask, what, at)
	}
	if err == nil && len(lost) == 0 {
		return nil, "", refusal // it was not about this position
	}
	return lost, position, err
}

// lostByStream asks about each of several streams, for a user who may not send EPREAD.
func (c *Client) lostByStream(
	ctx context.Context, ask asker, what *Selection, at string,
) (map[PartitionID]uint64, string, error) {
	node, err := c.Hello(ctx)
	if err != nil {
		return nil, "", err
	}
	buckets, err := bucketCount(ctx, ask)
	if err != nil {
		return nil, "", err
	}
	position, err := event.ParsePosition([]byte(at), buckets, node.Partitions)
	if err != nil {
		return nil, "", &Error{Code: "INVALIDARG", Text: err.Error()}
	}
	ofEach := position
	ofEach.Streams = 0 // what holds for all of the streams holds for each
	refused := ofEach.String()
	position.History = 0
	all := make(map[PartitionID]uint64)
	forks := make(map[route.BucketID]event.Place)
	for _, s := range what.streams {
		lost, text, err := lostOf(ctx, ask, s.read(refused))
		if err != nil {
			return nil, "", err
		}
		resumed, err := event.ParsePosition([]byte(text), buckets, node.Partitions)
		if err != nil {
			return nil, "", &Error{Code: "INVALIDARG", Text: err.Error()}
		}
		position.History = max(position.History, resumed.History) // a position at the beginning has 0 in every store
		for partition, sequence := range lost {
			all[partition] = sequence
			b := route.BucketOf(route.PartitionID(partition), buckets)
			// The position of one stream may have passed the events of another.
			if fork, has := forks[b]; !has || resumed.Places[b].Compare(fork) < 0 {
				forks[b] = resumed.Places[b]
			}
		}
	}
	for b, fork := range forks {
		position.Places[b] = fork
	}
	return all, position.String(), nil
}

// lostOf sends a read with RESUME, and returns the first lost sequences and the position of the reply.
func lostOf(ctx context.Context, ask asker, read *command) (lost map[PartitionID]uint64, position string, err error) {
	v, err := ask(ctx, read.word("COUNT").number(0).word("RESUME"))
	if err != nil {
		return nil, "", err
	}
	page := fieldReader{v: v}
	lost = make(map[PartitionID]uint64)
	for _, item := range page.get("lost").Elems {
		r := fieldReader{v: item}
		lost[PartitionID(r.count("partition_id"))] = r.count("sequence")
		if r.err != nil {
			return nil, "", r.err
		}
	}
	position = page.text("position")
	return lost, position, page.err
}

// readOf returns the command that reads a selection from a position that a node has refused.
func (c *Client) readOf(ctx context.Context, ask asker, what *Selection, at string, refusal error) (*command, error) {
	if len(what.streams) == 1 {
		return what.streams[0].read(at), nil
	}
	node, err := c.Hello(ctx)
	if err != nil {
		return nil, err
	}
	if len(what.streams) > 1 {
		buckets, err := bucketCount(ctx, ask)
		if err != nil {
			return nil, err
		}
		position, err := event.ParsePosition([]byte(at), buckets, node.Partitions)
		if err != nil {
			return nil, refusal
		}
		position.Streams = 0 // EPREAD takes no position of a subscription to streams
		at = position.String()
	}
	return what.filter(newCommand("EPREAD", what.selector(node.Partitions), "FROM", at)), nil
}

func bucketCount(ctx context.Context, ask asker) (int, error) {
	v, err := ask(ctx, newCommand("INFO", "keyspace"))
	if err != nil {
		return 0, err
	}
	var buckets uint16
	_, rest, _ := strings.Cut(v.Text(), "\nbuckets:")
	if _, err := fmt.Sscan(rest, &buckets); err != nil {
		return 0, unexpected("the number of buckets", v)
	}
	return int(buckets), nil
}
