package clients

import (
	"fmt"
	"net"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// TestImportGuide_Postgres runs the query of examples/import on the table of message-db, and imports the result.
func TestImportGuide_Postgres(t *testing.T) {
	slowtest.Skip(t)
	pg, s, sh := startPostgres(t), e2e.Start(t, ""), e2e.StartShell(t)
	host, port, _ := net.SplitHostPort(pg.addr)
	sh.Run(t, fmt.Sprintf("export PATH=%q:$PATH PGHOST=%s PGPORT=%s PGUSER=postgres\n", pg.bin, host, port))
	sh.Run(t, `createdb message_store && psql -Xq -v ON_ERROR_STOP=1 message_store <<'SQL'
CREATE SCHEMA message_store;
CREATE TABLE message_store.messages (global_position serial, stream_name text, type text, data jsonb, metadata jsonb,
  id uuid DEFAULT gen_random_uuid(), time timestamp DEFAULT now());
INSERT INTO message_store.messages (stream_name, type, data) VALUES ('order-1', 'Placed', '{"path": "a\\b"}');
SQL
`)
	sh.Follow(t, e2e.StepWith(t, e2e.ReadSteps(t, e2e.ReadPage(t, "../../../../examples/import/README.md")), "psql"))
	sh.Run(t, "sierradb import --address "+s.Addr+" events.jsonl\n")
	events, _ := e2e.Dial(t, s.Addr).Must(t, "ESCAN", "order-1", "-", "+").Get("events")
	if len(events.Elems) != 1 {
		t.Fatalf("the stream has %v", events)
	}
	if payload, _ := events.Elems[0].Get("payload"); payload.Text() != `{"path": "a\\b"}` {
		t.Errorf("the payload is %s", payload.Text())
	}
}
