package tools

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/internal/base/wording"
	"sierradb/internal/recovery/archive"
	"sierradb/node"
)

// takeOver makes the archive of a lost server, and that of its successor.
func takeOver(t *testing.T) (old, kept string) {
	t.Chdir(t.TempDir())
	withArchive(t, "data", func(c *client.Client) { appendShipped(t, c, 20, "to", 20) })
	old = glob(t, "to/*")[0]
	wantRun(t, "restore to next", cmdline.ExitOK)
	withArchive(t, "next", func(c *client.Client) { appendShipped(t, c, 1, "to/*", 21) })
	return old, otherThan(t, old)
}

func otherThan(t *testing.T, dir string) string {
	t.Helper()
	others := slices.DeleteFunc(glob(t, "to/*"), func(name string) bool { return name == dir })
	if len(others) != 1 {
		t.Fatalf("beside %s, the target has %q", dir, others)
	}
	return others[0]
}

// beatIn has some directories get a beat while prune waits.
func beatIn(t *testing.T, dirs ...string) {
	before := awaitLook
	t.Cleanup(func() { awaitLook = before })
	awaitLook = func() {
		for _, dir := range dirs {
			must(t, os.MkdirAll(dir+"/beats", 0o700))
			beat := time.Now().UnixMilli()
			for _, name := range glob(t, dir+"/beats/*") {
				last, _ := archive.ParseBeatName(filepath.Base(name))
				beat = max(beat, last+1)
			}
			must(t, os.WriteFile(dir+"/beats/"+archive.BeatName(beat), nil, 0o600))
		}
	}
}

func TestPrune_Refusals(t *testing.T) {
	old, kept := takeOver(t)
	objects := glob(t, "to/*/log/*/*")
	prune := "prune --yes --keep " + kept + " "
	beatIn(t, kept)
	wantRun(t, "prune "+old, cmdline.ExitUsage, "--keep is expected")
	wantRun(t, "prune --keep "+kept+" "+old, cmdline.ExitOK, "nothing is deleted: with --yes")
	wantRun(t, prune+"to", cmdline.ExitError, "is a whole target", old, "replaced")
	wantRun(t, prune+kept+"/", cmdline.ExitError, "is to be kept")
	wantRun(t, "prune --yes --keep "+old+" "+kept, cmdline.ExitError, "entries that the kept archive lacks",
		"may be swapped")

	must(t, os.CopyFS("elsewhere/"+filepath.Base(old), os.DirFS(old)))
	wantRun(t, prune+"elsewhere/"+filepath.Base(old), cmdline.ExitError, "not in the same target")
	stranger := "to/00000000" + filepath.Base(old)[8:]
	must(t, os.Mkdir(stranger, 0o700))
	wantRun(t, prune+stranger, cmdline.ExitError, "different stores")

	must(t, os.WriteFile(old+"/log/notes.txt", nil, 0o600))
	wantRun(t, prune+old, cmdline.ExitError, "log/notes.txt, which is no object")
	must(t, os.Remove(old+"/log/notes.txt"), os.Rename(old+"/origin", "origin"))
	wantRun(t, prune+old, cmdline.ExitError, "it has no origin", "--accept-loss")
	must(t, os.Rename("origin", old+"/origin"), os.Rename(kept+"/log", "log"))
	wantRun(t, prune+old+" --accept-loss", cmdline.ExitError, "the archive to keep can't be restored")
	must(t, os.Rename("log", kept+"/log"))

	beatIn(t)
	wantRun(t, prune+old+" --accept-loss", cmdline.ExitError, "no server has written a beat")
	beatIn(t, kept, old)
	wantRun(t, prune+old+" --accept-loss", cmdline.ExitError, "a running server writes "+old)
	if left := glob(t, "to/*/log/*/*"); !slices.Equal(left, objects) {
		t.Errorf("of %q, the refusals have left %q", objects, left)
	}
}

// The old site has come back and taken an append, and its points are gone, as after an interrupted prune.
func TestPrune_EntriesBehindThePoints(t *testing.T) {
	old, kept := takeOver(t)
	withArchive(t, "data", func(c *client.Client) { appendShipped(t, c, 2, old, 22) })
	must(t, os.RemoveAll(old+"/points"))
	beatIn(t, kept)
	prune := "prune --yes --json --keep " + kept + " " + old
	wantRun(t, prune, cmdline.ExitError, "entries that the kept archive lacks, in bucket 0 (2 events of clients, and 0")
	wantRun(t, prune+" --accept-loss", cmdline.ExitOK, `"applied":true`, `"given_up":["it has log entries`)
}

func TestPrune_StartsAreNoLoss(t *testing.T) {
	old, kept := takeOver(t)
	last := slices.Max(glob(t, old+"/points/*"))
	withArchive(t, "data", func(*client.Client) {
		pollUntil(t, "a point with the entry of the start", func() bool {
			return slices.Max(glob(t, old+"/points/*")) > last
		})
	})
	prune := "prune --keep " + kept + " " + old
	wantRun(t, prune, cmdline.ExitOK, "nothing is deleted: with --yes")
}

// The running server has just created the file for a bucket's first piece, which has no bytes yet.
func TestPrune_UnfinishedPieceInTheKeptArchive(t *testing.T) {
	old, kept := takeOver(t)
	must(t, os.WriteFile(kept+"/log/00000/0.zst.ABCDEFGH.tmp", nil, 0o600))
	prune := "prune --keep " + kept + " " + old
	wantRun(t, prune, cmdline.ExitOK, "nothing is deleted: with --yes")

	must(t, os.Truncate(glob(t, kept+"/log/00000/*.zst")[0], 0))
	wantRun(t, prune, cmdline.ExitError, "the archive to keep can't be restored")
}

// A retention lock leaves such objects.
func TestPrune_NumberedClaims(t *testing.T) {
	old, kept := takeOver(t)
	claim := "to/" + archive.ClaimName(filepath.Base(old))
	must(t, os.Mkdir(claim+archive.FolderSuffix, 0o700))
	must(t, os.WriteFile(claim+archive.FolderSuffix+"00000000000000000009", nil, 0o600))
	beatIn(t, kept)
	wantRun(t, "prune --yes --keep "+kept+" "+old, cmdline.ExitOK)
	if left, _ := filepath.Glob("to/*" + filepath.Base(old) + "*"); len(left) > 0 {
		t.Errorf("the target still has %q", left)
	}
}

func TestPrune_RepeatedTrimsAreNoLoss(t *testing.T) {
	old, kept := takeOver(t)
	awaitPrune := func(text string) {
		pollUntil(t, text, func() bool {
			got := runTool("prune", "--keep", kept, old)
			return strings.Contains(got.stdout+got.stderr, text)
		})
	}
	withArchive(t, "data", func(c *client.Client) {
		ask(t, c, "ETRIM", "order-1", "MAXLEN", 10)
		ask(t, c, "ETRIM", "order-1", "MAXLEN", 2)
		awaitPrune("(0 events of clients, and 2 deletions or other changes)")
	})
	withArchive(t, "next", func(c *client.Client) {
		ask(t, c, "EKEEP", "PREFIX", "order-", "MAXLEN", 5)
		awaitPrune("(0 events of clients, and 1 deletion or other change)")
		ask(t, c, "ETRIM", "order-1", "MAXLEN", 3) // the kept store has one more event
		awaitPrune("nothing is deleted: with --yes")
	})
}

// The names of a target with two archives are useless to the tools without the target before them.
func TestStatus_NamesArchivesForTheTools(t *testing.T) {
	old, kept := takeOver(t)
	var command string
	withArchive(t, "next", func(c *client.Client) {
		pollUntil(t, "the advice to prune", func() bool {
			lines, err := c.Do(t.Context(), "ECLUSTER")
			must(t, err)
			for _, line := range lines.Elems {
				if _, after, found := strings.Cut(line.Text(), ": sierradb prune "); found {
					command = "prune " + after
				}
			}
			return command != ""
		})
	})
	t.Chdir(t.TempDir())
	wantRun(t, command, cmdline.ExitOK, "nothing is deleted: with --yes", old)
	wantRun(t, "verify --dir "+strings.Fields(command)[2], cmdline.ExitOK, kept, "21 events")
}

func TestArchive_DirectoryWithoutAPointIsNotCurrent(t *testing.T) {
	_, kept := takeOver(t)
	must(t, os.RemoveAll(kept+"/points"))
	wantRun(t, "restore to new", cmdline.ExitError, "incomplete; begun by a restored", "current; begun as the first")
}

// A server on a snapshot has shipped an entry of its own, and the original has since gone further.
func TestPrune_ShorterBranch(t *testing.T) {
	old, kept := takeOver(t)
	names := glob(t, old+"/log/*/*")
	branch, _ := archive.ParsePiece(filepath.Base(names[len(names)-1]))
	branch.Last--
	branch.First = min(branch.First, branch.Last)
	branch.CRC++
	must(t, os.WriteFile(filepath.Join(filepath.Dir(names[0]), branch.Name()), nil, 0o600))
	wantRun(t, "prune --keep "+kept+" "+old, cmdline.ExitError, "entries that the kept archive lacks, in bucket 0")
}

func TestPrune_FinishesAfterAnInterruption(t *testing.T) {
	old, kept := takeOver(t)
	must(t, os.CopyFS("whole", os.DirFS(old)))
	beatIn(t, kept)
	order := slices.Concat(glob(t, old+"/points/*"), glob(t, old+"/log/*/*"), glob(t, old+"/beats/*"),
		[]string{old + "/origin"})
	prune := "prune --yes --keep " + kept + " " + old
	for deleted := range len(order) + 1 {
		for _, name := range order[:deleted] {
			must(t, os.Remove(name))
		}
		wantRun(t, prune, cmdline.ExitOK, "deleted "+wording.Plural(len(order)-deleted, "object"))
		wantRun(t, "verify --dir to", cmdline.ExitOK, "21 events")
		wantRun(t, prune, cmdline.ExitError, "is deleted already")
		must(t, os.CopyFS(old, os.DirFS("whole")))
	}
}

// The backup has all that the archive has, so no foreign entry could make it begin another one.
func TestArchive_ServerOnABackup(t *testing.T) {
	t.Chdir(t.TempDir())
	withArchive(t, "data", func(c *client.Client) { appendShipped(t, c, 3, "to", 3) })
	original, objects := glob(t, "to/*")[0], glob(t, "to/*/*/*")
	wantRun(t, "backup --dir data copy", cmdline.ExitOK)
	// A repair and a server without an archive both replace the text of the lock.
	wantRun(t, "repair --dir copy --yes", cmdline.ExitOK)
	wantRun(t, "backup --dir data copy", cmdline.ExitOK)
	must(t, os.Remove("copy/clone"))
	wantRun(t, "repair --dir copy --yes", cmdline.ExitOK)
	withOptions(t, "copy", node.Options{Buckets: 1}, func(string, *node.DB, *client.Client) {})
	for total := 4; total < 6; total++ {
		withArchive(t, "copy", func(c *client.Client) { appendShipped(t, c, 1, "to/*", total) })
	}
	wantRun(t, "verify --dir "+otherThan(t, original), cmdline.ExitOK, "5 events")
	wantRun(t, "verify --dir to", cmdline.ExitError, "or on a backup", "may end with the events of a copy")
	wantRun(t, "restore --accept-loss "+original+" restored", cmdline.ExitOK, "may end with the events of a copy")
	if after := glob(t, original+"/*/*"); !slices.Equal(after, objects) {
		t.Errorf("the original's archive had %q, and has %q", objects, after)
	}
}

func TestPrune_CountsTheTrimmedEventsThatOnlyTheOldArchiveHas(t *testing.T) {
	t.Chdir(t.TempDir())
	withArchive(t, "data", func(c *client.Client) {
		appendShipped(t, c, 5, "to", 5)
		ask(t, c, "ETRIM", "order-1", "MAXLEN", 2)
		ask(t, c, "ETRIM", "order-1", "MAXLEN", 4, "ERASE")
		appendShipped(t, c, 1, "to", 6)
	})
	old := glob(t, "to/*")[0]
	wantRun(t, "restore --compact to next", cmdline.ExitOK)
	withArchive(t, "next", func(c *client.Client) { appendShipped(t, c, 1, "to/*", 7) })
	wantRun(t, "prune --keep "+otherThan(t, old)+" "+old, cmdline.ExitOK, "has the content of 2 trimmed events")
}
