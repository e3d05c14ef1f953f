package router

import (
	"errors"
	"fmt"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/node/coordinator"
	"sierradb/node/internal/await"
	"sierradb/node/wire"
)

// raiseFormat sends an upgrade record to each bucket. The leaders decide whether the newest format may begin. But a
// leader of the previous release would answer with success and keep its format, so the router looks at the nodes first.
func (r *Router) raiseFormat(k *await.Task, f *deleting) error {
	if r.Format() < segment.FormatNewest {
		survey := &status.Survey{Prompt: true}
		q := &event.Query{Selection: event.Selection{Kind: event.SurveyCluster}, Status: survey}
		if err := r.awaitQuery(k, q); err != nil {
			return err
		}
		if err := refuseUpgrade(survey.Cluster); err != nil {
			return err
		}
		if err := r.findHolding(k, f.Deletion); err != nil {
			return err
		}
	}
	r.appendEverywhere(k.Env, f, &deletion.Record{Kind: deletion.Upgrade})
	return nil
}

// findHolding finds the groups that begin to hold streams with the upgrade. A corrupt catalog does not stop the
// upgrade, because no group works then.
func (r *Router) findHolding(k *await.Task, d *event.Deletion) error {
	catalog := &coordinator.Catalog{Owner: k}
	k.Ask(coordinator.ID(0), coordinator.CatalogRequest, catalog)
	if errors.Is(catalog.Err, event.ErrUnavailable) {
		return catalog.Err
	}
	d.Holding = nil
	for _, g := range catalog.Groups {
		if g.HoldsStreams(segment.FormatNewest) {
			d.Holding = append(d.Holding, g.Name)
		}
	}
	return nil
}

// refuseUpgrade names a node that may be unable to read the newest format. A node that is down may come back with the
// previous release.
func refuseUpgrade(c *status.Cluster) error {
	for i := range c.Nodes {
		switch n := &c.Nodes[i]; {
		case n.Gone:
		case n.Condition != status.Up:
			return fmt.Errorf("%w: the upgrade needs format %d on all nodes, but node %d is not up: start or remove it",
				event.ErrUnavailable, segment.FormatNewest, i)
		case i != c.Node && wire.NewestFormat(uint8(n.Speaks)) < segment.FormatNewest:
			return fmt.Errorf("%w: the upgrade needs format %d on all nodes, but node %d runs version %s, which can't read "+
				"it: upgrade that node first", event.ErrUnavailable, segment.FormatNewest, i, n.Version)
		}
	}
	return nil
}
