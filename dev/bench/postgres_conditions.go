package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/internal/testkit/servertest"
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
	chance := rand.New(rand.NewPCG(uint64(run), uint64(conn)))
	c := &claims{payload: newPayload(uint64(conn), payloadBytes), chance: chance}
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
		dst = resp3.AppendBulk(appendWords(resp3.AppendArray(dst, 12), "ETAPPEND", "UNLESS", "UNCHECKED", "TAG"), tag)
		dst = resp3.AppendBulk(appendWords(dst, "{app}", c.streams[c.turn], "Bench", "TAG"), tag)
		dst = resp3.AppendBulk(appendWords(dst, "PAYLOAD"), c.payload)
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

// claimCall is the script of pgbench, with %x for the payload.
const claimCall = `\set n random(0, 9000000000000000000)
SELECT claim('stream-' || :client_id, 'email:' || :n, '\x%x');`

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

// conditionRow adds the row of conditional appends. pg may be nil.
func (b *bench) conditionRow(ctx context.Context, g *grid, pg *postgres) error {
	c, err := b.startNodes(ctx, 1)
	if err != nil {
		return err
	}
	err = refusesRepeat(func() error {
		_, err := servertest.Ask(c.nodes[0].addr, "ETAPPEND", "UNLESS", "UNCHECKED", "TAG", "a", "{app}",
			"{app}", "Bench", "TAG", "a")
		return err
	})
	if err != nil {
		return err
	}
	ours := b.loading(ctx, c, manyClients, func() scriptMaker {
		run := b.newRun()
		return func(conn int) script { return newClaims(run, conn) }
	})
	var theirs measurement
	if pg != nil {
		if err := pg.prepareClaims(ctx); err != nil {
			return err
		}
		theirs = func() (*sample, error) {
			return pg.load(ctx, "claims", fmt.Sprintf(claimCall, payload), manyClients.conns)
		}
	}
	all, err := alternate(b.slowRounds(), theirs, ours)
	if err != nil {
		return err
	}
	addBesidePostgres(g, "conditional appends, "+manyClients.String(), all[0], all[1])
	return nil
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
