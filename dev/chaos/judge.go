package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/linear"
)

const (
	// agreeMax is how long the nodes may take to show the same events after all faults.
	agreeMax = 20 * time.Second
	// searchMax is how long porcupine may search in one partition.
	searchMax = 5 * time.Second
	pageSize  = 500
)

// contents are the events of all partitions, by sequence.
type contents [][]linear.Event

// extends wants all events of earlier contents in their places.
func (c contents) extends(earlier contents) error {
	for p := range earlier {
		for i, e := range earlier[p] {
			if i >= len(c[p]) {
				return fmt.Errorf("partition %d has %d events, it had %d: %+v is missing", p, len(c[p]), len(earlier[p]), e)
			}
			if c[p][i] != e {
				return fmt.Errorf("in partition %d event %+v is where %+v was", p, c[p][i], e)
			}
		}
	}
	return nil
}

// agree reads all nodes until they show the same. An append whose outcome is unknown may still come
// while they are read.
func (r *round) agree(ctx context.Context) (contents, error) {
	ctx, cancel := context.WithTimeout(ctx, agreeMax)
	defer cancel()
	for {
		var first contents
		var err error
		for _, i := range r.cluster.others() {
			c, readErr := r.readAll(i)
			if first == nil {
				first = c
			}
			if err = readErr; err == nil {
				err = errors.Join(c.extends(first), first.extends(c))
			}
			if err != nil {
				err = fmt.Errorf("node %d: %w", i, err)
				break
			}
		}
		if err == nil {
			return first, nil
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("the nodes do not agree within %s: %w", agreeMax, err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// readAll reads all events through a node.
func (r *round) readAll(node int) (contents, error) {
	c := newClient(r, r.clients+int(r.connections.Add(1)))
	c.node = node
	defer c.disconnect()
	all := make(contents, r.history.partitions)
	for p := range all {
		for more := true; more; {
			op := scanPartition(event.PartitionID(p), uint64(len(all[p])), pageSize)
			if !c.do(op) || op.Outcome != linear.Done {
				return nil, fmt.Errorf("partition %d can't be read: %s", p, op)
			}
			all[p] = append(all[p], op.Events...)
			more = op.More
		}
	}
	return all, nil
}

// judge compares all that clients were told with what there is in the end.
func (r *round) judge(final contents) {
	if err := r.judgeAppends(final); err != nil {
		r.violate("%v", err)
	}
	if err := r.judgeOrder(final); err != nil {
		r.violate("%v", err)
	}
	for _, s := range r.subscribers {
		if err := s.judge(final); err != nil {
			r.violate("%s (%d subscriptions): %v", s, s.lives, err)
		}
	}
	r.judgeMerge(final)
	parts, err := linear.Split(r.history.linear())
	if err != nil {
		r.violate("%v", err)
		return
	}
	for i, p := range parts {
		if err := p.Check(searchMax); errors.Is(err, linear.ErrUndecided) {
			r.once(fmt.Sprintf("seed %d: porcupine can't decide partition %d in %s", r.seed, i, searchMax))
		} else if err != nil {
			r.violate("%v", err)
		}
	}
}

// judgeAppends wants each acknowledged event once and in its place, and none that was refused. Package
// linear would find the same, but not say it as clearly.
func (r *round) judgeAppends(final contents) error {
	places := make(map[string]linear.Event)
	for p := range final {
		for _, e := range final[p] {
			if other, twice := places[e.Name]; twice {
				a, _ := r.history.eventNamed(e.Name)
				return fmt.Errorf("an event is there twice, as %+v and as %+v: %s", other, e, a)
			}
			places[e.Name] = e
		}
	}
	for _, a := range r.history.appends {
		refused := len(a.Attempts) > 0
		for _, attempt := range a.Attempts {
			refused = refused && attempt.Outcome == linear.Refused
			for _, told := range attempt.Events {
				is, there := places[told.Name]
				if !there {
					return fmt.Errorf("acknowledged and lost: %s", a)
				}
				if is.Sequence != told.Sequence || is.Version != told.Version || is.ID != told.ID {
					return fmt.Errorf("acknowledged as %+v, it is %+v: %s", told, is, a)
				}
			}
		}
		if is, there := places[a.Events[0].Name]; refused && there {
			return fmt.Errorf("answered as not done, it is there as %+v: %s", is, a)
		}
	}
	return nil
}

// judgeOrder wants the appends of a connection to a partition in the order in which they were sent, and
// reads to see those before them. Appends that were sent more than once are left out.
func (r *round) judgeOrder(final contents) error {
	type line struct {
		conn      int
		partition event.PartitionID
	}
	places := make(map[string]linear.Event)
	for p := range final {
		for _, e := range final[p] {
			places[e.Name] = e
		}
	}
	last := make(map[line]*operation) // the last append that is there
	for _, op := range r.history.operations {
		if op.append == nil {
			before := last[line{op.conn, op.Selection.Partition}]
			if before == nil || op.Selection.Kind != event.LastVersion || op.Outcome != linear.Done ||
				before.Outcome != linear.Done {
				continue
			}
			e := places[before.append.Events[0].Name]
			if before.append.Events[0].Stream == op.Selection.Stream.ID && op.Count <= e.Version {
				return fmt.Errorf("a read does not see what its connection had appended before:\n    %s\n    %s", before, op)
			}
			continue
		}
		is, there := places[op.append.Events[0].Name]
		if !there || len(op.append.Attempts) > 1 {
			continue
		}
		at := line{op.conn, op.append.Partition}
		if before := last[at]; before != nil {
			if was := places[before.append.Events[0].Name]; was.Sequence > is.Sequence {
				return fmt.Errorf("appends of one connection changed their order: sequence %d and then %d:\n    %s\n    %s",
					was.Sequence, is.Sequence, before, op)
			}
		}
		last[at] = op
	}
	return nil
}

// expects returns how many events a subscriber should have got.
func (s *subscriber) expects(final contents) (n int) {
	for _, source := range s.wanted(final) {
		n += len(source)
	}
	return n
}

// wanted returns the events of each source.
func (s *subscriber) wanted(final contents) [][]linear.Event {
	if s.key.ID == "" {
		return final
	}
	wanted := make([][]linear.Event, len(s.sources))
	for _, e := range final[route.PartitionOf(s.key.Key, len(final))] {
		a, item := s.r.history.eventNamed(e.Name)
		for i, name := range s.sources {
			if a.Events[item].Stream == name {
				wanted[i] = append(wanted[i], e)
			}
		}
	}
	return wanted
}

// judge wants all events once, as they are.
func (s *subscriber) judge(final contents) error {
	for i, wanted := range s.wanted(final) {
		for n, e := range wanted {
			if n >= len(s.seen[i]) {
				return fmt.Errorf("of %s it got %d events, there are %d", s.sources[i], len(s.seen[i]), len(wanted))
			}
			if s.seen[i][n] != e {
				return fmt.Errorf("of %s it got %+v, there is %+v", s.sources[i], s.seen[i][n], e)
			}
		}
		if len(s.seen[i]) > len(wanted) {
			return fmt.Errorf("of %s it got %+v, which is not there", s.sources[i], s.seen[i][len(wanted)])
		}
	}
	return nil
}
