package tools

import (
	"fmt"
	"slices"
	"strings"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
)

// verdict returns the last line. It judges as a call without --wait does, since --wait passes over a failing archive
// and stalled work. No other verdict has the word "healthy", so that scripts can search for it.
func (c *statusCall) verdict(state client.Value, digest string) string {
	withoutWait := statusCall{users: c.users}
	if code, differences := withoutWait.judge(state, digest); code != cmdline.ExitOK {
		return "verdict: degraded: " + strings.Join(slices.Concat(faultsOf(state), differences), "; ")
	}
	if lacking := bucketsThatAwaitReplicas(state); lacking > 0 {
		return fmt.Sprintf("verdict: not settled: all buckets serve, but %d of them still wait for replicas", lacking)
	}
	if waiting, _ := state.Get("waiting"); len(waiting.Elems) > 0 { // such as for the third node of a cluster
		return "verdict: not settled: " + waiting.Elems[0].Text()
	}
	if code, _ := c.judge(state, digest); code != cmdline.ExitOK {
		return "verdict: not settled: all buckets serve, but the conditions of --wait are not met yet"
	}
	return "verdict: healthy"
}

// passedOver explains an exit code of 0 beside a degraded verdict.
func (c *statusCall) passedOver(state client.Value, code int) (lines []string) {
	if code != cmdline.ExitOK {
		return nil
	}
	if archiveFails(state) {
		lines = append(lines, "note: --wait has not waited for the archive, so the exit code is 0: run status without "+
			"--wait before you rely on the archive")
	}
	if stalled, _ := state.Get("stalled"); len(stalled.Elems) > 0 {
		lines = append(lines, "note: --wait has not waited for the stalled work, so the exit code is 0")
	}
	return lines
}

// bucketsThatAwaitReplicas counts the buckets that have fewer replicas than the nodes can hold and the replication
// factor demands, while the cluster is not settled. The exit code does not show them without --wait.
func bucketsThatAwaitReplicas(state client.Value) (count int) {
	if settled, said := state.Get("settled"); !said || settled.Int == 1 {
		return 0
	}
	factor, _ := state.Get("factor")
	nodes, _ := state.Get("nodes")
	buckets, _ := state.Get("buckets")
	for _, bucket := range buckets.Elems {
		replicas, _ := bucket.Get("replicas")
		isFilling := func(replica client.Value) bool { return hasText(replica, "state", "filling") }
		if len(slices.DeleteFunc(slices.Clone(replicas.Elems), isFilling)) < min(int(factor.Int), len(nodes.Elems)) {
			count++
		}
	}
	return count
}

// faultsOf sums up what is wrong in a reply to ECLUSTER STATE. The other lines have the details.
func faultsOf(state client.Value) (faults []string) {
	count := func(list, what string, isWell func(client.Value) bool) {
		elements, _ := state.Get(list)
		if faulty := slices.DeleteFunc(slices.Clone(elements.Elems), isWell); len(faulty) > 0 {
			faults = append(faults, fmt.Sprintf("%d of %d %s %s", len(faulty), len(elements.Elems), list, what))
		}
	}
	count("buckets", "out of service for appends", func(b client.Value) bool { return hasText(b, "state", "ok") })
	for _, fault := range nodeFaults {
		count("nodes", fault.what, func(n client.Value) bool { return !fault.has(n) })
	}
	for _, fault := range []string{replicaUnavailable, replicaCorrupt, replicaFailed, replicaVoteless, replicaSlow} {
		count("buckets", fault, func(b client.Value) bool {
			return all(b, "replicas", func(r client.Value) bool { return replicaFault(r) != fault })
		})
	}
	count("buckets", "without a trusted clock", trustsClock)
	if stalled, _ := state.Get("stalled"); len(stalled.Elems) > 0 {
		faults = append(faults, "work is stalled")
	}
	if archiveFails(state) {
		faults = append(faults, "the archive fails, or is not known to be restorable")
	}
	return faults
}
