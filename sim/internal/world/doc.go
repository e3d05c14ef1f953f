// Package world has everything that acts while a simulation runs: machines with their processes, disks and clocks, the
// links between machines, and clients with their connections. It also has the checks that run at each step.
//
// A [World] is the environment of the scheduler (package sched), which calls the world whenever a node writes output,
// syncs a file, crashes, or reports a "fact": a value such as fact.Applied that tells the simulator what has just
// happened. The world injects the faults of the plan at these points, hands each applied entry to the model, and each
// reply to the [Workload] of its request. The first check that fails calls [World.Violate], which ends the run. Time
// passes only in [World.RunUntil], so a caller can arrange a fault, let the world run until a condition holds, and look
// at the result. The phases of package sim are written that way.
//
// The world does not choose the commands that clients draw: [New] gets them as a [Traffic]. The world itself makes only
// the requests that faults and the simulated operator need. A [Client] has a [Conn], which delays, splits and loses
// what is sent. Workers, scenarios and the tests of rights use a [Line], a connection without those faults.
//
// The first word of a file's name says what it belongs to:
//
//   - world, traffic, counters, trace: the run as a whole; recorder: its timeline
//   - machine: a process, its clock, its backups and its restarts; disk: the faults that strike its files
//   - cluster: what befalls several machines, and what an operator does
//   - archive: the object store and its faults
//   - client: connections, subscriptions and scripts
//   - request: what is noted about a request, and the requests that the world makes itself
//   - check: one property or more each
//   - handmade: a world without nodes, for the tests of checks
package world
