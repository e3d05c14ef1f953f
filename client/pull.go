package client

import (
	"context"
	"iter"
	"slices"
	"time"
)

// A puller reads a selection page by page with EREAD or EPREAD, on a connection of its own.
type puller struct {
	c          *Client
	ask        asker
	what       *Selection
	positions  bool // each event needs its position
	isFollow   bool // the last page needs no position
	partitions int  // of the store

	block          time.Duration // how long a request waits for an event
	mustBeComplete bool          // a page that passes over a trimmed event is an error, as for a read model
}

// pulled is the reply to one request, or the reason why there is none.
type pulled struct {
	page   Page
	packed Value // holds the events
	err    error
}

// pages returns the pages behind a position that begin has returned, up to the first one that says that there are no
// more. The node reads the next page while the loop is busy with the current one. A page's events may share memory.
func (p *puller) pages(ctx context.Context, at string) iter.Seq2[Page, error] {
	return func(yield func(Page, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		replies := make(chan pulled)
		go p.readAhead(ctx, at, replies)
		defer func() {
			cancel()
			for range replies { // so that it opens no connection after the loop has ended
			}
		}()
		wanted := make(map[source]bool, len(p.what.streams))
		for _, s := range p.what.streams {
			wanted[s.source()] = true
		}
		for r := range replies {
			switch {
			case r.err != nil:
			case ctx.Err() != nil:
				r.err = context.Cause(ctx)
			case p.c.life.Err() != nil:
				r.err = ErrClosed
			default:
				r.page.Events, r.err = unpack(r.packed)
			}
			if r.err != nil {
				yield(Page{}, r.err)
				return
			}
			if len(p.what.streams) > 1 { // EPREAD returns all streams of their partitions
				r.page.Events = slices.DeleteFunc(r.page.Events, func(e Event) bool {
					return !wanted[source{stream: e.Stream, key: e.PartitionKey}]
				})
			}
			if !yield(r.page, nil) {
				return
			}
		}
	}
}

// begin replaces Start, Latest or a time by its position, which a lost connection then can't move.
func (p *puller) begin(ctx context.Context, at string) (string, error) {
	node, err := p.c.Hello(ctx)
	p.partitions = node.Partitions
	if err != nil || !isOpen(at) {
		return at, err
	}
	v, err := p.ask(ctx, p.what.edge(p.partitions, at))
	if err != nil {
		return "", err
	}
	return positionIn(v)
}

// readAhead sends one page after the other to a channel. It closes the channel after the last page or an error.
func (p *puller) readAhead(ctx context.Context, at string, to chan<- pulled) {
	defer close(to)
	for more := true; more; {
		r := p.request(ctx, at)
		at, more = r.page.Position, r.err == nil && r.page.More
		to <- r
	}
}

// request asks for the page behind a position. It leaves the events to the loop, so that the next request does not wait
// for them.
func (p *puller) request(ctx context.Context, at string) pulled {
	var cmd *command
	if len(p.what.streams) == 1 {
		cmd = p.what.streams[0].read(at)
	} else {
		cmd = p.what.filter(newCommand("EPREAD", p.what.selector(p.partitions), "FROM", at))
	}
	// With BLOCK, a node answers in time however many trimmed events it has to pass over.
	cmd.word("COUNT").number(pageDefault).word("BLOCK").number(uint64(max(p.block.Milliseconds(), 1)))
	return p.send(ctx, cmd)
}

// send sends a read in the packed form.
func (p *puller) send(ctx context.Context, cmd *command) (r pulled) {
	cmd.word("PACKED")
	if p.positions {
		cmd.word("WITHPOSITIONS")
	}
	if p.mustBeComplete {
		cmd.newWord(withTrimmedWord)
	}
	// A reader that takes nothing has the connection parse a copy of the reply, and keep its large buffer.
	cmd.read = func(*messageReader, []byte) bool { return false }
	v, err := p.ask(ctx, cmd)
	if err != nil {
		return pulled{err: err}
	}
	r.packed = v
	r.page, r.err = pageHeadFrom(v)
	if r.err == nil {
		r.err = r.page.checkComplete(allowInModel)
	}
	// A read from a version has no positions. Follow can do without them if no further page is needed.
	if r.err == nil && r.page.Position == "" && (r.page.More || !p.isFollow) {
		r.err = unexpected("a page with a position", v)
	}
	return r
}
