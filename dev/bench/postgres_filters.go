package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sierradb/commands/resp3"
)

// In the store of the filter rows, every tag has matchCount events, and so has each of searchCount rare names. They are
// spread evenly over the log. The other events have one of commonNames names.
const (
	matchCount  = 50
	searchCount = 200 // names or tags that a row takes turns to search for
	commonNames = 9
	// filterSizeUnit is what the number of events must be a multiple of.
	filterSizeUnit = matchCount * searchCount
	// loadBatch is how many events in a row have the same partition key.
	loadBatch = 100
)

// transactionSizes are the events in a transaction, with a store for each. They divide loadBatch. A read checks the
// whole transaction of each event that it returns.
var transactionSizes = []int{1, loadBatch}

// A haystack is the contents of a store with so many events. Its methods and its SQL describe the same events.
type haystack int

func (h haystack) name(i int) string {
	if step := int(h) / filterSizeUnit; i%step == 0 {
		return fmt.Sprint("Rare", i/step%searchCount)
	}
	return fmt.Sprint("Common", i%commonNames)
}

// tag numbers the tags so that the searched ones, which are the lowest, lie far apart.
func (h haystack) tag(i int) string {
	step := int(h) / filterSizeUnit
	return fmt.Sprint("customer:", (i+1)%step*searchCount+i/step%searchCount)
}

// keys is how many partition keys there are. Each stream gets about 20 events. The count has no factor in common with
// the distance between the events of a search, so that these have different keys.
func (h haystack) keys() int { return int(h)/loadBatch/20 + 1 }

// eventTables are those of PostgreSQL. A table of tags finds the events of a tag in their order, and from a position
// on, which a GIN index on the array does not.
const eventTables = `
CREATE TABLE events (position bigint NOT NULL, id uuid NOT NULL DEFAULT gen_random_uuid(), stream text NOT NULL,
	name text NOT NULL, tags text[] NOT NULL, payload bytea NOT NULL, time timestamptz NOT NULL DEFAULT now());
CREATE TABLE event_tags (tag text NOT NULL, position bigint NOT NULL);
`

// eventIndexes are the indexes that queries by name and tag need. SierraDB also indexes streams and event ids.
const eventIndexes = `
ALTER TABLE events ADD PRIMARY KEY (position);
CREATE INDEX ON events (name, position);
ALTER TABLE event_tags ADD PRIMARY KEY (tag, position);
`

func (h haystack) sql() string {
	step := int(h) / filterSizeUnit
	tag := fmt.Sprintf("'customer:' || ((i + 1) %% %[1]d * %[2]d + i / %[1]d %% %[2]d)", step, searchCount)
	return fmt.Sprintf(`BEGIN; %s
INSERT INTO events (position, stream, name, tags, payload)
	SELECT i, 'order-{' || i / %[2]d %% %[3]d || '}-' || i %% %[2]d,
		CASE WHEN i %% %[4]d = 0 THEN 'Rare' || i / %[4]d %% %[5]d ELSE 'Common' || i %% %[6]d END,
		ARRAY[%[7]s], '\x%[8]x'
	FROM generate_series(0::bigint, %[9]d) AS i;
INSERT INTO event_tags SELECT %[7]s, i FROM generate_series(0::bigint, %[9]d) AS i;
%[10]s COMMIT; VACUUM ANALYZE; CHECKPOINT;`, eventTables, loadBatch, h.keys(), step, searchCount,
		commonNames, tag, payload, int(h)-1, eventIndexes)
}

func (h haystack) database() string { return fmt.Sprint("events", int(h)) }

// store appends the events to SierraDB, in transactions of a size.
func (h haystack) store(ctx context.Context, s *server, size int) error {
	c, err := greet(s.addr)
	if err != nil {
		return err
	}
	defer c.Close()
	depth := min(filterSizeUnit/size, 1000) // a node takes 1,024 commands before its replies are read
	for first := 0; first < int(h) && ctx.Err() == nil; {
		for range depth {
			key := fmt.Sprintf("{%d}", first/loadBatch%h.keys())
			words := []string{"ETAPPEND", key}
			for i := first; i < first+size; i++ {
				words = append(words, "order-"+key+"-"+strconv.Itoa(i%loadBatch), h.name(i), "TAG", h.tag(i))
				words = append(words, "PAYLOAD", payload)
			}
			c.Add(words...)
			first += size
		}
		err := c.Flush()
		for i := 0; i < depth && err == nil; i++ {
			_, err = c.Result()
		}
		if err != nil {
			return fmt.Errorf("store %d events: %w", h, err)
		}
	}
	return ctx.Err()
}

// A search is a way to select matchCount events. Its text is followed by a number below searchCount.
type search struct {
	label, keyword, field, text string
	sql                         string // with %s for the name or tag
	// planning is its plan_cache_mode. A generic plan takes a rare name for a common one, and reads the whole table.
	planning string
}

var searches = []search{
	{"name", "EVENTS", "event_name", "Rare", "SELECT * FROM events WHERE name = %s ORDER BY position",
		"force_custom_plan"},
	{"tag", "TAG", "tags", "customer:",
		"SELECT e.* FROM event_tags t JOIN events e USING (position) WHERE tag = %s ORDER BY position", "auto"},
}

// inSierra checks every search once, and returns the commands.
func (q search) inSierra(s *server) ([][]byte, error) {
	c, err := greet(s.addr)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	var commands [][]byte
	for n := range searchCount {
		want := fmt.Sprint(q.text, n)
		commands = append(commands, resp3.AppendCommand(nil, "EPREAD", "*", "FROM", "0", q.keyword, want))
		page, _, err := ask(c, commands[n])
		if err != nil {
			return nil, err
		}
		events := slices.DeleteFunc(field(page, "events").Elems, func(e resp3.Value) bool {
			v := field(e, q.field)
			return v.Text() != want && (len(v.Elems) != 1 || v.Elems[0].Text() != want)
		})
		if more, _ := field(page, "has_more").Bool(); more || len(events) != matchCount {
			return nil, fmt.Errorf("the first page has %d events of %s and has_more %t, expected all %d",
				len(events), want, more, matchCount)
		}
	}
	return commands, nil
}

// inPostgres checks every search once, and returns their measurement, or nil without PostgreSQL.
func (q search) inPostgres(ctx context.Context, p *postgres, h haystack) (measurement, error) {
	if p == nil {
		return nil, nil
	}
	query := func(number string) string { return fmt.Sprintf(q.sql, "'"+q.text+"' || "+number) }
	var checks strings.Builder // each has a statement of its own, and so a plan of its own
	for n := range searchCount {
		fmt.Fprintf(&checks, "SELECT count(payload) FROM (%s) found;\n", query(strconv.Itoa(n)))
	}
	out, err := p.sql(ctx, h.database(), checks.String())
	counts := slices.Compact(strings.Fields(out))
	if err == nil && !slices.Equal(counts, []string{fmt.Sprint(matchCount)}) {
		err = fmt.Errorf("PostgreSQL finds %v events by %s, expected %d", counts, q.label, matchCount)
	}
	script := fmt.Sprintf("\\set n random(0, %d)\n%s;\n", searchCount-1, query(":n"))
	database := fmt.Sprintf("dbname=%s options='-c plan_cache_mode=%s'", h.database(), q.planning)
	return func() (*sample, error) { return p.load(ctx, database, script, 1) }, err
}

// filterRows adds the rows of reads by name and by tag. pg may be nil.
func (b *bench) filterRows(ctx context.Context, g *grid, pg *postgres) error {
	h := haystack(b.events)
	if pg != nil {
		if err := pg.create(ctx, h.database(), h.sql()); err != nil {
			return err
		}
	}
	var stores []*cluster // for each size of transactions
	for _, size := range transactionSizes {
		c, err := b.startNodes(ctx, 1)
		if err == nil {
			err = h.store(ctx, c.nodes[0], size)
		}
		if err != nil {
			return err
		}
		c.nodes[0].awaitIdle(ctx)
		stores = append(stores, c)
	}
	for _, q := range searches {
		if err := b.searchRows(ctx, g, q, stores, pg); err != nil {
			return fmt.Errorf("by %s: %w", q.label, err)
		}
	}
	return nil
}

// searchRows measures a search, and adds a row for each store.
func (b *bench) searchRows(ctx context.Context, g *grid, q search, stores []*cluster, pg *postgres) error {
	theirs, err := q.inPostgres(ctx, pg, haystack(b.events))
	if err != nil {
		return err
	}
	cells := []measurement{theirs}
	for _, c := range stores {
		commands, err := q.inSierra(c.nodes[0])
		if err != nil {
			return err
		}
		cells = append(cells, b.choosing(ctx, c, oneClient, commands, matchCount))
	}
	all, err := alternate(b.slowRounds(), cells...)
	if err != nil {
		return err
	}
	for i, size := range transactionSizes {
		addBesidePostgres(g, fmt.Sprintf("%d events by %s, %d in a transaction", matchCount, q.label, size), all[0], all[1+i])
	}
	return nil
}
