package gateway

import (
	"sync/atomic"

	"sierradb/core/actor"
)

// turnClock has the time of a gateway's last turn. By it the reporter tells a gateway that is busy from one that hangs,
// neither of which answers.
type turnClock struct{ at atomic.Int64 }

func (c *turnClock) note(now actor.Instant) { c.at.Store(int64(now)) }

// LastTurn returns when the last turn began that the gateway has completed. It may be called from any goroutine.
func (g *Gateway) LastTurn() actor.Instant { return actor.Instant(g.turned.at.Load()) }
