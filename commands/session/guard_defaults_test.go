package session_test

import (
	"bytes"
	"errors"
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/client/clienttest"
	"sierradb/commands"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/node"
)

// A moduleNode is a real node with the command ASK, which makes the request that a test has given it. The stream
// {k}log has the events Opened, Closed, Opened and Closed.
type moduleNode struct {
	*testing.T
	db       *client.Client
	requests chan *asking
	answered chan *asking
}

// asking is one request of the module, with the names of the events that it has found.
type asking struct {
	query *event.Query
	write *event.Append
	names []string

	verdict error // of CheckCondition
}

type askCommand struct {
	node *moduleNode
	*asking
}

func (c *askCommand) Parse(a *commands.Args) error {
	c.asking = <-c.node.requests
	return a.End()
}

func (c *askCommand) Run(call *commands.Call) {
	if c.write != nil {
		c.verdict = call.CheckCondition(&c.write.Transaction)
		call.Append(c.write)
		return
	}
	c.query.Sink = c
	call.Query(c.query)
}

func (c *askCommand) Event(ev *event.Event) bool {
	c.names = append(c.names, strings.Clone(ev.Name))
	return true
}

func (c *askCommand) Done(call *commands.Call) {
	c.node.answered <- c.asking
	call.OK()
}

const (
	logStream      = "{k}log"
	nodePartitions = 4
)

func newModuleNode(t *testing.T, log *slog.Logger) *moduleNode {
	n := &moduleNode{T: t, requests: make(chan *asking, 1), answered: make(chan *asking, 1)}
	set := commands.Builtin()
	newAsk := func() commands.Command { return &askCommand{node: n} }
	set.Add(commands.Module{Spec: commands.Spec{Name: "ASK"}, New: newAsk})
	n.db = clienttest.NewWith(t, node.Options{Commands: set, Logger: log, Buckets: 2, Partitions: nodePartitions})
	for _, name := range []string{"Opened", "Closed", "Opened", "Closed"} {
		if _, err := n.db.Append(t.Context(), client.NewEvent{Stream: logStream, Name: name}); err != nil {
			t.Fatal(err)
		}
	}
	return n
}

func (n *moduleNode) run(a *asking) *asking {
	n.Helper()
	n.requests <- a
	if _, err := n.db.Do(n.Context(), "ASK"); err != nil && !errors.Is(err, &client.Error{Code: "INVALIDARG"}) &&
		!errors.Is(err, &client.Error{Code: "WRONGPOS"}) {
		n.Fatal(err)
	}
	return <-n.answered
}

// wantNames makes a query, and wants it to find events with some names, which have spaces between them.
func (n *moduleNode) wantNames(q *event.Query, want string) {
	n.Helper()
	if got := strings.Join(n.run(&asking{query: q}).names, " "); got != want || q.Err != nil {
		n.Errorf("the query finds %q, want %q: %v", got, want, q.Err)
	}
}

func (n *moduleNode) ask(q *event.Query) error { return n.run(&asking{query: q}).query.Err }

func (n *moduleNode) write(t event.Transaction) error {
	return n.run(&asking{write: &event.Append{Transaction: t}}).write.Err
}

func scanLog(f *event.Filter) *event.Query {
	return &event.Query{Filter: f, Selection: event.Selection{
		Kind: event.ScanPartition, Partition: route.PartitionOf(route.HomeOf(logStream), nodePartitions),
		To: event.NoVersion, Limit: math.MaxInt,
	}}
}

func scanStream(stream event.StreamKey) *event.Query {
	return &event.Query{Selection: event.Selection{
		Kind: event.ScanStream, Stream: stream, To: event.NoVersion, Limit: math.MaxInt,
	}}
}

func appendUnless(f event.Filter) event.Transaction {
	return event.Transaction{
		Key: route.HomeOf(logStream), Events: []event.NewEvent{{Stream: logStream, Name: "Opened"}},
		Unless: &event.AppendCondition{Filter: f, Unchecked: true},
	}
}

func useGroup(r event.GroupRequest) *event.Query {
	r.Group.Name = "g"
	return &event.Query{Selection: event.Selection{Kind: event.UseGroup, Limit: 10}, Group: &r}
}

func createGroup(timeout actor.Instant, f event.Filter) *event.Query {
	q := useGroup(event.GroupRequest{Op: event.CreateGroup, Group: event.Group{Filter: f, Timeout: timeout, Tries: 1}})
	q.Pull = new(event.Pull)
	for p := range event.PartitionID(nodePartitions) {
		q.Pull.Sources = append(q.Pull.Sources, event.Source{Partition: p})
	}
	return q
}

func deleteEvents(d event.Deletion) *event.Query {
	return &event.Query{Selection: event.Selection{Kind: event.Delete}, Deletion: &d}
}

func TestGuard_NamesInAnyOrder(t *testing.T) {
	n := newModuleNode(t, nil)
	shared := []string{"Zipped", "Opened", "Opened", "Closed"}
	before := slices.Clone(shared)
	const all = "Opened Closed Opened Closed"
	n.wantNames(scanLog(&event.Filter{Names: shared}), all)
	n.wantNames(scanLog(&event.Filter{Tags: []string{"t"}, OtherItems: []event.FilterItem{{Names: shared}}}), all)
	descending := []string{"Zipped", "Waiting", "Opened"}
	unless := appendUnless(event.Filter{Prefix: "{k}", Names: descending})
	if a := n.run(&asking{write: &event.Append{Transaction: unless}}); !errors.Is(a.write.Err, event.ErrMatched) ||
		a.verdict != nil {
		t.Errorf("the condition gets %v, and its strict check %v", a.write.Err, a.verdict)
	}
	for range 2 { // the second request finds the same settings
		n.wantNames(createGroup(actor.Second+1, event.Filter{Names: shared}), "")
	}
	n.wantNames(useGroup(event.GroupRequest{Op: event.ReadGroup, Consumer: "w"}), all)
	if !slices.Equal(shared, before) || descending[0] != "Zipped" {
		t.Errorf("the module's names are now %q and %q", shared, descending)
	}
}

// TestGuard_DecideOnFilter follows "Filters, tags and conditions" in the comment of the package commands.
func TestGuard_DecideOnFilter(t *testing.T) {
	n := newModuleNode(t, nil)
	filter := event.Filter{
		Prefix: "{k}", Names: []string{"Sold", "Returned"}, Tags: []string{"seat:7"},
		OtherItems: []event.FilterItem{{Names: []string{"Closed"}}},
	}
	read := scanLog(&filter)
	n.wantNames(read, "Closed Closed")
	tags, err := event.NewTags("seat:7")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []error{nil, event.ErrMatched} {
		a := n.run(&asking{write: &event.Append{Transaction: event.Transaction{
			Key: route.HomeOf("{k}"), Events: []event.NewEvent{{Stream: "{k}sales", Name: "Sold", Tags: tags}},
			Unless: &event.AppendCondition{Filter: filter, From: event.Sequence(read.Next)},
		}}})
		if !errors.Is(a.write.Err, want) || a.verdict != nil {
			t.Errorf("the append gets %v, want %v; its strict check gets %v", a.write.Err, want, a.verdict)
		}
	}
	read.From = read.Next
	n.wantNames(read, "Sold")
}

func TestGuard_ChecksAConditionByDefault(t *testing.T) {
	n := newModuleNode(t, nil)
	blind := appendUnless(event.Filter{Prefix: logStream, Tags: []string{"never"}})
	if err := n.write(blind); err != nil {
		t.Errorf("an unchecked condition gets %v", err)
	}
	blind.Unless.Unchecked = false
	if err := n.write(blind); !errors.Is(err, event.ErrInvalid) {
		t.Errorf("a condition that no new event matches gets %v", err)
	}
}

func TestGuard_FilteredScanEndsAtTo(t *testing.T) {
	n := newModuleNode(t, nil)
	f := func(from, to uint64, want string, next uint64) {
		t.Helper()
		q := scanLog(&event.Filter{Names: []string{"Closed"}})
		q.From = from
		q.To = to
		n.wantNames(q, want)
		if q.More || q.Next != next {
			t.Errorf("%d to %d: More is %t, and Next %d, want %d", from, to, q.More, q.Next, next)
		}
	}
	f(0, 1, "Closed", 2)
	f(0, 2, "Closed", 3)
	f(2, 2, "", 3)
	f(0, 9, "Closed Closed", 4)
	f(0, 0, "Closed Closed", 4)
}

func TestGuard_StreamWithoutKey(t *testing.T) {
	n := newModuleNode(t, nil)
	lacking := event.StreamKey{ID: logStream}
	atHome := scanStream(lacking)
	atHome.Home = true
	n.wantNames(atHome, "Opened Closed Opened Closed")

	// A module may keep its streams under the key of all zeros.
	n.wantNames(scanStream(lacking), "")
	if err := n.write(event.Transaction{Events: []event.NewEvent{{Stream: logStream, Name: "Opened"}}}); err != nil {
		t.Fatal(err)
	}
	n.wantNames(scanStream(lacking), "Opened")
}

func TestGuard_HomeFitsKey(t *testing.T) {
	n := newModuleNode(t, nil)
	f := func(stream string, given, want uuid.UUID) {
		t.Helper()
		err := n.write(event.Transaction{Key: given, Home: true, Events: []event.NewEvent{{Stream: stream, Name: "Made"}}})
		page, readErr := n.db.StreamPage(t.Context(), stream, client.ScanOptions{PartitionKey: want})
		if err := errors.Join(err, readErr); err != nil || len(page.Events) != 1 || page.Events[0].PartitionKey != want {
			t.Errorf("%s has %+v under the key %s: %v", stream, page.Events, want, err)
		}
	}
	f("a", uuid.Nil, route.HomeOf("a"))
	f("b", uuid.Max, uuid.Max)
}

func TestGuard_WrongValues(t *testing.T) {
	n := newModuleNode(t, nil)
	f := func(err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	f(n.ask(scanLog(&event.Filter{Names: []string{}})), "list of names in a filter is empty")
	f(n.ask(scanLog(&event.Filter{Names: []string{""}})), "event name must be 1 to 255 bytes")
	f(n.ask(scanLog(&event.Filter{OtherItems: []event.FilterItem{{Names: []string{"A"}}}})), "item 0 of the filter")
	f(n.write(appendUnless(event.Filter{Prefix: "{k}*"})), "no wildcard")
	f(n.write(appendUnless(event.Filter{Prefix: strings.Repeat("x", 256)})), "no longer than a stream id")

	unchecked := event.NewEvent{Stream: "a", Name: "Made", Expected: event.Expected{Version: 3}}
	f(n.write(event.Transaction{Home: true, Events: []event.NewEvent{unchecked}}), "but no Kind")

	keep := func(rule event.Rule) error {
		return n.ask(deleteEvents(event.Deletion{Kind: event.SetRule, Rule: rule}))
	}
	f(keep(event.Rule{MaxAge: -1, MaxLength: 5}), "MaxAge must be")
	f(keep(event.Rule{MaxAge: int64(30 * 24 * time.Hour)}), "MaxAge must be")
	f(keep(event.Rule{MaxLength: math.MaxUint64}), "MaxLength must be")
	f(keep(event.Rule{Prefix: "log-*", MaxLength: 5}), "no wildcard")
	f(n.ask(deleteEvents(event.Deletion{Kind: event.ProveCompacted})), "needs the Position")
	foreign := event.Position{Places: make([]event.Place, 2)}
	f(n.ask(deleteEvents(event.Deletion{Kind: event.ProveCompacted, Position: foreign})), "another store")

	f(n.ask(createGroup(30, event.Filter{})), "Timeout of a group")
	f(n.ask(createGroup(actor.Second, event.Filter{Prefix: "log-*"})), "no wildcard")
	partial := createGroup(actor.Second, event.Filter{})
	partial.Pull.Sources = partial.Pull.Sources[:1]
	partial.Pull.Latest = true
	f(n.ask(partial), "a group reads all partitions")
	partial.Pull.Latest = false
	n.wantNames(partial, "")
	early := createGroup(actor.Second, event.Filter{})
	early.Pull.Since = -1
	f(n.ask(early), "Since must be")
	parked := []event.Receipt{{}}
	f(n.ask(useGroup(event.GroupRequest{Op: event.AckEvents, Receipts: parked})), "receipt of a parked event")
	f(n.ask(useGroup(event.GroupRequest{Op: event.DiscardParked, Receipts: parked[:0]})), "list of receipts is empty")
	f(n.ask(useGroup(event.GroupRequest{Op: event.RetryEvents, Receipts: parked[:0]})), "list of receipts is empty")
	update := func(refilter bool, filter event.Filter) *event.Query {
		return useGroup(event.GroupRequest{Op: event.UpdateGroup, Refilter: refilter, Group: event.Group{Filter: filter}})
	}
	f(n.ask(update(false, event.Filter{Tags: []string{"eu"}})), "only with Refilter")
	n.wantNames(createGroup(actor.Second, event.Filter{}), "")
	f(n.ask(update(true, event.Filter{Names: []string{}})), "list of names in a filter is empty")
	f(n.ask(useGroup(event.GroupRequest{Op: event.FailEvents, Receipts: parked, Delay: math.MaxInt64})), "Delay must be")
}

func TestGuard_RepeatedRequestHasOneAnswer(t *testing.T) {
	n := newModuleNode(t, nil)
	n.wantNames(createGroup(actor.Second, event.Filter{}), "")
	n.wantNames(deleteEvents(event.Deletion{Kind: event.SetRule, Rule: event.Rule{MaxLength: 9}}), "")
	describe := useGroup(event.GroupRequest{Op: event.DescribeGroup})
	list := deleteEvents(event.Deletion{Kind: event.ShowRules})
	n.wantNames(describe, "")
	lag := describe.Group.State.Lag
	for _, q := range []*event.Query{describe, list, list} {
		n.wantNames(q, "")
	}
	if got := describe.Group.State.Lag; got != lag || lag == 0 || len(list.Deletion.Rules) != 1 {
		t.Errorf("the lag was %d and is %d, and the policies are %v", lag, got, list.Deletion.Rules)
	}
}

func TestGuard_RulesHasAllPolicies(t *testing.T) {
	n := newModuleNode(t, nil)
	prefix, exact := event.Rule{Prefix: "log-", MaxLength: 9}, event.Rule{Prefix: "cart-1", MaxLength: 9, Exact: true}
	n.wantNames(deleteEvents(event.Deletion{Kind: event.SetRule, Rule: prefix}), "")
	n.wantNames(deleteEvents(event.Deletion{Kind: event.SetRule, Rule: exact}), "")
	for _, kind := range []event.DeletionKind{event.SetRule, event.ShowRules, event.TryRule} {
		q := deleteEvents(event.Deletion{Kind: kind, Rule: prefix})
		n.wantNames(q, "")
		d := q.Deletion
		if len(d.Rules) != 2 || d.Rules[0].Rule != exact || d.Rules[1].Rule != prefix {
			t.Errorf("after kind %d, Rules is %v", kind, d.Rules)
		}
	}
}

func TestGuard_LikelyMistakesAreLoggedOnce(t *testing.T) {
	var log bytes.Buffer
	t.Run("node", func(t *testing.T) { // it is closed before its log is read
		n := newModuleNode(t, slog.New(slog.NewTextHandler(&log, nil)))
		for range 2 {
			careless := event.NewEvent{Stream: "a", Name: "Made", ID: uuid.Max, Timestamp: 7}
			if err := n.write(event.Transaction{Events: []event.NewEvent{careless}}); err != nil {
				t.Fatal(err)
			}
			n.wantNames(scanStream(event.StreamKey{ID: logStream}), "")
			n.wantNames(deleteEvents(event.Deletion{Kind: event.SetRule, Rule: event.Rule{Prefix: "x", MaxAge: 30}}), "")
		}
	})
	for _, want := range []string{
		"Transaction.Key is not set", "without GivenID", "without GivenTime", "StreamKey.Key is not set",
		"MaxAge counts milliseconds",
	} {
		if got := strings.Count(log.String(), want); got != 1 {
			t.Errorf("the log has %q %d times:\n%s", want, got, &log)
		}
	}
}

// The connection remembers where its last page has ended, and must not do so in the memory of the module.
func TestModule_MayReuseThePullOfAPage(t *testing.T) {
	n := newModuleNode(t, nil)
	q := &event.Query{Selection: event.Selection{Kind: event.PullEvents, Limit: 1}}
	q.Pull = createGroup(0, event.Filter{}).Pull
	n.wantNames(q, "Opened")
	q.Pull.At = q.Pull.Next
	for i := range q.Pull.Numbers {
		q.Pull.Numbers[i] *= 2
	}
	n.wantNames(q, "Closed")
}
