package node

import (
	"errors"
	"slices"
	"strconv"
	"testing"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/internal/testkit/storetest"
)

// openUpgraded opens a store of the oldest format, whose log has some transactions without ticks. It also returns their
// payloads by stream.
func openUpgraded(t *testing.T, buckets, events int) (*talker, map[string][]string) {
	s, err := storetest.New(1, buckets, 8)
	if err != nil {
		t.Fatal(err)
	}
	payloads := make(map[string][]string)
	for i := range events {
		stream, payload := "s-"+strconv.Itoa(i*7%23), "old"+strconv.Itoa(i)
		payloads[stream] = append(payloads[stream], payload)
		s.MoveClock(int64(i%3-1) * 1000) // so that timestamps give no order
		if _, err := s.AppendEvent(event.NewEvent{Stream: stream, Name: "E", Payload: []byte(payload)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(s.SaveCommits(), s.Close()); err != nil {
		t.Fatal(err)
	}
	id, _, err := core.ReadIdentity(s.FS)
	id.Format = 0
	if err := errors.Join(err, core.WriteIdentity(s.FS, id)); err != nil {
		t.Fatal(err)
	}
	db, err := openIn(t.Context(), s.FS, "", Options{Buckets: buckets, Partitions: 8, SegmentSize: storetest.SegmentSize})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return connect(t, db), payloads
}

// appendChain appends n events, one after the other, to streams of all buckets. Their timestamps descend, so that no
// merge by time has them in order. It returns their payloads.
func (c *talker) appendChain(name string, n int) (payloads []string) {
	for i := range n {
		payloads = append(payloads, name+strconv.Itoa(i))
		c.do("EAPPEND", "s-"+strconv.Itoa(i*7%23), "E", "PAYLOAD", payloads[i], "TIMESTAMP", strconv.Itoa(1000-i))
	}
	return payloads
}

func TestOrder_NewStore(t *testing.T) {
	c := openFiltered(t, 4)
	want := c.appendChain("link", 100)
	for _, count := range []string{"1", "7", "1000"} {
		if got, _, _ := c.readAll(t, []string{"0"}, "COUNT", count); !slices.Equal(got, want) {
			t.Errorf("pages of %s have %q", count, got)
		}
	}
}

// The events without ticks keep their order, whatever the size of a page, and come before all events with ticks.
func TestOrder_AfterUpgrade(t *testing.T) {
	const oldEvents = 60
	c, byStream := openUpgraded(t, 4, oldEvents)
	old, _, position := c.readAll(t, []string{"0"})
	if len(old) != oldEvents {
		t.Fatalf("the old events are %q", old)
	}
	for stream, want := range byStream {
		got := slices.DeleteFunc(slices.Clone(old), func(payload string) bool { return !slices.Contains(want, payload) })
		if !slices.Equal(got, want) {
			t.Errorf("stream %s is read as %q, want %q", stream, got, want)
		}
	}
	added := c.appendChain("new", 50)
	if got, _, _ := c.readAll(t, []string{position}, "COUNT", "9"); !slices.Equal(got, added) {
		t.Errorf("behind the position of the old events are %q", got)
	}
	for _, count := range []string{"1", "7", "1000"} {
		if got, _, _ := c.readAll(t, []string{"0"}, "COUNT", count); !slices.Equal(got, slices.Concat(old, added)) {
			t.Errorf("pages of %s have %q, want %q and then the new events", count, got, old)
		}
	}
}
