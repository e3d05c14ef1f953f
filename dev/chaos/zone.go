package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sierradb/internal/testkit/servertest"
)

// How a round loses its zones. Node i is in zone i modulo their number. The cluster begins with one node in each zone
// and only grows, so it has to survive the loss of any zone at any moment.

// zoneFaults are the faults that strike a whole zone.
var zoneFaults = []string{"kill", "isolate"}

// zonesMin is the fewest zones of which any one may be lost.
const zonesMin = 3

// takeZones checks --zones, and sets what follows from it.
func (o *options) takeZones() error {
	isOther := func(name string) bool { return name != noFaults && !slices.Contains(zoneFaults, name) }
	switch {
	case o.zones == 0:
		return nil
	case o.zones < zonesMin:
		return fmt.Errorf("--zones must be at least %d, got %d", zonesMin, o.zones)
	case len(o.scale) == 0 || o.scale[0] != o.zones || !slices.IsSorted(o.scale):
		return errors.New("--zones needs a --scale that begins with as many nodes and grows, as in --zones 3 --scale 3,6,9")
	case slices.ContainsFunc(o.only, isOther):
		return fmt.Errorf("with --zones, the faults are %v, got %v", zoneFaults, o.only)
	}
	if len(o.only) == 0 {
		o.only = zoneFaults
	}
	return nil
}

// zoneOf returns the members in the zone of a node. A node without a zone is alone.
func (c *cluster) zoneOf(node int) []int {
	zone := c.servers[node].zone
	if zone == "" {
		return []int{node}
	}
	return slices.DeleteFunc(c.others(), func(i int) bool { return c.servers[i].zone != zone })
}

// zoneTurns is how many faults it takes until each kind has struck each zone.
func (o *options) zoneTurns() int { return o.zones * len(o.kinds()) }

// strikeEachZone lets each kind of fault strike each zone of a cluster in which nothing moves.
func (r *round) strikeEachZone(ctx context.Context) error {
	for turn := range r.zoneTurns() {
		if !rest(ctx, settleTime) {
			return ctx.Err()
		}
		r.phase = fmt.Sprintf(", %d nodes", len(r.cluster.members()))
		if err := r.strikeZone(ctx, turn); err != nil {
			return err
		}
		if err := r.cluster.whole(ctx); err != nil {
			return err
		}
	}
	return nil
}

// strikeNextZone lets the next fault of a step strike, if a survey shows a move in a cluster that has recovered from
// the last one. It does not wait any longer, or the moves would be over before each zone has had its turns.
func (r *round) strikeNextZone(ctx context.Context, s *step, state *servertest.Cluster) error {
	isMoving := slices.ContainsFunc(state.Buckets, func(b servertest.Bucket) bool { return len(b.Move) > 0 })
	if !isMoving || s.faults == r.zoneTurns() || state.Whole(s.to) != nil {
		return nil
	}
	r.phase = fmt.Sprintf(", %d to %d nodes", s.from, s.to)
	turn := s.faults
	s.faults++
	return r.strikeZone(ctx, turn)
}

// strikeZone lets the fault of a turn strike its zone, and wants all buckets to take appends meanwhile.
func (r *round) strikeZone(ctx context.Context, turn int) error {
	kinds := r.kinds()
	f := kinds[turn%len(kinds)]
	firstNode := turn / len(kinds)
	if err := r.strike(ctx, f, firstNode, upTo(r.rand, f.lasts), nil); err != nil {
		return fmt.Errorf("%s is lost: %w", r.cluster.servers[firstNode].zone, err)
	}
	return r.cluster.ready(ctx)
}
