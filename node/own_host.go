package node

import (
	"sierradb/core/actor"
	"sierradb/internal/base/task"
	"sierradb/node/internal/runner"
)

// ownHost ends the tasks of actors on behalf of a program's own Host, which knows nothing of tasks.
type ownHost struct {
	Host
	actors map[actor.ID]*taskKeeper
}

// stoppingTasks returns a host whose Remove also ends the actor's tasks.
func stoppingTasks(host Host) Host {
	switch host.(type) {
	case *Runner, *runner.Runner, interface{ StopsTasks() }:
		return host
	}
	return &ownHost{host, make(map[actor.ID]*taskKeeper)}
}

func (h *ownHost) Add(id actor.ID, a actor.Actor) {
	h.actors[id] = &taskKeeper{Actor: a}
	h.Host.Add(id, h.actors[id])
}

func (h *ownHost) Remove(id actor.ID) {
	h.Host.Remove(id)
	if a := h.actors[id]; a != nil {
		delete(h.actors, id)
		task.StopAll(a)
	}
}

func (h *ownHost) stopTasks() {
	for _, a := range h.actors { //det:ok a task that is stopped has no effects
		task.StopAll(a)
	}
}

// taskKeeper takes an actor's tasks out of its Env, which such a host may replace or share.
type taskKeeper struct {
	actor.Actor
	task.Set
}

func (a *taskKeeper) Step(env *actor.Env, ev *actor.Event) {
	a.Actor.Step(env, ev)
	task.Move(env, a)
}

func (a *taskKeeper) Flush(env *actor.Env) {
	a.Actor.Flush(env)
	task.Move(env, a)
}
