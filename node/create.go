package node

import (
	"context"
	"errors"
	"fmt"

	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/status"
)

// CreateCluster makes a single server the first node of a cluster, by storing a placement map. From then on, the
// database needs Options.Connect, and other nodes can [Join] it. It must have been opened with Options.Joinable.
// CreateCluster changes nothing on a node that has a map.
func (db *DB) CreateCluster(ctx context.Context) error {
	if err := errors.Join(db.report.Damaged...); err != nil {
		return err
	}
	_, err := db.changeMembership(ctx, &placement.Change{Kind: placement.Create})
	return err
}

// changeMembership asks the planner for a change that prepares for other nodes, and returns a map that shows it.
func (db *DB) changeMembership(ctx context.Context, c *placement.Change) (*placement.Map, error) {
	if len(db.node.corruptRanges) > 0 && !db.node.hasSpares() {
		return nil, fmt.Errorf("%w: bucket %d has lost events, and a log with a corrupt range can't be replicated to "+
			"other nodes: repair the database from a backup first", event.ErrInvalid, db.node.corruptRanges[0].Bucket)
	}
	q := &event.Query{Selection: event.Selection{Kind: event.ChangeCluster}, Status: &status.ChangeRequest{Change: c}}
	if err := db.ask(ctx, q); err != nil {
		return nil, err
	}
	return status.ChangeOf(q).Map, nil
}
