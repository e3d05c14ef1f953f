package backup_test

import (
	"bytes"
	"strings"
	"testing"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/recovery/repair"
	"sierradb/vfs"
)

// The frames of an undone store have the checksums that they had before the undo.
func TestUndo_RepairDoesNotDeleteAgain(t *testing.T) {
	h := newHistory(t, 1)
	revived := h.append("order-1", 1)
	h.append("order-1", 1)
	untouched := h.append("other", 1)
	undo := &backup.Undo{Since: h.pause()}
	stream := event.StreamKey{Key: revived.Key, ID: "order-1"}
	record := h.record(0, deletion.Record{
		Kind: deletion.Trim, Firsts: []deletion.First{{Partition: revived.Partition, Stream: stream, Version: 1}},
	})
	h.append("other", 1)
	must(t, h.SaveCommits())
	trimmed := h.sources()
	_, undone := restore(t, backup.PlanOptions{Undo: undo}, trimmed...)
	h.compact()
	compacted, newer := h.sources()[0].FS, newDisk()
	run(t, undone, newer, backup.Options{}, nil)

	name := inspect.SegmentPath(0, 1)
	data, err := undone.ReadFile(name)
	must(t, err)
	offsetOf := func(payload []byte) int64 { return int64(bytes.Index(data, payload)) }
	spoiled := func(offset int64) *vfs.Mem {
		fs := undone.Clone()
		must(t, fs.Corrupt(name, offset, []byte("spoiled")))
		return fs
	}
	inRecord := record.Offset + 40
	continued := newDisk() // an older backup that could not take the corrupt segment of the undone store
	run(t, trimmed[0].FS, continued, backup.Options{}, nil)
	run(t, spoiled(offsetOf(untouched.Payload)), continued, backup.Options{}, nil)
	patched := newDisk() // an older backup whose record lies where the undone store is corrupt
	run(t, trimmed[0].FS, patched, backup.Options{}, nil)
	run(t, spoiled(inRecord), patched, backup.Options{}, nil)

	for what, c := range map[string]struct {
		offset   int64
		from     vfs.FS
		repaired bool
	}{
		"the record from before the undo":    {inRecord, trimmed[0].FS, false},
		"the record from a continued backup": {inRecord, continued, false},
		"the record from a patched backup":   {inRecord, patched, false},
		"the record from after the undo":     {inRecord, newer, true},
		"a revived event from its tombstone": {offsetOf(revived.Payload), compacted, false},
		"another event from before the undo": {offsetOf(untouched.Payload), compacted, true},
	} {
		t.Run(what, func(t *testing.T) {
			fs := spoiled(c.offset)
			p, err := repair.New(fs, repair.Options{From: c.from})
			must(t, err)
			must(t, p.Apply())
			if c.repaired {
				must(t, fs.Remove(p.Kept+"/"+name))
				wantStreams(t, fs, map[string]string{"order-1": "kk", "other": "kk"})
			} else if len(p.Left) != 1 || !strings.Contains(p.Left[0].Reason, "a restore has undone") {
				t.Errorf("the repair does %+v, and leaves %+v", p.Actions, p.Left)
			}
		})
	}

	t.Run("store.state is lost, too", func(t *testing.T) {
		fs := spoiled(inRecord)
		must(t, fs.Remove("store.state"))
		p, err := repair.New(fs, repair.Options{From: trimmed[0].FS, AcceptLoss: true})
		must(t, err)
		if len(p.Left) != 1 || !strings.Contains(p.Left[0].Reason, "a restore has undone") || len(p.Losses) > 0 ||
			!strings.Contains(p.Actions[0].Note, "was not restored") {
			t.Errorf("the repair does %+v, and leaves %+v", p.Actions, p.Left)
		}
	})
	t.Run("a second repair goes on if there was no undo", func(t *testing.T) {
		fs := newDisk()
		run(t, trimmed[0].FS, fs, backup.Options{}, nil)
		must(t, fs.Corrupt(name, inRecord, []byte("spoiled")))
		must(t, fs.Remove("store.state"))
		for _, left := range []int{1, 0} {
			p, err := repair.New(fs, repair.Options{From: trimmed[0].FS})
			must(t, err)
			must(t, p.Apply())
			if len(p.Left) != left {
				t.Fatalf("the repair leaves %+v, want %d", p.Left, left)
			}
		}
	})
}
