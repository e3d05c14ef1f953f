package main

import (
	"context"
	"fmt"
	"strings"
)

// streamTable returns a table for events with the indexes that SierraDB has too: by position, by id, by stream and
// version, and by name.
func streamTable(payloadType string) string {
	return fmt.Sprintf(`
CREATE TABLE events (position bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
	id uuid NOT NULL UNIQUE DEFAULT gen_random_uuid(), stream text NOT NULL, version bigint NOT NULL, name text NOT NULL,
	time timestamptz NOT NULL DEFAULT now(), payload %s NOT NULL, UNIQUE (stream, version));
CREATE INDEX ON events (name, position);
`, payloadType)
}

// appendsDatabase has that table for the append rows.
const appendsDatabase = "appends"

// appends is the script [appends] for PostgreSQL: each insert names the version that follows the expected one, which
// the unique index refuses if another writer was faster. A pipeline is one transaction.
func (p *postgres) appends(ctx context.Context, l shape) (*sample, error) {
	var script strings.Builder
	fmt.Fprintf(&script, `\if :turn = 0
\set first random(0, 9000000000000000000)
\endif
\set stream :first + :turn %% %[1]d
\set version :turn / %[1]d * %[2]d
\set turn :turn + 1
\startpipeline
`, streamsPerConn, l.depth)
	for i := range l.depth {
		fmt.Fprintf(&script, "INSERT INTO events (stream, version, name, payload) "+
			"VALUES ('stream-' || :stream, :version + %d, 'Bench', '\\x%x') RETURNING position;\n",
			i, newPayload(0, l.payload))
	}
	script.WriteString("\\endpipeline\n")
	s, err := p.load(ctx, appendsDatabase, script.String(), l.conns)
	if err == nil {
		s.count *= uint64(l.depth)
	}
	return s, err
}

func selectStream(stream string) string {
	return fmt.Sprintf("SELECT * FROM events WHERE stream = '%s' ORDER BY version;\n", stream)
}

// timeStream measures one read of a stream. The new session first reads the last stream, to load the catalog.
func (p *postgres) timeStream(ctx context.Context, d dataset, n int) (*sample, error) {
	out, err := p.sql(ctx, "postgres", selectStream(d.stream(d.streams-1))+"\\timing on\n"+selectStream(d.stream(n)))
	if err != nil {
		return nil, err
	}
	rows, took, _ := strings.Cut(out, "\nTime: ")
	if got := strings.Count(rows, "|"+d.stream(n)+"|"); got != d.length {
		return nil, fmt.Errorf("a stream has %d events in PostgreSQL, expected %d", got, d.length)
	}
	var millis float64
	if _, err := fmt.Sscan(took, &millis); err != nil {
		return nil, fmt.Errorf("psql has printed the time %q: %w", took, err)
	}
	return &sample{count: uint64(d.length), elapsed: seconds(millis / 1000), cpu: -1}, nil
}
