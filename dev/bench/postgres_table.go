package main

import (
	"context"
	"fmt"
)

// postgresTable compares reads by name and by tag, and conditional appends, with those of PostgreSQL.
func (b *bench) postgresTable(ctx context.Context) (string, error) {
	pg, err := b.startPostgres(ctx)
	if err != nil {
		return "", err
	}
	g := newGrid("requests a second", "PostgreSQL", sierraColumn, overPostgres)
	if err := b.filterRows(ctx, g, pg); err != nil {
		return "", err
	}
	// The appends come last, because PostgreSQL goes on with them in the background.
	if err := b.conditionRow(ctx, g, pg); err != nil {
		return "", fmt.Errorf("conditional appends: %w", err)
	}
	return g.String(), nil
}

func addBesidePostgres(g *grid, label string, theirs, ours series) {
	g.add(label, medians(theirs.rates()), medians(ours.rates()), spread(ratios(ours.rates(), theirs.rates())))
}
