package router

import (
	"errors"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
)

// After ECLUSTER RECOVER, a subscription that went on by its numbers alone would skip the new events that have them.
func TestReopen_HasThePositionChecked(t *testing.T) {
	r, env := new(Router), &actor.Env{Hooks: actor.NoHooks{}}
	place := event.Place{Segment: 1, Offset: 72, CRC: 4}
	sub := &subscription{Subscription: &event.Subscription{
		Sources: make([]event.Source, 1), Next: []uint64{7}, Behind: &event.Position{Places: []event.Place{place}},
	}}
	r.reopen(env, &bucketCursor{sub: sub})
	l := env.Out.Tells[0].Ev.Body.(*replica.Lookup)
	if l.Behind == nil || *l.Behind != place || !l.Known || l.Next[0] != 7 {
		t.Errorf("the bucket is asked for %+v", l.Subscription)
	}
}

func TestPage_ReportsALossBeforeAnError(t *testing.T) {
	lost := []event.LostFrom{{Partition: 1, Sequence: 7}}
	for name, c := range map[string]struct {
		pull         event.Pull
		err, openErr error
		fails        bool
	}{
		"corruption follows the fork": {pull: event.Pull{Resume: true, Lost: lost}, err: event.ErrCorrupt},
		"the log forks during a wait": {pull: event.Pull{Resume: true}, err: event.ErrWrongPosition},
		"the same without RESUME":     {err: event.ErrWrongPosition, fails: true},
		"a bucket does not know a fork": {
			pull: event.Pull{Resume: true}, err: event.ErrWrongPosition, openErr: event.ErrWrongPosition, fails: true,
		},
	} {
		p := &page{Query: &event.Query{Pull: &c.pull}, err: c.err}
		sub := &subscription{page: p, openErr: c.openErr, Subscription: &event.Subscription{Next: []uint64{0}}}
		q := new(Router).endPage(new(actor.Env), sub)
		if errors.Is(q.Err, c.err) != c.fails || q.More == c.fails {
			t.Errorf("%s: the page ends with %v and has_more %v", name, q.Err, q.More)
		}
	}
}

// A bucket answers for its own sources, whose indexes differ from those in the subscription.
func TestReopened_MovesOnlyTheSourcesOfItsBucket(t *testing.T) {
	r, env := New(&Options{Buckets: 2}), &actor.Env{Hooks: actor.NoHooks{}}
	sub := &subscription{Subscription: &event.Subscription{
		Sources: make([]event.Source, 2), Next: []uint64{3, 7}, Waits: true,
	}}
	c := &bucketCursor{sub: sub, bucket: 1, sources: []int32{1}}
	r.reopen(env, c)
	answer := env.Out.Tells[0].Ev.Body.(*replica.Lookup)
	answer.Err = event.ErrUnavailable
	c.reopened(r, env, answer)
	if want := []uint64{3, 7}; !slices.Equal(sub.Next, want) {
		t.Errorf("the subscription goes on at %v, want %v", sub.Next, want)
	}
}
