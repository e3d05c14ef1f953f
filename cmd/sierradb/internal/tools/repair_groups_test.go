package tools

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/internal/base/progress"
	"sierradb/internal/testkit/slowtest"
	"sierradb/node"
)

// The only batch with the progress of one group is corrupt. Recovery either reads it, or finds it in the index.
func TestRepair_AcceptedLossOfABatch(t *testing.T) {
	slowtest.Skip(t)
	for _, removesIndex := range []bool{false, true} {
		t.Chdir(t.TempDir())
		const segment = "data/buckets/00000/0000000001.seg"
		serve := func(use func(c *client.Client)) {
			withServer(t, "data", 1, func(_ string, _ *node.DB, c *client.Client) { use(c) })
		}
		// work acknowledges the events of a group, and wants the first to have a name, or the error to have a text.
		work := func(c *client.Client, group, want string) {
			t.Helper()
			reply, err := c.Do(t.Context(), "EGREAD", group, "worker")
			if err != nil {
				if !strings.Contains(err.Error(), want) {
					t.Fatalf("group %s: %v, want %q", group, err, want)
				}
				return
			}
			events, _ := reply.Get("events")
			if len(events.Elems) == 0 || !strings.Contains(events.Elems[0].String(), want) {
				t.Fatalf("group %s gets %s, want %q first", group, reply.String(), want)
			}
			receipt, _ := events.Elems[len(events.Elems)-1].Get("receipt")
			ask(t, c, "EGACK", group, receipt.Text())
		}
		serve(func(c *client.Client) {
			ask(t, c, "EGROUP", "CREATE", "idle", "FROM", "0")
			ask(t, c, "EAPPEND", "order-1", "Placed")
			work(c, "idle", "Placed")
		})
		data, err := os.ReadFile(segment)
		must(t, err)
		at := bytes.LastIndex(data, []byte(progress.Stream+progress.EventName))
		serve(func(c *client.Client) {
			ask(t, c, "EGROUP", "CREATE", "busy", "FROM", "0") // only now, so that the last batch was that of idle
			work(c, "busy", "Placed")
		})
		serve(func(c *client.Client) { ask(t, c, "EAPPEND", "order-1", "Paid") })

		data, err = os.ReadFile(segment)
		must(t, err)
		copy(data[at:], "corrupt")
		must(t, os.WriteFile(segment, data, 0o600))
		indexes, _ := filepath.Glob("data/buckets/00000/*.idx")
		for i := 0; removesIndex && i < len(indexes); i++ {
			must(t, os.Remove(indexes[i]))
		}
		serve(func(c *client.Client) { work(c, "idle", "READERR") })
		wantRun(t, "repair --dir data --accept-loss --yes", cmdline.ExitOK, "given up")
		serve(func(c *client.Client) {
			work(c, "busy", "Paid")
			work(c, "idle", "drop the group, and create it again")
			ask(t, c, "EGROUP", "CREATE", "new", "FROM", "0")
		})
		serve(func(c *client.Client) {
			work(c, "idle", "drop the group, and create it again")
			work(c, "new", "Placed")
			ask(t, c, "EGROUP", "DROP", "idle")
			ask(t, c, "EGROUP", "CREATE", "idle", "FROM", "0")
			work(c, "idle", "Placed")
			ask(t, c, "EAPPEND", "order-1", "Sent")
			work(c, "busy", "Sent")
		})
	}
}
