package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"strings"

	"sierradb/cmd/process"
	"sierradb/commands/resp3"
)

const (
	// conditionRows is the name of the rows that compare conditional appends with plain ones.
	conditionRows = "condition"
	// releaseRows is the name of the rows that compare plain appends with those of an older server.
	releaseRows = "release"
	// writers is the number of connections in both.
	writers = 64
)

// claims is the script of ETAPPEND. Each command appends an event with a new tag, unless an event of the partition has
// that tag. All connections use one partition, so the rule holds for all events, as it does in PostgreSQL's table.
type claims struct {
	streams [streamsPerConn]string
	payload []byte
	chance  *rand.Rand
	turn    int
}

func newClaims(run, conn int) *claims {
	c := &claims{payload: newPayload(uint64(conn)), chance: rand.New(rand.NewPCG(uint64(run), uint64(conn)))}
	for k := range c.streams {
		c.streams[k] = fmt.Sprintf("{app}stream-%d-%d-%d", run, conn, k)
	}
	return c
}

func (c *claims) batch(dst []byte, n int) []byte {
	var buffer [32]byte
	for range n {
		c.turn = (c.turn + 1) % streamsPerConn
		tag := strconv.AppendInt(append(buffer[:0], "email:"...), c.chance.Int64(), 10)
		dst = resp3.AppendBulk(appendWords(resp3.AppendArray(dst, 11), "ETAPPEND", "UNLESS", "TAG"), tag)
		dst = resp3.AppendBulk(appendWords(dst, "{app}", c.streams[c.turn], "Bench", "TAG"), tag)
		dst = resp3.AppendBulk(appendWords(dst, "PAYLOAD"), c.payload)
	}
	return dst
}

func appendWords(dst []byte, words ...string) []byte {
	for _, w := range words {
		dst = resp3.AppendBulkString(dst, w)
	}
	return dst
}

func (c *claims) check(r reply) string {
	if r.failed == "" && r.items != 1 {
		return fmt.Sprintf("the reply to ETAPPEND has %d events, expected 1", r.items)
	}
	return r.failed
}

// claimFunction checks and appends in one round trip. The lock on the tag makes writers of one tag take turns, and lets
// all others commit together. SERIALIZABLE would also abort writers whose tags only share a page of the index.
const claimFunction = `
CREATE SEQUENCE positions;
CREATE FUNCTION claim(new_stream text, new_tag text, new_payload bytea) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
	place bigint;
BEGIN
	PERFORM pg_advisory_xact_lock(hashtextextended(new_tag, 0));
	IF EXISTS (SELECT FROM event_tags WHERE tag = new_tag) THEN
		RAISE 'MATCHED';
	END IF;
	place := nextval('positions');
	INSERT INTO events (position, stream, name, tags, payload)
		VALUES (place, new_stream, 'Bench', ARRAY[new_tag], new_payload);
	INSERT INTO event_tags VALUES (new_tag, place);
	RETURN place;
END $$;
ALTER DATABASE claims SET enable_seqscan = off; -- a session keeps the plan that it made while the tables were empty
`

// The scripts of pgbench, with %x for the payload.
const (
	plainInsert = `INSERT INTO events (position, stream, name, tags, payload)
VALUES (nextval('positions'), 'stream-' || :client_id, 'Bench', '{}', '\x%x') RETURNING position;`
	claimCall = `\set n random(0, 9000000000000000000)
SELECT claim('stream-' || :client_id, 'email:' || :n, '\x%x');`
)

// refusesRepeat returns an error unless a claim succeeds once, and only once: else the rows would measure no condition.
func refusesRepeat(claim func() error) error {
	if err := claim(); err != nil {
		return err
	}
	if err := claim(); err == nil || !strings.Contains(err.Error(), "MATCHED") {
		return fmt.Errorf("the second claim of a tag got %v, expected MATCHED", err)
	}
	return nil
}

// conditions measures conditional and plain appends, and returns the table.
func (b *bench) conditions(ctx context.Context, where string) (_ string, err error) {
	s, err := startSierra(ctx, b.binary, filepath.Join(b.dir, conditionRows), b.settings)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, s.discard()) }()
	if err := refusesRepeat(func() error {
		_, err := process.Ask(s.addr, "ETAPPEND", "UNLESS", "TAG", "a", "{app}", "{app}", "Bench", "TAG", "a")
		return err
	}); err != nil {
		return "", err
	}
	labels := []string{"SierraDB, conditional", "SierraDB, plain, one partition", "SierraDB, plain, all partitions"}
	cells := []func() (*sample, error){
		b.writing(ctx, s, 1, func(run, conn int) script { return newClaims(run, conn) }),
		b.writing(ctx, s, 1, func(run, conn int) script { return newAppendsTo("{app}", run, conn) }),
		b.writing(ctx, s, 1, func(run, conn int) script { return newAppends(run, conn) }),
	}
	if b.postgres != "" {
		var pg *postgres
		pg, err = startPostgres(ctx, b.postgres, filepath.Dir(b.dir))
		defer func() { err = errors.Join(err, pg.stop()) }()
		if err == nil {
			err = pg.prepareClaims(ctx)
		}
		if err != nil {
			return "", err
		}
		labels = append(labels, "PostgreSQL, conditional", "PostgreSQL, plain")
		for _, script := range []string{claimCall, plainInsert} {
			l := load{conns: writers, warm: b.warm(), window: b.window()}
			cells = append(cells, func() (*sample, error) {
				return pg.load(ctx, "claims", fmt.Sprintf(script, newPayload(0)), l)
			})
		}
	}
	all, err := b.alternate(len(cells), func(i int) (*sample, error) { return cells[i]() })
	if err != nil {
		return "", err
	}
	var text strings.Builder
	fmt.Fprintf(&text, "`%s` on %s.\n\nDurable appends a second of %d connections, median [least..most] of the rounds:"+
		"\n\n| appends | a second | p50 / p99 in ms | first row / this row |\n| --- | ---: | ---: | ---: |\n",
		b.command, where, writers)
	for i, row := range all {
		fmt.Fprintf(&text, "| %s | %s | %.2f / %.2f | %.2f |\n", labels[i], row.rates(false), row.millis(0.5),
			row.millis(0.99), all[0].rate(false)/row.rate(false))
	}
	return text.String(), nil
}

func (p *postgres) prepareClaims(ctx context.Context) error {
	if err := p.create(ctx, "claims", eventTables+eventIndexes+claimFunction); err != nil {
		return err
	}
	return refusesRepeat(func() error {
		_, err := p.sql(ctx, "claims", "SELECT claim('s', 'a', '')")
		return err
	})
}

// writing returns a measurement of the writers, whose scripts get a run that no earlier one has used.
func (b *bench) writing(
	ctx context.Context, s *server, depth int, newScript func(run, conn int) script,
) func() (*sample, error) {
	return func() (*sample, error) {
		b.runs++
		run := b.runs
		return s.measure(ctx, load{
			conns: writers, depth: depth, warm: b.warm(), window: b.window(),
			script: func(conn int) script { return newScript(run, conn) },
		})
	}
}

// release measures plain appends to this server and to an older one, and returns the table.
func (b *bench) release(ctx context.Context, where string) (_ string, err error) {
	older, err := findBinary("before", b.beforePath)
	if err != nil {
		return "", err
	}
	var servers [2]*server
	for i, binary := range []string{older, b.binary} {
		dir := filepath.Join(b.dir, fmt.Sprint(releaseRows, i))
		if servers[i], err = startSierra(ctx, binary, dir, b.settings); err != nil {
			return "", err
		}
		defer func() { err = errors.Join(err, servers[i].discard()) }()
	}
	var text strings.Builder
	fmt.Fprintf(&text, "`%s` on %s.\n\nDurable appends a second of %d connections, and µs of the server's processor "+
		"time for one. Before is %s.\n\n| pipeline | before | now | now / before | µs: before, now |\n"+
		"| ---: | ---: | ---: | ---: | ---: |\n", b.command, where, writers, olderName(b.beforePath))
	for _, depth := range b.depths {
		all, err := b.alternate(len(servers), func(i int) (*sample, error) {
			defer servers[i].awaitIdle(ctx) // its work on the index must not slow the other one
			return b.writing(ctx, servers[i], depth, func(run, conn int) script { return newAppends(run, conn) })()
		})
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&text, "| %d | %s | %s | %.2f | %.1f, %.1f |\n", depth, all[0].rates(false), all[1].rates(false),
			all[1].times(all[0]), all[0].cost(false), all[1].cost(false))
	}
	return text.String(), nil
}
