package commands

import (
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/commands/internal/clienttext"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/guard"
)

// An append under the wrong partition key succeeds, and begins a second stream with the same id. So a Func compares the
// key of its append with the keys of what it has read.

// keysRead is what a Func has read.
type keysRead struct {
	// streams are those that its queries have named, and those of its events whose key is not the default.
	streams    []event.StreamKey
	hasMore    bool                // streams lacks some
	partitions []event.PartitionID // that it has scanned
}

// keysReadMax bounds how many streams the events of a command add to keysRead.
const keysReadMax = 256

func (r *keysRead) noteQuery(q *event.Query) {
	switch {
	case q.Err != nil:
	case q.Kind == event.ScanStream, q.Kind == event.LastVersion:
		r.streams = append(r.streams, guard.CopySelection(q.Selection).Stream)
	case q.Kind == event.PullEvents && q.Pull.Sources[0].Stream != nil:
		r.streams = append(r.streams, *q.Pull.Sources[0].Stream)
	case q.Kind == event.ScanPartition:
		r.partitions = append(r.partitions, q.Partition)
	}
}

func (s *Steps) noteEvent(ev *event.Event) {
	switch r := &s.read; {
	case r.hasMore, ev.Stream == "", ev.Key == s.link.args.defaultKeyOf(ev.Stream):
	case slices.Contains(r.streams, event.StreamKey{ID: ev.Stream, Key: ev.Key}):
	case len(r.streams) >= keysReadMax:
		r.hasMore = true
	default:
		r.streams = append(r.streams, event.StreamKey{ID: strings.Clone(ev.Stream), Key: ev.Key})
	}
}

// otherKey returns a key under which a stream was read, apart from the given one.
func (r *keysRead) otherKey(stream string, key uuid.UUID) (other uuid.UUID, found bool) {
	for _, read := range r.streams {
		if read.ID == stream && read.Key != key {
			return read.Key, true
		}
	}
	return uuid.Nil, false
}

// strands reports whether the key of a transaction is probably wrong for a stream that was not read under it: that
// stream was read under another key, or the key is the default of an unrelated stream that was read.
func (r *keysRead) strands(t *event.Transaction) bool {
	if t.Key == uuid.Nil {
		return false
	}
	owner := slices.IndexFunc(r.streams, func(s event.StreamKey) bool {
		return s.Key == t.Key && route.HomeOf(s.ID) == t.Key
	})
	return slices.ContainsFunc(t.Events, func(ev event.NewEvent) bool {
		_, isElsewhere := r.otherKey(ev.Stream, t.Key)
		isUnrelated := owner >= 0 && route.TagOf(ev.Stream) != route.TagOf(r.streams[owner].ID)
		return (isElsewhere || isUnrelated) && !slices.Contains(r.streams, event.StreamKey{ID: ev.Stream, Key: t.Key})
	})
}

// deriveKey gives a transaction without a key the default key of its streams, or returns why that may be wrong.
func (s *Steps) deriveKey(t *event.Transaction) error {
	if t.Key != uuid.Nil || t.Home || len(t.Events) == 0 {
		return nil
	}
	first := t.Events[0].Stream
	if stranger, found := guard.Stranger(t); found {
		return guard.Invalidf("the streams %s and %s don't share a partition key, so they can't be in one transaction: "+
			"give their ids the same key in braces, as in {bank}a and {bank}b", clienttext.Quote([]byte(first)),
			clienttext.Quote([]byte(stranger)))
	}
	key := route.HomeOf(first)
	for i := range t.Events {
		if other, found := s.read.otherKey(t.Events[i].Stream, key); found {
			return guard.Invalidf("the command has read the stream %s under the partition key %s, which is not its default: "+
				"read it under route.HomeOf, or set Transaction.Key", clienttext.Quote([]byte(t.Events[i].Stream)), other)
		}
	}
	scanned := s.read.partitions
	if t.Unless != nil && len(scanned) > 0 && !slices.Contains(scanned, route.PartitionOf(key, s.Partitions())) {
		return guard.Invalidf("the stream %s is in no partition that the command has scanned, so the condition would not "+
			"see those events: give all streams one key in braces, or set Transaction.Key",
			clienttext.Quote([]byte(first)))
	}
	if s.read.hasMore {
		return guard.Invalidf("the command has read too many streams with partition keys of their own to tell the key " +
			"of its append: set Transaction.Key")
	}
	t.Key = key
	t.Home = true
	return nil
}

// CheckCondition is [Call.CheckCondition] with the partition key that [Steps.Append] would use.
func (s *Steps) CheckCondition(t *event.Transaction) error {
	keyed := *t
	if err := s.deriveKey(&keyed); err != nil && t.Unless != nil {
		return err
	}
	return s.Call.CheckCondition(&keyed)
}
