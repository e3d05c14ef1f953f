package client

import (
	"context"
	"iter"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
)

// A StreamID identifies a stream.
type StreamID struct {
	ID           string
	PartitionKey uuid.UUID // that its events were appended with; Nil: none was given
}

// A ListedStream is a stream and the version of its last event.
type ListedStream struct {
	StreamID
	Partition int
	Version   uint64
}

// Streams returns an iterator over the streams whose ids begin with prefix, "" for all, in the order of their ids. It
// requests one page at a time and stops after an error.
func (c *Client) Streams(ctx context.Context, prefix string) iter.Seq2[ListedStream, error] {
	return func(yield func(ListedStream, error) bool) {
		if err := c.suspect(mistakeInPrefixes(prefix)); err != nil {
			yield(ListedStream{}, err)
			return
		}
		var last *ListedStream
		for more := true; more; {
			cmd := newCommand("ESTREAMS").word("PREFIX").word(prefix).word("COUNT").number(pageDefault)
			if last != nil {
				cmd.word("AFTER").word(last.ID).key(last.PartitionKey)
			}
			v, _, err := c.run(ctx, retryRead, cmd)
			var page []ListedStream
			if err == nil {
				page, more, err = streamsFrom(v)
			}
			if err != nil {
				yield(ListedStream{}, err)
				return
			}
			for i := range page {
				if !yield(page[i], nil) {
					return
				}
				last = &page[i]
			}
		}
	}
}

func streamsFrom(v Value) (page []ListedStream, more bool, err error) {
	r := fieldReader{v: v}
	hasMore, list := r.get("has_more"), r.get("streams")
	more, ok := hasMore.Bool()
	if r.err == nil && (!ok || list.Kind != resp3.KindArray || more && len(list.Elems) == 0) {
		r.fail("has_more and streams")
	}
	for i := range list.Elems {
		s := fieldReader{v: list.Elems[i]}
		page = append(page, ListedStream{
			StreamID{s.text("stream_id"), s.uuid("partition_key")}, int(s.count("partition_id")), s.count("stream_version"),
		})
		if r.err == nil {
			r.err = s.err
		}
	}
	return page, more, r.err
}
