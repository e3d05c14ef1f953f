package tools

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/internal/testkit/slowtest"
)

// A wrong trim takes events 0 to 10. Events 0 to 2 and 5 are erased inside it, and event 11 outside.
func TestArchive_ErasureEndsNoUndo(t *testing.T) {
	slowtest.Skip(t)
	t.Chdir(t.TempDir())
	var position, last string
	since := time.Now().UnixMilli()
	withArchive(t, "data", func(c *client.Client) {
		inside := appendShipped(t, c, 6, "to", 6)
		outside := appendShipped(t, c, 6, "to", 12)
		last = appendShipped(t, c, 1, "to", 13)
		ask(t, c, "ETRIM", "order-1", "MAXLEN", 2)
		awaitCompaction(t, c)
		ask(t, c, "ETRIM", "order-1", "MINVERSION", 3, "ERASE")
		ask(t, c, "EERASE", outside)
		ask(t, c, "EERASE", inside) // it is trimmed
		var err error
		position, err = c.End(t.Context())
		must(t, err)
		appendShipped(t, c, 1, "to", 14)
	})
	verify := "verify --erased " + position + " --dir "
	wantRun(t, verify+"to", cmdline.ExitCorruption, "what was erased up to the position is or may be in")
	withArchive(t, "data", func(c *client.Client) {
		pollUntil(t, "the purge", func() bool {
			done, _ := ask(t, c, "EDELETED", position, "ERASED").Get("done")
			isDone, _ := done.Bool()
			return isDone && runTool(strings.Fields(verify+"to")...).code == cmdline.ExitOK
		})
	})
	wantRun(t, verify+"data", cmdline.ExitOK, "nothing that was erased up to the position is left")
	wantRun(t, "verify --dir to --deleted "+position, cmdline.ExitCorruption, "it has the content of deleted events")
	wantRun(t, verify+"to --deleted "+position, cmdline.ExitUsage, "not both")

	undo := fmt.Sprintf("restore --undo-since %d --undo-prefix order- --undo-emptied", since)
	for i, restore := range []string{undo, "restore --before " + last} {
		dir := fmt.Sprint("new", i)
		wantRun(t, restore+" --undo-from to data "+dir, cmdline.ExitOK, `is never undone: trim and erase "order-1"`)
		wantRun(t, "verify --dir "+dir, cmdline.ExitOK, "(5 deleted and compacted)")
	}
}

// A job has trimmed orders and invoices, and a customer is forgotten. The undo of the orders must end no other undo.
func TestArchive_TwoUndosInARow(t *testing.T) {
	slowtest.Skip(t)
	t.Chdir(t.TempDir())
	since := time.Now().UnixMilli()
	withArchive(t, "data", func(c *client.Client) {
		for _, stream := range []string{"invoice-1", "invoice-1", "customer-1"} {
			ask(t, c, "EAPPEND", stream, "Noted", "PAYLOAD", "content of "+stream)
		}
		appendShipped(t, c, 2, "to", 5)
		ask(t, c, "ETRIM", "order-1", "MAXLEN", 1)
		ask(t, c, "ETRIM", "invoice-1", "MAXLEN", 1)
		ask(t, c, "ETRIM", "customer-1", "MAXLEN", 0, "ERASE")
		appendShipped(t, c, 1, "to", 6)
	})
	undo := fmt.Sprintf("restore --undo-since %d --undo-prefix ", since)
	wantRun(t, undo+"order- to second", cmdline.ExitOK, "are back: 1", "a later undo can still bring back: 1")
	must(t, os.Rename("to", "old"))
	var position string
	withArchive(t, "second", func(c *client.Client) {
		var err error
		position, err = c.End(t.Context())
		must(t, err)
		appendShipped(t, c, 1, "to", 7)
		awaitCompaction(t, c)
	})
	wantRun(t, "verify --erased "+position+" --dir to", cmdline.ExitOK, "nothing that was erased")
	wantRun(t, undo+"invoice- second third", cmdline.ExitError, "it was compacted")
	for i, sources := range []string{"to", "--undo-from old second"} {
		dir := fmt.Sprint("third", i)
		wantRun(t, undo+"invoice- "+sources+" "+dir, cmdline.ExitOK, "are back: 1")
		wantRun(t, "verify --dir "+dir, cmdline.ExitOK, "(1 deleted and compacted)")
	}
}
