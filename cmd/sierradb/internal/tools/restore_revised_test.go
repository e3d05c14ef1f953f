package tools

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/testkit/slowtest"
	"sierradb/node"
)

// ask sends a command, and returns its reply.
func ask(t *testing.T, c *client.Client, words ...any) client.Value {
	t.Helper()
	reply, err := c.Do(t.Context(), words...)
	must(t, err)
	return reply
}

// awaitCompaction returns when all deletions so far have left the files.
func awaitCompaction(t *testing.T, c *client.Client) {
	t.Helper()
	end, err := c.End(t.Context())
	must(t, err)
	pollUntil(t, "compaction", func() bool {
		d, err := c.Deleted(t.Context(), end, true)
		must(t, err)
		return d.Done
	})
}

func pollUntil(t *testing.T, what string, done func() bool) {
	t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for tick := time.Tick(20 * time.Millisecond); !done(); <-tick {
		if time.Now().After(deadline) {
			t.Fatalf("%s does not happen", what)
		}
	}
}

func eventID(t *testing.T, appended client.Value) string {
	t.Helper()
	id, ok := appended.Get("event_id")
	if !ok {
		t.Fatalf("%s has no event id", appended)
	}
	return id.Text()
}

func TestRestore_RevisionFlags(t *testing.T) {
	t.Chdir(t.TempDir())
	const time, id = "2026-03-01T14:30:00Z", "5b1f0c52-7a0e-4c0b-9d57-0e6f3a2c8d14"
	f := func(flags, want string) {
		t.Helper()
		wantRun(t, "restore "+flags+" old new", cmdline.ExitUsage, want)
	}
	f("--until 2026-03-01T14:30:00", "no zone: write 2026-03-01T14:30:00Z")
	f("--undo-since 2026-03-01 --undo-prefix a", "no zone: write 2026-03-01T00:00:00Z")
	f("--until 20260301143000", "no zone")
	f("--until 1772375400", "not seconds")
	f("--before "+time, "--until takes a time")
	f("--until "+time+" --before "+id, "can't be combined")
	f("--until "+time+" --undo-since "+time+" --undo-prefix a", "can't be combined")
	f("--undo-since "+time, "needs --undo-prefix")
	f("--undo-since "+time+" --undo-prefix=", "For all streams, give '*'")
	f("--undo-since "+time+" --undo-prefix a --undo-prefix b", "only once")
	f("--until "+time+" --undo-emptied", "need --undo-since")
	wantRun(t, "restore s3://events/prod?region=here", cmdline.ExitUsage, "NEWDIR is expected")
	f("--undo-from older", "needs --undo-since, --until or --before")
	f("--until "+time+" --undo-from=", "is a variable not set")
}

func TestParseZonedTime(t *testing.T) {
	want := time.Date(2026, 3, 1, 14, 30, 0, 0, time.UTC)
	for _, text := range []string{
		"2026-03-01T14:30:00Z", "2026-03-01t14:30z", "2026-03-01T09:30:00.000-05:00", "2026-03-01 15:30:00+01",
		"2026-03-01 14:30:00 UTC", "2026-03-01 15:30:00 +0100 CET", "20260301T143000Z", "1772375400000",
	} {
		if got, err := parseZonedTime(text); err != nil || !got.Equal(want) {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
}

func TestRestore_ReportIsBounded(t *testing.T) {
	const many = 5000
	trim := deletion.Record{Kind: deletion.Trim, Firsts: make([]deletion.First, 1)}
	records := slices.Repeat([]backup.Reviewed{{Record: trim}}, many)
	trim.Firsts = make([]deletion.First, many)
	records = append(records, backup.Reviewed{Record: trim, Verdict: backup.SparedEmptying})
	names := slices.Repeat([]string{"order"}, many)
	report := &backup.Revised{
		Records: records, Revived: many, Lost: backup.Lost{Events: many, Streams: names}, Appended: names,
		SharedTags: make([]backup.SharedTag, many),
	}
	for _, text := range []string{
		strings.Join(new(restoreCall).describeRevision(report), "\n"),
		describeNothing(&backup.NothingToUndoError{Spared: records}),
	} {
		if len(text) > 25_000 {
			t.Errorf("the text has %d bytes", len(text))
		}
		for _, want := range []string{"4900 later records, undone", "has emptied a stream", "and 4900 other streams"} {
			if !strings.Contains(text, want) {
				t.Errorf("the text lacks %q", want)
			}
		}
	}
	if got := len(revisedAsJSON(report).Records); got != len(records) {
		t.Errorf("the JSON has %d records, want %d", got, len(records))
	}
}

func TestRestore_UndoAndUntil(t *testing.T) {
	t.Chdir(t.TempDir())
	since := time.Now().UnixMilli()
	var wrong string
	withServer(t, "data", 1, func(_ string, _ *node.DB, c *client.Client) {
		ask(t, c, "EGROUP", "CREATE", "early", "FROM", "0")
		ask(t, c, "EAPPEND", "order-1", "Taken", "TAG", "seat:12a")
		ask(t, c, "EAPPEND", "order-1", "Paid")
		succeeds(t, "backup --dir data night")
		wrong = eventID(t, ask(t, c, "EAPPEND", "order-2", "Wrong"))
		ask(t, c, "ETRIM", "order-1", "MAXLEN", 1)
		ask(t, c, "EAPPEND", "order-1", "Taken", "TAG", "seat:12a")
		ask(t, c, "ETRIM", "order-2", "MAXLEN", 0)
		ask(t, c, "EGROUP", "CREATE", "late", "FROM", "0")
		awaitCompaction(t, c)
	})
	undo := fmt.Sprintf("restore --undo-since %d --undo-prefix ", since)
	wantRun(t, undo+"order- data new", cmdline.ExitError, `1 event of "order-1"`, "--undo-from", "--accept-loss")
	wantRun(t, undo+"order- --check data new", cmdline.ExitError, `1 event of "order-1"`)
	wantRun(t, undo+"order- --check --undo-from night data new", cmdline.ExitOK, "would report", "are back: 1")
	wantRun(t, undo+"order-2 data new", cmdline.ExitError, "can be undone", "--undo-emptied")
	wantRun(t, undo+"order- --undo-from nowhere data new", cmdline.ExitError, "nowhere does not exist")
	wantRun(t, "restore --until 2020-01-01T00:00:00Z data new", cmdline.ExitError, "before the beginning of the log")
	wantRun(t, "restore --until 2200-01-01T00:00:00Z data new", cmdline.ExitError, "without --until")
	wantRun(t, "restore --before "+wrong+" night new", cmdline.ExitError, "no event has this id")
	if _, err := os.Stat("new"); err == nil {
		t.Fatal("a refused restore has left its directory")
	}
	wantRun(t, undo+"order- --undo-from night data undone", cmdline.ExitOK, `undone: trim "order-1" before version 1`,
		"spared, since it has emptied a stream", `later events: "order-1"`, `"seat:12a"`,
		`erase their snapshots: "order-1"`, "their trims are final there: 1", "After any restore")
	wantRun(t, undo+"order- --accept-loss --json data lossy", cmdline.ExitOK, `"verdict":"emptied"`,
		`"streams_with_lost_events":["order-1"]`)
	wantReply := func(dir, want string, words ...any) {
		t.Helper()
		withServer(t, dir, 1, func(_ string, _ *node.DB, c *client.Client) {
			if reply := ask(t, c, words...); !strings.Contains(reply.String(), want) {
				t.Errorf("%s: %v gets %s, want %q", dir, words, reply.String(), want)
			}
		})
	}
	wantReply("lossy", "$erased", "ESCAN", "order-1", "-", "+")
	wantReply("undone", "Taken", "ESCAN", "order-1", "0", "0")
	wantRun(t, "restore --before "+wrong+" --undo-from night data earlier", cmdline.ExitOK, `version 1 of "order-1"`)
	wantReply("earlier", "Taken", "EGREAD", "early", "worker")
}

// A coordinator could never read a progress that is a tombstone.
func TestRestore_UntilDropsGroupWithoutProgress(t *testing.T) {
	slowtest.Skip(t)
	t.Chdir(t.TempDir())
	inLog := func(text string) int {
		return strings.Count(runTool("dump", "data/buckets/00000/0000000001.seg").stdout, text)
	}
	work := func(c *client.Client) {
		saved := max(inLog("own  latest/progress"), 1) // the first batch is empty
		events, _ := ask(t, c, "EGREAD", "busy", "worker").Get("events")
		receipt, _ := events.Elems[len(events.Elems)-1].Get("receipt")
		ask(t, c, "EGACK", "busy", receipt.Text())
		pollUntil(t, "a progress", func() bool { return inLog("own  latest/progress") > saved })
	}
	var wrong string
	withServer(t, "data", 1, func(_ string, _ *node.DB, c *client.Client) {
		ask(t, c, "EGROUP", "CREATE", "busy", "FROM", "0")
		ask(t, c, "EAPPEND", "order-1", "Placed")
		work(c)
		ask(t, c, "EAPPEND", "order-1", "Paid")
		wrong = eventID(t, ask(t, c, "EAPPEND", "order-1", "Wrong"))
		work(c)
	})
	succeeds(t, "backup --dir data night")
	withServer(t, "data", 1, func(_ string, _ *node.DB, c *client.Client) {
		trim := fmt.Sprintf(`trim "latest/progress" before version %d`, inLog("own  latest/progress")-1)
		pollUntil(t, "a trim of the progress", func() bool { return inLog(trim) > 0 })
		ask(t, c, "EERASE", wrong)
		awaitCompaction(t, c)
	})
	before := "restore --before " + wrong
	wantRun(t, before+" data new", cmdline.ExitError, `the progress of the consumer groups "busy"`)
	wantRun(t, before+" --accept-loss data dropped", cmdline.ExitOK, `their progress is lost: "busy"`)
	succeeds(t, before+" --undo-from night data whole")
	for dir, hasBusy := range map[string]bool{"dropped": false, "whole": true} {
		withServer(t, dir, 1, func(_ string, _ *node.DB, c *client.Client) {
			if list := ask(t, c, "EGROUP", "LIST").String(); strings.Contains(list, "busy") != hasBusy {
				t.Errorf("%s has the groups %s", dir, list)
			}
			ask(t, c, "EGROUP", "CREATE", "busy", "FROM", "0")
			ask(t, c, "EGROUP", "CREATE", "new", "FROM", "0")
			for _, group := range []string{"busy", "new"} {
				if got := ask(t, c, "EGREAD", group, "worker").String(); !strings.Contains(got, "Paid") {
					t.Errorf("%s: group %s gets %s", dir, group, got)
				}
			}
		})
	}
}

func TestRestore_BeforeTheUpgradeLetsNoSnapshotExpire(t *testing.T) {
	t.Chdir(t.TempDir())
	withServer(t, "data", 1, func(string, *node.DB, *client.Client) {})
	fs, err := openDir("data")
	if err != nil {
		t.Fatal(err)
	}
	id, _, err := core.ReadIdentity(fs)
	id.Format = segment.Format7
	if err := errors.Join(err, core.WriteIdentity(fs, id)); err != nil {
		t.Fatal(err)
	}
	var withoutSnapshot, before, after string
	withServer(t, "data", 1, func(_ string, _ *node.DB, c *client.Client) {
		ask(t, c, "EKEEP", "PREFIX", "order-", "MAXAGE", "60000000")
		secret := eventID(t, ask(t, c, "EAPPEND", "user-1", "Registered"))
		ask(t, c, "EAPPEND", "order-1", "Placed")
		withoutSnapshot = eventID(t, ask(t, c, "EAPPEND", "order-1", "Paid"))
		ask(t, c, "EAPPEND", "snapshot-{order-1}", "Snapshot")
		before = eventID(t, ask(t, c, "EAPPEND", "order-1", "Packed"))
		ask(t, c, "ECLUSTER", "UPGRADE", "FORCE")
		ask(t, c, "EAPPEND", "order-1", "Sent")
		after = eventID(t, ask(t, c, "EAPPEND", "order-1", "Returned"))
		ask(t, c, "ECLUSTER", "UPGRADE")
		ask(t, c, "EERASE", secret) // the restore appends this record again
	})
	wantRun(t, "restore --before "+before+" data before", cmdline.ExitOK, "send ECLUSTER UPGRADE again")
	succeeds(t, "restore --before "+withoutSnapshot+" data earlier")
	succeeds(t, "restore --before "+after+" data later")
	succeeds(t, "restore --set bucket.count=2 --before "+after+" --accept-loss data rebuilt") // no entry needs format 8
	succeeds(t, "restore --before "+before+" rebuilt again")
	for dir, want := range map[string]string{
		"before": "format 7", "earlier": "format 8", "later": "format 8", "again": "format 8",
	} {
		succeeds(t, "verify --dir "+dir)
		withServer(t, dir, cmp.Or(map[string]int{"again": 2}[dir], 1), func(_ string, _ *node.DB, c *client.Client) {
			if state := ask(t, c, "ECLUSTER").Elems[0].Text(); !strings.Contains(state, want) {
				t.Errorf("%s lacks %s: %s", dir, want, state)
			}
		})
	}
}

func TestRestore_PolicyOfAllBucketsIsOneLine(t *testing.T) {
	var records []backup.Reviewed
	for b := range event.BucketID(32) {
		records = append(records, backup.Reviewed{Record: *deletion.RuleRecord(event.Rule{MaxLength: 1}), Bucket: b})
	}
	records = append(records, backup.Reviewed{Record: *deletion.RuleRecord(event.Rule{})})
	if lines := describeRecords(records); len(lines) != 2 || !strings.HasSuffix(lines[0], "in 31 other buckets") {
		t.Errorf("the lines are %q", lines)
	}
}
