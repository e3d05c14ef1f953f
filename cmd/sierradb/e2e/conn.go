package e2e

import (
	"fmt"
	"strconv"
	"testing"

	"sierradb/commands/resp3"
	"sierradb/internal/testkit/servertest"
)

// A Conn is a client connection that reads events, too.
type Conn struct{ *servertest.Conn }

func DialTo(addr string) (*Conn, error) {
	c, err := servertest.Dial(addr, Patience)
	return &Conn{c}, err
}

// Dial connects to a server; the connection is closed at the end of the test.
func Dial(t *testing.T, addr string) *Conn {
	t.Helper()
	c, err := DialTo(addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// Must sends a command that has to succeed.
func (c *Conn) Must(t *testing.T, args ...string) resp3.Value {
	t.Helper()
	v, err := c.Do(args...)
	if err != nil {
		t.Fatalf("%.200q: %v", args, err)
	}
	if v.IsError() {
		t.Fatalf("%.200q: got %v", args, v)
	}
	return v
}

// A Stored is an event as the server shows it.
type Stored struct {
	ID, Key, txn, Stream, Name, metadata, Payload string
	Partition, Sequence, Version, timestamp       int64
}

func (e Stored) String() string {
	return fmt.Sprintf("partition %d sequence %d: %s version %d of stream %q under %s, transaction %s, %s at %d, %q, %q",
		e.Partition, e.Sequence, e.ID, e.Version, e.Stream, e.Key, e.txn, e.Name, e.timestamp, e.metadata, e.Payload)
}

// StoredFrom reads an event map.
func StoredFrom(v resp3.Value) (Stored, error) {
	var e Stored
	for _, f := range []struct {
		key string
		str *string
		num *int64
	}{
		{key: "event_id", str: &e.ID}, {key: "partition_key", str: &e.Key}, {key: "partition_id", num: &e.Partition},
		{key: "transaction_id", str: &e.txn}, {key: "partition_sequence", num: &e.Sequence},
		{key: "stream_version", num: &e.Version}, {key: "timestamp", num: &e.timestamp},
		{key: "stream_id", str: &e.Stream},
		{key: "event_name", str: &e.Name}, {key: "metadata", str: &e.metadata}, {key: "payload", str: &e.Payload},
	} {
		field, ok := v.Get(f.key)
		if !ok {
			return e, fmt.Errorf("no %s in %v", f.key, v)
		}
		if f.str != nil {
			*f.str = field.Text()
		} else {
			*f.num = field.Int
			if field.Kind != resp3.KindInt {
				return e, fmt.Errorf("%s is %v, not a number", f.key, field)
			}
		}
	}
	return e, nil
}

// Page reads the reply of ESCAN and EPSCAN.
func Page(v resp3.Value) (events []Stored, more bool, err error) {
	list, ok := v.Get("events")
	if !ok {
		return nil, false, fmt.Errorf("no events in %v", v)
	}
	flag, ok := v.Get("has_more")
	if more, valid := flag.Bool(); ok && valid {
		for _, elem := range list.Elems {
			e, err := StoredFrom(elem)
			if err != nil {
				return nil, false, err
			}
			events = append(events, e)
		}
		return events, more, nil
	}
	return nil, false, fmt.Errorf("no has_more in %v", v)
}

// scan reads all pages of an ESCAN or an EPSCAN. position is what the next page
// starts behind.
func (c *Conn) scan(command, what string, position func(Stored) int64, options ...string) ([]Stored, error) {
	var all []Stored
	for from := "-"; ; {
		v, err := c.Do(append([]string{command, what, from, "+", "COUNT", "1000"}, options...)...)
		if err == nil && v.IsError() {
			err = fmt.Errorf("reply %v", v)
		}
		var events []Stored
		var more bool
		if err == nil {
			events, more, err = Page(v)
		}
		if err == nil && more && len(events) == 0 {
			err = fmt.Errorf("an empty page that has more: %v", v)
		}
		if err != nil {
			return nil, fmt.Errorf("%s %s from %s: %w", command, what, from, err)
		}
		all = append(all, events...)
		if !more {
			return all, nil
		}
		from = strconv.FormatInt(position(events[len(events)-1])+1, 10)
	}
}

// ScanStream reads a stream from its begin, under its default partition key for
// "".
func (c *Conn) ScanStream(stream, key string) ([]Stored, error) {
	var options []string
	if key != "" {
		options = []string{"PARTITION_KEY", key}
	}
	return c.scan("ESCAN", stream, func(e Stored) int64 { return e.Version }, options...)
}

// scanPartition reads a partition from its begin.
func (c *Conn) scanPartition(partition int) ([]Stored, error) {
	return c.scan("EPSCAN", strconv.Itoa(partition), func(e Stored) int64 { return e.Sequence })
}
