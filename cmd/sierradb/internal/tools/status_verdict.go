package tools

import (
	"slices"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/internal/health"
)

// verdict returns the last line. It judges as a call without --wait does, since --wait passes over some faults.
func (c *statusCall) verdict(state client.Value, digest string) string {
	withoutWait := statusCall{users: c.users}
	_, differences := withoutWait.judge(state, digest)
	verdict := health.Judge(state, append(differences, c.moreFaults...))
	if code, _ := c.judge(state, digest); code != cmdline.ExitOK && verdict.Grade == health.Healthy {
		return "verdict: not settled: all buckets serve, but the conditions of --wait are not met yet"
	}
	// The grade stays the same in an outage, because scripts search for it.
	if outage := health.ServiceOf(state).Outage(); outage != "" && verdict.Grade == health.Degraded {
		verdict.Reasons = slices.Insert(verdict.Reasons, 0, "the cluster is "+outage)
	}
	return "verdict: " + verdict.String()
}

// conclude runs the further check of [RunStatus], and asks each given node whether it serves this client. It returns
// the final exit code, and the lines before the verdict.
func (c *statusCall) conclude(state client.Value, code int) (_ int, notes []string) {
	if c.checkMore != nil && c.wait <= 0 {
		c.moreFaults, notes = c.checkMore(len(health.ListIn(state, "nodes")), int(health.NumberIn(state, "factor")))
	}
	c.moreFaults = append(c.moreFaults, denials(c.eachNode)...)
	if len(c.moreFaults) > 0 {
		code = cmdline.ExitCorruption
	}
	return code, append(notes, c.passedOver(state, code)...)
}

// passedOver explains an exit code of 0 beside a verdict other than healthy.
func (c *statusCall) passedOver(state client.Value, code int) (lines []string) {
	if code != cmdline.ExitOK {
		return nil
	}
	if health.ArchiveFails(state) {
		lines = append(lines, "note: --wait has not waited for the archive, so the exit code is 0: run status without "+
			"--wait before you rely on the archive")
	}
	if health.IsStalled(state) {
		lines = append(lines, "note: --wait has not waited for the stalled work, so the exit code is 0")
	}
	if health.BucketsLackingReplicas(state) > 0 {
		lines = append(lines, "note: --wait has not waited for the missing replicas, so the exit code is 0: run status "+
			"without --wait before you rely on them")
	}
	if health.LacksNodes(state) {
		lines = append(lines, "note: --wait has not waited for the missing nodes, so the exit code is 0: run status "+
			"without --wait before you rely on the cluster")
	}
	if health.HasStaleUsers(state) {
		lines = append(lines, "note: --wait has not waited for the rejected users file, so the exit code is 0")
	}
	return lines
}
