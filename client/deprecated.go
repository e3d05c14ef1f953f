package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"sierradb/core/route"
)

// Subscription is a loop over events that begins at a version or sequence. It belongs to one goroutine.
//
// Deprecated: use [Client.Follow] with positions. After a store was restored from an older backup, a number may stand
// for another event than before.
type Subscription struct {
	o       SubscribeOptions
	err     error // what is wrong with the arguments
	busy    atomic.Bool
	feed    feed
	sources []Position // what is followed; Next is only right in Positions
	open    *source    // of the event that the loop body has not finished
	dirty   bool       // there is something to store
}

// SubscribeOptions are the settings of a [Subscription].
//
// Deprecated: use [Client.Follow].
type SubscribeOptions struct {
	From         From          // where to begin; nil: [Latest]
	Window       int           // how many events the node sends ahead, 1,024
	PartitionKey uuid.UUID     // of the stream, for SubscribeStream
	Positions    Positions     // remembers across restarts where to go on; counts more than From
	Interrupted  func(error)   // is told of lost connections; may be nil
	RetryFor     time.Duration // how long it tries to come back; 0: until the context ends
}

// From says where a [Subscription] begins: [Start], [Latest], or what At and AtPositions return.
//
// Deprecated: use [Client.Follow] with a position.
type From = any

// At begins with version n of each stream, or sequence n of each partition.
//
// Deprecated: use [Client.Follow] with a position, or [Client.ScanStream].
func At(n uint64) string { return strconv.FormatUint(n, 10) }

// AtPositions begins each stream or partition at its position, and all others at Latest, unless Default says otherwise.
//
// Deprecated: use [Client.Follow] with a position.
func AtPositions(positions []Position) FromPositions {
	return FromPositions{positions: slices.Clone(positions), rest: Latest}
}

// FromPositions is what [AtPositions] returns.
//
// Deprecated: use [Client.Follow] with a position.
type FromPositions struct {
	positions []Position
	rest      string
}

// Default returns f with another beginning for what has no position.
func (f FromPositions) Default(n uint64) FromPositions {
	f.rest = At(n)
	return f
}

// Position is how far a [Subscription] is in a stream or partition.
//
// Deprecated: use the Position of an [Event].
type Position struct {
	Stream       string      `json:"stream,omitempty"`       // empty: of a partition
	PartitionKey uuid.UUID   `json:"partition_key,omitzero"` // of the stream, if it has one of its own
	Partition    PartitionID `json:"partition,omitempty"`    // unless it is of a stream
	Next         uint64      `json:"next"`                   // version or sequence of the event that comes next
}

func (p *Position) source() source {
	if p.Stream == "" {
		return source{partition: p.Partition}
	}
	if p.PartitionKey == uuid.Nil {
		return source{stream: p.Stream, key: route.HomeOf(p.Stream)}
	}
	return source{stream: p.Stream, key: p.PartitionKey}
}

// Positions remembers how far a [Subscription] is. Store is called between two events, and never for one that the loop
// body has not finished.
//
// Deprecated: store the Position of an [Event].
type Positions interface {
	Load(ctx context.Context) ([]Position, error)
	Store(ctx context.Context, positions []Position) error
}

// SubscribeStream subscribes to a stream.
//
// Deprecated: use [Client.Follow] with [Streams].
func (c *Client) SubscribeStream(stream string, o SubscribeOptions) *Subscription {
	return c.SubscribeStreams([]StreamID{{ID: stream, PartitionKey: o.PartitionKey}}, o)
}

// SubscribeStreams subscribes to several streams.
//
// Deprecated: use [Client.Follow] with [KeyedStreams].
func (c *Client) SubscribeStreams(streams []StreamID, o SubscribeOptions) *Subscription {
	unique := make([]StreamID, 0, len(streams))
	seen := make(map[StreamID]bool, len(streams))
	for _, id := range streams {
		if id.PartitionKey == route.HomeOf(id.ID) {
			id.PartitionKey = uuid.Nil
		}
		if !seen[id] {
			seen[id] = true
			unique = append(unique, id)
		}
	}
	return c.subscribe(KeyedStreams(unique...), o)
}

// SubscribePartition subscribes to a partition.
//
// Deprecated: use [Client.Follow] with [Partitions].
func (c *Client) SubscribePartition(p Partition, o SubscribeOptions) *Subscription {
	return c.subscribe(Partitions(p), o)
}

// SubscribePartitions subscribes to several partitions.
//
// Deprecated: use [Client.Follow] with [Partitions].
func (c *Client) SubscribePartitions(partitions []Partition, o SubscribeOptions) *Subscription {
	return c.subscribe(Partitions(partitions...), o)
}

// SubscribeAll subscribes to all partitions.
//
// Deprecated: use [Client.Follow] with [All].
func (c *Client) SubscribeAll(o SubscribeOptions) *Subscription { return c.subscribe(All(), o) }

func (c *Client) subscribe(what Selection, o SubscribeOptions) *Subscription {
	s := &Subscription{o: o, err: what.err}
	if o.Window < 0 || o.RetryFor < 0 {
		s.err = &Error{Code: "INVALIDARG", Text: "a number of SubscribeOptions is negative"}
	}
	s.feed = newFeed(c, what, "")
	s.feed.window, s.feed.numbered = orDefault(o.Window, window), s
	return s
}

// Open connects and subscribes. The loop over Events does so by itself.
func (s *Subscription) Open(ctx context.Context) error {
	if !s.busy.CompareAndSwap(false, true) {
		return errLoopRuns
	}
	defer s.busy.Store(false)
	for s.err == nil {
		err := s.feed.connect(ctx)
		if err == nil {
			return nil
		}
		s.feed.disconnect(err)
		if err := s.feed.backOff(ctx, err); err != nil {
			return err
		}
	}
	return s.err
}

var errLoopRuns = errors.New("client: a subscription has one loop at a time")

// Close ends a subscription that was opened. A later loop goes on behind the last finished event.
func (s *Subscription) Close() {
	if s.busy.CompareAndSwap(false, true) {
		s.feed.disconnect(ErrClosed)
		s.busy.Store(false)
	}
}

// Events returns the loop over the events. One is finished when the body asks for the next, or calls Ack.
func (s *Subscription) Events(ctx context.Context) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		if !s.busy.CompareAndSwap(false, true) {
			yield(Event{}, errLoopRuns)
			return
		}
		defer s.busy.Store(false)
		if s.err != nil {
			yield(Event{}, s.err)
			return
		}
		defer s.leave(ctx)
		for {
			e, err := s.feed.event(ctx)
			if err != nil {
				yield(Event{}, errors.Join(err, s.leave(ctx))) // what is finished is stored before the caller hears of the end
				return
			}
			src := source{partition: e.Partition}
			if len(s.feed.what.streams) > 0 {
				src = source{stream: e.Stream, key: e.PartitionKey}
			}
			s.open = &src
			if !yield(e, nil) {
				return
			}
			s.Ack()
		}
	}
}

// Ack says that the event at hand is finished, for bodies that leave the loop with it.
func (s *Subscription) Ack() { s.dirty, s.open = s.dirty || s.open != nil, nil }

// Positions returns how far the subscription is: behind the last finished event of each stream or partition.
func (s *Subscription) Positions() []Position {
	positions := slices.Clone(s.sources)
	for i := range positions {
		p := &positions[i]
		src := p.source()
		p.Next = s.feed.next[src]
		if s.open != nil && *s.open == src {
			p.Next--
		}
	}
	return positions
}

// leave ends the connection, and stores what is finished. An event that is not comes again in the next loop.
func (s *Subscription) leave(ctx context.Context) error {
	s.feed.disconnect(ErrClosed)
	if s.open != nil {
		s.feed.next[*s.open]--
		s.open = nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.feed.c.o.DialTimeout)
	defer cancel()
	return s.store(ctx)
}

// store hands the positions to the program if they have changed.
func (s *Subscription) store(ctx context.Context) error {
	if s.o.Positions == nil || !s.dirty {
		return nil
	}
	if err := s.o.Positions.Store(ctx, s.Positions()); err != nil {
		return fmt.Errorf("store positions: %w", err)
	}
	s.dirty = false
	return nil
}

// retries reports whether the subscription tries to come back, after failures since a time.
func (s *Subscription) retries(err error, since time.Time) bool {
	if s.o.Interrupted != nil {
		s.o.Interrupted(err)
	}
	return s.o.RetryFor == 0 || time.Since(since) < s.o.RetryFor
}

// resolve finds the number of the next event of each stream or partition, once.
func (s *Subscription) resolve(ctx context.Context, n *conn) error {
	if s.sources != nil {
		return nil
	}
	from, ok := s.o.From.(FromPositions)
	if !ok {
		from.rest, ok = s.o.From.(string)
		if s.o.From == nil {
			from.rest, ok = Latest, true
		} else if from.rest == Start {
			from.rest = "0"
		}
	}
	rest, err := strconv.ParseUint(from.rest, 10, 64)
	if !ok || err != nil && from.rest != Latest {
		return &Error{
			Code: "INVALIDARG", Text: fmt.Sprintf("SubscribeOptions.From is %v: expected Start, Latest, At or AtPositions",
				s.o.From),
		}
	}
	if s.o.Positions != nil {
		stored, err := s.o.Positions.Load(ctx)
		if err != nil {
			return fmt.Errorf("load positions: %w", err)
		}
		from.positions = append(slices.Clip(from.positions), stored...) // the later ones count
	}
	next := make(map[source]uint64)
	for _, p := range from.positions {
		next[p.source()] = p.Next
	}
	sources := s.feed.what.sources(n.node.Partitions)
	replies := make(map[source]chan result)
	for _, p := range sources {
		src := p.source()
		if _, known := next[src]; known {
			continue
		}
		next[src] = rest
		if from.rest != Latest {
			continue
		}
		cmd := newCommand("EPSEQ", p.Partition.selector())
		if p.Stream != "" {
			cmd = newCommand("ESVER", p.Stream).key(p.PartitionKey)
		}
		if replies[src], err = n.begin(ctx, cmd); err != nil {
			return err
		}
	}
	for src, reply := range replies {
		v, _, err := n.await(ctx, reply)
		if err == nil && v.IsError() {
			err = parseError(v.Text())
		}
		if err != nil {
			return err
		}
		last, found, err := positionFrom(v)
		if err != nil {
			return err
		}
		if found {
			next[src] = last + 1
		}
	}
	s.sources, s.feed.next = sources, next
	s.dirty = len(replies) > 0 // a program that ends before the first event shall not begin at a later end
	return s.store(ctx)
}

// sources lists what is selected, if the node has n partitions.
func (s *Selection) sources(n int) []Position {
	var list []Position
	for _, id := range s.streams {
		list = append(list, Position{Stream: id.ID, PartitionKey: id.PartitionKey})
	}
	for _, p := range s.partitions {
		if at := (Position{Partition: p.id(n)}); !slices.Contains(list, at) {
			list = append(list, at)
		}
	}
	if len(list) == 0 {
		for p := range n {
			list = append(list, Position{Partition: PartitionID(p)})
		}
	}
	return list
}

// command subscribes to what comes next.
func (s *Subscription) command(ctx context.Context, n *conn) (*command, error) {
	if err := s.resolve(ctx, n); err != nil {
		return nil, err
	}
	cmd, ids := newCommand("ESUB"), make([]string, len(s.sources))
	for i, p := range s.sources {
		ids[i] = p.Stream
		if p.Stream == "" {
			ids[i] = p.Partition.selector()
		} else {
			cmd.word(p.Stream).key(p.PartitionKey)
		}
	}
	switch what := &s.feed.what; {
	case what.streams == nil && what.partitions == nil:
		cmd = newCommand("EPSUB", "*")
	case what.streams == nil:
		cmd = newCommand("EPSUB", strings.Join(ids, ","))
	}
	cmd.word("FROM")
	if len(ids) > 1 {
		cmd.word("MAP")
	}
	for i, p := range s.Positions() {
		if len(ids) > 1 {
			cmd.word(ids[i] + "=" + At(p.Next))
		} else {
			cmd.number(p.Next)
		}
	}
	return cmd.word("WINDOW").number(uint64(s.feed.window)), nil
}

// ReadOptions say what a read returns and how long it waits.
//
// Deprecated: use [ScanOptions], or [Client.Follow] to wait.
type ReadOptions struct {
	PartitionKey uuid.UUID     // that the stream's events were appended with, if any
	From         uint64        // the first version or sequence
	Count        int           // maximum number of events; 0: 100
	Block        time.Duration // how long to wait while there is no event; negative: until the context ends
}

// ReadStream returns events of a stream, and waits for one if there is none.
//
// Deprecated: use [Client.StreamPage], or [Client.Follow] to wait.
func (c *Client) ReadStream(ctx context.Context, stream string, o ReadOptions) (Page, error) {
	sub := c.SubscribeStream(stream, SubscribeOptions{From: At(o.From), PartitionKey: o.PartitionKey, Window: 1})
	return o.read(ctx, sub, func(scan ScanOptions) (Page, error) { return c.StreamPage(ctx, stream, scan) })
}

// ReadPartition is [Client.ReadStream] for a partition and its sequences.
//
// Deprecated: use [Client.PartitionPage], or [Client.Follow] to wait.
func (c *Client) ReadPartition(ctx context.Context, p Partition, o ReadOptions) (Page, error) {
	sub := c.SubscribePartition(p, SubscribeOptions{From: At(o.From), Window: 1})
	return o.read(ctx, sub, func(scan ScanOptions) (Page, error) { return c.PartitionPage(ctx, p, scan) })
}

func (o *ReadOptions) read(ctx context.Context, sub *Subscription, page func(ScanOptions) (Page, error)) (Page, error) {
	scan := ScanOptions{PartitionKey: o.PartitionKey, From: o.From, Limit: orDefault(max(o.Count, 0), 100)}
	p, err := page(scan)
	if err != nil || len(p.Events) > 0 || o.Block == 0 {
		return p, err
	}
	waiting, cancel := ctx, context.CancelFunc(func() {})
	if o.Block > 0 {
		waiting, cancel = context.WithTimeout(ctx, o.Block)
	}
	defer cancel()
	for _, err := range sub.Events(waiting) {
		if err != nil && waiting.Err() == nil {
			return Page{}, err
		}
		break
	}
	return page(scan)
}
