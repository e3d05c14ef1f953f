// Package await has the tasks that ask other actors, and wait for the answers.
//
// A request names its task as the Owner. The actor gets the answer as an event, and passes it to [Task.Resume].
package await

import (
	"sierradb/core/actor"
	"sierradb/internal/base/task"
)

// Task is what a function that may wait takes in place of its actor's Env.
type Task struct {
	*actor.Env // of the present step
	// IsObsolete, if not nil, is asked at each answer. If it reports true, the task ends instead of taking the answer.
	IsObsolete func() bool

	task   *task.Task
	answer any
}

// Go runs a new task until its first wait.
func Go(env *actor.Env, run func(*Task)) {
	task.Go(env, func(t *task.Task) { run(&Task{Env: env, task: t}) })
}

// Next waits for the next answer to any request of the task.
func (k *Task) Next() any {
	k.task.Pause()
	return k.answer
}

// Ask sends the task's only request, and waits until the other actor has filled in the answer.
func (k *Task) Ask(to actor.ID, kind actor.Kind, request any) {
	k.Tell(to, actor.Event{Kind: kind, Body: request})
	k.Next()
}

// Resume gives the task an answer, and runs it until its next wait. It returns false if the task is obsolete.
func (k *Task) Resume(env *actor.Env, answer any) bool {
	if k.IsObsolete != nil && k.IsObsolete() {
		k.Stop()
		return false
	}
	k.Env, k.answer = env, answer
	k.task.Resume()
	k.answer = nil
	return true
}

// Stop ends the task. Later answers have no effect.
func (k *Task) Stop() { k.task.Stop() }
