package clients

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

// recipeDrivers are those of the example programs with the read model of docs/guides/read-models.md.
var recipeDrivers = []string{"go_sql", "python_psycopg", "typescript_pg", "java_jdbc"}

// A recipeRun has a store with orders, and a database for their table.
type recipeRun struct {
	*testing.T
	database, address string
	db                *client.Client
	orders            int
}

const itemsPerOrder = 4

// newRecipeRun stores the events in passes over all orders. So a batch changes as many rows as it can.
func newRecipeRun(t *testing.T, pg *postgresServer, orders int) *recipeRun {
	r := &recipeRun{T: t, database: pg.url("postgres"), address: e2e.Start(t, "").Addr, orders: orders}
	r.db = newModelWriter(t, r.address)
	for pass := range 1 + itemsPerOrder {
		var events []client.NewEvent
		for i := range orders {
			e := client.NewEvent{Stream: orderStream(i), Name: "ItemAdded",
				Payload: fmt.Appendf(nil, `{"cents":%d}`, pass)}
			if pass == 0 {
				e.Name, e.Payload = "Placed", fmt.Appendf(nil, `{"customer":"Zoë \"%d\" O'Neil"}`, i)
			}
			events = append(events, e)
		}
		for transaction := range slices.Chunk(events, 100) {
			r.append(transaction...)
		}
	}
	return r
}

func orderStream(i int) string { return fmt.Sprintf("order-{%d}%d", i/100, i) }

func (r *recipeRun) append(events ...client.NewEvent) {
	if _, err := r.db.AppendAll(r.Context(), events...); err != nil {
		r.Fatal(err)
	}
}

// rebuild returns how long a handler of the program takes to fill a new table.
func (r *recipeRun) rebuild(p *modelProgram, handler string) time.Duration {
	r.Helper()
	for _, statement := range []string{
		"DROP TABLE IF EXISTS orders, sierradb_checkpoints",
		e2e.Fenced(r.T, e2e.ReadPage(r.T, "../../../../docs/guides/read-models.md"), "sql"),
		createCheckpoints,
	} {
		p.must(r.T, modelRequest{Do: "execute", Database: r.database, SQL: statement})
	}
	p.must(r.T, modelRequest{Do: "close"}) // one client refuses a second handler for a name
	p.must(r.T, modelRequest{Do: "connect", Address: r.address})
	p.must(r.T, modelRequest{Do: "define", Database: r.database, Model: "orders", Handler: handler})
	began := time.Now()
	p.must(r.T, modelRequest{Do: "catch_up", Model: "orders"})
	took := time.Since(began)
	r.wantOrders(p, r.orders)
	return took
}

func (r *recipeRun) wantOrders(p *modelProgram, want int) {
	r.Helper()
	const query = `SELECT count(*) || ' ' || count(*) FILTER (WHERE cents = 1 + 2 + 3 + 4
		AND customer = 'Zoë "' || split_part(id, '}', 2) || '" O''Neil') FROM orders`
	if got := p.must(r.T, modelRequest{Do: "query", Database: r.database, SQL: query}); got != fmt.Sprint(want, want) {
		r.Fatalf("%s: the rows and the right ones are %s, want %d", p.driver, got, want)
	}
}

func runModelRecipe(t *testing.T, programs modelPrograms, pg *postgresServer) {
	r := newRecipeRun(t, pg, 300)
	r.append(client.NewEvent{Stream: orderStream(0), Name: "Viewed", Payload: []byte("{}")})
	for i, driver := range recipeDrivers {
		// Outside UTC, a time that passes through JSON comes back as another.
		inZone := modelPrograms{driver: append([]string{"env", "TZ=Europe/Berlin"}, programs[driver]...)}
		p := inZone.start(t, driver)
		p.must(t, modelRequest{Do: "connect", Address: r.address})
		r.rebuild(p, "simple")
		r.rebuild(p, "orders") // from the second driver on, with the notices of forgotten orders
		p.must(t, modelRequest{Do: "forget", Stream: orderStream(i)})
		r.orders--
		p.must(t, modelRequest{Do: "catch_up", Model: "orders"})
		r.wantOrders(p, r.orders)
		r.migrate(p)
		if driver == "python_psycopg" || driver == "typescript_pg" {
			r.changeTypes(p)
		}
		p.Kill()
	}
}

// migrate changes the table as a newer release would, and lets the old one change a row and add one.
func (r *recipeRun) migrate(p *modelProgram) {
	r.Helper()
	for _, statement := range []string{
		"ALTER TABLE orders ADD note TEXT NOT NULL DEFAULT 'kept'",
		"ALTER TABLE orders ALTER note SET DEFAULT 'default'",
		"ALTER TABLE orders ALTER cents TYPE BIGINT",
	} {
		p.must(r.T, modelRequest{Do: "execute", Database: r.database, SQL: statement})
	}
	changed, added := orderStream(99), "order-of-"+p.driver
	noon := time.Date(2026, time.March, 31, 12, 0, 0, 0, time.UTC)
	r.append(client.NewEvent{Stream: changed, Name: "ItemAdded", Payload: []byte(`{"cents":0}`), Time: noon})
	r.append(client.NewEvent{Stream: added, Name: "Placed", Payload: []byte(`{"customer":"Ada"}`)})
	p.must(r.T, modelRequest{Do: "catch_up", Model: "orders"})
	query := fmt.Sprintf(`SELECT string_agg(concat_ws(' ', note, cents, last_item_at AT TIME ZONE 'UTC'), ', ' ORDER BY id)
		FROM orders WHERE id IN ('%s', '%s')`, added, changed)
	const want = "default 0, kept 10 2026-03-31 12:00:00"
	if got := p.must(r.T, modelRequest{Do: "query", Database: r.database, SQL: query}); got != want {
		r.Fatalf("%s: the added and the changed row have %q, want %q", p.driver, got, want)
	}
	p.must(r.T, modelRequest{Do: "forget", Stream: added}) // so that a rebuild has no such row
}

// changeTypes gives a column one type after the other, and lets the model load and save a row, which must keep its
// value. That needs a language whose fields take a value of any type.
func (r *recipeRun) changeTypes(p *modelProgram) {
	r.Helper()
	for _, c := range []struct{ columnType, value string }{
		{"DATE", "2026-03-31"},
		{"TIMESTAMP", "2026-03-31 12:00:00"},
		{"NUMERIC", "12345678901234567890.10"},
		{"BYTEA", `\x00ff`},
		{"BOOLEAN", "false"},
		{"TEXT[]", `{a,"b c"}`},
	} {
		statement := fmt.Sprintf("ALTER TABLE orders ALTER customer TYPE %s USING '%s'", c.columnType, c.value)
		p.must(r.T, modelRequest{Do: "execute", Database: r.database, SQL: statement})
		r.append(client.NewEvent{Stream: orderStream(99), Name: "ItemAdded", Payload: []byte(`{"cents":0}`)})
		p.must(r.T, modelRequest{Do: "catch_up", Model: "orders"})
		const query = "SELECT string_agg(DISTINCT customer::text, ' ') FROM orders"
		if got := p.must(r.T, modelRequest{Do: "query", Database: r.database, SQL: query}); got != c.value {
			r.Errorf("%s: a column of the type %s has %q, want %q", p.driver, c.columnType, got, c.value)
		}
	}
}

// TestReadModels_Recipe compares queued and batched with a round trip for each event, by turns and after a first round.
func TestReadModels_Recipe(t *testing.T) {
	if *rebuildEvents == 0 {
		t.Skip("this measurement needs -rebuild 20000 -rebuild-rounds 5")
	}
	programs, r := buildModelPrograms(t), newRecipeRun(t, startPostgres(t), *rebuildEvents/(1+itemsPerOrder))
	isForShortRuns := func(flag string) bool { return strings.HasPrefix(flag, "-XX:TieredStopAtLevel") }
	programs["java_jdbc"] = slices.DeleteFunc(programs["java_jdbc"], isForShortRuns)
	for _, driver := range recipeDrivers {
		t.Run(driver, func(t *testing.T) {
			ofDriver := *r
			ofDriver.T = t
			ofDriver.compareHandlers(programs.start(t, driver))
		})
	}
}

func (r *recipeRun) compareHandlers(p *modelProgram) {
	p.must(r.T, modelRequest{Do: "connect", Address: r.address})
	rates := map[string][]float64{}
	for range 1 + *rebuildRounds {
		for _, handler := range []string{"orders_each", "simple", "orders"} {
			rates[handler] = append(rates[handler], float64(*rebuildEvents)/r.rebuild(p, handler).Seconds())
		}
	}
	median := func(handler string) float64 {
		return slices.Sorted(slices.Values(rates[handler][1:]))[*rebuildRounds/2]
	}
	r.Logf("events a second: %.0f with a round trip for each, %.0f with queued, %.0f with batched",
		median("orders_each"), median("simple"), median("orders"))
}
