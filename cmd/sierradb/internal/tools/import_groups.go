package tools

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sierradb/client"
	"sierradb/core/event"
)

// A consumer group can't tell an imported event from a new one, so its workers would repeat each old job.

// A groupFilter is what a consumer group selects.
type groupFilter struct {
	name   string
	filter event.Filter
	hidden error // why the user can't see some groups. The filter then stands for these, and selects all events.
}

// groupFilters are those of all groups that may select an event of the user.
type groupFilters []groupFilter

func askGroupFilters(ctx context.Context, db *client.Client) (groupFilters, error) {
	// A server of 0.11.0 answers SYNTAX, and can't tell of hidden groups.
	if _, err := db.Do(ctx, "EGROUP", "LIST", "ALL"); errors.Is(err, client.ErrNoPerm) {
		return groupFilters{{hidden: err}}, nil
	} else if err != nil && !errors.Is(err, client.ErrSyntax) {
		return nil, fmt.Errorf("list the consumer groups: %w", err)
	}
	groups, err := db.Groups(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the consumer groups: %w", err)
	}
	filters := make(groupFilters, len(groups))
	for i, g := range groups {
		f := event.Filter{Prefix: g.Prefix, Names: slices.Sorted(slices.Values(g.Events))}
		if prefixes := g.Query.Prefixes; len(prefixes) > 0 {
			f.Prefix, f.OtherPrefixes = prefixes[0], prefixes[1:]
		}
		for j, item := range g.Query.Items {
			names := slices.Sorted(slices.Values(item.Names))
			if j == 0 {
				f.Names, f.Tags = names, item.Tags
			} else {
				f.OtherItems = append(f.OtherItems, event.FilterItem{Names: names, Tags: item.Tags})
			}
		}
		filters[i] = groupFilter{name: g.Name, filter: f}
	}
	return filters, nil
}

// selecting returns the names of the groups that select an event of a transaction.
func (filters groupFilters) selecting(g *lineGroup) (names []string) {
	for _, f := range filters {
		selects := func(e client.NewEvent) bool {
			tags, _ := event.NewTags(e.Tags...) // the parser has checked them
			return f.filter.Matches(e.Stream, e.Name, tags)
		}
		if slices.ContainsFunc(g.events, selects) {
			names = append(names, f.name)
		}
	}
	return names
}

// refuseJobs fails if a group selects an event of a transaction that is not stored yet.
func (filters groupFilters) refuseJobs(transactions []*lineGroup) error {
	for _, g := range transactions {
		names := filters.selecting(g)
		if len(names) == 0 || g.versions != nil {
			continue
		}
		if why := filters[0].hidden; why != nil {
			return fmt.Errorf("line %d: a consumer group may deliver imported events as new jobs: import as a user who "+
				"may inspect all groups, or add --deliver (%v)", g.line, why)
		}
		return fmt.Errorf("line %d: the consumer groups %q would deliver imported events as new jobs: drop them, and "+
			"create them after the import with FROM LATEST, or add --deliver if their workers are to handle these events",
			g.line, names)
	}
	return nil
}

// checkJobs is refuseJobs for the check of a file. It asks the server which of the selected transactions are stored, so
// that a finished import can be repeated after its groups were created.
func (filters groupFilters) checkJobs(ctx context.Context, db *client.Client, transactions []*lineGroup) error {
	selected := slices.DeleteFunc(slices.Clone(transactions), func(g *lineGroup) bool {
		return filters.selecting(g) == nil
	})
	if len(selected) == 0 {
		return nil
	}
	probe := newImporter(db)
	if err := probe.learnLengths(ctx, selected); err != nil {
		return err
	}
	selected, err := probe.findStored(ctx, selected)
	if err != nil {
		return err
	}
	return filters.refuseJobs(selected)
}

// groupsToProtect returns the groups that must get no imported event. It asks each time, since a service may create its
// group during an import.
func (im *importer) groupsToProtect(ctx context.Context) (groupFilters, error) {
	if im.delivers {
		return nil, nil
	}
	return askGroupFilters(ctx, im.db)
}
