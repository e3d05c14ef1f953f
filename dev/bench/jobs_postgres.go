package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"
)

const jobSchema = `CREATE TABLE jobs (
	id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, due timestamptz NOT NULL, payload text NOT NULL);`

// takeJobs is the cheapest form of a worker: one statement takes a batch and finishes it.
var takeJobs = fmt.Sprintf(`DELETE FROM jobs WHERE id = ANY (ARRAY(
	SELECT id FROM jobs WHERE due <= now() ORDER BY due LIMIT %d FOR UPDATE SKIP LOCKED)) RETURNING *;`, jobBatch)

// insertJobs adds n jobs that are due at random times within a span, which begins so long from now.
func insertJobs(n int, from, span time.Duration) string {
	return fmt.Sprintf(`INSERT INTO jobs (due, payload)
		SELECT now() + make_interval(secs => %g + random() * %g), repeat('x', %d) FROM generate_series(1, %d);`,
		from.Seconds(), span.Seconds(), payloadBytes, n)
}

// postgresJobRates measures how fast workers get through the overdue jobs of a table that also has the pending ones.
func (b *bench) postgresJobRates(ctx context.Context) (rates []float64, _ error) {
	pg, err := b.startPostgres(ctx)
	if pg == nil || err != nil {
		return nil, err
	}
	fill := jobSchema + insertJobs(b.jobs, pendingWait, pendingWait) + "CREATE INDEX ON jobs (due);"
	if _, err := pg.sql(ctx, "postgres", fill); err != nil {
		return nil, err
	}
	overdue := b.jobs / 10
	for range b.slowRounds() {
		refill := insertJobs(overdue, -time.Second, time.Second) + "VACUUM ANALYZE jobs; CHECKPOINT;"
		if _, err := pg.sql(ctx, "postgres", refill); err != nil {
			return nil, err
		}
		workers := pg.command(ctx, "pgbench", "--no-vacuum", "--protocol", "prepared", "--file", "-",
			"--client", strconv.Itoa(jobWorkers), "--transactions", strconv.Itoa(overdue/jobBatch/jobWorkers), "postgres")
		workers.Stdin = strings.NewReader(takeJobs)
		began := time.Now()
		if _, err := outputOf(workers); err != nil {
			return nil, err
		}
		rates = append(rates, float64(overdue)/time.Since(began).Seconds())
		left, err := pg.sql(ctx, "postgres", "SELECT count(*) FROM jobs WHERE due <= now();")
		if err != nil {
			return nil, err
		}
		if left != "0" {
			return nil, fmt.Errorf("the workers of PostgreSQL have left %s jobs", left)
		}
	}
	return rates, nil
}
