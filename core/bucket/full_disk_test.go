package bucket_test

import (
	"errors"
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/segment"
	"sierradb/internal/base/reserve"
	"sierradb/vfs"
)

// TestReserve_InAClusterWithoutDeletions: events get the reserve only as a backlog, and leave room for moves.
func TestReserve_InAClusterWithoutDeletions(t *testing.T) {
	fs, o := vfs.NewMem(vfs.MemOptions{}), options
	o.Voters = 3
	o.SegmentSize = 1 << 20
	o.Reserve = reserve.New(fs)
	b, err := bucket.Open(fs, dir, o)
	must(t, err)
	must(t, b.SaveState(segment.State{Term: 1}, true))
	b.Compactor().Next(0, 0)
	fs.SetCapacity(fs.Used())
	script := newScript(1, nil)
	next := func() []segment.Entry { return []segment.Entry{script.txn(1, b.LastIndex()+1, 0, 1, 100<<10)} }
	entries := next()
	if err := b.Append(entries); !errors.Is(err, vfs.ErrNoSpace) {
		t.Fatalf("events on a full disk: %v", err)
	}
	for b.AppendBacklog(entries) == nil {
		entries = next()
	}
	if b.LastIndex() != 5 {
		t.Errorf("%d entries of 100 KiB are written into a reserve of 1 MiB, want half of it used", b.LastIndex())
	}
	change := segment.Entry{Kind: segment.ConfChange, Term: 1, Index: b.LastIndex() + 2, Data: make([]byte, 100)}
	must(t, b.Append(append(entries, change)))
	b.Compactor().Next(0, 0)
	change.Index, change.Data = b.LastIndex()+1, make([]byte, 300<<10) // more than a record would get
	must(t, b.Append([]segment.Entry{change}))
	must(t, b.Close())
}

func TestReserve_HasRoomForTheMovesOfAllBuckets(t *testing.T) {
	fs, o := vfs.NewMem(vfs.MemOptions{}), options
	o.Voters = 3
	o.Buckets = 320
	o.SegmentSize = 1 << 20
	o.Reserve = reserve.New(fs)
	b, err := bucket.Open(fs, dir, o)
	must(t, err)
	b.Compactor().Next(0, 0)
	fs.SetCapacity(fs.Used())
	if !o.Reserve.Spend(int64(o.Buckets)*3*4096, 0) {
		t.Error("the reserve lacks room for a file and a new segment in each bucket")
	}
	must(t, b.Close())
}

// Whatever has used the reserve, or has tried to, ordinary events don't get it when the disk is full the next time.
func TestReserve_IsGrantedForOneCall(t *testing.T) {
	for name, use := range map[string]func(*bucket.Bucket, segment.Entry) error{
		"a backlog": func(b *bucket.Bucket, e segment.Entry) error { return b.AppendBacklog([]segment.Entry{e}) },
		"a record":  func(b *bucket.Bucket, e segment.Entry) error { return b.ReserveRecord(1, int64(len(e.Data))) },
		"a change of members": func(b *bucket.Bucket, e segment.Entry) error {
			e.Kind = segment.ConfChange
			return b.Append([]segment.Entry{e})
		},
	} {
		for _, fails := range []bool{false, true} {
			fs, o := vfs.NewMem(vfs.MemOptions{}), options
			o.Voters = 3
			o.SegmentSize = 1 << 20
			o.Reserve = reserve.New(fs)
			b, err := bucket.Open(fs, dir, o)
			must(t, err)
			must(t, b.SaveState(segment.State{Term: 1}, true))
			fill := func() {
				fs.SetCapacity(0)
				b.Compactor().Next(0, 0) // it fills the reserve
				fs.SetCapacity(fs.Used())
			}
			fill()
			if fails {
				o.Reserve.Claim() // another bucket takes all of it
				fs.SetCapacity(fs.Used())
			}
			script := newScript(1, nil)
			if err := use(b, script.txn(1, 1, 0, 1, 100<<10)); (err != nil) != fails {
				t.Fatalf("%s gets %v, and was meant to fail: %t", name, err, fails)
			}
			if fails {
				o.Reserve.Return()
			}
			fill()
			err = b.Append([]segment.Entry{script.txn(1, b.LastIndex()+1, 0, 1, 300<<10)})
			if !errors.Is(err, vfs.ErrNoSpace) {
				t.Errorf("after %s (failed: %t), events on a full disk get %v", name, fails, err)
			}
			must(t, b.Close())
		}
	}
}

func TestReserve_NoneForAnEmptySingleServer(t *testing.T) {
	fs, o := vfs.NewMem(vfs.MemOptions{}), options
	o.Reserve = reserve.New(fs)
	b, err := bucket.Open(fs, dir, o)
	must(t, err)
	b.Compactor().Next(0, 0)
	if _, err := fs.ReadFile(reserve.Name); !errors.Is(err, vfs.ErrNotExist) {
		t.Errorf("there is a reserve: %v", err)
	}
	must(t, b.Close())
}

// TestReserve_IndexFilesLeaveItFree: else a full node could not store the map that moves its replicas away.
func TestReserve_IndexFilesLeaveItFree(t *testing.T) {
	fs, _, _ := written(t, 40, 40, 300, true)
	o := ofThree()
	o.TableEvents = 50
	o.Reserve = reserve.New(fs)
	b, err := bucket.Open(fs, dir, o)
	must(t, err)
	b.Compactor().Next(0, 0)
	fs.SetCapacity(fs.Used())
	if !o.Reserve.Spend(1, 0) {
		t.Fatal("there is no reserve")
	}
	before := len(indexFiles(t, fs))
	if _, err := doJobs(b); !errors.Is(err, vfs.ErrNoSpace) || len(indexFiles(t, fs)) > before {
		t.Errorf("in the space of the reserve: %v, files %v", err, indexFiles(t, fs))
	}
	fs.SetCapacity(0)
	if _, err := doJobs(b); err != nil || len(indexFiles(t, fs)) == before {
		t.Errorf("with room: %v, files %v", err, indexFiles(t, fs))
	}
	must(t, b.Close())
}
