package core

import "sierradb/core/event"

// Released programs reach these names through node.Node.Store.

// Copy is the released name of [Store.Replica].
//
// Deprecated: use [Store.Replica].
func (s *Store) Copy(b event.BucketID) ReplicaInfo { return s.Replica(b) }

// Stamped is the released name of [Store.HasCommitTimes].
//
// Deprecated: use [Store.HasCommitTimes].
func (s *Store) Stamped() bool { return s.HasCommitTimes() }
