package coordinator

import (
	"sierradb/core/actor"
	"sierradb/node/internal/await"
)

// This file limits the coordinator's memory: that of tasks, and that of the groups that read ahead.

const (
	// aheadMax is how many ready events make a group stop reading.
	aheadMax = 1024
	// aheadMin is how many events a group may have ready, however much memory the other groups take.
	aheadMin = 16
	// eventBytes is about how much memory an open event takes, with a stream of its own and its share of garbage.
	eventBytes = 512
	// holdsSizeMin is how much memory the holds of a group may take, in events, however much the other groups take.
	holdsSizeMin = 256
	// tasksMax is how many tasks run for the requests of clients.
	tasksMax = 64
)

// startInTurn starts the task for a client's request, now or once enough earlier ones have ended.
func (c *Coordinator) startInTurn(env *actor.Env, run func(*await.Task)) {
	c.unstarted = append(c.unstarted, run)
	c.startTasks(env)
}

func (c *Coordinator) startTasks(env *actor.Env) {
	for len(c.unstarted) > 0 && c.started < tasksMax {
		run := c.unstarted[0]
		c.unstarted[0], c.unstarted = nil, c.unstarted[1:]
		c.started++
		await.Go(env, func(k *await.Task) {
			defer func() { c.started-- }()
			run(k)
		})
	}
}

// memoryUse is what tables have in memory.
type memoryUse struct {
	eventsInMemory    int
	holdsInMemory     int // the part of that which the holds of streams take
	parkedReasonBytes int // of the reasons of parked events that are not stored yet
	openReasonBytes   int // of the reasons of open events
}

// add adds another use with a sign, which is 1 or -1.
func (m *memoryUse) add(other memoryUse, sign int) {
	m.eventsInMemory += sign * other.eventsInMemory
	m.holdsInMemory += sign * other.holdsInMemory
	m.parkedReasonBytes += sign * other.parkedReasonBytes
	m.openReasonBytes += sign * other.openReasonBytes
}

// measure returns what one table has in memory.
func (t *table) measure() (m memoryUse) {
	if t.group == nil {
		return m
	}
	m.eventsInMemory, m.holdsInMemory = t.group.Size(), t.group.HoldsSize()
	m.openReasonBytes = t.group.ReasonBytes()
	for _, r := range t.group.Reasons() {
		m.parkedReasonBytes += len(r.Text)
	}
	return m
}

func (c *Coordinator) measureTables() memoryUse {
	m := c.inactiveMemory
	for _, t := range c.active {
		m.add(t.measure(), 1)
	}
	return m
}

// countMemory counts the events and reasons that the tables have in memory. Stored progress counts as events.
func (c *Coordinator) countMemory() {
	c.memoryUse = c.measureTables()
	if c.batches != nil {
		c.eventsInMemory += c.batches.bytes / eventBytes
	}
}

// EventMemory returns the bytes of the events that the tables have in memory, and of stored progress.
func (c *Coordinator) EventMemory() (bytes int64) {
	if c.batches != nil {
		bytes = int64(c.batches.bytes)
	}
	return bytes + int64(c.measureTables().eventsInMemory)*eventBytes
}

// wantsMore reports whether the table should read more events of the log.
func (t *table) wantsMore() bool {
	ready, _ := t.group.Ready()
	return ready < aheadMax && t.room() > 0 && !t.holdsTooMany()
}

// holdsTooMany reports whether the group must take no further streams, because held streams have used up the memory. A
// replay or a discard still gets room, since only these free that memory.
func (t *table) holdsTooMany() bool {
	isUsedUp := t.opts.Memory > 0 && int64(t.holdsInMemory)*eventBytes >= t.opts.Memory
	return isUsedUp && t.group.HoldsSize() >= holdsSizeMin
}

// room returns how many more events of the log the table may take. To make room, the group may leave some of its open
// events in the log.
//
// All groups together read ahead up to a soft limit, and groups without consumers only up to half of that limit. Beyond
// the soft limit, a group reads only until aheadMin of its events are ready. Delayed and leased events don't count for
// that minimum, or one stream could stop the other streams. Beyond the hard limit, delayed and leased streams leave
// their later events in the log, and the events that these streams keep do count.
func (t *table) room() int {
	inWindow := t.group.Room()
	if t.opts.Memory == 0 {
		return inWindow
	}
	softBytes := t.opts.Memory
	hardBytes := min(2*t.opts.Memory, t.opts.Part.Most())
	if t.opts.Part != nil {
		softBytes = min(softBytes, hardBytes, t.opts.ReadAhead)
	}
	softLimit := int(softBytes / eventBytes)
	if !t.hasConsumers {
		softLimit /= 2
	}
	belowSoft := softLimit - t.eventsInMemory
	belowHard := int(hardBytes/eventBytes) - t.eventsInMemory
	ready, _ := t.group.Ready()
	needed := aheadMin - ready
	if needed > 0 && belowHard <= 0 {
		t.group.Shed()
	}
	forMinimum := min(needed, max(belowHard, aheadMin-t.group.Len()))
	return min(inWindow, max(belowSoft, forMinimum, 0))
}
