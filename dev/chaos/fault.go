package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"sierradb/internal/testkit/servertest"
)

// A fault strikes one node, its zone, or all nodes, and may last for a while.
type fault struct {
	name  string
	about string
	// strike begins it. It returns the nodes through which appends must go on, none if nothing can be
	// expected.
	strike func(r *round, node int) (survivors []int, err error)
	lasts  time.Duration // at most
}

// faults are all kinds. After a fault the cluster is healed, which starts processes that have ended.
var faults = []fault{
	{"kill", "kill -9 of a node and its zone", func(r *round, node int) ([]int, error) {
		zone := r.cluster.zoneOf(node)
		for _, i := range zone {
			r.cluster.servers[i].signal(syscall.SIGKILL)
		}
		return r.cluster.others(zone...), nil
	}, 4 * time.Second},
	{"pause", "SIGSTOP of a node, SIGCONT later", func(r *round, node int) ([]int, error) {
		r.cluster.servers[node].signal(servertest.Suspend)
		return r.cluster.others(node), nil
	}, 6 * time.Second},
	{"isolate", "no link between a node, with its zone, and all others", func(r *round, node int) ([]int, error) {
		zone := r.cluster.zoneOf(node)
		others := r.cluster.others(zone...)
		r.cut(zone, others)
		r.cut(others, zone)
		return others, nil
	}, 8 * time.Second},
	{"mute", "what a node sends does not arrive, what it is sent does", func(r *round, node int) ([]int, error) {
		others := r.cluster.others(node)
		r.cut([]int{node}, others)
		return others, nil
	}, 8 * time.Second},
	{"deaf", "what a node is sent does not arrive, what it sends does", func(r *round, node int) ([]int, error) {
		others := r.cluster.others(node)
		r.cut(others, []int{node})
		return others, nil
	}, 8 * time.Second},
	{"split", "no link between two nodes, which both reach the others", func(r *round, node int) ([]int, error) {
		next := r.cluster.after(node)
		r.cut([]int{node}, []int{next})
		r.cut([]int{next}, []int{node})
		return nil, nil // who can't reach the leader can't append
	}, 6 * time.Second},
	{"slow", "each message from and to a node takes up to 100 ms", func(r *round, node int) ([]int, error) {
		others, delay := r.cluster.others(node), time.Duration(1+r.rand.IntN(100))*time.Millisecond
		r.cluster.network.change([]int{node}, others, func(l *link) { l.delay = delay })
		r.cluster.network.change(others, []int{node}, func(l *link) { l.delay = delay })
		return others, nil
	}, 4 * time.Second},
	{"reset", "all connections between a node and the others break", func(r *round, node int) ([]int, error) {
		r.cluster.network.reset(node)
		return r.cluster.others(), nil
	}, 0},
	{"stop", "SIGTERM of a node, as in a rolling restart", func(r *round, node int) ([]int, error) {
		return r.cluster.others(node), r.cluster.servers[node].stop()
	}, time.Second},
	{"flap", "kill -9 of a node again and again, soon after each start", func(r *round, node int) ([]int, error) {
		s := r.cluster.servers[node]
		for range 2 + r.rand.IntN(6) {
			s.kill()
			if err := s.start(); err != nil {
				return nil, err
			}
			rest(r.ctx, upTo(r.rand, 400*time.Millisecond))
		}
		return r.cluster.others(node), nil
	}, 0},
	{"kill-most", "kill -9 of all nodes but one", func(r *round, node int) ([]int, error) {
		for _, i := range r.cluster.others(node) {
			r.cluster.servers[i].signal(syscall.SIGKILL)
		}
		return nil, nil
	}, 2 * time.Second},
	{"kill-all", "kill -9 of all nodes", func(r *round, _ int) ([]int, error) {
		for _, s := range r.cluster.members() {
			s.signal(syscall.SIGKILL)
		}
		return nil, nil
	}, 0},
	{"damage", "kill -9 of a node, of which some files are damaged or lost then", corrupt, 2 * time.Second},
	{"disk-full", "the disk of the last node is full", func(r *round, _ int) ([]int, error) {
		if r.cluster.disk == nil {
			return nil, errSkipped
		}
		return r.cluster.others(len(r.cluster.servers) - 1), r.cluster.disk.fill()
	}, 4 * time.Second},
	{"sync-fails", "all syncs of a node fail, until it restarts", failSyncs, 4 * time.Second},
	{"sync-hangs", "all syncs of a node hang", hangSyncs, 6 * time.Second},
	{overloadFault, "pipelines append as fast as they can", overload, 0},
}

// firstOnly are the faults that strike no cluster which has another one. Without the other nodes, a node can't end in
// order, two replicas would be corrupt, nobody would serve in the place of a node without syncs, and pipelines would
// have nothing acknowledged.
var firstOnly = []string{"stop", "damage", "sync-fails", "sync-hangs", overloadFault}

// linkFaults are those that need a server which dials proxies.
var linkFaults = []string{"isolate", "mute", "deaf", "split", "slow", "reset"}

// errSkipped says that a fault is not possible here.
var errSkipped = errors.New("skipped")

// cut stops all that some nodes send to others.
func (r *round) cut(from, to []int) {
	r.cluster.network.change(from, to, func(l *link) { l.cut = true })
}

// strike lets one fault happen and measures the recovery. Then it lets another one happen before all is
// healed, unless that is nil.
func (r *round) strike(ctx context.Context, f *fault, node int, lasts time.Duration, also *fault) error {
	r.history.note("%s, node %d, for %s", f.name, node, lasts)
	began := time.Now()
	survivors, err := f.strike(r, node)
	if errors.Is(err, errSkipped) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s of node %d: %w", f.name, node, err)
	}
	r.struck[f.name]++
	if len(survivors) > 0 && !r.fragile {
		if err := r.awaitRecovery(f.name, began, survivors); err != nil {
			return fmt.Errorf("after %s of node %d: %w", f.name, node, err)
		}
	}
	rest(ctx, lasts-time.Since(began))
	if also != nil {
		if err := r.strikeToo(also); err != nil {
			return err
		}
	}
	r.history.note("heal")
	if err := r.cluster.died(); err != nil {
		return err
	}
	if err := r.cluster.heal(); err != nil {
		return err
	}
	switch f.name {
	case "damage":
		return r.awaitRepaired()
	case overloadFault:
		return r.awaitRelief()
	}
	return nil
}

// awaitRecovery waits until all buckets take appends through some nodes, and notes how long that took since a fault.
func (r *round) awaitRecovery(fault string, began time.Time, survivors []int) error {
	took, err := r.awaitAppends(r.ctx, began, survivors)
	if err != nil {
		return err
	}
	r.recoveries = append(r.recoveries, recovery{fault + r.phase, took})
	r.history.note("all buckets took appends %s after %s", took, fault)
	return nil
}

// awaitRepaired waits until a corrupt node has its replicas again. One more fault before that may take what only the
// next node has, and then the cluster is right to refuse appends.
func (r *round) awaitRepaired() error {
	if err := r.cluster.whole(r.ctx); err != nil {
		return fmt.Errorf("after damage: %w", err)
	}
	return nil
}

// strikeToo lets a fault happen while another one lasts: there may be no majority, so nothing is expected.
func (r *round) strikeToo(f *fault) error {
	node := pick(r.rand, r.cluster.others())
	r.history.note("%s too, node %d", f.name, node)
	if r.cluster.servers[node].told() || slices.Contains(firstOnly, f.name) {
		return nil
	}
	if _, err := f.strike(r, node); err != nil && !errors.Is(err, errSkipped) {
		return fmt.Errorf("%s of node %d: %w", f.name, node, err)
	}
	r.struck[f.name]++
	rest(r.ctx, upTo(r.rand, f.lasts/2))
	return nil
}

// kinds returns the faults that shall strike.
func (o *options) kinds() (kinds []*fault) {
	for i := range faults {
		if o.wants(faults[i].name) {
			kinds = append(kinds, &faults[i])
		}
	}
	return kinds
}

// trouble lets faults happen for a while.
func (r *round) trouble(ctx context.Context, lasts time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, lasts)
	defer cancel()
	kinds := r.kinds()
	for ctx.Err() == nil && len(kinds) > 0 {
		f := kinds[r.rand.IntN(len(kinds))]
		var also *fault
		if r.rand.IntN(3) == 0 || f.name == overloadFault {
			also = kinds[r.rand.IntN(len(kinds))]
		}
		if err := r.strike(ctx, f, pick(r.rand, r.cluster.others()), upTo(r.rand, f.lasts), also); err != nil {
			return err
		}
		rest(ctx, upTo(r.rand, 2*time.Second))
	}
	<-ctx.Done()
	return nil
}

// upTo returns a random duration.
func upTo(r *rand.Rand, most time.Duration) time.Duration {
	return time.Duration(r.Int64N(int64(most) + 1))
}

// faultNamed returns a kind of fault, or nil.
func faultNamed(name string) *fault {
	if i := slices.IndexFunc(faults, func(f fault) bool { return f.name == name }); i >= 0 {
		return &faults[i]
	}
	return nil
}
