package actor

// Clock gives ticks: positive numbers that ascend on a node, and from a cause to its effect across nodes. Readers merge
// buckets by the ticks of their transactions. All actors of a node share one Clock.
type Clock interface {
	// Next returns a tick above all that the clock has given, passed or heard.
	Next(now Instant) int64
	// Pass makes all later ticks exceed one.
	Pass(tick int64)
	// HasHeard reports whether another node has sent its tick since this one started.
	HasHeard() bool
}

// NextTick returns the next tick of the node's clock, or 0 if there is no clock.
func (env *Env) NextTick() int64 {
	if env.Clock == nil {
		return 0
	}
	return env.Clock.Next(env.Now)
}

// PassTick makes all later ticks of the node's clock exceed one.
func (env *Env) PassTick(tick int64) {
	if env.Clock != nil {
		env.Clock.Pass(tick)
	}
}
