package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"sierradb/client"
	"sierradb/cmd/process"
	"sierradb/commands/resp3"
)

const (
	// decisionRows is the name of the rows that compare decisions on few and on many matching events.
	decisionRows = "decision"
	// fewInvoices is how many events match in the small store. Each decision adds one, so that store has many tenants,
	// which take turns.
	fewInvoices  = 100
	smallTenants = 100
	// decisionsEach is how many decisions of each kind are measured in each store.
	decisionsEach = 200
)

// An invoiceStore is a server whose tenants issue invoices. Its exported fields are the input of the Python program.
type invoiceStore struct {
	Address string           `json:"address"`
	Tenants []*invoiceTenant `json:"tenants"`

	db  *client.Client
	raw *process.Conn
}

type invoiceTenant struct {
	Key        string `json:"key"`
	Count      int    `json:"count"` // of its invoices, each of which has its number as its payload
	Checkpoint string `json:"checkpoint"`

	last  uint64 // the sequence of its last invoice
	cache *client.Cache[int]
}

// A decisionKind is a row. run makes one read or decision for a tenant.
type decisionKind struct {
	label string
	run   func(ctx context.Context, s *invoiceStore, t *invoiceTenant) error
}

var decisionKinds = []decisionKind{
	{"server, the read of `last`", func(_ context.Context, s *invoiceStore, t *invoiceTenant) error {
		return s.readLast(t, "EPSCAN", t.Key, "+", "-", "COUNT", "1")
	}},
	{"server, the read of a cache", func(_ context.Context, s *invoiceStore, t *invoiceTenant) error {
		return s.readLast(t, "EPREAD", t.Key, "FROM", strconv.FormatUint(t.last, 10), "COUNT", "1000")
	}},
	{"Go, a decision with `last`", func(ctx context.Context, s *invoiceStore, t *invoiceTenant) error {
		return t.noteIssued(s.db.DecideLast(ctx, t.Key, t.query(), 1, func(last []client.Event) ([]client.NewEvent, error) {
			number, err := strconv.Atoi(string(last[0].Payload))
			return t.invoices(1), errors.Join(err, t.checkCount(number))
		}))
	}},
	{"Go, a decision with a cache", func(ctx context.Context, s *invoiceStore, t *invoiceTenant) error {
		return s.decideCached(ctx, t)
	}},
}

func (t *invoiceTenant) query() client.Query {
	return client.Query{Prefixes: []string{t.Key}, Items: []client.QueryItem{{Tags: []string{"invoice"}}}}
}

// invoices returns the next n invoices.
func (t *invoiceTenant) invoices(n int) (events []client.NewEvent) {
	for i := range n {
		events = append(events, client.NewEvent{
			Stream: t.Key + "invoices", Name: "Invoiced", Tags: []string{"invoice"},
			Payload: strconv.AppendInt(nil, int64(t.Count+i+1), 10),
		})
	}
	return events
}

// noteIssued takes the result of an append of invoices.
func (t *invoiceTenant) noteIssued(placed []client.Appended, _ string, err error) error {
	if err == nil {
		t.Count += len(placed)
		t.last = placed[len(placed)-1].Sequence
	}
	return err
}

func (t *invoiceTenant) checkCount(found int) error {
	if found != t.Count {
		return fmt.Errorf("the last invoice of %s is taken to be number %d, expected %d", t.Key, found, t.Count)
	}
	return nil
}

// readLast sends a read with the tenant's filter, which must return only the last invoice.
func (s *invoiceStore) readLast(t *invoiceTenant, words ...string) error {
	page, _, err := ask(s.raw, resp3.AppendCommand(nil, append(words, "PREFIX", t.Key, "TAG", "invoice")...))
	if err != nil {
		return err
	}
	events := field(page, "events").Elems
	if len(events) != 1 {
		return fmt.Errorf("%s has returned %d events, expected 1", words[0], len(events))
	}
	number, err := strconv.Atoi(field(events[0], "payload").Text())
	return errors.Join(err, t.checkCount(number))
}

func (s *invoiceStore) decideCached(ctx context.Context, t *invoiceTenant) error {
	return t.noteIssued(client.DecideCached(ctx, s.db, t.Key, t.query(), t.cache,
		func(count int) ([]client.NewEvent, error) { return t.invoices(1), t.checkCount(count) }))
}

// fill gives the store tenants with so many invoices each, and with caches that have read them.
func (s *invoiceStore) fill(ctx context.Context, tenants, invoices int) error {
	for i := range tenants {
		t := &invoiceTenant{Key: fmt.Sprintf("{shop%d}", i)}
		t.cache = client.NewCache(func() int { return 0 }, func(n int, _ client.Event) (int, error) { return n + 1, nil })
		s.Tenants = append(s.Tenants, t)
		for t.Count < invoices-1 {
			if err := t.noteIssued(s.db.Commit(ctx, t.invoices(min(invoices-1-t.Count, 1000))...)); err != nil {
				return err
			}
		}
		if err := s.decideCached(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// decisions measures decisions in a store with few matching events and in one with many, and returns the table.
func (b *bench) decisions(ctx context.Context, where string) (_ string, err error) {
	var stores []*invoiceStore
	for i, size := range [][2]int{{smallTenants, fewInvoices}, {1, max(b.events, fewInvoices)}} {
		var server *server
		server, err = startSierra(ctx, b.binary, filepath.Join(b.dir, fmt.Sprint(decisionRows, i)), b.settings)
		if err != nil {
			return "", err
		}
		defer func() { err = errors.Join(err, server.discard()) }()
		s := &invoiceStore{Address: server.addr}
		if s.db, err = client.New(client.Options{Addr: server.addr, Strict: true}); err != nil {
			return "", err
		}
		defer s.db.Close()
		if err := s.fill(ctx, size[0], size[1]); err != nil {
			return "", err
		}
		if s.raw, err = greet(server.addr); err != nil {
			return "", err
		}
		defer s.raw.Close()
		server.awaitIdle(ctx)
		stores = append(stores, s)
	}
	var text strings.Builder
	fmt.Fprintf(&text, "`%s` on %s.\n\nMedian milliseconds of %d reads or decisions on one connection:\n\n"+
		"| matching events | %d | %s | many / few |\n| --- | ---: | ---: | ---: |\n",
		b.command, where, decisionsEach, fewInvoices, thousands(float64(stores[1].Tenants[0].Count)))
	row := func(label string, millis []float64) {
		fmt.Fprintf(&text, "| %s | %.3f | %.3f | %.2f |\n", label, millis[0], millis[1], millis[1]/millis[0])
	}
	for _, kind := range decisionKinds {
		millis, err := kind.measure(ctx, stores)
		if err != nil {
			return "", err
		}
		row(kind.label, millis)
	}
	if python := languages[0]; slices.Contains(b.clients, python.flag) && b.missingTool(python) == "" {
		millis, err := b.decideInPython(ctx, python, stores)
		if err != nil {
			return "", err
		}
		row("Python, a decision with `last`", millis[0])
		row("Python, a decision with a cache", millis[1])
	}
	return text.String(), nil
}

// measure returns the median milliseconds in each store. The stores take turns, so that a busy machine slows all alike.
func (k decisionKind) measure(ctx context.Context, stores []*invoiceStore) (millis []float64, _ error) {
	took := make([][]float64, len(stores))
	for turn := range decisionsEach {
		for i, s := range stores {
			began := time.Now()
			if err := k.run(ctx, s, s.Tenants[turn%len(s.Tenants)]); err != nil {
				return nil, fmt.Errorf("%s: %w", k.label, err)
			}
			took[i] = append(took[i], 1000*time.Since(began).Seconds())
		}
	}
	for _, all := range took {
		millis = append(millis, median(all))
	}
	return millis, nil
}

// decideInPython returns the median milliseconds in each store, with last and with a cache. The caches begin at
// snapshots of those in Go.
func (b *bench) decideInPython(ctx context.Context, l language, stores []*invoiceStore) (millis [2][]float64, _ error) {
	for _, s := range stores {
		for _, t := range s.Tenants {
			_ = t.cache.Save(func(count int, checkpoint string) error { // it returns only this function's error
				t.Count = count
				t.Checkpoint = checkpoint
				return nil
			})
		}
	}
	input, err := json.Marshal(stores)
	if err != nil {
		return millis, err
	}
	result, err := b.runClient(ctx, l, func(command []string) []string {
		return []string{command[0], "bench/decisions.py", string(input)}
	})
	if err == nil {
		err = json.Unmarshal([]byte(result), &millis)
	}
	return millis, err
}
