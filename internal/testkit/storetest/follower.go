package storetest

import (
	"errors"
	"fmt"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
)

// The log of a store from [NewFollower] has FollowerLast synced entries, and the first FollowerCommit are committed.
const (
	FollowerCommit = 10
	FollowerLast   = 30
)

// NewFollower creates the store of one of three nodes, with one bucket. All events are in the first of its two
// partitions. The entries that are not committed reach over several segments.
func NewFollower(seed uint64) (*Store, error) {
	s, err := NewOfCluster(seed, 1, 2, 3)
	if err != nil {
		return nil, err
	}
	if err := s.receive(1, 1, FollowerCommit, 0); err != nil {
		return nil, err
	}
	return s, s.receive(1, FollowerCommit+1, FollowerLast, FollowerCommit)
}

// FollowNewLeader replaces the entries of a store from [NewFollower] that are not committed, so that its log ends with
// the entry last. If commits is set, the last entry says that all others are committed.
func (s *Store) FollowNewLeader(last uint64, commits bool) error {
	if !commits {
		return s.receive(2, FollowerCommit+1, last, FollowerCommit)
	}
	if err := s.receive(2, FollowerCommit+1, last-1, FollowerCommit); err != nil {
		return err
	}
	return s.receive(2, last, last, last-1)
}

// receive stores a leader's entries first to last and its commit index, as a follower does.
func (s *Store) receive(term, first, last, commit uint64) error {
	b, err := s.store.Bucket(0)
	if err != nil {
		return err
	}
	var entries []segment.Entry
	for index := first; index <= last; index++ {
		stream := fmt.Sprintf("stream-%d", index)
		key := route.KeyOf(stream)
		for route.PartitionOf(key, s.partitions) != 0 {
			stream += "+"
			key = route.KeyOf(stream)
		}
		payload := make([]byte, s.rand.Range(200, 400))
		s.rand.Read(payload)
		placed := []event.Assigned{{ID: event.NewID(s.rand, s.Now(), key)}}
		txn := event.Transaction{
			ID: placed[0].ID, Key: key, Events: []event.NewEvent{{Stream: stream, Name: "Happened", Payload: payload}},
		}
		entries = append(entries, segment.Entry{Kind: segment.Transaction, Term: term, Index: index,
			Data: s.nextCommitTime(0, false).AppendBody(nil, &txn, event.Sequence(index-1), placed, index, commit)})
	}
	return errors.Join(b.SaveState(segment.State{Term: term, Commit: commit}, true), b.Append(entries), s.sync(0),
		b.NoteSynced())
}
