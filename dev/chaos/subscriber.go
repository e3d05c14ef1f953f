package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/sim/linear"
)

// A subscriber follows partitions, or the streams of one key, at one node. When its subscription or its
// connection ends it goes on where it was, and at another node if its own is removed. So it must see each event once
// and in order. It belongs to one goroutine until that has ended.
type subscriber struct {
	r       *round
	node    int
	key     event.StreamKey  // without an ID: it follows all partitions
	sources []string         // partition ids or stream ids
	seen    [][]linear.Event // by source, from the first event on
	window  int
	lives   int          // subscriptions that it has opened
	taken   atomic.Int64 // events
	opened  uint64       // the tick at which the last subscription began
	pushes  []push
}

// push says when an event has arrived, and since when its subscription was open.
type push struct {
	name       string
	opened, at uint64
}

// subscribe starts the subscribers of a node.
func (r *round) subscribe(node int) {
	for _, s := range subscribersFor(r, node) {
		r.subscribers = append(r.subscribers, s)
		r.followers.Go(func() { s.run(r.following) })
	}
}

// subscribersFor returns the subscribers of a node.
func subscribersFor(r *round, node int) []*subscriber {
	all := &subscriber{r: r, node: node}
	for p := range r.history.partitions {
		all.sources = append(all.sources, strconv.Itoa(p))
	}
	streams := &subscriber{r: r, node: node, key: r.streams[node%len(r.streams)], sources: streamNames, window: 64}
	subscribers := []*subscriber{all, streams}
	for _, s := range subscribers {
		s.seen = make([][]linear.Event, len(s.sources))
	}
	return subscribers
}

func (s *subscriber) String() string {
	what := "partitions"
	if s.key.ID != "" {
		what = "streams of key " + s.key.Key.String()
	}
	return fmt.Sprintf("the subscriber of node %d to %s", s.node, what)
}

// run subscribes again and again until ctx ends.
func (s *subscriber) run(ctx context.Context) {
	for ctx.Err() == nil {
		err := s.follow(ctx)
		if !s.r.cluster.servers[s.node].member.Load() {
			s.node = s.r.cluster.after(s.node)
		} else if err != nil {
			s.r.history.broke("%s: %v", s, err)
		}
		rest(ctx, 50*time.Millisecond)
	}
}

// command subscribes from the next event of each source on.
func (s *subscriber) command() []string {
	var args, from []string
	if s.key.ID == "" {
		args = []string{"EPSUB", strings.Join(s.sources, ",")}
	} else {
		args = []string{"ESUB"}
		for _, name := range s.sources {
			args = append(args, name, "PARTITION_KEY", s.key.Key.String())
		}
	}
	for i, name := range s.sources {
		from = append(from, fmt.Sprintf("%s=%d", name, len(s.seen[i])))
	}
	args = append(append(args, "FROM", "MAP"), from...)
	if s.window > 0 {
		args = append(args, "WINDOW", strconv.Itoa(s.window))
	}
	return args
}

// silenceMax is how long a subscriber waits for an event before it asks whether the node is there.
const silenceMax = time.Second

// follow takes the events of one subscription until that ends. The error says why.
func (s *subscriber) follow(ctx context.Context) error {
	c, err := dial(s.r.cluster.servers[s.node].client)
	if err != nil {
		return nil // the node is down
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	if v, err := c.Do("HELLO", "3"); err != nil || v.IsError() {
		return err
	}
	id, err := c.Do(s.command()...)
	if err != nil || id.IsError() {
		return errors.Join(err, errors.New(id.String()))
	}
	s.lives, s.opened = s.lives+1, s.r.history.now()
	c.Patience = silenceMax
	asked := false
	for got := 0; ; {
		v, err := c.Next()
		if err != nil {
			if asked || ctx.Err() != nil || !isTimeout(err) {
				return err
			}
			asked = true
			c.Add("PING")
			if err := c.Flush(); err != nil {
				return err
			}
			continue
		}
		asked = false
		switch {
		case v.Kind != resp3.KindPush: // the reply to PING or EACK
		case v.Elems[0].Text() == "message":
			if err := s.take(v.Elems[3]); err != nil {
				s.r.violate("%s: %v", s, err)
				return err
			}
			got++
			if s.window > 0 && got%16 == 0 {
				c.Add("EACK", id.Text(), strconv.FormatInt(v.Elems[2].Int, 10))
				if err := c.Flush(); err != nil {
					return err
				}
			}
		case v.Elems[0].Text() == "closed":
			return fmt.Errorf("closed: %s", v)
		}
	}
}

func isTimeout(err error) bool {
	var e interface{ Timeout() bool }
	return errors.As(err, &e) && e.Timeout()
}

// take checks that an event is the next one of its source.
func (s *subscriber) take(v resp3.Value) error {
	f := fields{v: v}
	e, stream := f.stored(), f.text("stream_id")
	if f.err != nil {
		return fmt.Errorf("a malformed event %s: %w", v, f.err)
	}
	number, source := e.Sequence, int(e.Partition)
	if s.key.ID != "" {
		number, source = e.Version, -1
		for i, name := range s.sources {
			if name == stream {
				source = i
			}
		}
	}
	if source < 0 || source >= len(s.seen) {
		return fmt.Errorf("got an event that it did not ask for: %s", v)
	}
	if next := uint64(len(s.seen[source])); number != next {
		return fmt.Errorf("expected event %d of %s, got %d: %s", next, s.sources[source], number, v)
	}
	s.seen[source] = append(s.seen[source], e)
	s.pushes = append(s.pushes, push{e.Name, s.opened, s.r.history.now()})
	s.taken.Add(1)
	return nil
}
