package client

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The checkpoint of an exhaustive read model lists the types of which it has skipped no event. Any other has only a
// digest of its filter, so the client asks a node which smaller filter would fit. docs/internals/positions.md has the
// rules.

const (
	subsetsMax = 300 // enough for one of 300 names, two of 24, three of 12, or all of 8
	rebuild    = "rebuild it under a new name"
)

// A checked is a checkpoint from which this instance may go on.
type checked struct {
	stored   string
	position string   // as the filter of the model takes it
	types    []string // hashes
	digest   string   // of a filter with names, while an exhaustive model keeps that form
}

type checkpointForm struct {
	isListed bool
	digest   string
}

// check returns an error with the remedy unless the model may go on from a checkpoint. It tries filters on the
// partitions of selector, since a wait for one stream must not need the other buckets.
func (m *ReadModel) check(ctx context.Context, selector, stored string) (checked, error) {
	listed, position, isListed := splitCheckpoint(stored)
	if isListed && !m.isExhaustive {
		return checked{}, m.refusal("has the checkpoint of an exhaustive model: leave out IgnoreOthers, or " + rebuild)
	}
	plain, err := Refilter(position)
	if err != nil {
		return checked{}, err
	}
	form := checkpointForm{isListed, digestOf(position)}
	known, isKnown := m.gained.Load(form)
	if !isKnown {
		if known, err = m.findGained(ctx, selector, position, form); err != nil {
			return checked{}, err
		}
		m.gained.Store(form, known)
	}
	gained := known.([]string)
	if gained == nil {
		return checked{}, m.refusal("has a filter that has changed since its checkpoint was stored: " + rebuild)
	}
	if isListed {
		gained = slices.DeleteFunc(slices.Clone(m.names), func(n string) bool { return slices.Contains(listed, hashOf(n)) })
	}
	if len(gained) > 0 {
		if err := m.checkGained(ctx, gained, position, plain); err != nil {
			return checked{}, err
		}
	}
	if isListed || !m.isExhaustive || form.digest == "" {
		return checked{stored: stored, position: position, types: listed}, nil
	}
	return checked{stored, plain, hashesOf(without(m.names, gained)), form.digest}, nil
}

// after returns the checkpoint after a batch.
func (m *ReadModel) after(before checked, events []Event, position string) checked {
	if !m.isExhaustive {
		return checked{stored: position, position: position}
	}
	names := map[string]bool{}
	for i := range events {
		names[events[i].Name] = true
	}
	handled, met := hashesOf(m.names), hashesOf(slices.Collect(maps.Keys(names)))
	isHandled := func(hash string) bool { return slices.Contains(handled, hash) }
	if before.digest != "" && !slices.ContainsFunc(without(met, before.types), isHandled) {
		// A release that selects by name can still go on from this form.
		return checked{withDigest(position, before.digest), position, before.types, before.digest}
	}
	// A type that only other instances handle stays until this one skips it.
	types := sortedSet(append(without(before.types, met), handled...))
	return checked{stored: typesBegin + strings.Join(types, ",") + " " + position, position: position, types: types}
}

func (m *ReadModel) checkGained(ctx context.Context, gained []string, position, plain string) error {
	list := strings.Join(gained, ", ")
	change := "has gained " + list + ", and its checkpoint has passed "
	if start, _ := m.searched.LoadOrStore(list, Start); start != plain {
		e, err := m.firstEvent(ctx, gained, start.(string), plain)
		if err != nil {
			return err
		}
		if e != nil {
			return m.refusal(change + describeEvent(e) + ", and has skipped that or another of its type: " + rebuild)
		}
		m.searched.Store(list, plain)
	}
	if m.isExhaustive {
		return nil
	}
	// The statement changes nothing once an old instance has moved the checkpoint, perhaps past such an event.
	row := checkpointRow{name: m.name, table: checkpointsTable}
	return m.refusal(change + "no such event. To keep its tables, use cases without IgnoreOthers, or stop its " +
		"old instances, and run: " + row.replace(position, plain))
}

// findGained returns the names without which the filter fits a position. The result is nil only if none are found.
func (m *ReadModel) findGained(ctx context.Context, selector, position string, form checkpointForm) ([]string, error) {
	if form.digest == "" {
		return []string{}, nil
	}
	if form.isListed {
		return m.firstFitting(ctx, Query{Prefixes: m.filter.Prefixes}, selector, position, [][]string{{}})
	}
	if gained, err := m.firstFitting(ctx, m.filter, selector, position, [][]string{{}}); gained != nil || err != nil {
		return gained, err
	}
	unused := m.names // only a name without an earlier event can be gained without a rebuild
	for len(unused) > 0 {
		e, err := m.firstEvent(ctx, unused, Start, withDigest(position, ""))
		if err != nil {
			return nil, err
		}
		if e == nil {
			break
		}
		unused = without(unused, []string{e.Name})
	}
	return m.firstFitting(ctx, m.filter, selector, position, append(subsetsOf(unused), subsetsOf(m.names)...))
}

// firstFitting returns the first list of names without which a filter can continue from a position, or nil.
func (m *ReadModel) firstFitting(
	ctx context.Context, q Query, selector, position string, tries [][]string,
) ([]string, error) {
	for _, names := range tries {
		what := All().Query(withoutNames(q, names))
		_, err := m.probe(ctx, what.filter(newCommand("EPREAD", selector, "FROM", position)).word("COUNT").number(0))
		if err == nil || !strings.Contains(err.Error(), "another PREFIX, EVENTS or TAG") {
			return names, err
		}
	}
	return nil, nil
}

func (m *ReadModel) firstEvent(ctx context.Context, names []string, start, end string) (*Event, error) {
	only := All().Query(Query{Prefixes: m.filter.Prefixes, Items: []QueryItem{{Names: names}}})
	b := modelBacklog{m: m, what: &only, until: end}
	if err := b.readEnds(ctx); err != nil {
		return nil, err
	}
	err := b.search(ctx, start, m.selects)
	return b.first, err
}

func (m *ReadModel) refusal(text string) error {
	return invalidArg("the read model %s %s", m.name, text)
}

// subsetsOf returns the smallest subsets of some sorted names.
func subsetsOf(names []string) [][]string {
	subsets := [][]string{{""}} // no event has this name, which sorts first
	for i := 0; i < len(subsets) && len(subsets) <= subsetsMax; i++ {
		for _, name := range names {
			if name > subsets[i][len(subsets[i])-1] {
				subsets = append(subsets, append(without(subsets[i], []string{""}), name))
			}
		}
	}
	return subsets[1:min(len(subsets), subsetsMax+1)]
}

func withoutNames(q Query, names []string) Query {
	smaller := Query{Prefixes: q.Prefixes}
	for _, item := range q.Items {
		if left := without(item.Names, names); len(left) > 0 || len(item.Names) == 0 {
			item.Names = left
			smaller.Items = append(smaller.Items, item)
		}
	}
	return smaller
}

func without(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return slices.Contains(others, s) })
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

func hashOf(name string) string { return fmt.Sprintf("%.4x", sha256.Sum256([]byte(name))) }

func hashesOf(names []string) (hashes []string) {
	for _, name := range names {
		hashes = append(hashes, hashOf(name))
	}
	return hashes
}
