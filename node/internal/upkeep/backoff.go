package upkeep

// firstPauseTicks is the pause after a first failure.
const firstPauseTicks = 10

// backoff says when one kind of work may begin. Its pause doubles with each failure in a row. Times are timer ticks.
type backoff struct {
	pauseMax int
	pause    int // after the last failure; 0 after a success
	dueAt    int
}

func (b *backoff) isDue(now int) bool { return now >= b.dueAt }

// setDue lets the work begin from a tick on, without changing the pause after the next failure.
func (b *backoff) setDue(tick int) { b.dueAt = tick }

// noteResult begins a pause after a failure. After a success, the next pause is short again.
func (b *backoff) noteResult(now int, err error) {
	if err == nil {
		b.pause = 0
		return
	}
	b.pause = min(max(firstPauseTicks, 2*b.pause), b.pauseMax)
	b.dueAt = now + b.pause
}
