// Package workload says for each built-in command how the clients of a simulation draw its requests, and which replies
// are right. [Traffic] lists these workloads, and is what package sim hands to the world.
//
// A [world.Workload] draws from the random stream of its client, and uses only what a client could know or guess. Its
// check compares a successful reply with the model: since the log may change between call and return, the reply must
// fit one of the states that the log had in that time. Errors are judged by package world, which knows the faults that
// explain them. A workload can also read the words of a request, so that a shrunk plan, which has only words, is
// checked like a drawn one (words.go).
//
// A dialogue is a series of requests of one client in which each depends on the last reply, such as reading a stream
// page by page. It checks the replies against each other, by what the client knows.
//
// Each file has the workloads of related commands together with their checks. docs/guides/write-a-command.md shows how
// to add one. The commands of consumer groups are in package groups.
package workload
