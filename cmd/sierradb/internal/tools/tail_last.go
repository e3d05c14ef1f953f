package tools

import (
	"context"
	"iter"

	"sierradb/client"
)

// lastEvents returns the last events of one stream after the other, and then the new ones unless --until-end is set.
func (f *tailOptions) lastEvents(
	ctx context.Context, c *client.Client, what client.Selection,
) iter.Seq2[client.Event, error] {
	return func(yield func(client.Event, error) bool) {
		position, err := c.End(ctx) // before the versions, so that no event falls between the two reads
		if err != nil {
			yield(client.Event{}, err)
			return
		}
		next := make(map[string]uint64)
		for _, stream := range f.streams {
			last, found, err := c.KeyedStreamVersion(ctx, stream, f.partitionKey)
			if err != nil {
				yield(client.Event{}, err)
				return
			}
			if !found || next[stream] > 0 {
				continue
			}
			end := last + 1
			next[stream] = end
			span := client.ScanOptions{PartitionKey: f.partitionKey, From: end - min(end, f.last), Before: &end}
			for e, err := range c.ScanStream(ctx, stream, span) {
				if !yield(e, err) || err != nil {
					return
				}
			}
		}
		if f.untilEnd {
			return
		}
		for e, err := range c.Follow(ctx, what, position) {
			if err == nil && e.Version < next[e.Stream] {
				continue
			}
			if !yield(e, err) {
				return
			}
		}
	}
}
