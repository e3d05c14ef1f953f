package client

import (
	"context"
	"slices"
	"strings"
)

// checkFilter returns an error with the remedies if a checkpoint is that of another filter.
func (m *ReadModel) checkFilter(ctx context.Context, checkpoint string) error {
	unfiltered, _ := Refilter(checkpoint)
	if unfiltered == Start || m.fits(ctx, m.filter, checkpoint) || !m.fits(ctx, m.filter, unfiltered) {
		return nil
	}
	change := "has another filter than its checkpoint"
	if names := m.query.names(); names != nil {
		change += ", and now selects " + strings.Join(names, ", ")
	}
	if name := m.addedName(ctx, checkpoint); name != "" {
		change = "now also selects " + name + ", which its checkpoint has skipped"
	}
	return invalidArg("the read model %s %s: rebuild it under a new name or, if the added events are new and none is "+
		"stored yet, stop all instances and store Refilter of its position in %s", m.name, change, checkpointsTable)
}

// addedName returns the one name without which the filter fits a checkpoint, or "".
func (m *ReadModel) addedName(ctx context.Context, checkpoint string) string {
	for i, item := range m.query.Items {
		for j, name := range item.Names {
			before := m.filter
			before.Items = slices.Clone(before.Items)
			before.Items[i].Names = slices.Delete(slices.Clone(item.Names), j, j+1)
			if len(item.Names) > 1 && m.fits(ctx, before, checkpoint) {
				return name
			}
		}
	}
	return ""
}

// fits asks a node whether a filter can continue from a position, which has only a digest of its own filter.
func (m *ReadModel) fits(ctx context.Context, filter Query, position string) bool {
	what := All().Query(filter)
	_, err := m.probe(ctx, what.filter(newCommand("EPREAD", "*", "FROM", position)).word("COUNT").number(0))
	return err == nil
}
