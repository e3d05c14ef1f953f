package node

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sierradb/core/actor"
	"sierradb/vfs"
)

// stalling is a disk whose syncs wait until they get a value.
type stalling chan struct{}

func (s stalling) Before(op vfs.Op) vfs.Verdict {
	if op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncDir {
		<-s
	}
	return vfs.Verdict{}
}

func (stalling) After(vfs.Op) {}

// sharedLog is a log that a test may read while it is written.
type sharedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *sharedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *sharedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func TestSyncWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, proceed := new(sharedLog), make(stalling)
		w := &syncWatch{log: slog.New(slog.NewTextHandler(log, nil))}
		fs := vfs.NewPool(vfs.Inject(vfs.NewMem(vfs.MemOptions{}), proceed), 8)
		fs.Watcher = w
		after := func(d, wantWaiting, wantSlow time.Duration, wantWarnings int) {
			t.Helper()
			<-time.After(d) // in virtual time
			synctest.Wait()
			waiting, slow := w.times()
			if waiting != actor.Instant(wantWaiting) || slow != actor.Instant(wantSlow) ||
				strings.Count(log.String(), "\n") != wantWarnings {
				t.Errorf("waiting %v, slow %v, log %q; want %v, %v and %d warnings",
					time.Duration(waiting), time.Duration(slow), log, wantWaiting, wantSlow, wantWarnings)
			}
		}
		go vfs.WriteFile(fs, "map", nil)
		after(slowSync/2, slowSync/2, 0, 0)
		proceed <- struct{}{} // the sync of the directory follows
		after(slowSync-1, slowSync-1, 0, 0)
		after(1, slowSync, slowSync, 1)
		after(59*time.Second, time.Minute, time.Minute, 1)
		after(time.Second, 61*time.Second, 61*time.Second, 2)
		proceed <- struct{}{}
		after(slowSyncMemory-1, 0, 61*time.Second, 2)
		after(1, 0, 0, 2)
		if !strings.Contains(log.String(), "file=. waited=1m1s") {
			t.Errorf("the log is %q", log)
		}
	})
}

func TestOpen_WatchesSyncs(t *testing.T) {
	db, err := OpenMemory(Options{Buckets: 1, Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	w := db.node.syncs
	w.mu.Lock()
	seen := len(w.open) > 0
	number := len(w.open)
	w.open = append(w.open, openSync{"file", time.Now().Add(-time.Hour)})
	w.mu.Unlock()
	defer w.SyncEnds(number)
	c, _, err := db.State(context.Background())
	if err != nil || !seen || c.Nodes[0].SyncWait < 3600*actor.Second || c.Nodes[0].SlowSync < 3600*actor.Second {
		t.Errorf("syncs are seen: %t; the state is %+v, %v", seen, c, err)
	}
}
