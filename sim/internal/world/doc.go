// Package world has everything that acts while a simulation runs: machines with their processes, disks and clocks, the
// links between machines, and clients with their connections. It also has most checkers, and the operators.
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
// The package has four kinds of types:
//
//   - [World] and [Machine] are the simulated world itself, with the [Archive] and the clients.
//   - Faults change it: [FaultInjector], [Corrupter] and [Forger] on one machine, and [LinkFaults] between machines.
//   - Operators act on it as people do. They found, change, back up, repair and restore the cluster.
//   - Checkers judge it. [Checkers] and [MachineCheckers] list them, and hooks.go shows when the world calls them.
//
// A fault, an operator or a checker keeps its own state. It embeds [checker.Run], and has a pointer to the world or its
// machine only if it needs more than that.
//
// The first word of a file's name says what it belongs to:
//
//   - world, facts, traffic, trace: the run as a whole; recorder: its timeline
//   - machine: a process, its clock and its restarts; disk: the faults that strike its files
//   - cluster: what befalls several machines
//   - archive: the object store and its faults
//   - client: connections, subscriptions and scripts
//   - request, reply: what is noted about a request, the requests that the world makes itself, and values in replies
//   - operator: one operator, or one of its procedures
//   - check: one checker, or a part of it
//   - handmade: a world without nodes, for the tests of checks
package world
