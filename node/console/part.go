package console

import (
	"context"
	"net/http"
	"slices"
	"time"

	"sierradb/client"
	"sierradb/internal/health"
	"sierradb/node/internal/activity"
)

// The overview and the list of consumers stay open for days, so they are made of parts with a budget. A part is read
// only after some log has changed, which lets idle buckets sleep, and it then rests in proportion to its work.
//
// A change is an entry that some replica has applied. An entry that is merely in a log would not do: after a slow
// commit of an erasure, the part would be read too early, and would keep showing the erased content. The work is
// counted in requests, and not in time, which a busy machine prolongs. So on a busy store with many buckets, groups or
// partitions, a part can be minutes old, and then shows its age.

// These are variables so that tests don't depend on the speed of their machine.
var (
	glanceRest = 2 * time.Second       // between two loads of such a page
	workRest   = 80 * time.Millisecond // of a part, for each request to a bucket
	partMax    = 3 * time.Second       // to read a part; ECLUSTER READERS may take 2.5 seconds
)

const (
	// A part counts so many events, or bytes of events, as one request.
	workEvents, workSize = 8, 64 << 10
	// ageShown is from which age a part says that it is out of date.
	ageShown = 10 * time.Second
)

// A glance is what such a page asks in each load. It wakes no bucket.
type glance struct {
	state      client.Value // the reply to ECLUSTER STATE
	up         int          // nodes
	buckets    int
	leaderless int              // buckets
	sample     *activity.Sample // nil if the server offers none
}

func glanceAt(ctx context.Context, v *visit) (g glance, err error) {
	if g.state, err = v.db.Do(ctx, "ECLUSTER", "STATE"); err != nil {
		return g, err
	}
	for _, n := range field(g.state, "nodes").Elems {
		g.up += oneIf(health.HasText(n, "state", "up"))
	}
	buckets := field(g.state, "buckets").Elems
	g.buckets = len(buckets)
	g.leaderless = len(slices.DeleteFunc(slices.Clone(buckets), func(b client.Value) bool {
		leader := field(b, "leader")
		return !leader.IsNull() && !health.HasText(b, "state", "unavailable")
	}))
	if sample := activity.From(ctx).Sample; sample != nil {
		s, err := sample(ctx)
		g.sample = &s
		return g, err
	}
	return g, nil
}

// A part says when something on a page was read, and when it is read again.
type part struct {
	Trouble string // why the last read has failed, or was not tried

	revision uint64 // of the last glance
	// reads counts the complete reads at that revision. It takes two, since the first may have begun before the change.
	reads          int
	readAt, nextAt time.Time
	restDue        time.Duration // for work that is done
}

// A partLoad reads a part, and reports whether that is complete. Otherwise the next call goes on with it.
type partLoad func(context.Context, *visit) (isComplete bool, _ error)

// refresh calls load if that is due. Each request of load counts as weight requests to a bucket. The error is one that
// ends the page.
func (p *part) refresh(ctx context.Context, v *visit, g *glance, weight int, load partLoad) error {
	if g.sample == nil || g.sample.Revision != p.revision {
		p.reads = 0
	}
	if g.sample != nil {
		p.revision = g.sample.Revision
	}
	switch {
	case g.leaderless > 0:
		p.Trouble = "no leader is known for " + count(g.leaderless, "bucket")
		p.reads = 0
		p.nextAt = time.Time{} // or this trouble would be shown for the whole rest, also after the election
		return nil
	case p.reads >= 2 || time.Now().Before(p.nextAt):
		return nil
	}
	requests, events := v.requests.Load(), v.allEvents
	isComplete := false
	err := p.read(ctx, v, func(ctx context.Context) (err error) {
		isComplete, err = load(ctx, v)
		return err
	})
	if isComplete && p.Trouble == "" {
		p.reads++
		p.readAt = time.Now()
	}
	work := int(v.requests.Load()-requests)*weight + int(v.allEvents-events)/workEvents + v.size/workSize
	p.restDue += time.Duration(work) * workRest
	rest := p.restDue
	if !isComplete { // an incomplete part is of little use, so most of the rest follows its end
		rest = min(rest, restMax)
	}
	p.restDue -= rest
	p.nextAt = time.Now().Add(rest)
	return err
}

// read gives load a turn of its own, and keeps a failure of the node as Trouble.
func (p *part) read(ctx context.Context, v *visit, load func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, partMax)
	defer cancel()
	p.Trouble = ""
	err := v.turn(ctx, load)
	if err == nil || failureOf(err).Status < http.StatusInternalServerError {
		return err
	}
	p.Trouble = err.Error()
	if ctx.Err() != nil {
		p.Trouble = "the node did not answer in time"
	}
	return nil
}

// Age returns how old the part is if the store has changed since, and that is worth a word; otherwise 0.
func (p part) Age() time.Duration {
	if age := time.Since(p.readAt); p.reads == 0 && !p.readAt.IsZero() && age >= ageShown {
		return age
	}
	return 0
}
