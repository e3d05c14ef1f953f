package session

import (
	"cmp"

	"sierradb/internal/base/task"
)

// The function of a Func runs as a task of its call, which pauses at each request.

// tasksMax is how many commands of a connection may have a task. They run one after the other in any case.
const tasksMax = 2

func (c *call) Go(run func()) {
	c.stopTask() // a module that wraps a Func may have run another function before
	c.s.tasks++
	task.Go(c.s.env, func(k *task.Task) {
		hasReturned := false
		defer func() {
			if c.unwinding != nil {
				c.unwinding.LeaveModule()
				c.unwinding = nil
			}
			if !hasReturned && !k.IsStopped() {
				k.Stop() // or the task would pass a runtime.Goexit on to the session's goroutine
				c.Misuse("ended its goroutine")
			}
		}()
		defer c.contain() // here, the log gets the stack of the function
		c.task = k
		run()
		hasReturned = true
	})
}

func (c *call) Await() error {
	if c.state != callRunning { // a sink can't wait, and its request has been refused as a misuse
		return errModuleFailed
	}
	last, k := c.s.env, c.task
	defer func() {
		c.s.env = cmp.Or(c.s.env, last) // the removal of the session runs deferred calls outside of a step
		if k.IsStopped() && c.unwinding == nil {
			c.unwinding = c.enterModule(false)
		}
	}()
	k.Pause()
	return nil
}

func (c *call) Resume() { c.task.Resume() }

// stopTask is called when a command ends, which its function may not have reached.
func (c *call) stopTask() {
	if c.task != nil {
		c.task.Stop()
		c.task = nil
		c.s.tasks--
	}
}
