package smoke

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// TestKillNine kills the server while it is written to, over and over, and
// compares what it shows afterwards with what it acknowledged.
func TestKillNine(t *testing.T) {
	t.Run("segments", func(t *testing.T) { killNine(t, e2e.SmallSegments+"[journal]\nsize_bytes = 0\n") })
	t.Run("journal", func(t *testing.T) { killNine(t, e2e.SmallSegments+"[journal]\nsize_bytes = 65536\n") })
}

func killNine(t *testing.T, config string) {
	rounds := slowtest.Size(3, 1)
	if text := os.Getenv("SIERRADB_KILL_ROUNDS"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			t.Fatalf("SIERRADB_KILL_ROUNDS = %q, want a number of rounds", text)
		}
		rounds = (n + 1) / 2 // for each of the two
	}
	k := &killing{ledger: e2e.NewLedger(), next: make(map[e2e.StreamName]int64)}
	// go test -artifacts keeps the directory of a run that failed.
	s := e2e.Start(t, filepath.Join(t.ArtifactDir(), "data"), "--config", e2e.WriteConfig(t, config))
	for round := range rounds {
		before := k.ledger.Acked()
		k.write(t, s)
		s = k.reopen(t, s)
		k.verify(t, s, round)
		s = k.endAndCompare(t, s, round)
		t.Logf("round %d: %d events acknowledged, %d stored in all", round+1, k.ledger.Acked()-before, k.stored())
	}
	if k.ledger.Acked() < rounds {
		t.Fatalf("only %d events were acknowledged in %d rounds", k.ledger.Acked(), rounds)
	}
	s.Stop(t)
}

// killing is the state of the test between rounds.
type killing struct {
	ledger  *e2e.Ledger
	next    map[e2e.StreamName]int64 // the next version of each stream
	dump    e2e.Dump                 // what the store showed last
	fresh   []*e2e.Record            // what was sent in this round
	counter atomic.Int64
}

func (k *killing) stored() int {
	n := 0
	for _, events := range k.dump {
		n += len(events)
	}
	return n
}

// write lets writers append and kills the server at a random moment.
func (k *killing) write(t *testing.T, s *e2e.Server) {
	t.Helper()
	var writers []*e2e.Writer
	var wg sync.WaitGroup
	for i := range e2e.WritersOfRound {
		next := make(map[e2e.StreamName]int64)
		for name, version := range k.next {
			next[name] = version
		}
		w := &e2e.Writer{Number: i, C: e2e.Dial(t, s.Addr), Next: next,
			Counter: func() int { return int(k.counter.Add(1)) }}
		writers = append(writers, w)
		wg.Go(func() { w.Run(func() bool { return true }) })
	}
	<-time.After(20*time.Millisecond + rand.N(300*time.Millisecond))
	s.Kill()
	wg.Wait()
	k.fresh = nil
	for _, w := range writers {
		w.C.Close()
		if w.Err != nil {
			t.Errorf("writer %d: %v", w.Number, w.Err)
		}
		k.fresh = append(k.fresh, w.Sent...)
	}
	k.ledger.Add(k.fresh)
}

// reopen starts the server again; in every other round it dies once more while
// it recovers.
func (k *killing) reopen(t *testing.T, s *e2e.Server) *e2e.Server {
	t.Helper()
	if rand.IntN(2) == 0 {
		dying := e2e.Launch(t, s.Dir, s.Args...)
		select {
		case <-time.After(rand.N(30 * time.Millisecond)):
		case <-dying.Exited:
			t.Fatalf("the server ended by itself: %v\n%s", dying.Cmd.ProcessState, dying.Log.String())
		}
		dying.Kill()
	}
	return s.Restart(t)
}

// verify compares all that the server shows with the ledger.
func (k *killing) verify(t *testing.T, s *e2e.Server, round int) {
	t.Helper()
	c := e2e.Dial(t, s.Addr)
	defer c.Close()
	var err error
	if k.dump, err = e2e.DumpStore(c, e2e.DefaultPartitions); err != nil {
		t.Fatalf("round %d: %v", round+1, err)
	}
	if faults := k.ledger.Check(k.dump); len(faults) > 0 {
		t.Fatalf("round %d: %d faults\n%s", round+1, len(faults), e2e.First(faults))
	}
	k.next = make(map[e2e.StreamName]int64)
	for name, want := range k.dump.Streams() {
		got, err := c.ScanStream(name.ID, name.Key)
		if err != nil {
			t.Fatalf("round %d: %v", round+1, err)
		}
		if diff := (e2e.Dump{want}).Diff(e2e.Dump{got}); diff != "" {
			t.Fatalf("round %d: ESCAN of %s differs from EPSCAN: %s", round+1, name.ID, diff)
		}
		k.next[name] = int64(len(want))
	}
	if err := k.getAll(c); err != nil {
		t.Fatalf("round %d: %v", round+1, err)
	}
}

// getAll looks up the events of this round by their ids.
func (k *killing) getAll(c *e2e.Conn) error {
	const depth = 100
	for rest := k.fresh; len(rest) > 0; {
		batch := rest[:min(depth, len(rest))]
		rest = rest[len(batch):]
		for _, r := range batch {
			c.Add("EGET", r.ID)
		}
		if err := c.Flush(); err != nil {
			return err
		}
		for _, r := range batch {
			v, err := c.Next()
			if err != nil {
				return err
			}
			if v.IsNull() && !r.Acked {
				continue // it never landed
			}
			e, err := e2e.StoredFrom(v)
			if err != nil {
				return fmt.Errorf("EGET %s (acknowledged: %v): %w", r.ID, r.Acked, err)
			}
			if e.Partition >= int64(len(k.dump)) || e.Sequence >= int64(len(k.dump[e.Partition])) ||
				k.dump[e.Partition][e.Sequence] != e {
				return fmt.Errorf("EGET %s shows %v, which EPSCAN does not", r.ID, e)
			}
		}
	}
	return nil
}

// endAndCompare ends the server, in order or not by turns, and wants the next
// one to show the same.
func (k *killing) endAndCompare(t *testing.T, s *e2e.Server, round int) *e2e.Server {
	t.Helper()
	if round%2 == 0 {
		s.Kill()
	} else {
		s.Stop(t)
	}
	s = s.Restart(t)
	c := e2e.Dial(t, s.Addr)
	defer c.Close()
	again, err := e2e.DumpStore(c, e2e.DefaultPartitions)
	if err != nil {
		t.Fatalf("round %d, second opening: %v", round+1, err)
	}
	if diff := k.dump.Diff(again); diff != "" {
		t.Fatalf("round %d: the second opening shows another state: %s", round+1, diff)
	}
	return s
}
