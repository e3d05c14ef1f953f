package virtual

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/core/event"
	"sierradb/node"
	"sierradb/node/internal/mount"
	"sierradb/node/tcp"
	"sierradb/vfs"
)

const (
	// Each transaction of a backlog has backlogEvents events, and takes backlogEach of the disk's time.
	backlogEvents = 50
	backlogEach   = 100 * time.Millisecond
	backlogName   = "Costly"
	// backlogCalls take two timeouts.
	backlogCalls = int(2 * node.DefaultTimeout / backlogEach)
)

// thinDisk lets a sync take time for each event of a backlog, so that larger batches gain nothing.
type thinDisk struct {
	*vfs.Mem
	unsynced *atomic.Int64
}

func (d thinDisk) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := d.Mem.Open(name, flag)
	if err != nil || !strings.HasSuffix(name, ".seg") {
		return f, err
	}
	return thinFile{f, d.unsynced}, nil
}

type thinFile struct {
	vfs.File
	unsynced *atomic.Int64
}

func (f thinFile) WriteAt(p []byte, off int64) (int, error) {
	f.unsynced.Add(int64(bytes.Count(p, []byte(backlogName))))
	return f.File.WriteAt(p, off)
}

func (f thinFile) Sync() error {
	<-time.After(time.Duration(f.unsynced.Swap(0)) * backlogEach / backlogEvents)
	return f.File.Sync()
}

func onThinDisk(t *testing.T, test func(*run, *node.DB)) {
	runSeed(t, *firstSeed, func(r *run) {
		disk := thinDisk{vfs.NewMem(vfs.MemOptions{}), new(atomic.Int64)}
		db, err := node.OpenContext(mount.With(r.Context(), disk), "node", node.Options{
			Buckets: 1, Partitions: 1, JournalSize: -1, SegmentSize: 16 << 20, Logger: r.logger("node"),
		})
		r.must(err)
		defer db.Close()
		test(r, db)
	})
}

// appendCostly appends a transaction that takes the disk so long.
func appendCostly(ctx context.Context, db *node.DB, takes time.Duration) error {
	events := slices.Repeat([]event.NewEvent{{Stream: "s", Name: backlogName}}, int(takes*backlogEvents/backlogEach))
	_, err := db.Append(ctx, event.Transaction{Key: uuid.Max, Events: events})
	return err
}

// wantBacklogStored makes all calls at once. None may fail, and the disk must do no work twice.
func (r *run) wantBacklogStored(call func(n int) error) {
	began := time.Now()
	errs := make([]error, backlogCalls)
	var calls sync.WaitGroup
	for n := range errs {
		calls.Go(func() { errs[n] = call(n) })
	}
	calls.Wait()
	if failed := slices.DeleteFunc(errs, func(err error) bool { return err == nil }); len(failed) > 0 {
		r.Errorf("%d of %d calls fail, the first with %v", len(failed), backlogCalls, failed[0])
	}
	if took, needed := time.Since(began), time.Duration(backlogCalls)*backlogEach; took < needed || took > needed*11/10 {
		r.Errorf("the calls take %v, and the disk needs %v", took, needed)
	}
}

func TestBacklog_OfAProgramOutlastsTheTimeout(t *testing.T) {
	onThinDisk(t, func(r *run, db *node.DB) {
		r.wantBacklogStored(func(int) error { return appendCostly(r.Context(), db, backlogEach) })
	})
}

func TestBacklog_OfClientsOutlastsTheTimeout(t *testing.T) {
	onThinDisk(t, func(r *run, db *node.DB) {
		h := &host{net: newNetwork(time.Millisecond), ip: net.IPv4(127, 0, 1, 1)}
		server := tcp.Listen(h.listen(clientPort), tcp.Options{Loops: tcp.NoLoops, Logger: r.logger("node")})
		server.Open(db)
		defer server.Shutdown(r.Context())
		r.wantBacklogStored(func(n int) error {
			c, err := client.New(client.Options{Addr: fmt.Sprint(h.ip, ":", clientPort), Dial: h.dial, Connections: 1})
			if err != nil {
				return err
			}
			defer c.Close()
			ctx, cancel := context.WithTimeout(r.Context(), 3*node.DefaultTimeout)
			defer cancel()
			events := slices.Repeat([]client.NewEvent{{Stream: fmt.Sprint(n), Name: backlogName}}, backlogEvents)
			_, err = c.AppendTransaction(ctx, uuid.Max, events...)
			return err
		})
	})
}

// The calls of a lasting backlog would wait for two timeouts, which is longer than their contexts allow. If each got
// its turn just before its deadline, the disk would work only for callers who have left.
func TestBacklog_ThatLastsServesTheCallsThatStillWait(t *testing.T) {
	const lasts, patience, weight = time.Minute, 3 * node.DefaultTimeout / 2, 4
	// The transactions have 1 MiB, because a gateway takes a long sync of fewer bytes for the latency of its disk.
	payload := make([]byte, 1<<20/(weight*backlogEvents))
	events := slices.Repeat([]event.NewEvent{{Stream: "s", Name: backlogName, Payload: payload}}, weight*backlogEvents)
	onThinDisk(t, func(r *run, db *node.DB) {
		end := time.Now().Add(lasts)
		var acknowledged atomic.Int64
		var callers sync.WaitGroup
		for range backlogCalls / weight {
			callers.Go(func() {
				for time.Now().Before(end) {
					ctx, cancel := context.WithTimeout(r.Context(), patience)
					_, err := db.Append(ctx, event.Transaction{Key: uuid.Max, Events: slices.Clone(events)})
					cancel()
					if err == nil && time.Now().Before(end) {
						acknowledged.Add(1)
					}
				}
			})
			<-time.After(backlogEach)
		}
		callers.Wait()
		if used := time.Duration(acknowledged.Load()) * weight * backlogEach; used < lasts*3/4 {
			r.Errorf("the disk has worked for %v of %v on calls that have succeeded", used, lasts)
		}
	})
}

// behindLongAppend makes a call that waits for its turn for 5 seconds.
func behindLongAppend(t *testing.T, patience time.Duration, want error, wantEvents bool) {
	onThinDisk(t, func(r *run, db *node.DB) {
		r.must(appendCostly(r.Context(), db, backlogEach/backlogEvents))
		var long sync.WaitGroup
		long.Go(func() { appendCostly(r.Context(), db, 5*time.Second) })
		synctest.Wait()
		ctx, cancel := context.WithTimeout(r.Context(), patience)
		defer cancel()
		first := event.Transaction{Events: []event.NewEvent{{Stream: "waits", Name: "E"}}}
		if _, err := db.Append(ctx, first); !errors.Is(err, want) {
			r.Errorf("a call with %v ends with %v, want %v", patience, err, want)
		}
		long.Wait()
		second, err := db.Append(r.Context(), first)
		r.must(err)
		if isStored := second.Events[0].Version > 0; isStored != wantEvents {
			r.Errorf("the event of a call with %v is stored: %t", patience, isStored)
		}
	})
}

func TestBacklog_SpendsNoWorkOnCallsWhoseContextsEnd(t *testing.T) {
	behindLongAppend(t, time.Second, context.DeadlineExceeded, false)
	behindLongAppend(t, 6*time.Second, event.ErrUnavailable, false)
	behindLongAppend(t, 9*time.Second, nil, true)
}
