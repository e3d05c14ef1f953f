// Package flow is the flow control of appends. It keeps a backlog in the connection that causes it, so that the queues
// which all clients share stay short.
//
//	connection --> session ------> Queue of the gateway ------> replica or relay
//	               Credits <------ one list for each sender <-- Ticket.Answer
//
// A gateway admits only as many appends as its bucket can answer in time (limit.go). The others wait in its [Queue],
// where senders take turns. A session takes no command while its waiting appends have used up its [Credits], and TCP
// then slows its client down. Each gateway goes by the answers that it sees, wherever the leader is.
//
// A light sender, which has few appends open and no further input, may exceed the limit by a small append. It would
// otherwise wait twice for a busy leader: for the answer that makes room, and then for its own. Appends that have left
// the gateway are never reordered, because a follower infers from their order which of its forwarded appends the leader
// has refused. A node does not know its clients' deadlines, so the client libraries hold back the calls that would time
// out anyway. docs/internals/memory.md has the rules as clients see them.
//
// # Rejected alternatives
//
//   - With a fixed limit of unanswered appends for each connection, a single pipeline on a slow disk reaches only a
//     small part of its possible rate.
//   - With credits and no queue in the gateway, each connection has some appends in the bucket's shared queue. A single
//     append then waits for seconds beside hundreds of pipelines.
//   - If the wait in the queue counted towards the timeout, each append of a long backlog would be admitted just before
//     its deadline, and would time out after it is proposed. A rule that refuses such appends can't tell an overload
//     from an outage.
//   - A session could do without credits, and pause after each batch until the gateway has admitted it. That slows a
//     single pipeline down, and a paused connection needs most of the same rules.
//
// # Costs
//
//   - After a pause, a deep pipeline needs a few round trips to reach its full rate, and several seconds if a link
//     becomes much slower under load.
//   - If many connections all begin with costly conditions, the gateway admits too many at first. A pipeline of cheap
//     conditions needs more syncs, since only a few may be open, which can halve its rate.
//   - Each connection gets an equal share, so a user with more connections gets more, and so do connections with large
//     appends. Nodes don't get equal shares: while others send large appends, a gateway may stay at its floor.
//   - In a lasting overload, a node still works for some callers that have given up: clients that give up sooner than
//     the append timeout, canceled calls of an embedding program that have no deadline, and clients that give up after
//     more than three timeouts if one round of all connections takes more than two.
//   - If a gateway's first append meets a long queue at the leader, its estimate of the latency stays too high until
//     that queue has drained.
//   - A starved node does not raise its estimates, because its waits for the processor look like a slow disk or link.
//     If one of those does become slow meanwhile, the gateway admits too little.
//   - A replica handles each append without a pause. So on a node with a small quota of processor time, an append of
//     several megabytes holds up its bucket for a second or two.
package flow
