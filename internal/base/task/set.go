package task

// Set holds the tasks of one actor that have not ended. It exports no method, so that actor.Env can embed it without
// adding to the public API.
type Set struct{ tasks []*Task }

// Owner is a *Set, or a type that embeds one, such as *actor.Env.
type Owner interface{ taskSet() *Set }

func (s *Set) taskSet() *Set { return s }

// Go runs a new task of an actor until its first pause.
func Go(o Owner, run func(*Task)) {
	t := New(run)
	Add(o, t)
	t.Resume()
}

// Add lets a task end with an actor. It does nothing if the task has an owner already, or has ended.
func Add(o Owner, t *Task) {
	if t.set != nil || t.state == ended {
		return
	}
	s := o.taskSet()
	t.set, t.index = s, len(s.tasks)
	s.tasks = append(s.tasks, t)
}

// Move gives all tasks of one owner to another.
func Move(from, to Owner) {
	for s := from.taskSet(); len(s.tasks) > 0; {
		t := s.tasks[0]
		t.leaveSet()
		Add(to, t)
	}
}

// Count returns how many tasks an actor has.
func Count(o Owner) int { return len(o.taskSet().tasks) }

// StopAll stops the tasks of an actor. Whoever removes an actor calls it.
func StopAll(o Owner) {
	for s := o.taskSet(); len(s.tasks) > 0; {
		s.tasks[len(s.tasks)-1].Stop()
	}
}

func (t *Task) leaveSet() {
	s := t.set
	if s == nil {
		return
	}
	last := len(s.tasks) - 1
	s.tasks[t.index] = s.tasks[last]
	s.tasks[t.index].index = t.index
	s.tasks[last] = nil
	s.tasks = s.tasks[:last]
	t.set = nil
}
