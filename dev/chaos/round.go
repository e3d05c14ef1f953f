package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"sierradb/core/event"
)

// catchUpMax is how long subscribers may take to get the last events after all faults.
const catchUpMax = 20 * time.Second

// A round is the life of one cluster: clients work while faults strike, then everything is healed,
// read back and judged.
type round struct {
	*options
	ctx     context.Context // ends when the user does not want to know any more
	seed    uint64
	dir     string
	rand    *rand.Rand // of the faults
	cluster *cluster
	history *history
	keys    []uuid.UUID // one for each partition
	streams []event.StreamKey

	connections atomic.Int64 // that clients have made
	struck      map[string]int
	recoveries  []recovery
	subscribers []*subscriber
	group       *groupJudge
	bulk        bulkLoad
	following   context.Context // ends the subscribers
	followers   sync.WaitGroup
	steps       []*step
	phase       string // what the name of a fault is followed by in the table of recoveries
	fragile     bool   // some bucket has too few votes to bear the loss of a node

	calm         span      // in which the order is promised across nodes
	liveReadings []reading // of pagers that ran beside the clients
	lateReadings []reading // that began after the last append

	mu         sync.Mutex
	violations []string
}

// prepareRound returns a round that has no cluster yet.
func prepareRound(ctx context.Context, o *options, seed uint64, dir string) *round {
	partitions := o.partitions()
	r := &round{options: o, ctx: ctx, seed: seed, dir: dir, history: newHistory(partitions), struck: make(map[string]int)}
	r.rand = rand.New(rand.NewPCG(seed, 0))
	r.group = newGroupJudge()
	r.keys = keysFor(partitions, r.rand)
	if o.hasOverload(seed) { // a key of the first half has the same partition with either count
		all := keysFor(2*partitions, r.rand)
		r.keys, r.bulk.keys = all[:partitions], all[partitions:]
	}
	for _, key := range r.keys {
		for _, name := range streamNames {
			r.streams = append(r.streams, event.StreamKey{Key: key, ID: name})
		}
	}
	return r
}

// newRound starts a cluster in a new folder below dir.
func newRound(ctx context.Context, o *options, seed uint64, dir string) (*round, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	r := prepareRound(ctx, o, seed, dir)
	settings := []string{fmt.Sprintf("segment.size_bytes=%d", 64<<10<<r.rand.IntN(5))}
	if len(o.scale) == 0 { // a short one would hide how long clients have to wait
		settings = append(settings, fmt.Sprintf("append.timeout_ms=%d", 500<<r.rand.IntN(5)))
	}
	if r.bulk.keys != nil {
		settings = append(settings, fmt.Sprint("partition.count=", len(r.keys)+len(r.bulk.keys)))
	}
	settings = append(settings, o.set...)
	r.history.note("settings %s", strings.Join(settings, " "))
	var err error
	r.cluster, err = newCluster(ctx, o, dir, settings)
	if err != nil && r.cluster != nil {
		r.cluster.close()
	}
	return r, err
}

// violate notes that the database has broken a contract.
func (r *round) violate(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.history.note("VIOLATION %s", text)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.violations = append(r.violations, text)
}

// run lets clients work and faults strike, for a while or until the cluster has had all sizes, and judges the outcome.
// An error says that the round could not be held.
func (r *round) run(ctx context.Context, lasts time.Duration) error {
	defer r.end()
	working, stop := context.WithCancel(ctx)
	defer stop()
	following, unfollow := context.WithCancel(ctx)
	defer unfollow()
	r.following = following
	if err := r.startGroup(following); err != nil {
		return err
	}
	var clients sync.WaitGroup
	all := make([]*client, r.clients)
	for i := range all {
		all[i] = newClient(r, i)
		clients.Go(func() { all[i].run(working) })
	}
	clients.Go(func() { newChainWriter(r).run(working) })
	live := newPager(r, "the live reader of pages")
	r.followers.Go(func() { live.follow(following) })
	for _, node := range r.cluster.others() {
		r.subscribe(node)
	}
	var err error
	if len(r.scale) > 0 {
		err = r.resize(ctx)
	} else {
		err = r.trouble(ctx, lasts)
	}
	stop()
	if err != nil && ctx.Err() == nil {
		r.violate("%v", err)
	}
	if err := errors.Join(r.cluster.died(), r.cluster.heal()); err != nil {
		r.violate("%v", err)
	}
	r.history.note("the faults are over")
	r.bulk.running.Wait()
	clients.Wait()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	for _, c := range all {
		clients.Go(c.finish)
	}
	clients.Wait()
	final := r.settle(ctx)
	if final != nil {
		r.awaitSubscribers(ctx, final)
		r.awaitGroup(ctx, final)
	}
	unfollow()
	r.followers.Wait()
	r.judgeSteps()
	if final != nil {
		r.readAgain(ctx, live)
		r.judge(final)
		r.judgeBulk(ctx)
	}
	return ctx.Err()
}

// end ends all processes, and looks for data races in their logs.
func (r *round) end() {
	r.cluster.close()
	for _, s := range r.cluster.servers {
		if err := s.raced(); err != nil {
			r.violate("%v", err)
		}
	}
}

// settle wants the healed cluster to work again. It returns what all nodes hold, also after they have
// been killed once more; nil if they can't tell.
func (r *round) settle(ctx context.Context) contents {
	if err := r.cluster.ready(ctx); err != nil {
		r.violate("after all faults: %v", err)
		return nil
	}
	if _, err := r.awaitAppends(ctx, time.Now(), r.cluster.others()); err != nil {
		r.violate("after all faults: %v", err)
		return nil
	}
	if err := r.cluster.whole(ctx); err != nil {
		r.violate("after all faults: %v", err)
		return nil
	}
	newChainWriter(r).crossNodes(ctx)
	before, err := r.agree(ctx)
	if err != nil {
		r.violate("after all faults: %v", err)
		return nil
	}
	for _, s := range r.cluster.members() {
		s.kill()
	}
	r.history.note("all nodes are killed once more")
	if err := errors.Join(r.cluster.heal(), r.cluster.ready(ctx), r.cluster.whole(ctx)); err != nil {
		r.violate("after the last kill: %v", err)
		return nil
	}
	after, err := r.agree(ctx)
	if err == nil {
		err = after.extends(before)
	}
	if err != nil {
		r.violate("after the last kill: %v", err)
	}
	return after
}

// awaitSubscribers waits until all subscribers have got as many events as there are.
func (r *round) awaitSubscribers(ctx context.Context, final contents) {
	ctx, cancel := context.WithTimeout(ctx, catchUpMax)
	defer cancel()
	for _, s := range r.subscribers {
		for s.taken.Load() < int64(s.expects(final)) {
			select {
			case <-ctx.Done():
				return // judge says who lacks what
			case <-time.After(10 * time.Millisecond):
			}
		}
	}
}

// report writes the violations and where to find more, and keeps the folder if there are any.
func (r *round) report(w io.Writer) error {
	if len(r.violations) == 0 {
		if r.keep {
			return r.writeHistory()
		}
		return os.RemoveAll(r.dir)
	}
	fmt.Fprintf(w, "\nseed %d: %d violations; directories, logs and history in %s\n", r.seed, len(r.violations), r.dir)
	for i, v := range r.violations {
		if i == 10 {
			fmt.Fprintf(w, "  and %d more\n", len(r.violations)-i)
			break
		}
		fmt.Fprintln(w, "  "+v)
	}
	return r.writeHistory()
}

func (r *round) writeHistory() error {
	f, err := os.Create(filepath.Join(r.dir, "history.txt"))
	if err != nil {
		return err
	}
	return errors.Join(r.history.write(f), f.Close())
}
