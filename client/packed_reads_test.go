package client_test

import (
	"bytes"
	"fmt"
	"iter"
	"reflect"
	"sync/atomic"
	"testing"

	"sierradb/client"
	"sierradb/internal/testkit/proxytest"
)

// All results are compared at the end, when later replies have overwritten the buffer of the connection.
func TestReads_GiveTheEventsOfScansAndMayBeKept(t *testing.T) {
	addr, ctx := serve(t).addr, within(t)
	var events []client.NewEvent
	for i := range 7 {
		e := client.NewEvent{Stream: "{s}a", Name: fmt.Sprint("Größe", i), Payload: bytes.Repeat([]byte{byte(i)}, i)}
		if i%2 == 0 {
			e.Tags, e.Metadata = []string{"even", fmt.Sprint("語", i)}, []byte{0, byte(i)}
		}
		events = append(events, e)
	}
	writer := open(t, addr)
	_, err := writer.AppendAll(ctx, events...)
	noError(t, err)
	writer.Close()
	all := func(scan iter.Seq2[client.Event, error]) (list []client.Event) {
		for e, err := range scan {
			noError(t, err)
			list = append(list, e)
		}
		return list
	}
	even := client.Query{Prefixes: []string{"{s}"}, Items: []client.QueryItem{{Tags: []string{"even"}}}}
	var packedReads atomic.Int64
	c := open(t, proxytest.Start(t, addr, func(_ *proxytest.Conn, data []byte, _ bool) []byte {
		packedReads.Add(int64(bytes.Count(data, []byte("\r\nPACKED\r\n"))))
		return data
	}))
	found, err := c.Find(ctx, "{s}", even, 1)
	if err != nil || len(found.Events) != 3 || found.NextSequence != 7 {
		t.Fatalf("found %+v, %v", found, err)
	}
	results := [][]client.Event{
		found.Events,
		all(c.ScanMatching(ctx, found.Events[0].Partition, even, client.ScanOptions{Page: 3})),
		all(c.ScanStream(ctx, "{s}a", client.ScanOptions{From: 1, Page: 4})),
		all(c.ScanStream(ctx, "{s}a", client.ScanOptions{From: 2, Before: new(uint64(4))})),
		all(c.ScanStream(ctx, "{s}a", client.ScanOptions{Backwards: true, Limit: 5})),
	}
	plain := all(c.ScanStream(ctx, "{s}a", client.ScanOptions{Before: new(uint64(7))}))
	if len(plain) != 7 || packedReads.Load() != 5 {
		t.Fatalf("got %d events after %d packed reads, want 7 and 5", len(plain), packedReads.Load())
	}
	for i, versions := range [][]int{{2, 4, 6}, {0, 2, 4, 6}, {1, 2, 3, 4, 5, 6}, {2, 3}, {6, 5, 4, 3, 2}} {
		var want []client.Event
		for _, version := range versions {
			want = append(want, plain[version])
		}
		if !reflect.DeepEqual(results[i], want) {
			t.Errorf("read %d has %+v, want %+v", i, results[i], want)
		}
	}
}
