package coordinator

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/group"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// A replica that has diverged may have led the bucket, and stored a progress that names places and events of its own
// history (decision 0243).

// rewind stores a progress that stands at a fork of the log, because the group has its head from a replica that has
// diverged there. lost has, by source, the first sequence behind the fork. The group gets all later events again.
func (t *table) rewind(env *actor.Env, fork event.Place, lost []uint64) {
	if t.progress != nil || t.writing {
		return // the next subscription is refused, too
	}
	env.Hooks.Observe(&Rewound{Bucket: t.o.Bucket, Group: t.def.Name})
	p := t.g.Progress(env.Now, t.savedTime(env))
	p.Head = fork
	if start := t.def.Start[t.o.Bucket]; start.Compare(fork) > 0 {
		p.Head = start
	}
	t.dropOpenFrom(p, lost)
	t.progress = p
	t.eventID = event.NewTransactionID(env.Rand)
	t.isRewound = true
}

// Rewound is the fact that a group goes back to the place at which a replica has diverged.
type Rewound struct {
	Bucket event.BucketID
	Group  string
}

// dropOpenFrom removes the open events from a progress that stand behind a fork.
func (t *table) dropOpenFrom(p *group.Progress, lost []uint64) {
	p.Open = slices.DeleteFunc(p.Open, func(o group.Open) bool {
		i := slices.IndexFunc(t.sources, func(s event.Source) bool { return s.Partition == o.Partition })
		return uint64(o.Sequence) >= lost[i]
	})
}

// loadWithoutForeign is called if the open events of a progress can't be read. If some are of another history, it loads
// the group without them, and its first subscription then rewinds it. Otherwise the table fails.
func (t *table) loadWithoutForeign(env *actor.Env, p *group.Progress, failure error) {
	l := t.subscription(p.Head)
	l.ToFork = true
	lookUp(env, t.o.Bucket, l, func(env *actor.Env, l *replica.Lookup) {
		t.dropSubscriber(env, l.Subscriber)
		open := len(p.Open)
		if l.Lost != nil {
			t.dropOpenFrom(p, l.Lost)
		}
		if len(p.Open) == open {
			t.fail(env, wire.GroupAnswer{Err: failure})
		} else if !t.closed {
			t.load(env, p)
		}
	})
}
