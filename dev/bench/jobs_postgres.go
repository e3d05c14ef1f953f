package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"
)

const jobSchema = `CREATE TABLE jobs (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, due timestamptz NOT NULL,
	tries int NOT NULL DEFAULT 0, stream text NOT NULL, name text NOT NULL, payload text NOT NULL);`

var dueJobs = fmt.Sprintf(`id = ANY (ARRAY(
	SELECT id FROM jobs WHERE due <= now() ORDER BY due LIMIT %d FOR UPDATE SKIP LOCKED))`, jobBatch)

// sqlWorkers are the two common forms of a worker, as scripts of pgbench. In both, a worker does its jobs before the
// last statement, so a crash loses none. Neither keeps the jobs of a stream in order, as a group does.
var sqlWorkers = [...]struct{ form, script string }{
	// This form is like a group: it counts the tries, and the jobs of a worker that hangs come again after a timeout.
	{"with leases", `WITH taken AS (UPDATE jobs SET due = now() + interval '30 s', tries = tries + 1 WHERE ` + dueJobs + `
		RETURNING *) SELECT array_agg(id) AS ids, array_agg(taken) AS jobs FROM taken \gset
		DELETE FROM jobs WHERE id = ANY (:ids::bigint[]);`},
	// This form is the cheapest, but keeps a transaction open during the work, and counts no try that ends in a crash.
	{"in a transaction", "BEGIN;\nDELETE FROM jobs WHERE " + dueJobs + " RETURNING *;\nCOMMIT;"},
}

// insertJobs adds n jobs that are due at random times within a span, which begins so long from now.
func insertJobs(n int, from, span time.Duration) string {
	return fmt.Sprintf(`INSERT INTO jobs (due, stream, name, payload)
		SELECT now() + make_interval(secs => %g + random() * %g), 'job-' || i, 'Run', repeat('x', %d)
		FROM generate_series(1, %d) AS i;`, from.Seconds(), span.Seconds(), payloadBytes, n)
}

// postgresJobRates measures how fast each of the sqlWorkers gets through the overdue jobs of a table that also has the
// pending ones.
func (b *bench) postgresJobRates(ctx context.Context) (rates [len(sqlWorkers)][]float64, _ error) {
	pg, err := b.startPostgres(ctx)
	if pg == nil || err != nil {
		return rates, err
	}
	fill := jobSchema + insertJobs(b.jobs, pendingWait, pendingWait) + "CREATE INDEX ON jobs (due);"
	if _, err := pg.sql(ctx, "postgres", fill); err != nil {
		return rates, err
	}
	for range b.slowRounds() {
		for i, w := range sqlWorkers {
			rate, err := pg.drain(ctx, w.script, b.overdueJobs())
			if err != nil {
				return rates, fmt.Errorf("the workers of PostgreSQL %s: %w", w.form, err)
			}
			rates[i] = append(rates[i], rate)
		}
	}
	return rates, nil
}

// drain adds n overdue jobs to the table, and returns how many of them the workers finish in a second. That leaves out
// the vacuum which they make necessary.
func (p *postgres) drain(ctx context.Context, script string, n int) (rate float64, _ error) {
	refill := insertJobs(n, -time.Second, time.Second) + "VACUUM ANALYZE jobs; CHECKPOINT;"
	if _, err := p.sql(ctx, "postgres", refill); err != nil {
		return 0, err
	}
	workers := p.command(ctx, "pgbench", "--no-vacuum", "--protocol", "prepared", "--file", "-",
		"--client", strconv.Itoa(jobWorkers), "--transactions", strconv.Itoa(n/jobBatch/jobWorkers), "postgres")
	workers.Stdin = strings.NewReader(script)
	// EGACK does not wait for the disk either: after a crash of the server, the last jobs come again.
	workers.Env = append(workers.Environ(), "PGOPTIONS=-c synchronous_commit=off")
	began := time.Now()
	if _, err := outputOf(workers); err != nil {
		return 0, err
	}
	rate = float64(n) / time.Since(began).Seconds()
	left, err := p.sql(ctx, "postgres", "SELECT count(*) FROM jobs WHERE due <= now() + interval '1 day';")
	if err == nil && left != "0" {
		err = fmt.Errorf("%s jobs are left", left)
	}
	return rate, err
}
