package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/core/access"
	"sierradb/core/status"
	"sierradb/internal/health"
)

// readersRest is the least time between two lists of the readers, for which each node asks all its connections. It is
// a variable for tests.
var readersRest = 4 * time.Second

const (
	readersRestMax = 15 * time.Second
	// lookedUpMax is for how many readers, and for how many groups, a list reads the event that holds them up.
	lookedUpMax = 10
)

// The conditions of a consumer, from the best to the worst.
const (
	consumerWell = iota
	consumerHasMissed
	consumerUnknown
	consumerParks // or is paused
	consumerMisses
	consumerStuck
)

// A consumer is a group or a reader.
type consumer struct {
	Group  *group // nil for a reader
	Reader health.Reader
	First  *row   // the first event that it lacks, if that was read
	Nodes  string // that serve a reader, with their hosts

	condition int
	lag       uint64
}

// IsStalled reports whether a reader makes no progress, also if it is not stuck for lack of a name.
func (c consumer) IsStalled() bool { return c.Reader.Stalled >= time.Duration(status.StuckAfter) }

// consumerList has the consumers of the cluster that its user may see.
type consumerList struct {
	All      []consumer // the worst first
	Troubled int        // so many of them need attention
	Lacks    []string   // what the list does not show

	SeesReaders bool // the user may list them

	readersPart, groupsPart part
	readers                 []health.Reader
	gaps                    []string
	up                      int             // how many nodes were up when the readers were listed
	events                  map[string]*row // that readers lack, by id; nil for one that can't be read
	groups                  groupStates
}

func (l *consumerList) refresh(ctx context.Context, v *visit, g *glance, user *access.User) error {
	l.SeesReaders = user.SeesReaders()
	if p := &l.readersPart; l.SeesReaders && (g.up != l.up || !time.Now().Before(p.nextAt)) {
		l.up = g.up
		began := time.Now()
		if err := p.read(ctx, v, func(ctx context.Context) error { return l.loadReaders(ctx, v, g) }); err != nil {
			return err
		}
		p.nextAt = time.Now().Add(min(readersRest*(1+time.Since(began)/(40*time.Millisecond)), readersRestMax))
	}
	if len(user.Read) > 0 {
		if slices.ContainsFunc(l.groups.List, group.mayHaveChanged) {
			l.groupsPart.reads = min(l.groupsPart.reads, 1)
		}
		if err := l.groupsPart.refresh(ctx, v, g, g.buckets, l.loadGroups); err != nil {
			return err
		}
	}
	l.rank(g.state)
	l.noteLacks()
	return nil
}

func (l *consumerList) loadReaders(ctx context.Context, v *visit, g *glance) error {
	l.readers, l.gaps = nil, nil
	reply, err := v.db.Do(ctx, "ECLUSTER", "READERS")
	if err != nil {
		return err
	}
	l.readers = slices.DeleteFunc(health.ReadersIn(reply), func(r health.Reader) bool { return r.Name == clientName })
	l.gaps = health.ReaderGaps(reply)

	known := l.events
	if g.sample == nil || g.sample.Revision != l.readersPart.revision { // an event may have been erased
		known = nil
	}
	if g.sample != nil {
		l.readersPart.revision = g.sample.Revision
	}
	l.events = make(map[string]*row)
	for _, r := range l.readers[:min(len(l.readers), lookedUpMax)] {
		id, err := uuid.Parse(r.EventID)
		if err != nil || !r.IsStuck || g.leaderless > 0 || len(v.readable) == 0 {
			continue
		}
		if found, isKnown := known[r.EventID]; isKnown {
			l.events[r.EventID] = found
			continue
		}
		// Without the event, the row still links to its id.
		if e, isFound, err := v.db.Get(ctx, id); isFound {
			v.count(&e)
			l.events[r.EventID] = new(rowOf(&e))
		} else if err == nil || codeOf(err) == "NOPERM" {
			l.events[r.EventID] = nil
		}
	}
	return nil
}

func (l *consumerList) loadGroups(ctx context.Context, v *visit) (bool, error) {
	if _, err := l.groups.load(ctx, v, "", -1); err != nil {
		return false, err
	}
	looked := 0
	for i := range l.groups.List {
		g := &l.groups.List[i]
		g.first = nil // it may have been erased
		if g.condition() >= consumerParks && g.Trouble == "" && looked < lookedUpMax {
			looked++
			g.findFirst(ctx, v)
		}
	}
	return l.groups.isComplete, nil
}

func (l *consumerList) rank(state client.Value) {
	l.All, l.Troubled = nil, 0
	for _, r := range l.readers {
		c := consumer{Reader: r, First: l.events[r.EventID], Nodes: health.NameNodes(state, r.At), lag: r.Lag}
		if r.IsStuck {
			c.condition = consumerStuck
		}
		l.All = append(l.All, c)
	}
	for _, g := range l.groups.List {
		g.IsUnread = g.IsUnread || l.groupsPart.Trouble != ""
		if g.IsBehind() && l.groupsPart.reads > 0 { // nothing has changed since
			g.Behind += time.Since(g.readAt)
		}
		l.All = append(l.All, consumer{Group: &g, First: g.first, condition: g.condition(), lag: g.Lag})
	}
	slices.SortStableFunc(l.All, func(a, b consumer) int {
		return cmp.Or(b.condition-a.condition, cmp.Compare(b.lag, a.lag))
	})
	for _, c := range l.All {
		l.Troubled += oneIf(c.condition >= consumerParks)
	}
}

func (l *consumerList) noteLacks() {
	l.Lacks = slices.Clone(l.gaps)
	if trouble := l.readersPart.Trouble; trouble != "" {
		l.Lacks = append(l.Lacks, "the readers are not known: "+trouble)
	}
	if trouble := l.groupsPart.Trouble; trouble != "" {
		l.Lacks = append(l.Lacks, "the state of the groups is not known: "+trouble)
	} else if unread := l.groups.Unread(); unread > 0 {
		l.Lacks = append(l.Lacks, fmt.Sprintf("the state of %s of %s has not been read yet", number(unread),
			count(len(l.groups.List), "group")))
	}
}

// GroupsAge returns the age of the groups' figures, if they are out of date.
func (l consumerList) GroupsAge() time.Duration { return l.groupsPart.Age() }

// consumersPage lists the groups, and the readers of all nodes.
type consumersPage struct {
	From      uint64
	Limits    access.Streams
	Consumers consumerList
}

func parseConsumers(q *query) page {
	from, _ := q.number("from")
	return &consumersPage{From: from}
}

func (p *consumersPage) Title() string       { return "Consumers" }
func (p *consumersPage) rest() time.Duration { return glanceRest }

func (p *consumersPage) load(ctx context.Context, v *visit) error {
	user, err := v.user()
	if err != nil {
		return err
	}
	g, err := glanceAt(ctx, v)
	if err != nil {
		return err
	}
	p.Limits = v.limits()
	return p.Consumers.refresh(ctx, v, &g, user)
}

// Rows returns the consumers of this page.
func (p *consumersPage) Rows() []consumer {
	return firstRows(p.Consumers.All[min(p.From, uint64(len(p.Consumers.All))):])
}

// Next is the link to the next consumers, or "".
func (p *consumersPage) Next() string {
	if next := p.From + rowsMax; next < uint64(len(p.Consumers.All)) {
		return link("consumers", "from", next)
	}
	return ""
}
