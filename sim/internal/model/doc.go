// Package model holds the log of each bucket as it must be. The checks of the simulator compare replies and disks with
// this log.
//
// The model does not predict what a node will do, because faults allow many outcomes. It follows the nodes instead. A
// client announces each write before it sends it: an [Append] or a [Deletion]. A node states each entry that it
// applies, and [Model.Apply] accepts the entry only if it is what some client or retention rule asked for, or if it is
// the same entry that another node or an earlier life has shown at that index. Each event of an accepted entry becomes
// a [Record], which remembers the step of the scheduler at which it became visible, and the entry that deleted it. So a
// check can reconstruct every state that the log had between a request and its reply.
//
// The package knows no machine and no connection. A node is an index, and a request is an [Attempt]. What the model
// must know of clocks and disks, it asks through the function fields of [Model], which package world sets.
//
// A check of any package of the simulator reports a broken property as a [Violation].
package model
