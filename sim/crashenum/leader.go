package crashenum

import (
	"errors"

	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// leader is the replica of production on the bucket of a life, driven one batch of
// events at a time. What it applies is guaranteed, because clients and readers see it.
type leader struct {
	l       *life
	r       *replica.Replica
	env     actor.Env
	failing bool // the next barrier fails, and its pages are dropped
	failed  bool
}

// newLeader starts the replica, which elects itself.
func newLeader(l *life) *leader {
	r, err := replica.New(&recordingLog{l.b, l}, replica.Options{
		Buckets: 1, Partitions: partitions, QueueBytes: 1 << 20, Timeout: actor.Second,
	})
	l.check("make the replica", err)
	d := &leader{l: l, r: r, env: actor.Env{Self: replica.ID(0), Rand: actor.NewRand(1), Hooks: actor.NoHooks{}}}
	d.turn(actor.Event{Kind: actor.Start})
	return d
}

// turn gives the replica events and carries out its effects until there are none.
func (d *leader) turn(events ...actor.Event) {
	for len(events) > 0 {
		for i := range events {
			d.r.Step(&d.env, &events[i])
		}
		d.r.Flush(&d.env)
		events = events[:0:0]
		for _, t := range d.env.Out.Tells {
			if t.To == d.env.Self {
				events = append(events, t.Ev)
			}
		}
		barriers := append([]actor.Barrier(nil), d.env.Out.Barriers...)
		d.env.Out.Reset()
		for _, b := range barriers {
			events = append(events, actor.Event{Kind: actor.BarrierDone, Token: b.Token, Err: d.barrier(b)})
		}
	}
}

// barrier carries out a sync and then its deferred work, or lets the sync fail.
func (d *leader) barrier(b actor.Barrier) error {
	if d.failing {
		d.failing, d.failed = false, true
		return d.l.disk.BeginSync(b.Files, b.Dirs).Fail(true)
	}
	if err := syncAll(d.l.fs, b.Files, b.Dirs); err != nil || b.Work == nil {
		return err
	}
	return b.Work()
}

// submit gives the replica a batch of appends. They must succeed unless a sync has
// failed.
func (d *leader) submit(b batch) {
	key := route.KeyOf("stream")
	var appends []*event.Append
	var events []actor.Event
	for _, t := range b {
		a := &event.Append{Transaction: event.Transaction{Key: key, Partition: route.PartitionOf(key, partitions)}}
		for range t.events {
			payload := make([]byte, t.size)
			d.l.rand.Read(payload)
			a.Transaction.Events = append(a.Transaction.Events, event.NewEvent{
				ID: event.NewID(d.l.rand, 1_700_000_000_000, key), Stream: "stream", Name: "Happened", Payload: payload,
			})
		}
		a.Transaction.ID = a.Transaction.Events[0].ID
		appends = append(appends, a)
		events = append(events, actor.Event{From: actor.ID{Role: actor.Session, N: 1}, Kind: event.AppendRequest, Body: a})
	}
	d.turn(events...)
	d.l.point(func() string { return "the script dies when the replica has answered" })
	for _, a := range appends {
		switch {
		case a.Err == nil && len(a.Assigned) != len(a.Transaction.Events) && !d.failed:
			d.l.check("append", errors.New("the replica did not answer"))
		case a.Err != nil && !d.failed:
			d.l.check("append", a.Err)
		}
	}
}

// stop closes the replica in order.
func (d *leader) stop() { d.turn(actor.Event{Kind: actor.Stop}) }

// recordingLog is the bucket as its replica uses it. It notes what the replica wrote
// and what it relies on.
type recordingLog struct {
	*bucket.Bucket
	l *life
}

var _ replica.Log = (*recordingLog)(nil)

// Append implements replica.Log.
func (r *recordingLog) Append(entries []segment.Entry) error { return r.l.put(entries) }

// SaveState implements replica.Log. A start applies up to the saved commit index, which may precede the apply.
func (r *recordingLog) SaveState(st segment.State, sync bool) error {
	r.promise(st.Commit)
	return r.l.saveState(st, sync)
}

// promise notes that the replica takes entries for committed, so that they must stay.
func (r *recordingLog) promise(index uint64) {
	g := &r.l.guaranteed
	g.commit = max(g.commit, index)
	if index > uint64(len(g.synced)) {
		g.synced = r.l.log[:index]
	}
	r.l.guaranteeChanged()
}

// Apply implements replica.Log. What is applied is visible.
func (r *recordingLog) Apply(e segment.Entry) error {
	r.promise(e.Index)
	r.l.point(func() string { return "the script dies when an entry is visible" })
	return r.Bucket.Apply(e)
}

// syncAll makes files and then directories durable, as the barrier of a replica
// does.
func syncAll(fs vfs.FS, files []vfs.File, dirs []string) error {
	for _, f := range files {
		if err := f.Sync(); err != nil {
			return err
		}
	}
	for _, d := range dirs {
		if err := fs.SyncDir(d); err != nil {
			return err
		}
	}
	return nil
}
