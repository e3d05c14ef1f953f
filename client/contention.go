package client

import "sync"

// contention knows the decisions that have lost to other writers of their streams. A pause may be many times as long as
// a decision takes, so the stream would be idle for most of it. Therefore each decision of this client that ends lets
// one of them go on. The zero value has none.
type contention struct {
	mu       sync.Mutex
	byStream map[StreamID]*losers
}

type losers struct {
	count int
	wake  chan struct{}
}

// enter notes a decision's first loss, and returns the channel that ends its pauses. The decision counts until it calls
// leave, also while it runs, because a winner may end before the loser has learned of its loss.
func (c *contention) enter(stream StreamID) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byStream == nil {
		c.byStream = make(map[StreamID]*losers)
	}
	if c.byStream[stream] == nil {
		c.byStream[stream] = &losers{wake: make(chan struct{}, 1)}
	}
	c.byStream[stream].count++
	return c.byStream[stream].wake
}

func (c *contention) leave(stream StreamID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byStream[stream].count--
	if c.byStream[stream].count == 0 {
		delete(c.byStream, stream)
	}
}

// wakeOne ends the oldest pause at a stream. If all losers are running, it ends the next pause that one of them begins.
func (c *contention) wakeOne(stream StreamID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if lost := c.byStream[stream]; lost != nil {
		select {
		case lost.wake <- struct{}{}:
		default:
		}
	}
}
