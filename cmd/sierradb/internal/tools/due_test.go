package tools

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/node"
)

func TestImport_DueTimes(t *testing.T) {
	t.Chdir(t.TempDir())
	addr := serving(t, node.Options{Buckets: 1})
	lines := []string{
		taggedLine(0, "a-1", `,"tags":["z"],"due":"2099-03-01T14:30:00.123Z"`), taggedLine(1, "b-1", ""),
		taggedLine(2, "c-1", `,"due":281474976710655`),
	}
	for due, want := range map[string]string{
		"4076058600": "not seconds", `"2099-03-01T14:30:00"`: "has no zone", `"1971-03-01T14:30:00Z"`: "a due time must",
	} {
		importLines(t, addr, []string{lines[1], taggedLine(0, "a-1", `,"due":`+due)}, cmdline.ExitError, want)
	}
	importLines(t, addr, lines, cmdline.ExitOK, "3 events appended")
	importLines(t, addr, lines, cmdline.ExitOK, "3 already there")
	importLines(t, addr, []string{taggedLine(2, "c-1", "")}, cmdline.ExitError, "IDCONFLICT")
	if got := exported(t, addr); !slices.Equal(got, lines) {
		t.Errorf("export gives %q, want %q", got, lines)
	}
}

// finishJobs acknowledges the events of the group g until it has no lag, and returns their count.
func finishJobs(t *testing.T, c *client.Client) (count int) {
	for {
		events, _ := ask(t, c, "EGREAD", "g", "w").Get("events")
		for _, e := range events.Elems {
			receipt, _ := e.Get("receipt")
			ask(t, c, "EGACK", "g", receipt.Text())
			count++
		}
		if lag, _ := ask(t, c, "EGROUP", "STATE", "g").Get("lag"); lag.Int == 0 {
			return count
		}
	}
}

// Finished jobs stay finished and pending ones stay pending. Only a store that has lost its groups repeats jobs.
func TestRestore_KeepsDueTimes(t *testing.T) {
	t.Chdir(t.TempDir())
	const jobs = 8
	withBuckets(t, "data", 2, func(c *client.Client) {
		for i := range jobs {
			for _, wait := range []time.Duration{time.Hour, -time.Hour} {
				ask(t, c, "EAPPEND", fmt.Sprint("job-", i), "Run", "DUE", time.Now().Add(wait).UnixMilli())
			}
		}
		ask(t, c, "EGROUP", "CREATE", "g", "FROM", 0, "AFTER", "DUE")
		if done := finishJobs(t, c); done != jobs {
			t.Fatalf("%d jobs were due", done)
		}
	})
	for buckets, repeated := range map[int]int{2: 0, 4: 0, 3: jobs} {
		dir := fmt.Sprint("restored-", buckets)
		wantRun(t, fmt.Sprintf("restore --accept-loss --set bucket.count=%d data %s", buckets, dir), cmdline.ExitOK)
		withBuckets(t, dir, buckets, func(c *client.Client) {
			ask(t, c, "EGROUP", "CREATE", "g", "FROM", 0, "AFTER", "DUE")
			done := finishJobs(t, c)
			if next, _ := ask(t, c, "EGROUP", "STATE", "g").Get("due_ms"); done != repeated || next.Int == 0 {
				t.Errorf("with %d buckets, %d jobs come again, and the next is due in %d ms", buckets, done, next.Int)
			}
		})
	}
}
