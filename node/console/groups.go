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
	Timeout      time.Duration
	Tries        int64

	client.GroupState
	Consumers     []groupConsumer // those with the most events
	ConsumerCount int
	Trouble       string // why there is no state
}

type groupConsumer struct {
	Name    string
	Pending int64
}

func (g group) Link() string { return link("group", "name", g.Name) }

// groupOf reads a reply of EGROUP STATE, or an item of EGROUP LIST.
func groupOf(reply client.Value) group {
	number := func(name string) uint64 { return uint64(field(reply, name).Int) }
	millis := func(name string) time.Duration { return time.Duration(number(name)) * time.Millisecond }
	g := group{
		Name: field(reply, "group").Text(), Prefix: field(reply, "prefix").Text(),
		Timeout: millis("timeout_ms"), Tries: field(reply, "tries").Int,
		GroupState: client.GroupState{
			Lag: number("lag"), Behind: millis("lag_ms"), Pending: number("pending"), Delayed: number("delayed"),
			Parked: number("parked"), Missed: number("missed"),
		},
	}
	for _, name := range field(reply, "events").Elems {
		g.Events = append(g.Events, name.Text())
	}
	var all []groupConsumer
	for _, c := range field(reply, "consumers").Elems {
		all = append(all, groupConsumer{field(c, "consumer").Text(), field(c, "pending").Int})
	}
	slices.SortStableFunc(all, func(a, b groupConsumer) int { return cmp.Compare(b.Pending, a.Pending) })
	g.Consumers, g.ConsumerCount = firstRows(all), len(all)
	return g
}

// groupsPage lists the groups that its user may use.
type groupsPage struct {
	After  string
	Limits access.Streams
	Groups []group
	Next   string
}

func parseGroups(q *query) page { return &groupsPage{After: q.name("after")} }

func (p *groupsPage) Title() string { return "Groups" }

func (p *groupsPage) load(ctx context.Context, v *visit) error {
	if _, err := v.rights(); err != nil {
		return err
	}
	list, err := v.db.Do(ctx, "EGROUP", "LIST")
	if err != nil {
		return err
	}
	p.Limits, p.Groups, p.Next = v.limits(), nil, ""
	for _, item := range list.Elems {
		g := groupOf(item)
		if g.Name <= p.After {
			continue
		}
		if n := len(p.Groups); n == rowsMax || n > 0 && v.spent() {
			p.Next = link("groups", "after", p.Groups[n-1].Name)
			break
		}
		switch state, err := v.db.Do(ctx, "EGROUP", "STATE", g.Name); {
		case err == nil:
			g = groupOf(state)
		case codeOf(err) == "NOTFOUND": // it was dropped meanwhile
			continue
		case codeOf(err) == "READERR": // corruption stops only the groups that come to it
			g.Trouble = err.Error()
		default: // each group needs all buckets, so the others would fail, too
			return err
		}
		p.Groups = append(p.Groups, g)
	}
	return nil
}

// A parkedRow is an event that a group has given up.
type parkedRow struct {
	row
	Tries                  int64
	Receipt, Cause, Reason string
}

// groupPage shows a group, and a part of its parked events.
type groupPage struct {
	name string
	From uint64

	Group  group
	Rows   []parkedRow
	Next   string
	readAt time.Time // of Rows
}

func parseGroup(q *query) page {
	p := &groupPage{name: q.name("name")}
	p.From, _ = q.number("from")
	if p.name == "" {
		q.expected("name", "the name of a group")
	}
	return p
}

func (p *groupPage) Title() string { return p.name }

func (p *groupPage) load(ctx context.Context, v *visit) error {
	state, err := v.db.Do(ctx, "EGROUP", "STATE", p.name)
	if codeOf(err) == "NOTFOUND" {
		return &failure{http.StatusNotFound, "There is no group with this name."}
	} else if err != nil {
		return err
	}
	g := groupOf(state)
	if g.Parked != p.Group.Parked || time.Since(p.readAt) >= rowsFresh { // they come with their whole payloads
		if err := p.readParked(ctx, v); err != nil {
			return err
		}
	}
	p.Group = g
	return nil
}

func (p *groupPage) readParked(ctx context.Context, v *visit) error {
	reply, err := v.db.Do(ctx, "EGROUP", "PARKED", p.name, "FROM", p.From, "COUNT", rowsMax)
	if err != nil {
		return err
	}
	var rows []parkedRow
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
		tries := field(item, "tries").Int
		rows = append(rows, parkedRow{rowOf(&e), tries, text("receipt"), text("cause"), text("reason")})
	}
	p.Rows, p.Next, p.readAt = rows, "", time.Now()
	if more, _ := field(reply, "has_more").Bool(); more {
		p.Next = link("group", "name", p.name, "from", field(reply, "next").Int)
	}
	return nil
}
