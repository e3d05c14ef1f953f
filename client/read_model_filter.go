package client

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// checkFilter returns an error with the remedies if a checkpoint is that of another filter.
func (m *ReadModel) checkFilter(ctx context.Context, checkpoint string) error {
	unfiltered, _ := Refilter(checkpoint)
	if unfiltered == Start || m.fits(ctx, m.filter, checkpoint) || !m.fits(ctx, m.filter, unfiltered) {
		return nil
	}
	added := m.addedNames(ctx, checkpoint)
	if added == nil {
		return invalidArg("the read model %s has another filter than its checkpoint: rebuild it under a new name", m.name)
	}
	change := fmt.Sprintf("the filter of the read model %s has gained %s", m.name, strings.Join(added, ", "))
	if m.mayHavePassed(ctx, added, unfiltered) {
		return invalidArg("%s, and its checkpoint may have passed such events: rebuild it under a new name", change)
	}
	// The statement changes nothing once an old instance has moved the checkpoint, perhaps past such an event.
	return invalidArg("%s, and its checkpoint has passed no such event. To keep its tables, stop its old instances, and "+
		"run: UPDATE %s SET position = '%s' WHERE name = '%s' AND position = '%s'",
		change, checkpointsTable, unfiltered, m.name, checkpoint)
}

// addedNames returns the one or two names without which the filter fits a checkpoint, or nil.
func (m *ReadModel) addedNames(ctx context.Context, checkpoint string) []string {
	const triesMax = 200
	names := slices.DeleteFunc(m.query.names(), func(name string) bool { return name == ForgottenName })
	var tries [][]string
	for _, name := range names {
		tries = append(tries, []string{name})
	}
	for i := 0; i < len(names) && len(tries) < triesMax; i++ {
		for _, other := range names[i+1:] {
			tries = append(tries, []string{names[i], other})
		}
	}
	for _, added := range tries[:min(len(tries), triesMax)] {
		if m.fits(ctx, withoutNames(m.filter, added), checkpoint) {
			return added
		}
	}
	return nil
}

func withoutNames(q Query, names []string) Query {
	smaller := Query{Prefixes: q.Prefixes}
	for _, item := range q.Items {
		left := slices.DeleteFunc(slices.Clone(item.Names), func(name string) bool { return slices.Contains(names, name) })
		if len(left) > 0 || len(item.Names) == 0 {
			item.Names = left
			smaller.Items = append(smaller.Items, item)
		}
	}
	return smaller
}

// mayHavePassed is false only if one page has all events with some names, and each of them follows a position.
func (m *ReadModel) mayHavePassed(ctx context.Context, names []string, position string) bool {
	what := All().Query(Query{Prefixes: m.query.Prefixes, Items: []QueryItem{{Names: names}}})
	all, err := m.readPage(ctx, what.filter(newCommand("EPREAD", "*", "FROM", "0", "COUNT", "1000", "BLOCK", "1")))
	if err != nil || all.More {
		return true
	}
	ahead, err := m.readPage(ctx, what.filter(newCommand("EPREAD", "*", "FROM", position, "COUNT", "1000", "BLOCK", "1")))
	return err != nil || slices.ContainsFunc(all.Events, func(e Event) bool {
		return !slices.ContainsFunc(ahead.Events, func(later Event) bool { return later.ID == e.ID })
	})
}

// fits asks a node whether a filter can continue from a position, which has only a digest of its own filter.
func (m *ReadModel) fits(ctx context.Context, filter Query, position string) bool {
	what := All().Query(filter)
	_, err := m.probe(ctx, what.filter(newCommand("EPREAD", "*", "FROM", position)).word("COUNT").number(0))
	return err == nil
}
