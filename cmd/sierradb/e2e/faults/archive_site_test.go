package faults

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
)

// A site is five nodes with 32 buckets and an archive.
type site struct {
	*testing.T
	to    string
	keys  []string
	nodes []*e2e.Server
	db    *client.Client
}

// A stepChain appends numbered steps to all buckets, each after the reply to the one before. So a store that has a step
// and lacks an earlier one has an effect without its cause.
type stepChain struct {
	acked []time.Time // by step; others read it only after stop
	stop  func()
}

// loseSite destroys a cluster that has been through kills, a move, retention and erasures, and restores its archive.
// How much is lost depends on the load of the machine, so that is only logged. The restores must have all that the
// archive itself claims to have.
func loseSite(t *testing.T, s3 seaweed) {
	const prefix = "events/site"
	s := &site{T: t, to: e2e.S3URL(s3.addr, prefix), keys: e2e.WithKeys("writer", e2e.S3Secret)}
	s.found()
	s.purge(s.appendAndErase()) // now, since verify reads few objects yet
	steps := s.beginChain()
	s.do("EKEEP", "PREFIX", "session-", "MAXLEN", 1)
	for _, node := range []int{s.survey().Buckets[0].Leader, rand.IntN(len(s.nodes))} {
		s.appendAndErase()
		s.killAndStart(node)
	}
	s.move()
	s.do("EDELETED", s.appendAndErase(), "BACKUP")
	calm := time.Now()
	s.await("the archive has all of that", func() bool {
		state, _ := s.do("ECLUSTER", "STATE").Get("backup")
		age, _ := state.Get("age_ms")
		return time.Duration(age.Int)*time.Millisecond < time.Since(calm)-e2e.SiteInterval
	})
	lostAt := time.Now()
	for _, n := range s.nodes {
		n.Signal(os.Kill)
	}
	steps.stop()
	for _, n := range s.nodes {
		n.Kill()
		s.must(os.RemoveAll(n.Dir))
	}

	kept, pointTime := s.restore(s.to)
	if safe := steps.before(pointTime.Add(-e2e.ClocksApart)); kept < safe ||
		kept < steps.before(calm.Add(-e2e.ClocksApart)) {
		t.Errorf("the restored store has %d steps, and %d were acknowledged before its point", kept, safe)
	}
	t.Logf("%d of %d steps are restored: the site has lost %.1f intervals", kept, len(steps.acked),
		lostAt.Sub(steps.acked[min(kept, len(steps.acked)-1)]).Seconds()/e2e.SiteInterval.Seconds())
	downloaded := t.TempDir()
	s.must(s3.download(t.Context(), prefix, downloaded))
	s.restoreMoments(steps, pointTime, downloaded)
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// await is eventually for five nodes and an S3 server, which may get little of a busy machine.
func (s *site) await(what string, done func() bool) {
	s.Helper()
	deadline := time.Now().Add(6 * e2e.Patience)
	for pace := time.Tick(100 * time.Millisecond); !done(); <-pace {
		if time.Now().After(deadline) {
			s.Fatalf("waited in vain: %s", what)
		}
	}
}

// do sends a command until its outcome is known.
func (s *site) do(words ...any) (reply client.Value) {
	s.Helper()
	s.await(fmt.Sprintf("%v", words), func() bool {
		var err error
		reply, err = s.db.Do(s.Context(), words...)
		return err == nil
	})
	return reply
}

// found begins with five replicas, for the reason that foundFive gives.
func (s *site) found() {
	peers, err := servertest.FreeAddresses(5)
	s.must(err)
	var addrs []string
	for i, peer := range peers {
		n := e2e.LaunchIn(s.T, s.keys, e2e.FreeAddr(s.T), filepath.Join(s.TempDir(), "data"), "--node-index",
			strconv.Itoa(i),
			"--node-count", "5", "--cluster-address", peer, "--join", strings.Join(peers, ","),
			"--set", "bucket.count=32", "--set", "replication.factor=5", "--set", "segment.size_bytes=64KiB",
			"--set", "backup.to="+s.to, "--set", fmt.Sprint("backup.interval_ms=", e2e.SiteInterval.Milliseconds()))
		s.nodes = append(s.nodes, n)
		addrs = append(addrs, n.Addr)
	}
	e2e.WantTool(s.T, 0, "nodes up: 5 of 5", "status", "--address", addrs[0], "--wait", "60s")
	s.db, err = client.New(client.Options{Addr: strings.Join(addrs, ","), Retry: client.Retry{For: 2 * e2e.Patience}})
	s.must(err)
	s.Cleanup(func() { s.db.Close() })
	s.do("ECLUSTER", "FACTOR", 3)
	// Buckets give up the replicas of a node that is down first, so an earlier kill could leave it none to move.
	s.await("the buckets behind the first, which has the placement map, have three replicas", func() bool {
		c, err := servertest.Survey(s.nodes[0].Addr)
		return err == nil && c.AtRest(len(s.nodes)) == nil &&
			!slices.ContainsFunc(c.Buckets[1:], func(b servertest.Bucket) bool { return len(b.Replicas) != 3 })
	})
}

func (s *site) survey() (c *servertest.Cluster) {
	s.Helper()
	s.await("all nodes are up, and all buckets have a leader", func() bool {
		var err error
		c, err = servertest.Survey(s.nodes[0].Addr)
		return err == nil && c.Whole(len(s.nodes)) == nil
	})
	return c
}

func (s *site) killAndStart(node int) {
	old := s.nodes[node]
	old.Kill()
	s.nodes[node] = e2e.LaunchIn(s.T, s.keys, old.Addr, old.Dir, old.Args...)
	s.nodes[node].AwaitPing(s.T)
	s.survey()
}

// move waits until a replica has left a node for another one.
func (s *site) move() {
	const drained = 4
	s.do("ECLUSTER", "DRAIN", drained)
	moving := -1
	s.await("a replica has moved", func() bool {
		c, err := servertest.Survey(s.nodes[0].Addr)
		if err == nil && moving < 0 {
			moving = slices.IndexFunc(c.Buckets, func(b servertest.Bucket) bool {
				return len(b.Move) == 2 && b.Move[0] == drained
			})
		}
		return err == nil && moving >= 0 && !c.Buckets[moving].Has(drained)
	})
	s.do("ECLUSTER", "UNDRAIN", drained)
}

// appendAndErase gives the retention policy something to trim, erases an event, and returns the erasure's position.
func (s *site) appendAndErase() string {
	for i := range 12 {
		_, err := s.db.Append(s.Context(), client.NewEvent{Stream: fmt.Sprint("session-", i%4), Name: "Clicked"})
		s.must(err)
	}
	private, err := s.db.Append(s.Context(), client.NewEvent{Stream: "user", Name: "Moved", Payload: []byte("private")})
	s.must(err)
	erased, err := s.db.Erase(s.Context(), private.ID)
	s.must(err)
	return erased.Position
}

// purge waits until no object has what was deleted up to a position.
func (s *site) purge(position string) {
	s.await("the purge", func() bool {
		s.do("EDELETED", position, "BACKUP")
		code, _, _ := e2e.RunToolIn(s.T, s.keys, "verify", "--dir", s.to, "--deleted", position)
		return code == 0
	})
}

func (s *site) beginChain() *stepChain {
	ctx, cancel := context.WithCancel(s.Context())
	c := new(stepChain)
	var writing sync.WaitGroup
	writing.Go(func() {
		for pace := time.Tick(25 * time.Millisecond); ; <-pace {
			step := len(c.acked)
			_, err := s.db.Append(ctx, client.NewEvent{Stream: fmt.Sprint("step-", step%200), Name: strconv.Itoa(step)})
			if err != nil {
				if ctx.Err() == nil {
					s.Errorf("step %d: %v", step, err)
				}
				return
			}
			c.acked = append(c.acked, time.Now())
		}
	})
	c.stop = func() {
		cancel()
		writing.Wait()
	}
	s.Cleanup(c.stop)
	return c
}

// before returns how many steps were acknowledged before a time.
func (c *stepChain) before(t time.Time) int {
	return sort.Search(len(c.acked), func(i int) bool { return !c.acked[i].Before(t) })
}

// restore makes a store of the archive, checks it, and returns how many steps it has, and the time of the last point.
func (s *site) restore(from string, flags ...string) (kept int, pointTime time.Time) {
	s.Helper()
	dir := filepath.Join(s.TempDir(), "restored")
	printed := e2e.WantToolIn(s.T, s.keys, 0, "",
		slices.Concat([]string{"restore", "--json"}, flags, []string{from, dir})...)
	var result struct {
		Archives []struct {
			Time int64 `json:"point_time"`
		}
	}
	s.must(json.Unmarshal([]byte(printed), &result))
	restored := e2e.Start(s.T, dir)
	defer restored.Kill()
	db, err := client.New(client.Options{Addr: restored.Addr})
	s.must(err)
	defer db.Close()
	var steps []int
	for page, err := range db.Pages(s.Context(), client.All().UntilEnd(), "") {
		s.must(err)
		for _, e := range page.Events {
			if step, err := strconv.Atoi(e.Name); err == nil {
				steps = append(steps, step)
			}
			if string(e.Payload) == "private" {
				s.Errorf("restore %q has an erased event", flags)
			}
		}
	}
	slices.Sort(steps)
	for i, step := range steps {
		if step != i {
			s.Fatalf("restore %q has step %d, and lacks step %d", flags, steps[len(steps)-1], i)
		}
	}
	return len(steps), time.UnixMilli(result.Archives[0].Time)
}

// restoreMoments restores to one random moment in each of 30 parts of the chain. Most restores read a copy of the
// archive, which spares the S3 server thousands of requests.
func (s *site) restoreMoments(steps *stepChain, end time.Time, downloaded string) {
	const moments = 30
	span := end.Sub(steps.acked[0])
	var kept []int
	var offMax int
	for i := range time.Duration(moments) {
		moment := steps.acked[0].Add(span*i/moments + rand.N(span/moments))
		from := downloaded
		if i%10 == 5 {
			from = s.to
		}
		// A replica may have compacted a trim before it became the leader that ships it.
		n, _ := s.restore(from, "--accept-loss", "--until", strconv.FormatInt(moment.UnixMilli()+1, 10))
		kept = append(kept, n)
		offMax = max(offMax, n-steps.before(moment), steps.before(moment)-n)
	}
	if kept[0] >= kept[moments-1] {
		s.Errorf("the restores have %v steps", kept)
	}
	s.Logf("the restores to %d moments are at most %d steps off", moments, offMax)
}
