package console

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/google/uuid"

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
	IsPaused      bool
	Held          uint64 // streams that wait behind a parked event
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
	paused := field(reply, "paused")
	g.IsPaused, _ = paused.Bool()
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

// A groupRow is an event that a group has parked, leased or delayed.
type groupRow struct {
	row
	Tries                  int64
	Receipt, Cause, Reason string
	Consumer               string        // who has it; "": it is not leased
	Due                    time.Duration // until its lease or its delay ends
}

// A groupList is a page of EGROUP PARKED or EGROUP PENDING.
type groupList struct {
	From   uint64
	Rows   []groupRow
	next   uint64 // 0: there are no more
	readAt time.Time
}

// groupPage shows a group, and a part of its pending and of its parked events.
type groupPage struct {
	name string

	Group           group
	Pending, Parked groupList
	Terminal        terminal
}

func parseGroup(q *query) page {
	p := &groupPage{name: q.name("name")}
	p.Parked.From, _ = q.number("from")
	p.Pending.From, _ = q.number("pending")
	if p.name == "" {
		q.expected("name", "the name of a group")
	}
	return p
}

func (p *groupPage) Title() string { return p.name }

// NextParked is the link to the next parked events, or "".
func (p *groupPage) NextParked() string { return p.nextLink("from", &p.Parked) }

// NextPending is the link to the next pending events, or "".
func (p *groupPage) NextPending() string { return p.nextLink("pending", &p.Pending) }

func (p *groupPage) nextLink(parameter string, l *groupList) string {
	if l.next == 0 {
		return ""
	}
	return link("group", "name", p.name, parameter, l.next)
}

func (p *groupPage) load(ctx context.Context, v *visit) error {
	state, err := v.db.Do(ctx, "EGROUP", "STATE", p.name)
	if codeOf(err) == "NOTFOUND" {
		return &failure{http.StatusNotFound, "There is no group with this name."}
	} else if err != nil {
		return err
	}
	g := groupOf(state)
	if err := p.Parked.refresh(ctx, v, "PARKED", p.name, g.Parked != p.Group.Parked); err != nil {
		return err
	}
	if err := p.loadPending(ctx, v, &g); err != nil {
		return err
	}
	p.Group = g
	p.Terminal = terminalFor(ctx, v)
	return nil
}

func (p *groupPage) loadPending(ctx context.Context, v *visit, g *group) error {
	consumers, err := v.db.Do(ctx, "EGROUP", "CONSUMERS", p.name)
	if err != nil {
		return err
	}
	g.setConsumers(consumers)
	changed := g.Delayed != p.Group.Delayed || (g.Pending == 0) != (p.Group.Pending == 0)
	return p.Pending.refresh(ctx, v, "PENDING", p.name, changed)
}

// refresh reads the list if it has changed or is old. Its events come with their whole payloads.
func (l *groupList) refresh(ctx context.Context, v *visit, subcommand, name string, changed bool) error {
	if !changed && time.Since(l.readAt) < rowsFresh {
		return nil
	}
	return l.read(ctx, v, subcommand, name, rowsMax)
}

func (l *groupList) read(ctx context.Context, v *visit, subcommand, name string, limit int) error {
	reply, err := v.db.Do(ctx, "EGROUP", subcommand, name, "FROM", l.From, "COUNT", limit)
	if err != nil {
		return err
	}
	read := groupList{From: l.From, readAt: time.Now()}
	for _, item := range field(reply, "events").Elems {
		text := func(name string) string { return field(item, name).Text() }
		e := client.Event{
			Stream: text("stream_id"), Name: text("event_name"), Version: uint64(field(item, "stream_version").Int),
			Time: time.UnixMilli(field(item, "timestamp").Int),
		}
		if e.PartitionKey, err = uuid.Parse(text("partition_key")); err != nil {
			return err
		}
		v.size += len(text("payload")) + len(text("metadata"))
		read.Rows = append(read.Rows, groupRow{
			row: rowOf(&e), Tries: field(item, "tries").Int, Receipt: text("receipt"), Cause: text("cause"),
			Reason: text("reason"), Consumer: text("consumer"),
			Due: time.Duration(field(item, "due_ms").Int) * time.Millisecond,
		})
	}
	if more, _ := field(reply, "has_more").Bool(); more {
		read.next = uint64(field(reply, "next").Int)
	}
	*l = read
	return nil
}
