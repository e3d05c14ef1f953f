package tools

import (
	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/internal/health"
)

// verdict returns the last line. It judges as a call without --wait does, since --wait passes over a failing archive
// and stalled work.
func (c *statusCall) verdict(state client.Value, digest string) string {
	withoutWait := statusCall{users: c.users}
	_, differences := withoutWait.judge(state, digest)
	verdict := health.Judge(state, differences)
	if code, _ := c.judge(state, digest); code != cmdline.ExitOK && verdict.Grade == health.Healthy {
		return "verdict: not settled: all buckets serve, but the conditions of --wait are not met yet"
	}
	return "verdict: " + verdict.String()
}

// passedOver explains an exit code of 0 beside a degraded verdict.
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
	return lines
}
