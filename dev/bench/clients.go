package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

const clientRows = "clients"

// clientNames are the values of --clients, and clientLabels their columns.
var (
	clientNames  = []string{"go", "python", "asyncio", "typescript", "java"}
	clientLabels = []string{"Go", "Python", "asyncio", "TypeScript", "Java"}
)

// A measuredClient has the harnesses of one column.
type measuredClient struct {
	name, label  string
	ours, before *harness // before is nil without an older side
}

// A clientCell has the samples of one feature through one client.
type clientCell struct{ baseline, ours, before series }

// clientTable compares each feature of each client with a baseline in the same language.
func (b *bench) clientTable(ctx context.Context) (string, error) {
	clients, err := b.startClients(ctx)
	if err != nil {
		return "", err
	}
	heads := []string{"rate (client's processor time) over the baseline's"}
	for _, c := range clients {
		heads = append(heads, c.label)
	}
	g := newGrid(heads...)
	older := newGrid(append([]string{"rate (client's processor time) over --before"}, heads[1:]...)...)
	fmt.Fprint(b.stdout, newGrid(b.clientDetailHeads()...))
	for _, f := range b.selectedFeatures() {
		cells, err := b.featureRow(ctx, f, clients)
		if err != nil {
			return "", fmt.Errorf("%s: %w", f.name, err)
		}
		row, olderRow := []string{f.label}, []string{f.name}
		for _, c := range cells {
			row = append(row, f.summary(c.ours, c.baseline))
			olderRow = append(olderRow, compared(c.ours, c.before))
		}
		g.add(row...)
		older.add(olderRow...)
	}
	fmt.Fprintln(b.stdout)
	if b.hasOlderSide() {
		fmt.Fprintln(b.stdout, older)
	}
	return g.String(), nil
}

// startClients starts PostgreSQL if a feature needs it, and the harnesses.
func (b *bench) startClients(ctx context.Context) (clients []measuredClient, _ error) {
	if b.redis != "" {
		b.beside = append(b.beside, redisVersion(b.redis))
	}
	order, url := orderOf(b.eventBytes), ""
	if b.postgres != "" && slices.ContainsFunc(b.selectedFeatures(), feature.needsPostgres) {
		pg, err := b.startPostgres(ctx)
		if err != nil {
			return nil, err
		}
		if _, err := pg.sql(ctx, "postgres", featureTables(order, b.fewer(tagCount))); err != nil {
			return nil, err
		}
		url = pg.url
	}
	env := []string{"BENCH_ORDER=" + order, "BENCH_POSTGRES=" + url}
	for i, name := range clientNames {
		if len(b.clients) > 0 && !slices.Contains(b.clients, name) {
			continue
		}
		ours, err := b.startHarness(ctx, name, false, env...)
		c := measuredClient{name: name, label: clientLabels[i], ours: ours}
		if err == nil && b.hasOlderSide() {
			c.before, err = b.startHarness(ctx, name, true, env...)
		}
		if err != nil {
			return nil, fmt.Errorf("%w; --clients selects the others", err)
		}
		clients = append(clients, c)
	}
	return clients, nil
}

// featureRow measures a feature on new servers, so that its figures don't depend on the other features.
func (b *bench) featureRow(ctx context.Context, f feature, clients []measuredClient) ([]clientCell, error) {
	cells := make([]clientCell, len(clients))
	if f.needsPostgres() && b.postgres == "" {
		return cells, nil
	}
	ctx, cancel := context.WithCancel(ctx) // closes the connections to the stores
	defer cancel()
	stores, err := b.startFeatureStores(ctx, f)
	if err != nil {
		return nil, err
	}
	for i, c := range clients {
		if cells[i], err = b.clientCell(ctx, f, c, stores); err != nil {
			return nil, fmt.Errorf("%s: %w", c.name, err)
		}
		var line grid
		line.add(b.clientDetails(f, c, cells[i])...)
		fmt.Fprint(b.stdout, line.String())
	}
	for _, s := range stores {
		if s != nil {
			err = errors.Join(err, s.stop())
		}
	}
	return cells, err
}

// startFeatureStores returns the stores of the baseline, of the client and of the older side. The first and the last
// may be nil.
func (b *bench) startFeatureStores(ctx context.Context, f feature) (stores [3]*featureStore, err error) {
	if !f.isBurst() && b.profiles == "" { // a profile shows only the client
		if stores[0], err = b.startFeatureStore(ctx, b.redis, redis, f); err != nil {
			return stores, err
		}
	}
	if stores[1], err = b.startFeatureStore(ctx, b.binary, sierra, f); err != nil {
		return stores, err
	}
	stores[2], err = b.startFeatureStore(ctx, b.olderServer(), sierra, f)
	return stores, err
}

func (b *bench) clientCell(
	ctx context.Context, f feature, c measuredClient, stores [3]*featureStore,
) (cell clientCell, err error) {
	warm := b.warmOf(c.name)
	if f.pause > 0 {
		warm = 0 // a measurement mostly waits, and the median leaves out a slow first one
	}
	var turns [3]measurement
	var used []*harness
	for side, h := range []*harness{c.ours, c.ours, c.before} {
		if stores[side] == nil || !slices.Contains(h.workloads, f.workload) {
			continue
		}
		used = append(used, h)
		turns[side], err = b.sizedByTime(warm, f.callers*f.perCaller, func(calls int) (*sample, error) {
			return b.measureFeature(ctx, f, h, stores[side], calls)
		})
		if err != nil {
			return cell, err
		}
	}
	all, err := alternate(b.harnessRounds(), turns[:]...)
	if err != nil {
		return cell, err
	}
	for _, h := range slices.Compact(used) {
		err = errors.Join(err, h.closeClients())
	}
	return clientCell{baseline: all[0], ours: all[1], before: all[2]}, err
}

func (b *bench) measureFeature(
	ctx context.Context, f feature, h *harness, s *featureStore, calls int,
) (*sample, error) {
	name := fmt.Sprint("run", b.newRun(), "-")
	a := assignment{harnesses: []*harness{h}, servers: s.nodes, result: f.result, request: request{
		Workload: f.workload, Baseline: s.isRedis(), Address: s.nodes[0].addr, Name: name, Calls: calls,
		Callers: f.callers, Pause: int(f.pause.Milliseconds()), Prefix: name, Streams: max(f.callers, 64), Repeats: 1,
	}}
	if f.stored.events() > 0 {
		a.Prefix = storedPrefix
		a.Streams = f.stored.streams
	}
	if f.arrange != nil {
		if err := f.arrange(s, &a.request); err != nil {
			return nil, err
		}
	}
	if f.isBurst() {
		a.whenReady = func() error { return s.awaitWorkers(ctx, a.request) }
		a.whenBegun = func() error { return s.fill(a.Prefix, layout{streams: a.Calls, length: 1}) }
	}
	s.settle(ctx)
	got, err := a.measure()
	if err != nil {
		return nil, err
	}
	got.count *= uint64(f.events)
	err = s.tidy(f, a.request)
	s.settle(ctx)
	return got, err
}

// summary returns the text of a cell.
func (f feature) summary(ours, baseline series) string {
	switch {
	case f.isBurst():
		return medians(ours.each(func(s *sample) float64 { return s.elapsed.Seconds() / f.shortest(int(s.count)).Seconds() }))
	case f.workload == "model-wait":
		return medians(ours.each(func(s *sample) float64 { return 1000 / s.rate() }))
	}
	return compared(ours, baseline)
}

// compared formats the rate of one side over that of another, and the same for the client's processor time.
func compared(over, under series) string {
	if len(over) == 0 || len(under) == 0 {
		return absent
	}
	rate, cost := ratios(over.rates(), under.rates()), ratios(over.clientCosts(), under.clientCosts())
	return fmt.Sprintf("%s (%s)", medians(rate), medians(cost))
}

func (b *bench) clientDetailHeads() []string {
	heads := []string{"feature", "client", "a second", "µs: client / server", "baseline: a second",
		"µs: client / server", "cell"}
	if b.hasOlderSide() {
		heads = append(heads, "--before: a second", "µs: client / server", "cell", "rate over --before")
	}
	return heads
}

// clientDetails returns the absolute figures of a cell, which are only printed.
func (b *bench) clientDetails(f feature, c measuredClient, cell clientCell) []string {
	costs := func(s series) string { return medians(s.clientCosts(), s.serverCosts()) }
	details := []string{f.name, c.name, medians(cell.ours.rates()), costs(cell.ours), medians(cell.baseline.rates()),
		costs(cell.baseline), f.summary(cell.ours, cell.baseline)}
	if b.hasOlderSide() {
		details = append(details, medians(cell.before.rates()), costs(cell.before), f.summary(cell.before, cell.baseline),
			spread(ratios(cell.ours.rates(), cell.before.rates())))
	}
	return details
}
