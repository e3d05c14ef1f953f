package client

import (
	"context"

	"github.com/google/uuid"
)

// StreamVersion returns the version of a stream's last event. found is false if it has none.
func (c *Client) StreamVersion(ctx context.Context, stream string) (version uint64, found bool, err error) {
	return c.KeyedStreamVersion(ctx, stream, uuid.Nil)
}

// KeyedStreamVersion is [Client.StreamVersion] for a stream whose events were appended with a
// partition key.
func (c *Client) KeyedStreamVersion(
	ctx context.Context, stream string, key uuid.UUID,
) (version uint64, found bool, err error) {
	v, err := readStream(c, StreamID{ID: stream, PartitionKey: key}, func(ask asker) (Value, error) {
		return ask(ctx, newCommand("ESVER", stream).key(key))
	})
	if err != nil {
		return 0, false, err
	}
	return positionFrom(v)
}

// PartitionSequence returns the sequence of a partition's last event. found is false if it has
// none.
func (c *Client) PartitionSequence(ctx context.Context, p Partition) (sequence uint64, found bool, err error) {
	v, err := c.askOwnNode(ctx, newCommand("EPSEQ", p.selector()))
	if err != nil {
		return 0, false, err
	}
	return positionFrom(v)
}

// positionFrom parses a last version or sequence: a number, or null if there is no event.
func positionFrom(v Value) (n uint64, found bool, err error) {
	if v.IsNull() {
		return 0, false, nil
	}
	n, ok := countFrom(&v)
	if !ok {
		return 0, false, unexpected("a number or null", v)
	}
	return n, true, nil
}
