package client

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"sierradb/core/event"
)

// A Group is a selection of events that workers share: see [Client.Work]. Fields that are zero have their default.
type Group struct {
	Name    string
	Prefix  string        // of the ids of its streams
	Events  []string      // their names; nil: all
	From    string        // where a new group begins: Latest, Beginning, Since or a position
	Timeout time.Duration // for which a worker may be silent about its events, 30 s
	Tries   int           // after so many an event is parked, 5
	Query   Query         // takes the place of Prefix and Events, for tags, several items or several prefixes
	// After has the group deliver each event only that long after it was stored, which makes timeouts.
	After time.Duration
	// AfterDue has the group deliver each event at its own [NewEvent.Due]. It excludes After, and can't be changed.
	AfterDue bool
	// Force creates the group even if a retention policy deletes its events before they are due. It is not stored.
	Force bool
	// OnPark is Hold by default, and then accepts an existing group with either value.
	OnPark OnPark
	// GroupPause is set by Groups. CreateGroup ignores it.
	GroupPause
}

// OnPark says what becomes of the later events of a stream when a group parks an event.
type OnPark string

// The values of OnPark.
const (
	Hold     OnPark = "HOLD"     // they wait until the parked event is replayed, discarded or deleted
	Overtake OnPark = "OVERTAKE" // they are delivered, which suits independent jobs
)

// CreateGroup makes a group, unless it exists with the same settings: each worker may call it when it starts. A new
// group needs From.
func (c *Client) CreateGroup(ctx context.Context, g Group) error {
	what := All().Prefix(g.Prefix)
	if g.Events != nil {
		what = what.Events(g.Events...)
	}
	if len(g.Query.Prefixes)+len(g.Query.Items) > 0 {
		what = what.Query(g.Query)
	}
	if err := what.check(c); err != nil {
		return err
	}
	cmd := what.filter(newCommand("EGROUP", "CREATE", g.Name)).groupStart(g.From)
	if mistake := missingUnit("Group.After", g.After); mistake != "" { // all timeouts would fire at once
		return invalidArg("%s", mistake)
	}
	if g.After != 0 {
		cmd.word("AFTER").word(millisOf(g.After))
	}
	if g.AfterDue {
		cmd.word("AFTER").word("DUE")
	}
	if g.Force {
		cmd.word("FORCE")
	}
	if g.OnPark != "" {
		cmd.word("ONPARK").word(string(g.OnPark))
	}
	if g.After == 0 && g.Timeout >= longTimeout {
		c.warn("the Timeout of a group delays no event, and only says how long those of a silent worker wait; for a " +
			"delay, set After. Workers extend their leases, so a slow handler needs no long Timeout")
	}
	return c.runWithSettings(ctx, cmd, g.Timeout, g.Tries)
}

// groupStart adds where a group begins, unless that is not given.
func (c *command) groupStart(from string) *command {
	if millis, ok := strings.CutPrefix(from, sinceBegins); ok {
		return c.word("FROM").word("TIME").word(millis)
	}
	if from != Start {
		c.word("FROM").word(from)
	}
	return c
}

// longTimeout is from where on a Timeout is probably meant as a delay.
const longTimeout = 5 * time.Minute

// Groups returns the groups that the user may use. Their From is empty. A group has a Query only if Prefix and
// Events can't express its filter.
func (c *Client) Groups(ctx context.Context) ([]Group, error) {
	v, _, err := c.run(ctx, retryRead, newCommand("EGROUP", "LIST"))
	if err != nil {
		return nil, err
	}
	groups := make([]Group, len(v.Elems))
	for i, elem := range v.Elems {
		r := fieldReader{v: elem}
		events := r.get("events")
		groups[i] = Group{
			Name: r.text("group"), Prefix: r.text("prefix"), Tries: int(r.count("tries")),
			Timeout: time.Duration(r.count("timeout_ms")) * time.Millisecond,
			After:   time.Duration(r.countIfAny("after_ms")) * time.Millisecond,
			OnPark:  OnPark(strings.ToUpper(r.textIfAny("on_park"))), GroupPause: r.pause(),
		}
		_, groups[i].AfterDue = elem.Get("after_due")
		var ok bool
		if groups[i].Events, ok = textsFrom(&events); !ok && !events.IsNull() {
			r.fail("a list of names as events")
		}
		if _, has := elem.Get("filter"); has {
			groups[i].Prefix, groups[i].Events = "", nil
			groups[i].Query = r.query("filter")
		}
		if r.err != nil {
			return nil, r.err
		}
	}
	return groups, nil
}

// selectedNames returns nil for a group that selects events of any name.
func (g *Group) selectedNames() []string {
	if g.Events != nil {
		return g.Events
	}
	return g.Query.names()
}

// query reads the words of a filter.
func (r *fieldReader) query(name string) (q Query) {
	var item QueryItem
	for words := r.texts(name); len(words) > 0; {
		if words[0] == "OR" {
			q.Items = append(q.Items, item)
			item = QueryItem{}
			words = words[1:]
			continue
		}
		var err error
		switch {
		case len(words) < 2:
			r.fail("a filter as " + name)
			return Query{}
		case words[0] == "PREFIX":
			q.Prefixes = append(q.Prefixes, words[1])
		case words[0] == "EVENTS":
			item.Names, err = event.ParseNames(words[1])
		case words[0] == "TAG":
			item.Tags = append(item.Tags, words[1])
		}
		if err != nil {
			r.fail("a filter as " + name)
		}
		words = words[2:]
	}
	if len(item.Names)+len(item.Tags) > 0 {
		q.Items = append(q.Items, item)
	}
	return q
}

func (c *Client) runWithSettings(ctx context.Context, cmd *command, timeout time.Duration, tries int) error {
	if mistake := missingUnit("Group.Timeout", timeout); mistake != "" { // no node accepts 0 ms
		return &Error{Code: "INVALIDARG", Text: mistake}
	}
	if timeout != 0 {
		cmd.word("TIMEOUT").word(millisOf(timeout))
	}
	if tries != 0 {
		cmd.word("TRIES").word(strconv.Itoa(tries))
	}
	_, _, err := c.run(ctx, retryRead, cmd)
	return err
}

func millisOf(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// DropGroup ends a group, and deletes its progress. It gives [ErrNotFound] if there is none.
func (c *Client) DropGroup(ctx context.Context, name string) error {
	_, tried, err := c.run(ctx, retryRead, newCommand("EGROUP", "DROP", name))
	if tried.uncertain && errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

// GroupState says how far a group is.
type GroupState struct {
	Lag     uint64        // events that are not done, parked or held; with a filter and a long backlog, at most so many
	Behind  time.Duration // how long ago the oldest of them was stored
	Pending uint64        // those of them that workers have
	Delayed uint64        // those that wait for their next try
	Parked  uint64
	Missed  uint64 // events that were trimmed or expired before they were handled
	// Due is the time until the next event, while a group with After or AfterDue waits for one, and otherwise 0.
	Due time.Duration
	// FullBuckets counts the buckets in which leased and delayed events take all the room of the group, so that it
	// delivers no others there.
	FullBuckets uint64
	// DelayedBehind is as Behind, for the oldest event that waits for its next try.
	DelayedBehind time.Duration
	// Held counts the streams that a parked event holds back.
	Held uint64
	GroupPause
}

// GroupState says how far a group is.
func (c *Client) GroupState(ctx context.Context, name string) (GroupState, error) {
	v, _, err := c.run(ctx, retryRead, newCommand("EGROUP", "STATE", name))
	if err != nil {
		return GroupState{}, err
	}
	r := fieldReader{v: v}
	s := GroupState{
		Lag: r.count("lag"), Behind: time.Duration(r.count("lag_ms")) * time.Millisecond, Pending: r.count("pending"),
		Delayed: r.count("delayed"), Parked: r.count("parked"), Missed: r.count("missed"),
		Due: time.Duration(r.countIfAny("due_ms")) * time.Millisecond, FullBuckets: r.countIfAny("full_buckets"),
		DelayedBehind: time.Duration(r.countIfAny("delayed_ms")) * time.Millisecond, Held: r.countIfAny("held"),
		GroupPause: r.pause(),
	}
	return s, r.err
}

// GroupPosition returns a position up to which a group has done or parked all events. A group or a reader with the same
// filter can begin there, and one with another filter after [Refilter].
func (c *Client) GroupPosition(ctx context.Context, name string) (string, error) {
	v, _, err := c.run(ctx, retryRead, newCommand("EGROUP", "STATE", name))
	if err != nil {
		return "", err
	}
	return positionIn(v)
}
