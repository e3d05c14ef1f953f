package client_test

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"net"
	"reflect"
	"sync/atomic"
	"testing"

	"sierradb/client"
)

// A packingConn counts the packed reads. For an older node, it hides from the client that the node has them.
type packingConn struct {
	net.Conn
	isOlder bool
	packed  *atomic.Int64
}

func (c packingConn) Write(b []byte) (int, error) {
	c.packed.Add(int64(bytes.Count(b, []byte("\r\nPACKED\r\n"))))
	return c.Conn.Write(b)
}

func (c packingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if at := bytes.Index(b[:n], []byte("packed_pages")); at >= 0 && c.isOlder {
		copy(b[at:], "future")
	}
	return n, err
}

// All results are compared at the end, when later replies have overwritten the buffer of the connection.
func TestReads_GiveTheSameEventsInBothFormsAndMayBeKept(t *testing.T) {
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
	readAll := func(isOlder bool) (results [][]client.Event, packedReads int64) {
		var packed atomic.Int64
		c := open(t, addr, func(o *client.Options) {
			o.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
				nc, err := new(net.Dialer).DialContext(ctx, network, addr)
				return packingConn{nc, isOlder, &packed}, err
			}
		})
		defer c.Close()
		found, err := c.Find(ctx, "{s}", even, 1)
		if err != nil || len(found.Events) != 3 || found.NextSequence != 7 {
			t.Fatalf("found %+v, %v", found, err)
		}
		results = [][]client.Event{
			found.Events,
			all(c.ScanMatching(ctx, found.Events[0].Partition, even, client.ScanOptions{Page: 3})),
			all(c.ScanStream(ctx, "{s}a", client.ScanOptions{From: 1, Page: 4})),
			all(c.ScanStream(ctx, "{s}a", client.ScanOptions{From: 2, Before: 4})),
			all(c.ScanStream(ctx, "{s}a", client.ScanOptions{Backwards: true, Limit: 5})),
		}
		return results, packed.Load()
	}
	plain, none := readAll(true)
	packed, some := readAll(false)
	if none != 0 || some != 5 {
		t.Errorf("an older node got %d packed reads and a newer one %d, want 0 and 5", none, some)
	}
	for i, length := range []int{3, 4, 6, 2, 5} {
		if len(plain[i]) != length || !reflect.DeepEqual(packed[i], plain[i]) {
			t.Errorf("read %d has %+v, want %d events, and the same as %+v", i, packed[i], length, plain[i])
		}
	}
}
