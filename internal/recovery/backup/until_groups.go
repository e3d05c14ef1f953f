package backup

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/core/route"
	"sierradb/internal/base/progress"
)

// The progress that a consumer group had at a moment may have been trimmed and compacted since then. A restore drops
// such a group, because it could only begin anew in silence.

// groupsAtEnd is what a log has of consumer groups, as far as it is read.
type groupsAtEnd struct {
	catalog []byte
	lost    []string // the streams whose last event is a tombstone

	last     progress.Batch    // the last one that is no tombstone, without its entries
	readable uint64            // no batch from this version on is a tombstone
	newest   map[uint32]uint64 // by group: the version of the last batch that has it
	err      error
}

// take reads the next event of the own partition.
func (g *groupsAtEnd) take(ev *event.Event) {
	if ev.Stream == progress.Stream {
		g.takeBatch(ev)
		return
	}
	if !strings.HasPrefix(ev.Stream, event.LatestPrefix) {
		return
	}
	g.lost = slices.DeleteFunc(g.lost, func(id string) bool { return id == ev.Stream })
	if ev.Fate != event.Kept {
		g.lost = append(g.lost, strings.Clone(ev.Stream))
	} else if ev.Stream == group.CatalogStream {
		g.catalog = bytes.Clone(ev.Payload)
	}
}

func (g *groupsAtEnd) takeBatch(ev *event.Event) {
	if ev.Fate != event.Kept {
		g.readable = uint64(ev.Version) + 1
		return
	}
	batch, err := progress.Decode(ev)
	g.last, g.err = progress.Batch{From: batch.From, LostBefore: batch.LostBefore}, cmp.Or(g.err, err)
	if g.newest == nil {
		g.newest = make(map[uint32]uint64)
	}
	for _, e := range batch.Entries {
		g.newest[e.Group] = uint64(ev.Version)
	}
}

// lacksBatches says whether a batch that a leader would read is a tombstone.
func (g *groupsAtEnd) lacksBatches() bool { return g.readable > g.last.From }

// isLost says whether the log lacks the progress of a group, which has an ID and a stream of its own.
func (g *groupsAtEnd) isLost(id uint32, stream string) bool {
	if version, found := g.newest[id]; found && version >= max(g.readable, g.last.From) {
		return false
	}
	return g.lacksBatches() || slices.Contains(g.lost, stream)
}

// dropGroups ends bucket 0 with a list of groups that lacks those whose progress is lost. It ends each log that lacks
// batches with one that no longer needs them.
func (p *Plan) dropGroups(logs []*revision, ends []groupsAtEnd) error {
	var catalog []byte
	isCatalogLost := false
	for i, g := range ends {
		if g.err != nil {
			return g.err
		}
		if g.lacksBatches() {
			batch := progress.Batch{From: g.readable, LostBefore: g.last.LostBefore}
			p.addOwn(logs[i], progress.Stream, progress.EventName, batch.Encode())
		}
		if slices.Contains(g.lost, group.CatalogStream) {
			isCatalogLost = true
		} else if g.catalog != nil {
			catalog = g.catalog
		}
	}
	if catalog == nil && !isCatalogLost {
		return nil
	}
	edited, dropped, err := group.WithoutLost(catalog, func(id uint32, stream string) bool {
		return slices.ContainsFunc(ends, func(g groupsAtEnd) bool { return g.isLost(id, stream) })
	})
	if err != nil || len(dropped) == 0 && !isCatalogLost {
		return err
	}
	p.Revised.Lost.Groups, p.Revised.Lost.AllGroups = dropped, isCatalogLost
	p.addOwn(logs[0], group.CatalogStream, "groups", edited)
	return nil
}

// addOwn appends an event of the own partition to a revised log.
func (p *Plan) addOwn(r *revision, stream, name string, payload []byte) {
	r.added = append(r.added, event.Transaction{
		Key: route.HomeOf(stream), Partition: event.PartitionID(p.Identity.Partitions),
		Events: []event.NewEvent{{Stream: stream, Name: name, Payload: payload}},
	})
}
