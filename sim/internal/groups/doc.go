// Package groups simulates the workers of consumer groups, and checks what the groups promise them.
//
// A [Team] is the workers of one run. A worker reads events over a connection of its own, and acknowledges, fails,
// releases or forgets them (worker.go). The team notes for each event of each group who was handed it, and what was
// answered (model.go). It also observes the facts that nodes state, and so sees what a coordinator deals out and what
// it stores. The checks compare both sides: leases must not overlap (check_leases.go), stored progress must not pass an
// unfinished event (check_stored.go), and an event is parked only for a reason (check_parked.go).
//
// Package sim calls [Team.Begin] and [Team.End] around the faults, [Team.DemandProgress] in the liveness phase, and
// [Team.Drill] among the drills. The world knows the team only as an observer.
package groups
