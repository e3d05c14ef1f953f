package shares_test

import (
	"sync"
	"sync/atomic"
	"testing"

	"sierradb/internal/base/shares"
)

func TestPool_Ranks(t *testing.T) {
	var left int64
	p := shares.NewPool(64, func(bytes int64) { left = bytes })
	lasting, queued, lent := p.Part(shares.Lasting, 4), p.Part(shares.Queued, 2), p.Part(shares.Lent, 1)
	want := func(want [4]int64) {
		t.Helper()
		if got := [4]int64{lasting.Most(), queued.Most(), lent.Most(), left}; got != want {
			t.Errorf("the takers and the cache may have %v, want %v", got, want)
		}
	}
	want([4]int64{68, 66, 65, 64})
	lasting.Set(4)
	lent.Set(11)
	want([4]int64{68, 66, 65, 54})
	queued.Set(22)
	want([4]int64{68, 66, 45, 34})
	lasting.Set(100)
	want([4]int64{68, 2, 1, 0})
	lasting.Set(0)
	want([4]int64{68, 66, 45, 34})
}

// TestPool_LastResizeIsRight: however the calls of several takers overtake each other, the cache gets what is left.
func TestPool_LastResizeIsRight(t *testing.T) {
	for range 200 {
		var left atomic.Int64
		var takers sync.WaitGroup
		p := shares.NewPool(64, left.Store)
		for range 4 {
			part := p.Part(shares.Queued, 0)
			takers.Go(func() {
				for bytes := range int64(11) {
					part.Set(bytes)
				}
			})
		}
		takers.Wait()
		if left.Load() != 24 {
			t.Fatalf("the cache has %d bytes, want 24", left.Load())
		}
	}
}

// TestDivide_PartsAddUp: the parts are the limit, and each taker alone can reach its maximum.
func TestDivide_PartsAddUp(t *testing.T) {
	for memory := int64(shares.MemoryMin); memory <= 1<<44; memory += memory / 7 {
		for _, buckets := range []int{1, 4, 8, 16, 64, 1024, 65535} {
			for _, hasArchive := range []bool{false, true} {
				needs := shares.Needs{Memory: memory, Buckets: buckets, HasArchive: hasArchive}
				d := needs.Divide()
				queues := int64(buckets) * d.Queue
				sum := d.Program + d.Garbage + d.Tables + d.Feeds + d.Archive + d.PeerMessages + d.Budget + d.Cache +
					d.Connections + queues + d.Pool
				if sum != d.Limit || d.Limit < memory || buckets <= 8 && d.Limit != memory {
					t.Errorf("%+v: the parts add up to %d, the limit is %d", needs, sum, d.Limit)
				}
				if left := d.Pool - d.ReadAhead; d.ReadAhead <= 0 || left < memory/shares.Subscriptions ||
					left+d.Connections < memory/shares.Connections || left+queues < memory/shares.Queues {
					t.Errorf("%+v: groups may take %d bytes of a pool of %d", needs, d.ReadAhead, d.Pool)
				}
			}
		}
	}
}
