package actor

// Clock is a node's logical clock, after Lamport. It gives ticks: positive numbers that ascend on a node, and from a
// cause to its effect across nodes. Readers merge buckets by the ticks of their transactions. All actors of a node
// share one Clock. These ticks have nothing to do with the timer event [Tick].
type Clock interface {
	// Next returns a tick above every tick that the clock has given, passed, or received from another node.
	Next(now Instant) int64
	// Pass makes all later ticks exceed the given tick.
	Pass(tick int64)
	// HasHeard reports whether another node has sent its tick since this node started.
	HasHeard() bool
	// PassedBy returns the last tick that a node has sent, or 0. Until it restarts, that node gives only higher ticks.
	PassedBy(node uint32) int64
}

// NextTick returns the next tick of the node's clock, or 0 if there is no clock.
func (env *Env) NextTick() int64 {
	if env.Clock == nil {
		return 0
	}
	return env.Clock.Next(env.Now)
}

// PassTick makes all later ticks of the node's clock exceed the given tick.
func (env *Env) PassTick(tick int64) {
	if env.Clock != nil {
		env.Clock.Pass(tick)
	}
}
