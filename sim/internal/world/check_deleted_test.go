package world

import (
	"testing"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
	"sierradb/vfs"
)

// withSecrets is a history in which stream "a" has three events, and a client has sent some deletions.
func withSecrets(t *testing.T, asked ...model.Deletion) (*Handmade, []*model.Record) {
	m := newHandmade(t)
	for step := range uint64(3) {
		ap := m.Wants("a")
		ap.Events[0].Payload = []byte(uuid.NewString())
		m.Land(1+step, ap)
	}
	for i := range asked {
		NoteDeletion(m.Conn, &Request{Deletion: &asked[i]})
	}
	m.World.Model.EntryAt = func(_ int, at deletion.Mark) uint64 { return uint64(at) }
	return m, m.World.Model.Partitions[0].Records
}

func TestModel_DeletesWhatIsAsked(t *testing.T) {
	passed := int64(100) // of true time
	f := func(asked model.Deletion, r deletion.Record, property string) {
		t.Helper()
		m, _ := withSecrets(t, asked)
		if asked.Rule != nil {
			WantBroken(t, m.Record(4, deletion.Record{Kind: deletion.Keep, Rule: *asked.Rule}), "")
		}
		m.World.Model.LatestWall = func() int64 { return WallStart + 100 }
		m.World.Time.suspends = []plan.Fault{{Arg: passed}}
		WantBroken(t, m.Record(5, r), property)
	}
	expire := deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Prefix: "a", Through: 2}}
	f(model.Deletion{Stream: StreamA, MaxLen: true, Number: 1}, TrimA(2), "")
	f(model.Deletion{Stream: StreamA, MaxLen: true, Number: 1}, TrimA(3), "D11 asked")
	f(model.Deletion{Stream: StreamA, Number: 9}, TrimA(3), "")
	f(model.Deletion{Stream: StreamA, Number: 9}, TrimA(4), "D11 asked")
	f(model.Deletion{}, deletion.Record{Kind: deletion.Erase}, "D11 asked")
	f(model.Deletion{Rule: &event.Rule{Prefix: "a", MaxLength: 2}}, TrimA(1), "")
	f(model.Deletion{Rule: &event.Rule{Prefix: "a", MaxLength: 2}}, TrimA(2), "D11 asked")
	f(model.Deletion{Rule: &event.Rule{Prefix: "b", MaxLength: 2}}, TrimA(1), "D11 asked")
	f(model.Deletion{Rule: &event.Rule{MaxAge: 100}}, expire, "")
	f(model.Deletion{Rule: &event.Rule{MaxAge: 101}}, expire, "D11 asked")
	passed = 99
	f(model.Deletion{Rule: &event.Rule{MaxAge: 100}}, expire, "S29 true time")
}

func TestCheck_ReadsOfDeleted(t *testing.T) {
	m, r := withSecrets(t, model.Deletion{Stream: StreamA, Number: 1})
	NoteDeletion(m.Conn, &Request{Deletion: &model.Deletion{ID: &r[1].ID}})
	WantBroken(t, m.Record(10, TrimA(1)), "")
	WantBroken(t, m.Record(10, deletion.Record{Kind: deletion.Erase, Event: deletion.Numbered{Sequence: 1}}), "")
	blank := func(r *model.Record) *model.Record {
		tombstone := *r
		tombstone.Meet(event.Erased)
		return &tombstone
	}
	f := func(call uint64, stream string, reply resp3.Value, property string) {
		t.Helper()
		WantBroken(t, m.Answer(m.Scan(call, 12, stream), reply), property)
	}
	f(9, "", PageReply(false, r...), "")
	f(9, "", PageReply(false, blank(r[1]), r[2]), "")
	f(11, "", PageReply(false, blank(r[1]), r[2]), "")
	f(11, "", PageReply(false, r[0], blank(r[1]), r[2]), "D11 deleted")
	f(11, "", PageReply(false, r[1], r[2]), "D11 deleted")
	f(11, "", PageReply(false, blank(r[1]), blank(r[2])), "D11 kept")
	f(11, "", PageReply(false, blank(r[1])), "D3 reads")
	ofStream := PageReply(false, blank(r[1]), r[2])
	f(11, "a", ofStream, "D11 deleted")
	ofStream.Elems = append(ofStream.Elems, SimpleValue("first_version"), NumberValue(1))
	f(11, "a", ofStream, "")
}

func TestCheck_Compacted(t *testing.T) {
	// f writes a file with a deleted payload, and lets then happen what makes the node say done.
	f := func(then func(disk *vfs.Mem, file vfs.File) []error, property string) {
		t.Helper()
		m, r := withSecrets(t, model.Deletion{Stream: StreamA, Number: 1})
		WantBroken(t, m.Record(10, TrimA(1)), "")
		disk := m.Conn.Machine.Disk
		file, err := disk.Open("left", vfs.Write|vfs.Create)
		if err != nil {
			t.Fatal(err)
		}
		_, err = file.WriteAt(r[0].Payload, 13)
		for _, err := range append([]error{err, file.Sync(), disk.SyncDir(".")}, then(disk.Mem, file)...) {
			if err != nil {
				t.Fatal(err)
			}
		}
		WantBroken(t, m.Conn.Machine.Checkers.Compaction.CheckCompacted(&Request{Conn: m.Conn,
			Deletion: &model.Deletion{UpTo: []uint64{4}}}), property)
	}
	f(func(d *vfs.Mem, f vfs.File) []error { return []error{f.Close(), d.Remove("left"), d.SyncDir(".")} }, "")
	f(func(_ *vfs.Mem, f vfs.File) []error { return []error{f.Close()} }, "D11 swept")
	f(func(d *vfs.Mem, f vfs.File) []error { return []error{f.Close(), d.Remove("left")} }, "D11 swept")
	f(func(d *vfs.Mem, _ vfs.File) []error { return []error{d.Remove("left"), d.SyncDir(".")} }, "D11 swept")
}

func TestModel_LostHoldNoLongerOpensCommitTimes(t *testing.T) {
	m, _ := withSecrets(t)
	WantBroken(t, m.Record(4, deletion.Record{Kind: deletion.Hold}), "")
	m.World.Model.LoseFrom(0, 3)
	m.Index, m.World.Model.Buckets[0].Nodes[0].Next = 3, 4
	ap := m.Wants("a")
	m.Land(5, ap)
	if r := ap.Landed[0]; r.Commit != r.Stored {
		t.Errorf("the commit time is %d, want the stored time %d", r.Commit, r.Stored)
	}
}
