package commands

import (
	"sierradb/core/actor"
	"sierradb/core/event"
)

var eventOption = Keywords{"EVENT"}

// jobState writes the reply to EGROUP STATE with EVENT.
func (c *Call) jobState(job event.JobState, d *event.Dealt) {
	state, why := job.Words()
	texts := [][2]string{{"state", state}}
	for _, field := range [][2]string{{"why", why}, {"run", d.Run}, {"consumer", d.Consumer}} {
		if field[1] != "" {
			texts = append(texts, field)
		}
	}
	numbers := 0
	if job.HasReceipt() {
		texts = append(texts, [][2]string{
			{"receipt", string(d.Receipt.Append(nil))}, {"cause", d.Cause.String()}, {"reason", d.Reason},
		}...)
		numbers++
	}
	hasDue := d.Due > 0 || job == event.JobLeased || job == event.JobAwaitsDelay
	if hasDue {
		numbers++
	}
	c.Map(len(texts) + numbers)
	for _, field := range texts {
		c.Simple(field[0])
		if field[1] == "" {
			c.Null()
		} else {
			c.BulkString(field[1])
		}
	}
	if job.HasReceipt() {
		c.count("tries", uint64(d.Tries))
	}
	if hasDue {
		c.count("due_ms", uint64(d.Due/actor.Millisecond))
	}
}
