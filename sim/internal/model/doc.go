// Package model holds the log of each bucket as it must be. The checks of the simulator compare replies and disks with
// this log.
//
// The model does not predict what a node will do, because faults allow many outcomes. It follows the nodes instead.
// Before a client sends a write, the client announces it to the model as an [Append] or a [Deletion]. A node reports
// each entry that it applies; the entry is then "visible" on that node. [Model.Apply] accepts a new entry only if a
// client or a retention policy asked for it, and then the write has "landed". At a known index, Apply accepts only the
// entry that was visible there before, on another node or in an earlier life. A "life" is the time from one start of a
// node's process to its end.
//
// Each event of an accepted entry becomes a [Record], which has the step of the scheduler at which the event became
// visible, and the entry that deleted it. So a check can reconstruct every state that the log had between a request and
// its reply.
//
// The package knows no machine and no connection. A node is an index, and a request is an [Attempt]. The model asks
// about clocks and disks through the function fields of [Model], which package world sets.
//
// A check of any package of the simulator reports a broken property as a [Violation].
package model
