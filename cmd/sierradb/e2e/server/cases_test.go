package server

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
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
	*c = caseText(strings.Repeat(long.Repeat, long.Times))
	if err == nil && long.Hex != "" {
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
	Version, Partition, Sequence    *caseNumber
	Time                            *int64
	Committed                       bool
	Expected, Due                   json.RawMessage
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
	Count          *int
	Versions       []uint64
	Receipts       []string
	Partition      *client.PartitionID
	From           *caseNumber
	Backwards      bool
	Erase          bool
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
	Last           *int
	Cache          string
	Snapshot       *caseSnapshot
	Lost           bool
	Next, Sequence uint64
	Streams        []string
	Since          *int64
	Meanwhile      []caseStep
	Reader, Wanted string
	MaxAge         int64  `json:"max_age"`
	MaxLength      uint64 `json:"max_length"`
	Tries, Delay   int
	Transactions   int
	Strict         *bool
	AllowDeleted   bool     `json:"allow_deleted"`
	OnLost         []string `json:"on_lost"`

	Request           *uuid.UUID
	Step, Content     *string
	Then              []caseStep
	Trace             struct{ Traceparent, Tracestate string }
	Repeated, Refuses bool
	Force             bool
	OnPark            string `json:"on_park"`
	Aggregate         *caseAggregate
	Group             string
	IDsOf             string `json:"ids_of"`
	AfterMillis       *int64 `json:"after_ms"`
	UntilEnd          bool   `json:"until_end"`
	Later, Until      *int64
	Pauses, Discard   bool
	Again             string
	Run               *string
	JobKey            uuid.UUID `json:"job_key"`
	DryRun            bool      `json:"dry_run"`
	ForMillis         int64     `json:"for_ms"`
	AfterDue          bool      `json:"after_due"`
	Parent            *string

	*caseRun `json:"-"`
}

// A caseRun is what the steps of a case share.
type caseRun struct {
	db      *client.Client
	nodes   []*e2e.Server        // by index
	kept    map[string]string    // positions by name
	backup  string               // the directory that the last backup step has written
	lost    []string             // what the callback of the present step has got
	times   map[string]time.Time // commit times by name
	caches  map[string]*caseCache
	options client.Options  // of db
	log     strings.Builder // of db
	tracing caseTracing
	job     client.Job   // whose handler runs
	view    *client.Once // of the step once that runs
}

// count returns the step's count, or 0.
func (s *caseStep) count() int {
	if s.Count == nil {
		return 0
	}
	return *s.Count
}

// readCases decodes a file of clients/cases.
func readCases[T any](t *testing.T, name string) (cases []T) {
	text, err := os.ReadFile("../../../../clients/cases/" + name)
	if err != nil {
		t.Fatal(err)
	}
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&cases); err != nil || len(cases) < 10 {
		t.Fatalf("%d cases, %v", len(cases), err)
	}
	return cases
}

// TestCases runs the cases that the packages for all languages share.
func TestCases(t *testing.T) {
	type sharedCase struct {
		Name           string
		Buckets, Nodes int
		Archive        bool
		Rights         string
		CorrelationTag bool `json:"correlation_tag"`
		Steps          []caseStep
	}
	for _, c := range readCases[sharedCase](t, "cases.json") {
		t.Run(c.Name, func(t *testing.T) {
			if c.Nodes > 1 || slices.ContainsFunc(c.Steps, func(s caseStep) bool { return s.Do == "fill" }) {
				slowtest.Skip(t)
			}
			settings := []string{"--set", fmt.Sprint("bucket.count=", max(c.Buckets, 1))}
			if c.Archive {
				settings = append(settings, "--set", "backup.to="+t.TempDir())
			}
			if c.Rights != "" {
				users := filepath.Join(t.TempDir(), "users")
				if err := os.WriteFile(users, []byte("default "+c.Rights+"\n"), 0o600); err != nil {
					t.Fatal(err)
				}
				settings = append(settings, "--users", users)
			}
			o := client.Options{CorrelationTag: c.CorrelationTag}
			newCaseRun(t, max(c.Nodes, 1), settings, o).steps(t, c.Steps)
		})
	}
}

func newCaseRun(t *testing.T, nodes int, settings []string, o client.Options) *caseRun {
	r := &caseRun{kept: map[string]string{"start": client.Start, "latest": client.Latest}}
	r.caches = make(map[string]*caseCache)
	r.times = make(map[string]time.Time)
	if nodes == 1 {
		r.nodes = []*e2e.Server{e2e.Start(t, "", settings...)}
	} else {
		c := e2e.NewCluster(t)
		for i := range nodes {
			c.Launch(t, i, filepath.Join(t.TempDir(), "data"), settings...)
		}
		c.AwaitWell(t)
		r.nodes = c.Nodes[:]
	}
	var addresses []string
	for _, n := range r.nodes {
		addresses = append(addresses, n.Addr)
	}
	o.Addr = strings.Join(addresses, ",")
	o.Logger = slog.New(slog.NewTextHandler(&r.log, nil))
	o.Tracing = &r.tracing
	r.options = o
	var err error
	if r.db, err = client.New(o); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.db.Close() })
	return r
}

func (r *caseRun) steps(t *testing.T, steps []caseStep) {
	for i, step := range steps {
		step.caseRun = r
		db := r.db
		if step.Lost {
			db = losingFirstAppend(t, r.nodes[0].Addr, r.options)
		}
		if step.Strict != nil {
			db = db.WithStrict(*step.Strict)
		}
		if step.AllowDeleted {
			db = db.AllowDeleted()
		}
		if wrong := step.judge(step.run(t, db)); wrong != "" {
			t.Fatalf("step %d, %s: %s", i+1, step.Do, wrong)
		}
		if step.OnLost != nil && !slices.Equal(r.lost, step.OnLost) {
			t.Fatalf("step %d, %s: %q are lost, want %q", i+1, step.Do, r.lost, step.OnLost)
		}
	}
}

// position returns the position that a step has kept under a name, or the beginning for "".
func (r *caseRun) position(t *testing.T, name string) string {
	position, ok := r.kept[cmp.Or(name, "start")]
	if !ok {
		t.Fatalf("no step has kept %q", name)
	}
	return position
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
	case "once":
		return s.once(t, db)
	case "commit_time":
		return nil, s.keepCommitTime(t, db)
	case "load":
		return s.load(t, db, key)
	case "commit":
		if view := s.ownView(); view != nil {
			return s.versionsIn(view.Commit(ctx, s.toAppend()...))
		}
		placed, position, err := db.Commit(ctx, s.toAppend()...)
		s.kept[s.Keep] = position
		return versionsOf(placed), err
	case "reached":
		return client.Reached(s.position(t, s.Reader), s.position(t, s.Wanted))
	case "follow":
		return s.follow(t, db)
	case "pages":
		return s.pages(t, db)
	case "snapshot":
		return s.snapshot()
	case "find", "append_unless", "decide":
		return s.runWithQuery(t, db)
	case "first_version", "trim", "erase", "erase_snapshots", "forget", "deleted", "await_deleted", "purge_erased",
		"begin_forget", "await_forgotten", "verify_erased":
		return s.runDeletion(t, db)
	case "retain", "dry_run", "policies":
		return s.runRetention(t, db)
	case "decide_stream":
		return s.decideStream(t, db, key)
	case "spans":
		return s.tracing.spans, nil
	case "warnings":
		return strings.Count(s.log.String(), " reason="), nil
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
		return e2e.List(db.ScanStream(ctx, string(*s.Stream), o))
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
		s.kept[s.Keep], err = db.End(ctx)
		return nil, err
	case "execute":
		_, err := db.Do(ctx, s.Words...)
		return nil, err
	case "streams":
		streams, err := e2e.List(db.Streams(ctx, s.Prefix))
		return streams, err
	case "read_partition":
		var q client.Query
		if s.Prefix != "" {
			q.Prefixes = []string{s.Prefix}
		}
		if s.Names != nil {
			q.Items = []client.QueryItem{{Names: s.Names}}
		}
		if s.Prefix == "" && s.Names == nil {
			return e2e.List(db.ScanPartition(ctx, *s.Partition, s.scanOptions()))
		}
		return e2e.List(db.ScanMatching(ctx, *s.Partition, q, s.scanOptions()))
	case "cluster":
		c, err := db.Cluster(ctx)
		counts := map[string]int{"buckets": len(c.Buckets), "factor": c.Factor, "nodes": len(c.Nodes)}
		for _, b := range c.Buckets {
			counts["replicas"] += len(b.Replicas)
		}
		return counts, err
	case "kill_node":
		c, err := db.Cluster(ctx)
		s.nodes[c.Node].Kill()
		return nil, err
	case "backup":
		s.backup = filepath.Join(t.TempDir(), "backup")
		e2e.WantTool(t, 0, "copied", "backup", "--dir", s.nodes[0].Dir, s.backup)
		return nil, nil
	case "restore":
		s.nodes[0].Kill()
		restored := filepath.Join(t.TempDir(), "restored")
		e2e.WantTool(t, 0, "copied", "restore", s.backup, restored)
		s.nodes[0] = e2e.LaunchAt(t, s.nodes[0].Addr, restored)
		s.nodes[0].AwaitPing(t)
		return nil, nil
	case "close":
		return nil, db.Close()
	}
	return s.runInGroup(t, db)
}

// withOnLost adds the callback that the step asks for, which notes the partitions that have kept some events.
func (s *caseStep) withOnLost(what client.Selection) client.Selection {
	if s.OnLost == nil {
		return what
	}
	s.lost = nil
	return what.OnLost(func(from map[client.PartitionID]uint64) error {
		for _, p := range slices.Sorted(maps.Keys(from)) {
			if from[p] > 0 {
				s.lost = append(s.lost, fmt.Sprintf("%d/%d", p, from[p]))
			}
		}
		return nil
	})
}

func (s *caseStep) scanOptions() client.ScanOptions {
	o := client.ScanOptions{Backwards: s.Backwards, Limit: s.Limit}
	if s.Stop != nil && s.Backwards {
		o.From = *s.Stop + 1
	} else if s.Stop != nil {
		o.Before = s.Stop
	}
	if s.From != nil && s.Backwards {
		o.Before = new(uint64(*s.From) + 1)
	} else if s.From != nil {
		o.From = uint64(*s.From)
	}
	return o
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

// due returns the zero time for null, or if the event lacks the field.
func (c *caseEvent) due() time.Time {
	millis, err := strconv.ParseInt(string(c.Due), 10, 64)
	if err != nil {
		return time.Time{}
	}
	return time.UnixMilli(millis)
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
	e.Due = c.due()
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
