package client

import (
	"context"
	"sync"
	"time"
)

// pausedDecisions are those that have lost to other writers of their streams. A pause may be many times as long as a
// decision takes, so the stream would be idle for most of it. Therefore each decision of this client that ends lets one
// of them go on. The zero value has none.
type pausedDecisions struct {
	mu       sync.Mutex
	byStream map[StreamID]*pausedAtStream
}

type pausedAtStream struct {
	count int
	wake  chan struct{}
}

// pauseDecision is [Client.wait] for a decision on a stream.
func (c *Client) pauseDecision(ctx context.Context, stream StreamID, pause time.Duration) error {
	wake := c.paused.enter(stream)
	defer c.paused.leave(stream)
	return c.waitUnlessWoken(ctx, pause, wake)
}

func (p *pausedDecisions) enter(stream StreamID) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byStream == nil {
		p.byStream = make(map[StreamID]*pausedAtStream)
	}
	if p.byStream[stream] == nil {
		p.byStream[stream] = &pausedAtStream{wake: make(chan struct{}, 1)}
	}
	p.byStream[stream].count++
	return p.byStream[stream].wake
}

func (p *pausedDecisions) leave(stream StreamID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.byStream[stream].count--
	if p.byStream[stream].count == 0 {
		delete(p.byStream, stream)
	}
}

// wakeOne ends the oldest pause at a stream, if there is any.
func (p *pausedDecisions) wakeOne(stream StreamID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if paused := p.byStream[stream]; paused != nil {
		select {
		case paused.wake <- struct{}{}:
		default:
		}
	}
}
