// Package groups simulates the workers of consumer groups, and checks what the groups promise them.
//
// A [Team] is the workers of one run. A worker reads events over a connection of its own. It acknowledges, fails or
// releases each event, or leaves it unanswered (worker.go). The team notes for each event of each group which worker
// got the event, and what that worker answered (model.go). The team also observes the facts that nodes report to the
// simulator, and so sees what a coordinator hands out and stores. The checks compare the workers' view with the
// coordinators': leases must not overlap, and must end (check_leases.go), stored progress must not pass an unfinished
// event (check_stored.go), nor be trimmed too early (check_batches.go), an event is parked only for a reason
// (check_parked.go), and an operator sees the events that workers hold or have delayed (check_pending.go). All of these
// go by the filters that the group has had (filters.go). A paused group hands out nothing (pauses.go), and a
// parked event holds back its stream (holds.go). A job comes at its due time (jobs.go, check_jobs.go).
//
// Package sim calls [Team.Begin] and [Team.End] around the faults, [Team.DemandProgress] in the liveness phase, and
// [Team.Drill] among the drills. The world knows the team only as an observer.
package groups
