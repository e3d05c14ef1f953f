package client

import (
	"errors"
	"fmt"
	"sync"

	"github.com/google/uuid"
)

// A cause is one try of a job, or a request. All its values of [Once] share it.
type cause struct {
	lineage
	group, key string         // those of a job, and empty for a request; key is the partition key
	run        string         // of a job, if it has one
	mistake    string         // why it can't cause a transaction
	steps      sync.Map       // the names of those that a call has taken
	calls      sync.WaitGroup // those that have begun before the handler returned

	mu          sync.Mutex // guards the fields below
	hasReturned bool       // the handler of the job has
	lateErr     error      // of the calls that have ended since then
}

// causeKey is the key under which the context of a handler has the cause of its job.
type causeKey struct{}

func (c *cause) isJob() bool { return c.group != "" }

// keyInRun returns the idempotency key of an event's job. clients/cases/README.md specifies it.
func keyInRun(id uuid.UUID, run string) uuid.UUID {
	if run == "" {
		return id
	}
	return IDFrom(id, "run "+run)
}

// isNamedBy reports whether an id is that of the job's event, or its idempotency key.
func (c *cause) isNamedBy(id uuid.UUID) bool { return id == c.id || id == keyInRun(c.id, c.run) }

// idOf returns the id of the event with the index n in the transaction of a step.
func (c *cause) idOf(step string, n int) uuid.UUID {
	return IDFrom(keyInRun(c.id, c.run), fmt.Sprintf("%s %s %s %d", c.group, c.key, step, n))
}

// beginCall reports whether a call of [Once] begins after the handler has returned. end takes the call's error.
func (c *cause) beginCall() (isLate bool, end func(error)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hasReturned {
		return true, func(error) {}
	}
	c.calls.Add(1)
	return false, func(err error) {
		defer c.calls.Done()
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.hasReturned {
			c.lateErr = errors.Join(c.lateErr, err)
		}
	}
}

// noteReturn notes that the handler has returned.
func (c *cause) noteReturn() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hasReturned = true
}

// awaitCalls waits for the calls that the handler has left running, and returns their errors.
func (c *cause) awaitCalls() error {
	c.noteReturn()
	c.calls.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lateErr
}
