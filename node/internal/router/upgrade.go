package router

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/node/coordinator"
	"sierradb/node/internal/await"
	"sierradb/node/replica"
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
		if err := r.checkExpiringSnapshots(k, f); err != nil {
			return err
		}
	}
	r.appendEverywhere(k.Env, f, &deletion.Record{Kind: deletion.Upgrade})
	return nil
}

// checkExpiringSnapshots refuses an upgrade with which stored snapshots would begin to expire, because a snapshot may
// be the only copy of a state (decision 0360).
func (r *Router) checkExpiringSnapshots(k *await.Task, f *deleting) error {
	if f.Deletion.Force {
		return nil
	}
	byBucket, err := r.readRules(k, f)
	if err != nil {
		return err
	}
	rules := mergeRules(byBucket)
	var expiring []event.Rule
	for _, rule := range rules {
		expires, err := r.letsSnapshotsExpire(k, rule.Rule, rules)
		if err != nil {
			return fmt.Errorf("%w; the upgrade can't tell whether snapshots will expire: repeat it, or add FORCE", err)
		}
		if expires {
			expiring = append(expiring, rule.Rule)
		}
	}
	if len(expiring) == 0 {
		return nil
	}
	k.Hooks.Sometimes("router: upgrade refused for snapshots")
	return fmt.Errorf("%w: from format 8 on, a MAXAGE also deletes the snapshots of expired events, and the "+
		"streams of a policy have snapshots; that policy is %s: add FORCE to let them expire, or replace MAXAGE by MAXLEN "+
		"if a snapshot is the only copy of a state", event.ErrInvalid, describeFirst(expiring))
}

// letsSnapshotsExpire says whether the streams of a policy may have snapshots, unless these have a MAXAGE of their
// own that is no higher.
func (r *Router) letsSnapshotsExpire(
	k *await.Task, rule event.Rule, all []event.ShownRule,
) (isFound bool, err error) {
	if rule.MaxAge == 0 {
		return false, nil
	}
	for _, prefix := range deletion.SnapshotPrefixes(rule) {
		expiresAlready := slices.ContainsFunc(all, func(own event.ShownRule) bool {
			isForAll := own.Complete && own.AppliesTo(prefix) && (rule.Exact || !own.Exact)
			return isForAll && own.MaxAge > 0 && own.MaxAge <= rule.MaxAge
		})
		if expiresAlready {
			continue
		}
		for range r.askEverywhere(k, event.Selection{Kind: event.ListStreams, Prefix: prefix, Limit: 1}) {
			l := k.Next().(*replica.Lookup)
			err = cmp.Or(err, l.Err)
			isFound = isFound || len(l.Streams) > 0 && (!rule.Exact || l.Streams[0].Stream.ID == prefix)
		}
		if isFound || err != nil {
			break
		}
	}
	return isFound, err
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
