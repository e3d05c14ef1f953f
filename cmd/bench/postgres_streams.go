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
			"VALUES ('stream-' || :stream, :version + %d, 'Bench', '\\x%x') RETURNING position;\n", i, newPayload(0))
	}
	script.WriteString("\\endpipeline\n")
	s, err := p.load(ctx, appendsDatabase, script.String(), l.conns)
	if err == nil {
		s.count *= uint64(l.depth)
	}
	return s, err
}
