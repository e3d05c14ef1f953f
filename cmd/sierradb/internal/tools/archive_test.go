package tools

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/objectstore"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/testkit/porttest"
	"sierradb/internal/testkit/slowtest"
	"sierradb/node"
)

// withArchive serves a directory with one bucket while use runs, and ships it to the directory "to".
func withArchive(t *testing.T, dir string, use func(c *client.Client)) {
	t.Helper()
	withArchivedBuckets(t, dir, 1, use)
}

func withArchivedBuckets(t *testing.T, dir string, buckets int, use func(c *client.Client)) {
	t.Helper()
	must(t, os.MkdirAll("to", 0o700))
	store, err := objectstore.Open(objectstore.Target{Dir: "to"}, objectstore.Options{Limit: time.Hour})
	must(t, err)
	o := node.Options{Buckets: buckets, SegmentSize: 4 << 10, Archive: store, ArchiveInterval: node.ArchiveIntervalMin}
	withOptions(t, dir, o, func(_ string, _ *node.DB, c *client.Client) { use(c) })
}

// appendShipped appends events to order-1, and waits until the last point of an archive has so many in all. It returns
// the id of the last one.
func appendShipped(t *testing.T, c *client.Client, events int, archive string, total int) (id string) {
	t.Helper()
	for range events {
		id = eventID(t, ask(t, c, "EAPPEND", "order-1", "Noted", "PAYLOAD", strings.Repeat("x", 500)))
	}
	pollUntil(t, "shipping", func() bool {
		return slices.ContainsFunc(glob(t, archive), func(dir string) bool {
			return strings.Contains(runTool("verify", "--dir", dir).stdout, fmt.Sprintf(", %d events", total))
		})
	})
	return id
}

func glob(t *testing.T, pattern string) []string {
	t.Helper()
	names, err := filepath.Glob(pattern)
	must(t, err)
	return slices.DeleteFunc(names, func(name string) bool { return filepath.Base(name)[0] == '.' }) // as a shell does
}

// neededPieces deletes the pieces that another one replaces, and returns the others.
func neededPieces(t *testing.T) (names []string) {
	t.Helper()
	store, err := objectstore.Open(objectstore.Target{Dir: "."}, objectstore.Options{Limit: time.Hour})
	must(t, err)
	defer store.Close()
	dir := glob(t, "to/*/log/00000")[0] + "/"
	pieces, _, err := archive.ListPieces(store, dir)
	must(t, err)
	var reached uint64
	for _, p := range pieces {
		if p.Last > reached {
			names = append(names, dir+p.Name())
			reached = p.Last
		} else {
			must(t, os.Remove(dir+p.Name()))
		}
	}
	return names
}

// flip corrupts a file, and returns what it had.
func flip(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(name)
	must(t, err)
	flipped := slices.Clone(data)
	flipped[len(data)/2] ^= 0x55
	must(t, os.WriteFile(name, flipped, 0o600))
	return data
}

func TestArchive_Restore(t *testing.T) {
	t.Chdir(t.TempDir())
	var last, until string
	since := time.Now().UnixMilli()
	withArchive(t, "data", func(c *client.Client) {
		appendShipped(t, c, 10, "to", 10)
		points := glob(t, "to/*/points/*[0-9]")
		point, _ := archive.ParsePointName(filepath.Base(points[len(points)-1]))
		until = fmt.Sprint(point.Time)
		pollUntil(t, "a later time", func() bool { return time.Now().UnixMilli() > point.Time+1 })
		last = appendShipped(t, c, 2, "to", 12)
		ask(t, c, "ETRIM", "order-1", "MAXLEN", 1)
		awaitCompaction(t, c)
		appendShipped(t, c, 1, "to", 13)
	})
	one := glob(t, "to/*")[0]
	wantRun(t, "restore to plain", cmdline.ExitOK, one+": its last point has", "entries after it: ",
		"see After any restore in ")
	wantRun(t, "verify --dir plain", cmdline.ExitOK, "13 events")
	wantRun(t, "restore --json --set bucket.count=2 "+one+"/ wider", cmdline.ExitOK, `"archives":[{"name":"`+one)
	wantRun(t, "restore --until "+until+" to early", cmdline.ExitOK, `version 9 of "order-1"`)
	wantRun(t, "restore --before "+last+" to before", cmdline.ExitOK, `version 10 of "order-1"`)
	wantRun(t, "restore --until 2200-01-01T00:00:00Z to new", cmdline.ExitError, "after the end of the archive")
	wantRun(t, "restore --until 2020-01-01T00:00:00Z to new", cmdline.ExitError, "before the beginning")
	undo := fmt.Sprintf("restore --undo-since %d --undo-prefix order- ", since)
	wantRun(t, undo+"data new", cmdline.ExitError, "--undo-from, or the archive")
	wantRun(t, undo+"--undo-from to data undone", cmdline.ExitOK, "events that are back: 11")
	wantRun(t, undo+"to undone-alone", cmdline.ExitOK, "events that are back: 11")
	must(t, os.CopyFS("copy", os.DirFS(one)))
	wantRun(t, "verify --dir copy", cmdline.ExitOK, "13 events")

	withArchive(t, "plain", func(c *client.Client) {
		ask(t, c, "ETRIM", "order-1", "MAXLEN", 0, "ERASE")
		appendShipped(t, c, 1, "to/*", 14)
	})
	both := glob(t, "to/*")
	wantRun(t, "restore to new", cmdline.ExitError, "to has 2 archives: name the one",
		both[0]+"  its last point has", both[1]+"  its last point has",
		"replaced; begun as the first archive at ", "current; begun by a restored database at ")
	for _, check := range []string{"", "--check "} {
		wantRun(t, "restore "+check+one+" first", cmdline.ExitError, "has gone on in "+otherThan(t, one), "--accept-loss",
			"repeats none of its erasures")
	}
	wantRun(t, "restore --accept-loss "+one+" first", cmdline.ExitOK, "a later archive has erased them: 13")
	wantRun(t, "verify --dir first", cmdline.ExitOK, "(13 deleted and compacted)")
	wantRun(t, "restore --accept-loss --set bucket.count=2 "+one+" split", cmdline.ExitOK, "has erased them: 13",
		"consumer groups and backup.to go on")
	wantRun(t, "verify --dir split", cmdline.ExitOK, "(13 deleted and compacted)")
	const forked = "has another history of the same cluster"
	got := runTool("restore", "--accept-loss", one, "unforked")
	if got.code != cmdline.ExitOK || strings.Contains(got.stderr, forked) {
		t.Errorf("the archive of a restored store counts as a fork: %+v", got)
	}
	sibling := one[:len(one)-1] + "f"
	must(t, os.CopyFS(sibling, os.DirFS(one)))
	wantRun(t, "restore --accept-loss "+one+" forked", cmdline.ExitOK, filepath.Base(sibling), forked,
		"rebuild the read models")
}

func TestArchive_LostObjects(t *testing.T) {
	t.Chdir(t.TempDir())
	withArchive(t, "data", func(c *client.Client) {
		appendShipped(t, c, 20, "to", 20)
		appendShipped(t, c, 3, "to", 23)
	})
	piece := neededPieces(t)[1]
	name := filepath.Base(piece)
	intact := flip(t, piece)
	wantRun(t, "verify --dir to", cmdline.ExitCorruption, name+": corrupt", "(entries ", "1 corrupt range")
	wantRun(t, "restore to new", cmdline.ExitError, name+" is corrupt", "--accept-loss")
	wantRun(t, "restore --accept-loss to corrupt", cmdline.ExitCorruption, name+" is corrupt")
	wantRun(t, "restore --accept-loss --set bucket.count=2 to new", cmdline.ExitError, name, "without gaps")
	must(t, os.Remove(piece))
	wantRun(t, "verify --dir to", cmdline.ExitCorruption, "log/00000/: objects are missing (entries ")
	wantRun(t, "restore to new", cmdline.ExitError, "the archive lacks the entries", "--accept-loss")
	must(t, os.WriteFile(piece, intact, 0o600))
	if _, err := os.Stat("new"); err == nil {
		t.Error("a refused restore has left its directory")
	}

	points := glob(t, "to/*/points/*[0-9]")
	flip(t, points[len(points)-1])
	name = filepath.Base(points[len(points)-1])
	wantRun(t, "verify --dir to", cmdline.ExitCorruption, name+": corrupt")
	wantRun(t, "restore to new", cmdline.ExitError, name+" is corrupt", "--accept-loss goes back")
	wantRun(t, "restore --accept-loss to all", cmdline.ExitOK, name+" is corrupt", "other buckets may be missing")
	wantRun(t, "verify --dir all", cmdline.ExitOK, "23 events")

	for _, point := range points[1:] {
		must(t, os.Remove(point))
	}
	wantRun(t, "restore to shorter", cmdline.ExitOK, "only --accept-loss restores the entries after")
	pieces := neededPieces(t)
	flip(t, pieces[len(pieces)-1])
	wantRun(t, "verify --dir to", cmdline.ExitCorruption, filepath.Base(pieces[len(pieces)-1])+": corrupt")
	must(t, os.Remove(points[0]))
	wantRun(t, "restore to new", cmdline.ExitError, "has no point")
}

func TestArchive_VerifyDeleted(t *testing.T) {
	slowtest.Skip(t)
	t.Chdir(t.TempDir())
	var position string
	withArchive(t, "data", func(c *client.Client) {
		ask(t, c, "EERASE", appendShipped(t, c, 3, "to", 3))
		var err error
		position, err = c.End(t.Context())
		must(t, err)
		appendShipped(t, c, 1, "to", 4)
	})
	verify := "verify --deleted " + position + " --dir "
	wantRun(t, verify+"to", cmdline.ExitCorruption, ".zst: it has the content of deleted events: 1")
	must(t, os.CopyFS("before", os.DirFS(glob(t, "to/*/log")[0])))
	withArchive(t, "data", func(c *client.Client) {
		pollUntil(t, "the purge", func() bool {
			ask(t, c, "EDELETED", position, "BACKUP")
			return runTool(strings.Fields(verify+"to")...).code == cmdline.ExitOK
		})
	})
	one := glob(t, "to/*")[0]
	wantRun(t, verify+one, cmdline.ExitOK, "nothing that was deleted up to the position is left")

	// No point needs any of these.
	stray := one + "/log/00000/left.tmp"
	other := one[:len(one)-1] + "f"
	must(t, os.WriteFile(stray, nil, 0o600), os.Mkdir(other, 0o700))
	for _, old := range glob(t, "before/00000/*.zst") {
		must(t, os.Rename(old, one+"/log/00000/"+filepath.Base(old)))
	}
	wantRun(t, verify+one, cmdline.ExitCorruption, ".zst: it has the content of deleted events: 1",
		"left.tmp: it is unfinished", filepath.Base(other)+"/: it is another archive of this store")
}

func TestArchive_PurgeFailsAnUndo(t *testing.T) {
	t.Chdir(t.TempDir())
	var last string
	since := time.Now().UnixMilli()
	withArchive(t, "data", func(c *client.Client) {
		last = appendShipped(t, c, 5, "to", 5)
		ask(t, c, "ETRIM", "order-1", "MAXLEN", 3)
		position, err := c.End(t.Context())
		must(t, err)
		ask(t, c, "EDELETED", position, "BACKUP")
		ask(t, c, "ETRIM", "order-1", "MAXLEN", 1)
	})
	undo := fmt.Sprintf("restore --undo-since %d --undo-prefix order- --undo-from to ", since)
	for i, restore := range []string{undo, "restore --before " + last + " --undo-from to "} {
		wantRun(t, restore+"data new", cmdline.ExitError, "BACKUP has made", `2 events of "order-1"`, "--accept-loss")
		wantRun(t, fmt.Sprint(restore, "--accept-loss data text", i), cmdline.ExitOK, `made that final: 2, in "order-1"`)
		wantRun(t, fmt.Sprint(restore, "--accept-loss --json data json", i), cmdline.ExitOK, `"events_purged":2`)
	}
}

func TestArchive_Repair(t *testing.T) {
	t.Chdir(t.TempDir())
	withArchive(t, "data", func(c *client.Client) { appendShipped(t, c, 20, "to", 20) })
	segments := glob(t, "data/buckets/00000/*.seg")
	flip(t, segments[0])
	// Nothing in the log proves its end, so only a backup of the same node can supply that.
	for _, name := range segments[2:] {
		must(t, os.Remove(name))
	}
	wantRun(t, "repair --dir data --from to --yes", cmdline.ExitOK, "repaired")
	wantRun(t, "verify --dir data", cmdline.ExitOK, "20 events")
	must(t, os.Remove("data/store.state"))
	wantRun(t, "repair --dir data --from to --yes", cmdline.ExitError, "an archive has no store.state of a node")
}

// All of these are refused before a request is sent.
func TestArchive_WrongPlaces(t *testing.T) {
	t.Chdir(t.TempDir())
	withArchive(t, "data", func(c *client.Client) { appendShipped(t, c, 2, "to", 2) })
	one, piece := glob(t, "to/*")[0], neededPieces(t)[0]
	for _, line := range []string{
		"dump to", "dump " + piece, "stats --dir " + one, "backup --dir to out", "backup --dir data to", "repair --dir to",
	} {
		wantRun(t, line, cmdline.ExitError, "is an archive of backup.to")
	}
	wantRun(t, "restore "+one[:len(one)-1]+"f new", cmdline.ExitError, "does not exist")

	options := "?region=here&endpoint=http://" + porttest.Closed(t)
	for _, line := range []string{"backup --dir data URL", "restore data URL", "stats --dir URL", "dump URL"} {
		wantRun(t, strings.Replace(line, "URL", "s3://events"+options, 1), cmdline.ExitUsage, "S3 holds only the archive")
	}
	for _, line := range []string{
		"restore URL new", "verify --dir URL", "verify --dir data URL", "repair --dir data --from URL",
		"restore --until 2026-03-01T14:30:00Z --undo-from URL data new", "backup --dir data URL", "verify --deleted URL",
	} {
		got := runTool(strings.Fields(strings.Replace(line, "URL", "s3://id:hunter2@events"+options, 1))...)
		if got.code != cmdline.ExitUsage || strings.Contains(got.stdout+got.stderr, "hunter2") {
			t.Errorf("%s: %+v", line, got)
		}
	}
}

// TestArchive_RestoreWithNarrowKeys has keys that may read only the directory which is restored, and that are refused
// for a moment.
func TestArchive_RestoreWithNarrowKeys(t *testing.T) {
	t.Chdir(t.TempDir())
	withArchive(t, "data", func(c *client.Client) { appendShipped(t, c, 3, "to", 3) })
	var gets, refusedListings atomic.Int32
	options := serveAsS3(t, func(w http.ResponseWriter, name string) bool {
		switch {
		case name == "to/":
			refusedListings.Add(1)
		case strings.Contains(name, "/0000000001-000000000001-") && gets.Add(1) == 1: // it is never downloaded ahead
		default:
			return false
		}
		w.WriteHeader(http.StatusForbidden)
		return true
	})
	r := runTool("restore", "s3://events/"+glob(t, "to/*")[0]+options, "new")
	if r.code != cmdline.ExitOK || strings.Count(r.stderr, "is tried again") != 1 || refusedListings.Load() != 1 {
		t.Errorf("the restore has listed the target %d times, and ends with %+v", refusedListings.Load(), r)
	}
}
