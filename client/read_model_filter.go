package client

import (
	"context"
	"slices"
	"strings"
)

// isOfOtherFilter reports whether a node has refused a position because it was returned for another filter.
func isOfOtherFilter(err error) bool {
	return codeOf(err) == "INVALIDARG" && strings.Contains(err.Error(), "or of another PREFIX")
}

// errChangedFilter is the error of a read model whose checkpoint is that of another filter.
func (m *ReadModel) errChangedFilter(ctx context.Context, checkpoint string) error {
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

// addedName returns the one name without which the filter fits a checkpoint, or "". A position has only a digest of its
// filter, so the node has to try each.
func (m *ReadModel) addedName(ctx context.Context, checkpoint string) string {
	for i, item := range m.query.Items {
		for j, name := range item.Names {
			if len(item.Names) == 1 {
				continue
			}
			before := m.filter
			before.Items = slices.Clone(before.Items)
			before.Items[i].Names = slices.Delete(slices.Clone(item.Names), j, j+1)
			what := All().Query(before)
			_, err := m.probe(ctx, what.filter(newCommand("EPREAD", "*", "FROM", checkpoint)).word("COUNT").number(0))
			if err == nil {
				return name
			}
			if !isOfOtherFilter(err) {
				return ""
			}
		}
	}
	return ""
}
