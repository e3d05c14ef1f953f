package tools

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/client"
)

// shownBucket is a bucket with one follower: its state, and the end of its line.
type shownBucket struct {
	state, clock, follower string
	behindMillis           int
	text                   string
}

const ledText = "led by node 0 for 3m5s (handed over by node 1, to share the work), assigned to nodes 0, 1"

var healthyBucket = shownBucket{state: "ok", clock: "ok", follower: "ok", text: ledText}

func wantSummary(t *testing.T, buckets []shownBucket, want ...string) {
	t.Helper()
	lines := []string{"node 0: up"}
	var states []client.Value
	for i, b := range buckets {
		lines = append(lines, fmt.Sprintf("bucket %d: %s", i, b.text))
		replicas := listOf(mapOf("state", "ok"), mapOf("state", b.follower, "behind_ms", b.behindMillis))
		states = append(states, mapOf("state", b.state, "clock", b.clock, "replicas", replicas))
	}
	got := summarizeBuckets(append(lines, "advice: wait"), mapOf("buckets", listOf(states...)))
	want = slices.Concat([]string{"node 0: up"}, want, []string{"advice: wait"})
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestSummarizeBuckets_OneBucket(t *testing.T) {
	const printed = "" // the line of the bucket
	f := func(b shownBucket, want string) {
		t.Helper()
		if want == printed {
			want = "bucket 1: " + b.text
		}
		wantSummary(t, []shownBucket{healthyBucket, b}, "buckets that serve: 2 of 2", want)
	}
	f(shownBucket{"ok", "ok", "voteless", 0, ledText},
		"bucket 1: "+ledText+"; a replica was faulty or far behind a moment ago")
	f(shownBucket{"ok", "ok", "ok", 4000, ledText}, "bucket 1: "+ledText+"; a replica lagged a moment ago")
	f(shownBucket{"ok", "ok", "ok", 4000, ledText + "; node 1 lacks 900 entries, 4s behind"}, printed)
	f(shownBucket{"ok", "ok", "filling", 0, ledText + "; node 1 gets an additional replica: 1.0 KiB of 2.0 KiB"}, printed)
	f(shownBucket{"ok", "ok", "ok", 0, ledText + "; a remark of a later release"}, printed)
	f(shownBucket{"ok", "ok", "unavailable", 60000, ledText + "; node 1 lacks 900 entries, 1m0s behind"},
		"buckets that serve, but have an unavailable replica: 1 (bucket 1)")
	f(shownBucket{"ok", "jumped", "ok", 0, ledText}, "buckets that serve, but don't trust their clock: 1 (bucket 1)")
}

func TestSummarizeBuckets_OneNodeDown(t *testing.T) {
	weakened := shownBucket{"ok", "ok", "unavailable", 0, ledText}
	wantSummary(t, slices.Repeat([]shownBucket{weakened}, 3), "buckets that serve: 3 of 3",
		"buckets that serve, but have an unavailable replica: 3 (bucket 0, 1, 2)")
}

func TestSummarizeBuckets_OneLineForAFailedDisk(t *testing.T) {
	failed := shownBucket{"ok", "ok", "read_only", 0, ledText + "; node 1 is read-only: READONLY input/output error"}
	wantSummary(t, slices.Repeat([]shownBucket{failed}, 3), "buckets that serve: 3 of 3", "bucket 0: "+failed.text,
		"more buckets that need attention, which --all prints: 2 (bucket 1, 2)")
}

// The state and the line come from different replies, and a bucket serves only if both say so.
func TestSummarizeBuckets_DoesNotServe(t *testing.T) {
	f := func(state, text, cause string) {
		t.Helper()
		buckets := []shownBucket{healthyBucket, {state, "ok", "ok", 0, text}}
		wantSummary(t, buckets, "buckets that serve: 1 of 2", "bucket 1: "+text+cause)
	}
	f("unavailable", "no leader for 9.2s", "")
	f("unavailable", ledText, "; it was unavailable a moment ago")
	f("ok", "no leader for 0.1s", "")

	waiting := mapOf("state", "ok", "replicas", listOf(mapOf("state", "ok", "appends_wait_ms", 6000)))
	got := summarizeBuckets([]string{"bucket 0: " + ledText}, mapOf("buckets", listOf(waiting)))
	if got[0] != "buckets that serve: 0 of 1" {
		t.Errorf("appends have waited for six seconds, and the summary is %q", got)
	}
}

// A leader takes a moment to resign after it has lost its followers.
func TestSummarizeBuckets_LeaderWithoutQuorum(t *testing.T) {
	lost := mapOf("state", "unavailable")
	bucket := mapOf("state", "ok", "replicas", listOf(mapOf("state", "ok"), lost, lost))
	got := summarizeBuckets([]string{"bucket 0: " + ledText}, mapOf("buckets", listOf(bucket)))
	want := []string{"buckets that serve: 0 of 1", "bucket 0: " + ledText + "; most of its replicas are unavailable"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSummarizeBuckets_BriefLagIsHealthy(t *testing.T) {
	busy := shownBucket{"ok", "ok", "ok", 100, ledText + "; node 1 lacks 3 entries, 100ms behind"}
	wantSummary(t, slices.Repeat([]shownBucket{busy}, 320), "healthy buckets: 320 of 320")
}

func TestSummarizeBuckets_WorstComeFirst(t *testing.T) {
	moving := shownBucket{"ok", "ok", "leaving", 0, ledText + "; node 1 is giving up its replica"}
	buckets := slices.Repeat([]shownBucket{moving}, 320)
	buckets[300] = shownBucket{"unavailable", "ok", "ok", 0, "no leader for 9.2s"}
	want := []string{"buckets that serve: 319 of 320", "bucket 300: no leader for 9.2s"}
	for i := range bucketLinesMax - 1 {
		want = append(want, fmt.Sprintf("bucket %d: %s", i, moving.text))
	}
	wantSummary(t, buckets, append(want, "more buckets that need attention, which --all prints: 310 "+
		"(bucket 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20 and 298 more)")...)
}
