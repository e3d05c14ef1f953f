package node

import (
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"testing"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivetest"
)

// cleanMarks returns the clean marks of a bucket's pieces.
func cleanMarks(t *testing.T, db *DB, store ArchiveStore, b event.BucketID) (marks []deletion.Mark) {
	t.Helper()
	pieces, _, err := archive.ListPieces(store, archive.LogDirectory(archive.Directory(db.node.store.Cluster(), 0), b))
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range pieces {
		marks = append(marks, p.Clean)
	}
	return marks
}

func TestDeleted_Backup(t *testing.T) {
	var log strings.Builder
	store := new(archivetest.Memory)
	db, err := Open(t.TempDir(), Options{
		Buckets: 2, Archive: store, ArchiveInterval: ArchiveIntervalMin, Logger: slog.New(slog.NewTextHandler(&log, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	c := connect(t, db)
	var id string
	for _, stream := range strings.Fields("a b c d e f g h") { // they are in both buckets
		id = textOf(c.want("", "EAPPEND "+stream+" Made PAYLOAD secret"), "event_id")
	}
	for len(cleanMarks(t, db, store, 0)) == 0 || len(cleanMarks(t, db, store, 1)) == 0 {
		runtime.Gosched()
	}
	parse := func(text string) event.Position {
		position, err := event.ParsePosition([]byte(text), 2, DefaultPartitions)
		if err != nil {
			t.Fatal(err)
		}
		return position
	}
	erased := parse(textOf(c.want("", "EERASE "+id), "position"))
	b := erased.OnlyBuckets(2)[0]
	mark := deletion.MarkOf(erased.Places[b])
	all := textOf(c.want("", "EPREAD * FROM LATEST COUNT 0"), "position")

	reply := c.want("", "EDELETED "+all)
	if done, exists := reply.Get("backup_done"); !exists || done.Int != 0 || textOf(reply, "backup_reason") == "" {
		t.Errorf("the archive has the content, and the reply is %s", &reply)
	}
	isUnclean := func(clean deletion.Mark) bool { return clean < mark }
	if !slices.ContainsFunc(cleanMarks(t, db, store, b), isUnclean) {
		t.Fatal("the content has left the archive without BACKUP")
	}
	for range 3 {
		c.want("", "EDELETED "+all+" BACKUP")
	}
	for slices.ContainsFunc(cleanMarks(t, db, store, b), isUnclean) {
		runtime.Gosched()
	}
	later := textOf(c.want("", "EPREAD * FROM LATEST COUNT 0"), "position")
	if parse(later).Places[1-b] != parse(all).Places[1-b] {
		t.Error("the bucket without deletions has got a record")
	}
	db.Disconnect(c.id)
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(log.String(), "command=EDELETED"); n != 1 {
		t.Errorf("%d of the polls have appended a purge record", n)
	}
}

func TestDeleted_BackupWithoutArchive(t *testing.T) {
	c := openFiltered(t, 2)
	c.want("", "EAPPEND a Made")
	position := textOf(c.want("", "ETRIM a MAXLEN 0"), "position")
	c.want("INVALIDARG", "EDELETED "+position+" BACKUP")
	reply := c.want("", "EDELETED "+position)
	if _, exists := reply.Get("backup_done"); exists {
		t.Errorf("the reply is %s", &reply)
	}
}
