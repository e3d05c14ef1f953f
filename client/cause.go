package client

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/google/uuid"
)

// A cause is one try of a job, or a request. All its values of [Once] share it.
type cause struct {
	lineage
	group, key  string      // those of a job, and empty for a request; key is the partition key
	mistake     string      // why it can't cause a transaction
	steps       sync.Map    // the names of those that a call has taken
	hasReturned atomic.Bool // the handler of the job has
}

// causeKey is the key under which the context of a handler has the cause of its job.
type causeKey struct{}

func (c *cause) isJob() bool { return c.group != "" }

// idOf returns the id of the event with the index n in the transaction of a step.
func (c *cause) idOf(step string, n int) uuid.UUID {
	return IDFrom(c.id, fmt.Sprintf("%s %s %s %d", c.group, c.key, step, n))
}
