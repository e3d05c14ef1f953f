package client

import (
	"cmp"
	"context"
	"io"
	"maps"

	"github.com/google/uuid"

	"sierradb/core/route"
)

// EPREAD is the only command that reads several streams and says when they end, and it needs read=*. For other users,
// the client subscribes to them and asks where each ends.

// An asker sends a read and returns its reply.
type asker func(context.Context, *command) (Value, error)

// needsSubscription reports whether EPREAD has failed for several streams where ESUB may succeed: the user may read
// only those streams, or the position comes from a subscription to them.
func (s *Selection) needsSubscription(err error) bool {
	code := codeOf(err)
	return len(s.streams) > 1 && (code == "NOPERM" || code == "INVALIDARG")
}

// subscribeUntilEnd calls yield for the events of some streams, until each has reached the version that it has now.
func (c *Client) subscribeUntilEnd(
	ctx context.Context, ask asker, what *Selection, at string, yield func(Event, error) bool,
) error {
	f := newFeed(c, *what, at)
	f.what.onLost = nil // the versions at which the loop ends would be those of the lost history
	defer f.disconnect(ErrClosed)
	_, _, err := c.runBy(ctx, retryRead, nil, func() (Value, bool, error) {
		err := f.connect(ctx) // the node checks that the position goes with these streams
		if err != nil {
			f.disconnect(err)
		}
		return Value{}, false, err
	})
	if err != nil {
		return err
	}
	last, err := c.lastVersions(ctx, ask, what, at)
	if err != nil {
		return err
	}
	f.what.onPassed = func(position string) error { // the event that a stream ends with may be trimmed meanwhile
		left, err := c.lastVersions(ctx, ask, what, position)
		if err = cmp.Or(err, what.passed(position)); err != nil {
			return err
		}
		maps.DeleteFunc(last, func(s source, _ uint64) bool { _, has := left[s]; return !has })
		if len(last) == 0 {
			return io.EOF
		}
		return nil
	}
	for len(last) > 0 {
		e, err := f.event(ctx)
		if len(last) == 0 {
			break
		}
		if err != nil {
			return err
		}
		if src := (source{stream: e.Stream, key: e.PartitionKey}); e.Version >= last[src] {
			delete(last, src)
		}
		e.More = len(last) > 0
		if !yield(e, nil) {
			break
		}
	}
	return nil
}

// lastVersions returns the last version of each stream that has events behind a position.
func (c *Client) lastVersions(ctx context.Context, ask asker, what *Selection, at string) (map[source]uint64, error) {
	position, err := Refilter(at) // what holds for all of the streams holds for each
	if err != nil {
		return nil, err
	}
	last := make(map[source]uint64)
	for _, s := range what.streams {
		v, err := ask(ctx, s.read(position).word("COUNT").number(1))
		var p Page
		if err == nil {
			p, err = pageFrom(v)
		}
		if err == nil && (len(p.Events) > 0 || p.More) {
			last[s.source()], _, err = c.KeyedStreamVersion(ctx, s.ID, s.PartitionKey)
		}
		if err != nil {
			return nil, err
		}
	}
	return last, nil
}

// read returns the command that reads the stream behind a position.
func (s StreamID) read(position string) *command {
	return newCommand("EREAD", s.ID).key(s.PartitionKey).word("FROM").word(position)
}

func (s StreamID) source() source {
	if s.PartitionKey == uuid.Nil {
		s.PartitionKey = route.HomeOf(s.ID)
	}
	return source{stream: s.ID, key: s.PartitionKey}
}
