// Package workload says for each built-in command how the clients of a simulation draw its requests, and which replies
// are right. [Traffic] lists these workloads, and is what package sim hands to the world.
//
// A [world.Workload] draws from the random stream of its client, and uses only what a client could know or guess. Its
// Check function compares a successful reply with the model: since the log may change between call and return, the
// reply must fit one of the states that the log had in that time. Errors are judged by package world, which knows the
// faults that explain them. A workload can also parse the arguments of a request. A shrunk plan has only those
// arguments, and is thus checked like a plan whose requests are drawn (words.go).
//
// A dialogue is a series of requests of one client in which each request depends on the previous reply, such as reading
// a stream page by page. The dialogue checks its replies against each other, using only what the client knows.
//
// Each file has the workloads of related commands together with their checks. docs/internals/add-a-command.md shows how
// to add a workload. The commands of consumer groups are in package groups.
package workload
