package console

import (
	"context"
	"net/http"
	"slices"
	"time"

	"sierradb/client"
)

// A groupRow is an event that a group has parked, leased or delayed.
type groupRow struct {
	row
	Tries                  int64
	Receipt, Cause, Reason string
	Consumer               string        // who has it; "": it is not leased
	Due                    time.Duration // until its lease or its delay ends
	Remedies               remedies
	HoldsStream            bool
	Later                  uint64 // events of the stream that it holds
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
	Oldest          *row // that the group has not finished, if that is known
	Remedies        remedies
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

// HeldStreams returns the first streams that the parked events of this page hold back.
func (p *groupPage) HeldStreams() (held []stream) {
	for _, r := range p.Parked.Rows {
		if r.HoldsStream && len(held) < overviewRows && !slices.Contains(held, r.Stream) {
			held = append(held, r.Stream)
		}
	}
	return held
}

// load reads a list only if it has changed or is old, because its events come with their whole payloads.
func (p *groupPage) load(ctx context.Context, v *visit) error {
	state, err := v.db.Do(ctx, "EGROUP", "STATE", p.name)
	if codeOf(err) == "NOTFOUND" {
		return &failure{http.StatusNotFound, "There is no group with this name."}
	} else if err != nil {
		return err
	}
	g, old := groupOf(state), &p.Group
	g.readAt = time.Now()
	if err := g.readWorkers(ctx, v); err != nil {
		return err
	}
	isUnparked := g.Parked != old.Parked || g.Held != old.Held
	if isUnparked || p.Parked.isOld() {
		if err := p.loadParked(ctx, v, &g); err != nil {
			return err
		}
	}
	hasMoved := g.Delayed != old.Delayed || (g.Pending == 0) != (old.Pending == 0) || (g.Lag == 0) != (old.Lag == 0)
	if hasMoved || isUnparked || p.Pending.isOld() {
		if err := p.Pending.read(ctx, v, "PENDING", p.name, rowsMax); err != nil {
			return err
		}
		p.Oldest = g.findOldest(ctx, v)
	}
	p.Group = g
	p.Remedies = remediesFor(ctx, v, p.name)
	return nil
}

func (p *groupPage) loadParked(ctx context.Context, v *visit, g *group) error {
	if err := p.Parked.read(ctx, v, "PARKED", p.name, rowsMax); err != nil || g.Held == 0 {
		return err
	}
	for i := range p.Parked.Rows {
		if err := p.Parked.Rows[i].findHold(ctx, v, g); err != nil {
			return err
		}
	}
	return nil
}

// findHold finds out whether a parked event holds back its stream. If only some do, because ONPARK was changed, the
// last event of the stream tells.
func (r *groupRow) findHold(ctx context.Context, v *visit, g *group) error {
	s, err := v.find(ctx, r.Stream)
	if err != nil {
		return err
	}
	r.Later = s.Length - min(s.Length, r.Version+1)
	r.HoldsStream = g.Held >= g.Parked
	if r.HoldsStream || r.Later == 0 || v.spent() {
		return nil
	}
	_, err = v.scan(ctx, s, client.ScanOptions{Backwards: true, Limit: 1}, func(last *client.Event, _ uint64) bool {
		state, _ := v.db.JobState(ctx, g.Name, last.ID) // the row is of use without it
		r.HoldsStream = state.Why == "parked"
		return false
	})
	return err
}

func (l *groupList) isOld() bool { return time.Since(l.readAt) >= rowsFresh }

func (l *groupList) read(ctx context.Context, v *visit, subcommand, name string, limit int) error {
	reply, err := v.db.Do(ctx, "EGROUP", subcommand, name, "FROM", l.From, "COUNT", limit)
	if err != nil {
		return err
	}
	read, commands := groupList{From: l.From, readAt: time.Now()}, remediesFor(ctx, v, name)
	for _, item := range field(reply, "events").Elems {
		e, err := listedEvent(item)
		if err != nil {
			return err
		}
		v.size += len(e.Payload) + len(e.Metadata)
		read.Rows = append(read.Rows, groupRow{
			row: rowOf(&e), Tries: field(item, "tries").Int, Receipt: textOf(item, "receipt"), Cause: textOf(item, "cause"),
			Reason: textOf(item, "reason"), Consumer: textOf(item, "consumer"), Remedies: commands,
			Due: time.Duration(field(item, "due_ms").Int) * time.Millisecond,
		})
	}
	if more, _ := field(reply, "has_more").Bool(); more {
		read.next = uint64(field(reply, "next").Int)
	}
	*l = read
	return nil
}
