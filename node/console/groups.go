package console

import (
	"cmp"
	"context"
	"slices"
	"time"

	"sierradb/client"
	"sierradb/core/access"
)

// A group is the settings and the state of a consumer group.
type group struct {
	Name, Prefix string
	Events       []string
	Filter       []string // all its words, if it has more than Prefix and Events
	Timeout      time.Duration
	Tries        int64
	Delay        time.Duration // of a group with AFTER
	IsByDueTime  bool          // it has AFTER DUE

	client.GroupState
	Consumers     []groupConsumer // those with the most events
	ConsumerCount int
	HasNoWorker   bool   // no consumer has asked for events lately; false if that is not known
	Trouble       string // why there is no state
	IsUnread      bool   // its state has not been read

	position string // up to which it has handled all events
	first    *row   // see findFirst
	round    int    // of groupStates, in which its state was read
	readAt   time.Time
	missedAt time.Time // when the page last saw Missed grow
}

type groupConsumer struct {
	Name    string
	Pending int64
	Idle    time.Duration
}

func (g group) Link() string { return link("group", "name", g.Name) }

// groupOf reads a reply of EGROUP STATE, or an item of EGROUP LIST.
func groupOf(reply client.Value) group {
	number := func(name string) uint64 { return uint64(field(reply, name).Int) }
	millis := func(name string) time.Duration { return time.Duration(number(name)) * time.Millisecond }
	g := group{
		Name: field(reply, "group").Text(), Prefix: field(reply, "prefix").Text(),
		Timeout: millis("timeout_ms"), Tries: field(reply, "tries").Int,
		Delay: millis("after_ms"), position: textOf(reply, "position"),
		GroupState: client.GroupState{
			Lag: number("lag"), Behind: millis("lag_ms"), Pending: number("pending"), Delayed: number("delayed"),
			Parked: number("parked"), Missed: number("missed"), Due: millis("due_ms"), FullBuckets: number("full_buckets"),
		},
	}
	g.Paused, _ = field(reply, "paused").Bool()
	g.PausedUntil = timeOf(reply, "paused_until")
	g.Held = number("held")
	_, g.IsByDueTime = reply.Get("after_due")
	for _, name := range field(reply, "events").Elems {
		g.Events = append(g.Events, name.Text())
	}
	for _, word := range field(reply, "filter").Elems {
		g.Filter = append(g.Filter, word.Text())
	}
	g.setConsumers(field(reply, "consumers"))
	return g
}

// Prefixes returns those of the group's streams, and nil if it takes all streams.
func (g group) Prefixes() []string {
	all := []string{g.Prefix}
	for i := 2; i+1 < len(g.Filter) && g.Filter[i] == "PREFIX"; i += 2 {
		all = append(all, g.Filter[i+1])
	}
	if slices.Contains(all, "") {
		return nil
	}
	return all
}

// Items returns the words of Filter that follow its prefixes.
func (g group) Items() []string {
	words := g.Filter
	for len(words) >= 2 && words[0] == "PREFIX" {
		words = words[2:]
	}
	return words
}

// setConsumers reads the list of EGROUP STATE or EGROUP CONSUMERS.
func (g *group) setConsumers(list client.Value) {
	var all []groupConsumer
	for _, c := range list.Elems {
		idle := time.Duration(field(c, "idle_ms").Int) * time.Millisecond
		all = append(all, groupConsumer{field(c, "consumer").Text(), field(c, "pending").Int, idle})
	}
	slices.SortStableFunc(all, func(a, b groupConsumer) int { return cmp.Compare(b.Pending, a.Pending) })
	g.Consumers, g.ConsumerCount = firstRows(all), len(all)
}

// readWorkers replaces the consumers that hold events by all that have asked for some.
func (g *group) readWorkers(ctx context.Context, v *visit) error {
	consumers, err := v.db.Do(ctx, "EGROUP", "CONSUMERS", g.Name)
	if err != nil {
		return err
	}
	g.setConsumers(consumers)
	g.HasNoWorker = g.ConsumerCount == 0
	return nil
}

// DueAt returns when the next event is due.
func (g group) DueAt() time.Time { return g.readAt.Add(g.Due) }

// groupsPage lists the groups that its user may use.
type groupsPage struct {
	After  string
	Limits access.Streams
	States groupStates
	Next   string
}

func parseGroups(q *query) page { return &groupsPage{After: q.name("after")} }

func (p *groupsPage) Title() string { return "Groups" }

func (p *groupsPage) load(ctx context.Context, v *visit) error {
	if _, err := v.rights(); err != nil {
		return err
	}
	hasMore, err := p.States.load(ctx, v, p.After, rowsMax)
	p.Limits = v.limits()
	p.Next = ""
	if list := p.States.List; hasMore && len(list) > 0 {
		p.Next = link("groups", "after", list[len(list)-1].Name)
	}
	return err
}
