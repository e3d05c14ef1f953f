package coordinator

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/node/internal/await"
)

// A replica that has diverged may have led the bucket, and may have stored a progress that names places and events of
// its own history (decision 0243). This file takes such a group back to the fork, the place where the histories part.

// rewind begins to store a progress whose head is at the fork, so that the group gets all later events again. lost has
// the first sequence after the fork, by source.
func (t *table) rewind(env *actor.Env, fork event.Place, lost []uint64) {
	if t.progress != nil || t.isWriting {
		return // the next subscription is refused, too, and calls rewind again
	}
	env.Hooks.Observe(&Rewound{Bucket: t.opts.Bucket, Group: t.def.Name})
	t.group.DropHolds(func(ref event.Ref) bool { return t.isAfterFork(ref, lost) })
	p := t.group.Progress(env.Now, t.savedTime(env))
	p.Head = fork
	if start := t.def.Start[t.opts.Bucket]; start.Compare(fork) > 0 && !t.def.Move.Again {
		p.Head = start
	}
	t.dropOpenFrom(p, lost)
	t.progress = p
	t.isRewound = true
}

// dropOpenFrom removes the open events after the fork from a progress.
func (t *table) dropOpenFrom(p *group.Progress, lost []uint64) {
	p.Open = slices.DeleteFunc(p.Open, func(o group.Open) bool { return t.isAfterFork(o.Ref, lost) })
}

func (t *table) isAfterFork(ref event.Ref, lost []uint64) bool {
	source := slices.IndexFunc(t.sources, func(s event.Source) bool { return s.Partition == ref.Partition })
	return uint64(ref.Sequence) >= lost[source]
}

// dropForeign removes the open events of another history from a progress, and reports whether there were any. The group
// can then be loaded, and its first subscription rewinds it.
func (t *table) dropForeign(k *await.Task, p *group.Progress) bool {
	l := t.subscription(p.Head)
	l.ToFork = true
	lookUp(k, t.opts.Bucket, l)
	t.dropSubscriber(k.Env, l.Subscriber)
	openBefore := len(p.Open)
	if l.Lost != nil {
		t.dropOpenFrom(p, l.Lost)
	}
	return len(p.Open) < openBefore
}
