package e2e

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/internal/heavy"
)

// A caseText is a text, the same one several times, or bytes.
type caseText []byte

func (c *caseText) UnmarshalJSON(b []byte) error {
	if b[0] == '"' {
		var s string
		err := json.Unmarshal(b, &s)
		*c = caseText(s)
		return err
	}
	var long struct {
		Hex, Repeat string
		Times       int
	}
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	err := dec.Decode(&long)
	if *c = caseText(strings.Repeat(long.Repeat, long.Times)); err == nil && long.Hex != "" {
		*c, err = hex.DecodeString(long.Hex)
	}
	return err
}

// A caseNumber is a number, or the text of a large one.
type caseNumber uint64

func (c *caseNumber) UnmarshalJSON(b []byte) error {
	return json.Unmarshal(bytes.Trim(b, `"`), (*uint64)(c))
}

// A caseEvent is an event to append, or what is wanted of one: fields that are nil don't matter.
type caseEvent struct {
	Stream, Name, Payload, Metadata *caseText
	Data                            *string
	ID, Key                         *uuid.UUID
	Version                         *caseNumber
	Time                            *int64
	Expected                        json.RawMessage
	Tags                            []caseText
}

type caseStep struct {
	Do             string
	Event          caseEvent
	Events         []caseEvent
	Stream         *caseText
	Prefix         string
	Names          []string
	Thousands      int
	Count          int
	Versions       []uint64
	Receipts       []string
	Partition      *client.PartitionID
	From           *caseNumber
	Backwards      bool
	ID             uuid.UUID
	After, Keep    string
	Gives          json.RawMessage
	Fails          string
	Current        *caseNumber
	Key            string
	Query          *client.Query
	Stop           *uint64
	Limit          int
	Words          []any
	Rivals         []caseEvent
	Lost           bool
	Next, Sequence uint64
	positionsKept  map[string]string
	address        string
}

// TestCases runs the cases that the packages for all languages share.
func TestCases(t *testing.T) {
	text, err := os.ReadFile("../../../clients/cases/cases.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []struct {
		Name  string
		Steps []caseStep
	}
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&cases); err != nil || len(cases) < 10 {
		t.Fatalf("%d cases, %v", len(cases), err)
	}
	for _, c := range cases {
		t.Run(c.Name, func(t *testing.T) {
			if slices.ContainsFunc(c.Steps, func(s caseStep) bool { return s.Do == "fill" }) {
				heavy.Skip(t)
			}
			address := start(t, "", "--set", "bucket.count=1").addr
			db, err := client.New(client.Options{Addr: address})
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			kept := map[string]string{"": client.Start, "latest": client.Latest}
			for i, step := range c.Steps {
				step.positionsKept, step.address = kept, address
				got, err := step.run(t, db)
				if wrong := step.judge(got, err); wrong != "" {
					t.Fatalf("step %d, %s: %s", i+1, step.Do, wrong)
				}
			}
		})
	}
}

// run does a step. An event that it gives is a client.Event, a number a uint64, and a list a slice of these.
func (s *caseStep) run(t *testing.T, db *client.Client) (any, error) {
	ctx := t.Context()
	key, _ := uuid.Parse(s.Key) // Nil unless the step has a stream with a key
	switch s.Do {
	case "append":
		a, err := db.Append(ctx, s.Event.toAppend())
		return a.Version, err
	case "append_all":
		if len(s.Events) > 0 && s.Events[0].Key != nil {
			placed, err := db.AppendTransaction(ctx, *s.Events[0].Key, s.toAppend()...)
			return versionsOf(placed), err
		}
		placed, err := db.AppendAll(ctx, s.toAppend()...)
		return versionsOf(placed), err
	case "find", "append_unless", "decide":
		return s.runWithQuery(t, db)
	case "fill":
		for range s.Thousands {
			events := slices.Repeat([]client.NewEvent{{Stream: string(*s.Stream), Name: "Filled"}}, 1000)
			if _, err := db.AppendAll(ctx, events...); err != nil {
				return nil, err
			}
		}
		return nil, nil
	case "read":
		o := s.scanOptions()
		o.PartitionKey = key
		return list(db.ScanStream(ctx, string(*s.Stream), o))
	case "get":
		e, found, err := db.Get(ctx, s.ID)
		if !found {
			return nil, err
		}
		return e, err
	case "version":
		v, found, err := db.KeyedStreamVersion(ctx, string(*s.Stream), key)
		if !found {
			return nil, err
		}
		return v, err
	case "sequence":
		v, found, err := db.PartitionSequence(ctx, *s.Partition)
		if !found {
			return nil, err
		}
		return v, err
	case "end":
		var err error
		s.positionsKept[s.Keep], err = db.End(ctx)
		return nil, err
	case "execute":
		if s.Lost {
			db = losingFirstAppend(t, s.address)
		}
		_, err := db.Do(ctx, s.Words...)
		return nil, err
	case "streams":
		streams, err := list(db.Streams(ctx, s.Prefix))
		return streams, err
	case "trim":
		trimmed, err := db.TrimBefore(ctx, client.StreamID{ID: string(*s.Stream), PartitionKey: key}, uint64(*s.From))
		return trimmed.Count, err
	case "read_partition":
		var q client.Query
		if s.Prefix != "" {
			q.Prefixes = []string{s.Prefix}
		}
		if s.Names != nil {
			q.Items = []client.QueryItem{{Names: s.Names}}
		}
		if s.Prefix == "" && s.Names == nil {
			return list(db.ScanPartition(ctx, *s.Partition, s.scanOptions()))
		}
		return list(db.ScanMatching(ctx, *s.Partition, q, s.scanOptions()))
	case "follow":
		what := client.All()
		if s.Stream != nil {
			what = client.KeyedStreams(client.StreamID{ID: string(*s.Stream), PartitionKey: key})
		} else if s.Partition != nil {
			what = client.Partitions(*s.Partition)
		}
		if s.Prefix != "" {
			what = what.Prefix(s.Prefix)
		}
		if s.Names != nil {
			what = what.Events(s.Names...)
		}
		if s.Query != nil {
			what = what.Query(*s.Query)
		}
		after, ok := s.positionsKept[s.After]
		if !ok {
			t.Fatalf("no step has kept %q", s.After)
		}
		events, err := list(db.Follow(ctx, what.UntilEnd(), after))
		if s.Keep != "" && len(events) > 0 {
			s.positionsKept[s.Keep] = events[len(events)-1].Position
		}
		return events, err
	case "close":
		return nil, db.Close()
	}
	return s.runInGroup(t, db)
}

func (s *caseStep) scanOptions() client.ScanOptions {
	o := client.ScanOptions{Backwards: s.Backwards, Limit: s.Limit}
	if s.Stop != nil && s.Backwards {
		o.From = *s.Stop + 1
	} else if s.Stop != nil {
		o.Before = *s.Stop
	}
	if s.From != nil && s.Backwards {
		o.Before = uint64(*s.From) + 1
	} else if s.From != nil {
		o.From = uint64(*s.From)
	}
	return o
}

func (s *caseStep) runInGroup(t *testing.T, db *client.Client) (any, error) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	switch s.Do {
	case "upgrade":
		_, err := db.Do(ctx, "ECLUSTER", "UPGRADE")
		return nil, err
	case "create_group":
		return nil, db.CreateGroup(ctx, client.Group{Name: "g", Tries: 1, Timeout: time.Hour})
	case "groups":
		groups, err := db.Groups(ctx)
		lines := []string{}
		for _, g := range groups {
			lines = append(lines,
				fmt.Sprintf("%s/%s/%s/%d/%d", g.Name, g.Prefix, strings.Join(g.Events, "+"), g.Timeout.Milliseconds(), g.Tries))
		}
		return lines, err
	case "fail":
		var versions []uint64
		err := db.Work(ctx, client.Worker{Group: "g", Handle: func(_ context.Context, j client.Job) error {
			if versions = append(versions, j.Version); len(versions) == s.Count {
				stop()
			}
			return errors.New(j.Name)
		}})
		if errors.Is(err, context.Canceled) {
			err = nil
		}
		return versions, err
	case "parked":
		jobs, err := list(db.Parked(ctx, "g"))
		lines := []string{}
		for _, j := range jobs {
			lines = append(lines, fmt.Sprintf("%d/%d/%s/%s", j.Version, j.Tries, j.Cause, j.Reason))
		}
		return lines, err
	case "replay", "discard":
		all, some := db.Replay, db.ReplayEvents
		if s.Do == "discard" {
			all, some = db.DiscardAll, db.DiscardEvents
		}
		if s.Versions == nil && s.Receipts == nil {
			return all(ctx, "g")
		}
		for _, j := range collect(t, db.Parked(ctx, "g")) {
			if slices.Contains(s.Versions, j.Version) {
				s.Receipts = append(s.Receipts, j.Receipt)
			}
		}
		return some(ctx, "g", s.Receipts...)
	case "group_state":
		state, err := db.GroupState(ctx, "g")
		return map[string]uint64{"lag": state.Lag, "missed": state.Missed, "parked": state.Parked}, err
	}
	t.Fatalf("this test does not know how to do %q", s.Do)
	return nil, nil
}

func list[T any](all iter.Seq2[T, error]) ([]T, error) {
	items := []T{}
	for item, err := range all {
		if err != nil {
			return items, err
		}
		items = append(items, item)
	}
	return items, nil
}

func versionsOf(placed []client.Appended) []uint64 {
	versions := []uint64{}
	for _, a := range placed {
		versions = append(versions, a.Version)
	}
	return versions
}

func (s *caseStep) toAppend() (events []client.NewEvent) {
	for _, e := range s.Events {
		events = append(events, e.toAppend())
	}
	return events
}

func (c *caseEvent) tags() (tags []string) {
	for _, tag := range c.Tags {
		tags = append(tags, string(tag))
	}
	return tags
}

func (c *caseEvent) toAppend() client.NewEvent {
	e := client.NewEvent{Stream: string(*c.Stream), Name: string(*c.Name), Tags: c.tags()}
	if c.Payload != nil {
		e.Payload = *c.Payload
	}
	if c.Data != nil {
		e.Payload = []byte(*c.Data)
	}
	if c.Metadata != nil {
		e.Metadata = *c.Metadata
	}
	if c.ID != nil {
		e.ID = *c.ID
	}
	if c.Key != nil {
		e.PartitionKey = *c.Key
	}
	if c.Time != nil {
		e.Time = time.UnixMilli(*c.Time)
	}
	switch word := strings.Trim(string(c.Expected), `"`); word {
	case "", "any":
	case "empty":
		e.Expected = client.Empty
	case "exists":
		e.Expected = client.Exists
	default:
		var n caseNumber
		if err := json.Unmarshal(c.Expected, &n); err != nil {
			panic(err) // a mistake in the cases
		}
		e.Expected = client.Exactly(uint64(n))
	}
	return e
}

// judge compares what a step gave with what it should, and returns the difference.
func (s *caseStep) judge(got any, err error) string {
	if s.Fails != "" {
		var ofNode *client.Error
		code := fmt.Sprint(err)
		if errors.Is(err, client.ErrClosed) {
			code = "CLOSED"
		} else if errors.Is(err, client.ErrConnection) {
			code = "CONNECTION"
		} else if errors.As(err, &ofNode) {
			code = ofNode.Code
		}
		var matched *client.MatchedError
		if code == "MATCHED" && (!errors.As(err, &matched) || matched.Sequence != s.Sequence) {
			return fmt.Sprintf("got %v, want a match at sequence %d", err, s.Sequence)
		}
		var version *client.VersionError
		if code != s.Fails || code == "WRONGVER" && (!errors.As(err, &version) || version.Empty != (s.Current == nil) ||
			s.Current != nil && version.Version != uint64(*s.Current)) {
			return fmt.Sprintf("got %v, want %s at %v", err, s.Fails, s.Current)
		}
		return ""
	}
	if err != nil {
		return err.Error()
	}
	var differ string
	switch got := got.(type) {
	case []client.Event:
		differ = each(s.Gives, got, sameEvent)
	case client.Event:
		differ = each(json.RawMessage("["+string(s.Gives)+"]"), []client.Event{got}, sameEvent)
	case []client.ListedStream:
		type stream struct {
			ID      caseText
			Version caseNumber
		}
		differ = each(s.Gives, got, func(want stream, got client.ListedStream) bool {
			return string(want.ID) == got.ID && uint64(want.Version) == got.Version
		})
	case []string:
		differ = each(s.Gives, got, func(want, got string) bool { return want == got })
	case nil:
		if len(s.Gives) > 0 && string(s.Gives) != "null" {
			differ = "nothing"
		}
	default:
		if text, _ := json.Marshal(got); string(text) != strings.ReplaceAll(string(s.Gives), " ", "") {
			differ = string(text)
		}
	}
	if differ != "" {
		return fmt.Sprintf("got %.300s, want %.300s", differ, s.Gives)
	}
	return ""
}

// each returns the first item that differs from what is wanted, or a text if there are more or fewer.
func each[W, T any](wanted json.RawMessage, got []T, same func(W, T) bool) string {
	var want []W
	dec := json.NewDecoder(bytes.NewReader(wanted))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&want); err != nil {
		return err.Error()
	}
	for i := range min(len(want), len(got)) {
		if !same(want[i], got[i]) {
			return fmt.Sprintf("%+v as number %d", got[i], i)
		}
	}
	if len(want) != len(got) {
		return fmt.Sprintf("%d of them", len(got))
	}
	return ""
}

func sameEvent(want caseEvent, got client.Event) bool {
	text := func(want *caseText, got []byte) bool { return want == nil || bytes.Equal(*want, got) }
	return text(want.Stream, []byte(got.Stream)) && text(want.Name, []byte(got.Name)) && text(want.Payload, got.Payload) &&
		text(want.Metadata, got.Metadata) && (want.ID == nil || *want.ID == got.ID) &&
		(want.Version == nil || uint64(*want.Version) == got.Version) &&
		(want.Time == nil || *want.Time == got.Time.UnixMilli()) &&
		(want.Key == nil || *want.Key == got.PartitionKey) &&
		(want.Tags == nil || slices.Equal(want.tags(), got.Tags)) &&
		(want.Data == nil || sameValue([]byte(*want.Data), got.Payload))
}

// sameValue compares two JSON texts by their values, without rounding numbers.
func sameValue(a, b []byte) bool {
	var values [2]any
	for i, text := range [][]byte{a, b} {
		dec := json.NewDecoder(bytes.NewReader(text))
		dec.UseNumber()
		if dec.Decode(&values[i]) != nil {
			return false
		}
	}
	return reflect.DeepEqual(values[0], values[1])
}
