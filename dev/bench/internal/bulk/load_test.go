package bulk

import (
	"context"
	"errors"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"

	"github.com/google/uuid"
)

// load makes a store in memory.
func load(t *testing.T, o Options) (*Contents, *vfs.Mem) {
	t.Helper()
	c, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	fs := vfs.NewMem(vfs.MemOptions{})
	if err := c.Load(t.Context(), fs, nil); err != nil {
		t.Fatal(err)
	}
	return c, fs
}

// TestLoad_HoldsTheContents opens a loaded store as a server would, and looks at each event.
func TestLoad_HoldsTheContents(t *testing.T) {
	c, fs := load(t, Options{Events: 3000, Streams: 100, Seed: 1})
	logs, err := storetest.Entries(fs)
	if err != nil {
		t.Fatal(err)
	}
	stored := make(map[uuid.UUID]event.Event)
	for _, log := range logs {
		if e := log[0]; e.Kind != segment.Empty || e.Index != 1 || e.Term != 1 {
			t.Errorf("a log begins with %+v, want the empty entry of a leader", e)
		}
		for _, e := range log[1:] {
			body, err := segment.DecodeBody(e.Index, e.Data)
			if err != nil {
				t.Fatal(err)
			}
			var ev event.Event
			for body.Next(&ev) {
				stored[ev.ID] = ev
			}
		}
	}
	if len(stored) != c.Events() {
		t.Errorf("%d events, want %d", len(stored), c.Events())
	}
	versions := make([]event.Version, c.Streams())
	var want Event
	for i := range c.Events() {
		c.Event(i, &want)
		ev := stored[want.ID]
		got := Event{Stream: want.Stream, StreamID: ev.Stream, Key: ev.Key, ID: ev.ID, Time: ev.Timestamp}
		copy(got.Payload[:], ev.Payload)
		if got != want || ev.Name != EventName || ev.Version != versions[want.Stream] {
			t.Fatalf("event %d is %+v, want %+v", i, ev, want)
		}
		if version := want.ID.Version(); (version == 4) != OwnID(i) {
			t.Errorf("event %d has an id of version %d", i, version)
		}
		versions[want.Stream]++
	}
}

func TestLoad_Verifies(t *testing.T) {
	c, fs := load(t, Options{Events: 5000, Seed: 2})
	id, _, err := core.ReadIdentity(fs)
	if err != nil {
		t.Fatal(err)
	}
	var events uint64
	for i := range id.Buckets {
		r, err := inspect.Verify(fs, id, event.BucketID(i), nil)
		if err != nil || len(r.Corruption) > 0 {
			t.Errorf("bucket %d: %v, damage %v", i, err, r.Corruption)
		}
		events += r.Events
	}
	if events != uint64(c.Events()) {
		t.Errorf("%d events, want %d", events, c.Events())
	}
}

func TestLoad_SameSeedSameBytes(t *testing.T) {
	files := func(seed uint64) map[string]string {
		t.Helper()
		_, fs := load(t, Options{Events: 1000, Seed: seed})
		files, err := storetest.Files(fs)
		if err != nil {
			t.Fatal(err)
		}
		return files
	}
	first := files(7)
	if names := storetest.Differences(first, files(7)); len(names) > 0 {
		t.Errorf("a second load differs in %v", names)
	}
	if len(storetest.Differences(first, files(8))) == 0 {
		t.Error("another seed makes the same files")
	}
}

func TestLoad_ErrNotEmpty(t *testing.T) {
	c, fs := load(t, Options{Events: 10})
	if err := c.Load(t.Context(), fs, nil); err == nil || !strings.Contains(err.Error(), "expected an empty one") {
		t.Errorf("a second load into the same directory: %v", err)
	}
}

func TestLoad_ErrNoRoom(t *testing.T) {
	c, err := New(Options{Events: 10_000})
	if err != nil {
		t.Fatal(err)
	}
	fs := vfs.NewMem(vfs.MemOptions{Capacity: 1 << 20})
	if err := c.Load(t.Context(), fs, nil); err == nil || !strings.Contains(err.Error(), "the disk has") {
		t.Errorf("a load that does not fit: %v", err)
	}
	if names := fs.Names(); len(names) > 0 {
		t.Errorf("it left %v", names)
	}
}

func TestLoad_ErrInterrupted(t *testing.T) {
	c, err := New(Options{Events: 10})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := c.Load(ctx, vfs.NewMem(vfs.MemOptions{}), nil); !errors.Is(err, context.Canceled) {
		t.Errorf("Load = %v, want %v", err, context.Canceled)
	}
}
