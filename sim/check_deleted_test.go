package sim

import (
	"testing"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/core/forget"
	"sierradb/core/segment"
	"sierradb/sim/plan"
	"sierradb/vfs"
)

// withSecrets is a history in which stream "a" has three events, and a client has sent some deletions.
func withSecrets(t *testing.T, asked ...Deletion) (*handmade, []*Record) {
	m := newHandmade(t)
	for step := range uint64(3) {
		ap := m.wants("a")
		ap.Events[0].Payload = []byte(uuid.NewString())
		m.land(1+step, ap)
	}
	for i := range asked {
		noteDeletion(m.cn, &Request{Deletion: &asked[i]})
	}
	m.w.model.entryAt = func(_ int, at forget.Mark) uint64 { return uint64(at) }
	return m, m.w.model.partitions[0].records
}

// record makes a record the next entry, at a step.
func (m *handmade) record(step uint64, r forget.Record) *Violation {
	m.setStep(step)
	m.index++
	own, t := len(m.w.model.buckets[0].own), r.Transaction(1)
	t.ID = uuid.New()
	data := segment.Stamp{Stored: m.wall}.AppendBody(nil, &t, event.Sequence(own),
		[]event.Assigned{{ID: t.ID, Version: event.Version(own)}}, m.index, m.index-1)
	return m.w.model.Apply(0, &event.Applied{Index: m.index, Term: 1, Kind: uint8(segment.Transaction), Data: data})
}

var streamA = event.StreamKey{Key: uuid.Max, ID: "a"}

func trimA(first event.Version) forget.Record {
	return forget.Record{Kind: forget.Trim, Firsts: []forget.First{{Stream: streamA, Version: first}}}
}

func TestModel_DeletesWhatIsAsked(t *testing.T) {
	passed := int64(100) // of true time
	f := func(asked Deletion, r forget.Record, property string) {
		t.Helper()
		m, _ := withSecrets(t, asked)
		if asked.rule != nil {
			wantBroken(t, m.record(4, forget.Record{Kind: forget.Keep, Rule: *asked.rule}), "")
		}
		m.w.model.latestWall = func() int64 { return wallStart + 100 }
		m.w.suspends = []plan.Fault{{Arg: passed}}
		wantBroken(t, m.record(5, r), property)
	}
	expire := forget.Record{Kind: forget.Expire, Expiry: forget.Expiry{Prefix: "a", Through: 2}}
	f(Deletion{stream: streamA, maxLen: true, number: 1}, trimA(2), "")
	f(Deletion{stream: streamA, maxLen: true, number: 1}, trimA(3), "D11 asked")
	f(Deletion{stream: streamA, number: 9}, trimA(3), "")
	f(Deletion{stream: streamA, number: 9}, trimA(4), "D11 asked")
	f(Deletion{}, forget.Record{Kind: forget.Erase}, "D11 asked")
	f(Deletion{rule: &event.Rule{Prefix: "a", MaxLength: 2}}, trimA(1), "")
	f(Deletion{rule: &event.Rule{Prefix: "a", MaxLength: 2}}, trimA(2), "D11 asked")
	f(Deletion{rule: &event.Rule{Prefix: "b", MaxLength: 2}}, trimA(1), "D11 asked")
	f(Deletion{rule: &event.Rule{MaxAge: 100}}, expire, "")
	f(Deletion{rule: &event.Rule{MaxAge: 101}}, expire, "D11 asked")
	passed = 99
	f(Deletion{rule: &event.Rule{MaxAge: 100}}, expire, "S29 true time")
}

func TestCheck_ReadsOfDeleted(t *testing.T) {
	m, r := withSecrets(t, Deletion{stream: streamA, number: 1})
	noteDeletion(m.cn, &Request{Deletion: &Deletion{id: &r[1].ID}})
	wantBroken(t, m.record(10, trimA(1)), "")
	wantBroken(t, m.record(10, forget.Record{Kind: forget.Erase, Event: forget.Numbered{Sequence: 1}}), "")
	blank := func(r *Record) *Record {
		shell := *r
		shell.Meet(event.Erased)
		return &shell
	}
	f := func(call uint64, stream string, reply resp3.Value, property string) {
		t.Helper()
		wantBroken(t, m.answer(m.scan(call, 12, stream), reply), property)
	}
	f(9, "", page(false, r...), "")
	f(9, "", page(false, blank(r[1]), r[2]), "")
	f(11, "", page(false, blank(r[1]), r[2]), "")
	f(11, "", page(false, r[0], blank(r[1]), r[2]), "D11 deleted")
	f(11, "", page(false, r[1], r[2]), "D11 deleted")
	f(11, "", page(false, blank(r[1]), blank(r[2])), "D11 kept")
	f(11, "", page(false, blank(r[1])), "D3 reads")
	ofStream := page(false, blank(r[1]), r[2])
	f(11, "a", ofStream, "D11 deleted")
	ofStream.Elems = append(ofStream.Elems, simple("first_version"), number(1))
	f(11, "a", ofStream, "")
}

func TestCheck_Swept(t *testing.T) {
	// f writes a file with a deleted payload, and lets then happen what makes the node say done.
	f := func(then func(disk *vfs.Mem, file vfs.File) []error, property string) {
		t.Helper()
		m, r := withSecrets(t, Deletion{stream: streamA, number: 1})
		wantBroken(t, m.record(10, trimA(1)), "")
		disk := m.cn.machine.disk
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
		wantBroken(t, m.cn.machine.checkSwept(&Request{Conn: m.cn, Deletion: &Deletion{upTo: []uint64{4}}}), property)
	}
	f(func(d *vfs.Mem, f vfs.File) []error { return []error{f.Close(), d.Remove("left"), d.SyncDir(".")} }, "")
	f(func(_ *vfs.Mem, f vfs.File) []error { return []error{f.Close()} }, "D11 swept")
	f(func(d *vfs.Mem, f vfs.File) []error { return []error{f.Close(), d.Remove("left")} }, "D11 swept")
	f(func(d *vfs.Mem, _ vfs.File) []error { return []error{d.Remove("left"), d.SyncDir(".")} }, "D11 swept")
}
