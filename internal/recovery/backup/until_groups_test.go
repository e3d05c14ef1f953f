package backup

import (
	"maps"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/internal/base/progress"
)

// An ownLog is what a bucket has stored of groups. A nil batch is a tombstone.
type ownLog struct {
	batches []*progress.Batch
	streams map[string]event.Fate // of the last event
}

// drawOwnLog draws a log, and shows its events to end.
func drawOwnLog(r *actor.Rand, groups []*event.Group, end *groupsAtEnd) *ownLog {
	l := &ownLog{streams: make(map[string]event.Fate)}
	for range r.Intn(4) {
		ev := event.Event{Stream: group.ProgressStream(groups[r.Intn(len(groups))])}
		if r.Chance(1, 3) {
			ev.Fate = event.Trimmed
		}
		l.streams[ev.Stream] = ev.Fate
		end.take(&ev)
	}
	from := 0
	for version := range r.Intn(5) {
		from = r.Range(from, version)
		batch := &progress.Batch{From: uint64(from), LostBefore: int64(version)}
		for _, g := range groups {
			if r.Chance(1, 2) {
				batch.Entries = append(batch.Entries, progress.Entry{Group: g.ID})
			}
		}
		ev := event.Event{Stream: progress.Stream, Version: event.Version(version), Payload: batch.Encode()}
		if r.Chance(1, 4) {
			ev.Fate = event.Trimmed
			batch = nil
		}
		l.batches = append(l.batches, batch)
		end.take(&ev)
	}
	return l
}

// search reads the batches as a leader does: backwards, down to the From of the last one.
func (l *ownLog) search(id uint32) (found, meetsTombstone bool) {
	for version, batch := range slices.Backward(l.batches) {
		switch {
		case batch == nil:
			return false, true
		case slices.ContainsFunc(batch.Entries, func(e progress.Entry) bool { return e.Group == id }):
			return true, false
		case uint64(version) == l.batches[len(l.batches)-1].From:
			return false, false
		}
	}
	return false, false
}

func (l *ownLog) loses(g *event.Group) bool {
	found, meetsTombstone := l.search(g.ID)
	return meetsTombstone || !found && l.streams[group.ProgressStream(g)] != event.Kept
}

// TestDropGroups_AgainstALeader: a restore drops exactly the groups whose progress a leader would not find. Afterwards
// no leader meets a tombstone, and each finds what it would have found before.
func TestDropGroups_AgainstALeader(t *testing.T) {
	groups := []*event.Group{{Name: "a", ID: 1}, {Name: "b", ID: 2}, {Name: "c", ID: 3}}
	for _, g := range groups {
		g.Start = make([]event.Place, 2)
	}
	for seed := range uint64(1000) {
		r := actor.NewRand(seed)
		ends := make([]groupsAtEnd, 2)
		logs := []*ownLog{drawOwnLog(r, groups, &ends[0]), drawOwnLog(r, groups, &ends[1])}
		catalog := event.Event{Stream: group.CatalogStream, Payload: group.EncodeCatalog(groups)}
		ends[0].take(&catalog)
		isCatalogLost := r.Chance(1, 10)
		if isCatalogLost {
			ends[0].take(&event.Event{Stream: group.CatalogStream, Fate: event.Trimmed})
		}
		var wantLost, wantKept []string
		for _, g := range groups {
			switch {
			case isCatalogLost:
			case logs[0].loses(g) || logs[1].loses(g):
				wantLost = append(wantLost, g.Name)
			default:
				wantKept = append(wantKept, g.Name)
			}
		}
		p := &Plan{Revised: new(Revised)}
		revisions := []*revision{{}, {}}
		if err := p.dropGroups(revisions, ends); err != nil {
			t.Fatal(err)
		}
		for b, l := range logs {
			after := &ownLog{batches: slices.Clone(l.batches), streams: maps.Clone(l.streams)}
			for _, txn := range revisions[b].added {
				ev := event.Event{Version: event.Version(len(l.batches)), Payload: txn.Events[0].Payload}
				if txn.Events[0].Stream == group.CatalogStream {
					catalog = ev
				} else if batch, err := progress.Decode(&ev); err == nil {
					after.batches = append(after.batches, &batch)
				}
			}
			for _, g := range groups {
				wasFound, _ := l.search(g.ID)
				if found, meetsTombstone := after.search(g.ID); meetsTombstone || found != wasFound {
					t.Fatalf("seed %d: bucket %d has group %s: %t, before: %t", seed, b, g.Name, found, wasFound)
				}
			}
		}
		left, err := group.DecodeCatalog(catalog.Payload)
		var kept []string
		for _, g := range left {
			kept = append(kept, g.Name)
		}
		lost := p.Revised.Lost
		if err != nil || !slices.Equal(kept, wantKept) || !slices.Equal(lost.Groups, wantLost) ||
			lost.AllGroups != isCatalogLost {
			t.Fatalf("seed %d: kept are %q, want %q; lost is %+v, want %q; %v", seed, kept, wantKept, lost, wantLost, err)
		}
	}
}
