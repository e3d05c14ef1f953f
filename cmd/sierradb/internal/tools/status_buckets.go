package tools

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"sierradb/client"
	"sierradb/core/placement"
	"sierradb/internal/health"
)

// ECLUSTER has a line for each bucket. Without --all, status counts the buckets about which that line has nothing to
// say, and prints only the lines of the other buckets.

// bucketLinesMax is how many lines of single buckets status prints without --all.
const bucketLinesMax = 10

var (
	bucketLine    = regexp.MustCompile(`^bucket (\d+): `)
	ledBucketLine = regexp.MustCompile(`^bucket \d+: led by node `)
	// plainBucketLine matches a line that names only the leader, why the leader has changed, the assigned nodes and their
	// lag. Any other remark, including one of a later release, keeps the line in the output.
	plainBucketLine = regexp.MustCompile(`^bucket \d+: led by node \d+ for [^ ,;]+( \([^()]*\))?` +
		`(, assigned to nodes? [\d, ]+)?(; node \d+ lacks \d+ entries, [^ ;]+ behind)*$`)
	// failedDisk matches the remark that one disk causes in the lines of all its buckets, of which one is enough.
	failedDisk = regexp.MustCompile(`; node \d+ is (read-only|full): `)
)

// A bucketCondition says how status shows a bucket.
type bucketCondition int

const (
	// The lines of these buckets are printed, in this order.
	bucketDown    bucketCondition = iota // the bucket takes no appends, or lets clients wait
	bucketFaulty                         // the bucket makes status fail
	bucketNotable                        // a replica moves or lags, for example

	// These buckets are only counted, because the line of a node or an advice names the cause.
	bucketLacksReplica
	bucketLacksClock
	bucketHealthy
	bucketConditions
)

// summarizeBuckets shortens the lines of ECLUSTER. state is the reply to ECLUSTER STATE.
func summarizeBuckets(lines []string, state client.Value) []string {
	buckets, _ := state.Get("buckets")
	var numbers [bucketConditions][]int
	var others []string
	lineOf := make(map[int]string)
	place := -1 // of the summary among the other lines
	for _, line := range lines {
		number, isBucket := bucketNumberOf(line)
		if !isBucket || number >= len(buckets.Elems) {
			others = append(others, line)
			continue
		}
		if place < 0 {
			place = len(others)
		}
		condition, cause := conditionOf(buckets.Elems[number], line)
		numbers[condition] = append(numbers[condition], number)
		lineOf[number] = withCause(line, condition, cause)
	}
	if place < 0 {
		return lines
	}

	// One stopped node can leave no bucket healthy, and "healthy buckets: 0" would read like an outage.
	total := len(lineOf)
	summary := []string{fmt.Sprintf("buckets that serve: %d of %d", total-len(numbers[bucketDown]), total)}
	if len(numbers[bucketHealthy]) == total {
		summary[0] = fmt.Sprintf("healthy buckets: %d of %d", total, total)
	}
	count := func(what string, numbers []int) {
		if len(numbers) > 0 {
			summary = append(summary, fmt.Sprintf("%s: %d (bucket %s)", what, len(numbers), placement.List(numbers)))
		}
	}
	count("buckets that serve, but have an unavailable replica", numbers[bucketLacksReplica])
	count("buckets that serve, but don't trust their clock", numbers[bucketLacksClock])
	single := slices.Concat(numbers[bucketDown], numbers[bucketFaulty], numbers[bucketNotable])
	var more []int
	shown, disks := 0, make(map[string]bool)
	for _, number := range single {
		failed := strings.Join(failedDisk.FindAllString(lineOf[number], -1), "")
		if shown == bucketLinesMax || failed != "" && disks[failed] {
			more = append(more, number)
			continue
		}
		shown++
		disks[failed] = true
		summary = append(summary, lineOf[number])
	}
	count("more buckets that need attention, which --all prints", more)
	return slices.Insert(others, place, summary...)
}

func bucketNumberOf(line string) (number int, isBucket bool) {
	match := bucketLine.FindStringSubmatch(line)
	if match == nil {
		return 0, false
	}
	number, err := strconv.Atoi(match[1])
	return number, err == nil
}

// conditionOf judges a bucket by its state and by its line. The two come from different replies, so a bucket is healthy
// only if both say so. cause is what the state has to say, for a line that names no problem.
func conditionOf(bucket client.Value, line string) (_ bucketCondition, cause string) {
	isUnavailable := func(replica client.Value) bool { return health.HasText(replica, "state", "unavailable") }
	allAvailable := func(test func(client.Value) bool) bool {
		return health.All(bucket, "replicas", func(r client.Value) bool { return isUnavailable(r) || test(r) })
	}
	replicas, _ := bucket.Get("replicas")
	available := len(slices.DeleteFunc(slices.Clone(replicas.Elems), isUnavailable))
	switch state, _ := bucket.Get("state"); {
	case state.Text() != "ok":
		return bucketDown, "it was " + state.Text() + " a moment ago"
	case 2*available < len(replicas.Elems): // its leader has not resigned yet
		return bucketDown, "most of its replicas are unavailable"
	case !ledBucketLine.MatchString(line) || !allAvailable(health.ServesClients):
		return bucketDown, "clients have waited for more than " + health.UnservedMax.String()
	case !allAvailable(health.IsReplicaWhole):
		return bucketFaulty, "a replica was faulty or far behind a moment ago"
	case !plainBucketLine.MatchString(line) || !allAvailable(lagsBriefly):
		return bucketNotable, "a replica lagged a moment ago"
	case available < len(replicas.Elems):
		return bucketLacksReplica, ""
	case !health.TrustsClock(bucket):
		return bucketLacksClock, ""
	}
	return bucketHealthy, ""
}

// withCause adds a cause to the line of a bucket, unless the line explains the bucket's condition already.
func withCause(line string, condition bucketCondition, cause string) string {
	namesLag := strings.HasSuffix(line, " behind") && condition != bucketDown
	if cause == "" || namesLag || !plainBucketLine.MatchString(line) {
		return line
	}
	return line + "; " + cause
}

// lagsBriefly reports whether a replica lags no more than any follower does while clients append.
func lagsBriefly(replica client.Value) bool {
	return !health.Exceeds(replica, "behind_ms", health.BehindMax)
}
