package tools

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/core/event"
)

// A bucket without commit times gives none to the connections of an import, so that FROM TIME finds the events by their
// timestamps. If only some buckets have had other writes, one read would go by both kinds of time. An import into such
// a store therefore connects under another name, with which all its events get commit times. So it does from
// the first late line of a file on, because a search by timestamps that don't ascend would skip events.

const timedImportName = event.ImportName + "-timed"

// importTimes is what an import knows of the times by which FROM TIME finds its events.
type importTimes struct {
	connectAs  func(ctx context.Context, name string) (*client.Client, error) // may be nil
	isTimed    bool                                                           // it has connected as timedImportName
	lateStream client.StreamID                                                // of the last event that is late
	newest     time.Time                                                      // of the lines that were read
	lateLine   int                                                            // the first one that is late, or 0
}

// findLate looks for the first transaction with an event that is older than an earlier one of the file. It also gets
// the lines that are already stored, so that a repeated import changes its name at the same line.
func (t *importTimes) findLate(groups []*lineGroup) {
	if t.connectAs == nil || t.isTimed || t.lateLine > 0 {
		return
	}
	now := time.Now()
	for _, g := range groups {
		for _, e := range g.events {
			at := cmp.Or(e.Time, now)
			if t.newest.Sub(at) >= lateBy {
				t.lateLine = g.line
				return
			}
			if at.After(t.newest) {
				t.newest = at
			}
		}
	}
}

// withOneKindOfTime returns the first transactions, as far as the import sends them under the same name. If they begin
// at the late line or behind it, it first connects as timedImportName.
func (im *importer) withOneKindOfTime(ctx context.Context, groups []*lineGroup) ([]*lineGroup, error) {
	if im.times.isTimed || im.times.lateLine == 0 {
		return groups, nil
	}
	late := slices.IndexFunc(groups, func(g *lineGroup) bool { return g.line >= im.times.lateLine })
	switch {
	case late == 0:
		return groups, im.connectTimed(ctx)
	case late > 0:
		return groups[:late], nil
	}
	return groups, nil
}

// chooseTimes connects as timedImportName unless the store's history ends before the file's first transactions, or
// goes on with these, as after an interruption. A user who may not read all streams can't tell, and keeps the name.
func (im *importer) chooseTimes(ctx context.Context, first []*lineGroup) error {
	if im.times.connectAs == nil || !im.hasOtherHistory(ctx, first) {
		return nil
	}
	return im.connectTimed(ctx)
}

func (im *importer) connectTimed(ctx context.Context) error {
	db, err := im.times.connectAs(ctx, timedImportName)
	if err != nil {
		return err
	}
	im.db = db
	im.times.isTimed = true
	return nil
}

// hasOtherHistory reports whether a read from the time of the first line begins with events of other times.
func (im *importer) hasOtherHistory(ctx context.Context, first []*lineGroup) bool {
	begin := first[0].events[0].Time
	if begin.IsZero() {
		return false
	}
	ids := make(map[[2]uuid.UUID]bool)
	for _, g := range first {
		for _, e := range g.events {
			ids[[2]uuid.UUID{e.PartitionKey, e.ID}] = true
		}
	}
	for e, err := range im.db.Follow(ctx, client.All().UntilEnd(), client.Since(begin)) {
		if err != nil || ids[[2]uuid.UUID{e.PartitionKey, e.ID}] {
			return false
		}
		if e.Time.Sub(begin).Abs() >= lateBy {
			return true
		}
	}
	return false
}

// lateBy is from when on an event counts as older than one before it: the clocks of writers differ.
const lateBy = time.Minute

// findNewer looks for an event of the store that is newer than the first one to append. A user who may not read all
// gets no warning.
func (im *importer) findNewer(ctx context.Context, first time.Time) {
	if first.IsZero() {
		return
	}
	for e := range im.db.Follow(ctx, client.All().UntilEnd(), client.Since(first.Add(lateBy))) {
		im.latest = e.Time
		return
	}
}

// hasCommitTimes reports whether the late events are known to have commit times, so that FROM TIME skips none of them.
// Only a commit time lets a read from behind all their timestamps find them. That proves nothing before format 8,
// where the events of other clients may lack commit times, too.
func (im *importer) hasCommitTimes(ctx context.Context) bool {
	if storeFormat(im.db) < int(event.Format8) {
		return false
	}
	if im.times.isTimed {
		return true
	}
	late := client.KeyedStreams(im.times.lateStream).UntilEnd()
	for _, err := range im.db.Follow(ctx, late, client.Since(im.latest.Add(time.Millisecond))) {
		return err == nil
	}
	return false
}

// storeFormat returns the format that the first line of ECLUSTER names, or 0.
func storeFormat(db commandSender) int {
	reply, err := askInTime(db, "ECLUSTER")
	if err != nil || len(reply.Elems) == 0 {
		return 0
	}
	_, number, _ := strings.Cut(reply.Elems[0].Text(), "; store format ")
	number, _, _ = strings.Cut(number, ";")
	format, _ := strconv.Atoi(number)
	return format
}
