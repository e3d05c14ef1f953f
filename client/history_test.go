package client_test

import (
	"bytes"
	"context"
	"net"
	"reflect"
	"sync/atomic"
	"testing"

	"sierradb/client"
)

func loadEvents(t *testing.T, db *client.Client, stream string) []client.Event {
	t.Helper()
	keep := func(events []client.Event, e client.Event) ([]client.Event, error) { return append(events, e), nil }
	loaded, err := client.Load(within(t), db, client.StreamID{ID: stream}, client.Aggregate[[]client.Event]{Evolve: keep})
	noError(t, err)
	return loaded.State
}

// A packedCounter counts the requests for packed pages.
type packedCounter struct {
	net.Conn
	count *atomic.Int64
}

func (c packedCounter) Write(p []byte) (int, error) {
	c.count.Add(int64(bytes.Count(p, []byte("PACKED"))))
	return c.Conn.Write(p)
}

// The scan also overwrites the buffer from which the load has read its packed page.
func TestLoad_SameEventsAsAScan(t *testing.T) {
	var packed atomic.Int64
	db := open(t, serve(t).addr, func(o *client.Options) {
		o.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			c, err := new(net.Dialer).DialContext(ctx, network, addr)
			return packedCounter{c, &packed}, err
		}
	})
	appendVaried(t, db)
	loaded := loadEvents(t, db, "s-1")
	if packed.Load() == 0 {
		t.Error("the load has asked for no packed page")
	}
	page, err := db.StreamPage(within(t), "s-1", client.ScanOptions{})
	noError(t, err)
	if len(loaded) != 500 || !reflect.DeepEqual(loaded, page.Events) {
		t.Errorf("the %d events of a load differ from the %d of a scan", len(loaded), len(page.Events))
	}
}
