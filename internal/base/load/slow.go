package load

import (
	"slices"

	"sierradb/core/actor"
)

// SlowMax is how many entries the slow log keeps.
const SlowMax = 128

// SlowCommand is an entry of the slow log. None of its texts shares memory with a client's input.
type SlowCommand struct {
	ID      uint64
	Wall    int64 // when the command ended, in milliseconds since 1970
	Took    actor.Instant
	Command string
	Subject string // the stream, partition or group of its request, if it has one
	Events  int    // of an append

	User, Address, Name string // of the connection
}

// Now returns the time within a batch that has begun at began.
func (l *Ledger) Now(began actor.Instant) actor.Instant {
	if l.clock == nil {
		return began
	}
	return l.clock()
}

// AddSlow adds an entry, and gives it its ID.
func (l *Ledger) AddSlow(c SlowCommand) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.ID = l.slowID
	l.slowID++
	if len(l.slow) == SlowMax {
		i := oldestOfMostFrequent(l.slow)
		l.slow = slices.Delete(l.slow, i, i+1)
	}
	l.slow = append(l.slow, c)
}

// oldestOfMostFrequent returns the oldest entry of the user with the most entries, so that a bulk load does not push
// the commands of its victims out of the log.
func oldestOfMostFrequent(entries []SlowCommand) (oldest int) {
	counts := make(map[string]int)
	most := 0
	for i := len(entries) - 1; i >= 0; i-- {
		user := entries[i].User
		counts[user]++
		if counts[user] >= most {
			oldest, most = i, counts[user]
		}
	}
	return oldest
}

// Slow returns all entries, the newest first.
func (l *Ledger) Slow() []SlowCommand {
	l.mu.Lock()
	defer l.mu.Unlock()
	entries := slices.Clone(l.slow)
	slices.Reverse(entries)
	return entries
}

// ResetSlow removes all entries. No ID is given again.
func (l *Ledger) ResetSlow() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slow = nil
}
