package console

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"sierradb/client"
	"sierradb/core/access"
	"sierradb/internal/health"
)

const (
	overviewRows = 10 // of the latest events, and of each kind of thing that needs attention
	// listingWork is what a page of streams costs beyond its requests to the buckets.
	listingWork = 20
)

// overviewPage is the first page: the verdict, what needs attention, charts, the latest events and the categories.
type overviewPage struct {
	Verdict                verdict
	HasCharts, ReadsOfUser bool
	Faults                 []fault
	MoreFaults             int

	Limits     access.Streams
	IsAdmin    bool
	ReadsNone  bool // the user may read no stream
	Consumers  consumerList
	Latest     latestPart
	Categories categoryList

	FirstAppend string // the command, for an empty store

	counters []byte // for the charts, as JSON
}

// A fault is something about the cluster that needs attention.
type fault struct {
	Subject, Tag, Text string
	Heard              time.Duration // how long ago a node that is down was last seen; 0: it was not
	IsDown             bool
}

type latestPart struct {
	part
	latestPage
}

func parseOverview(*query) page {
	return &overviewPage{Latest: latestPart{latestPage: newLatest("", overviewRows, 2)}}
}

func (p *overviewPage) Title() string       { return "Overview" }
func (p *overviewPage) rest() time.Duration { return glanceRest }
func (p *overviewPage) sample() []byte      { return p.counters }

func (p *overviewPage) load(ctx context.Context, v *visit) error {
	user, err := v.user()
	if err != nil {
		return err
	}
	g, err := glanceAt(ctx, v)
	if err != nil {
		return err
	}
	p.judge(ctx, v, &g)
	if err := p.noteCounters(v, &g); err != nil {
		return err
	}
	if err := p.Consumers.refresh(ctx, v, &g, user); err != nil {
		return err
	}
	p.Verdict.Troubled = p.Consumers.Troubled
	p.IsAdmin = user.Admin
	p.ReadsNone = len(user.Read) == 0
	if p.ReadsNone {
		return nil
	}
	p.Limits = v.limits()
	p.FirstAppend = firstAppend(ctx, v)
	if err := p.Latest.refresh(ctx, v, &g, 1, p.Latest.loadRound); err != nil {
		return err
	}
	return p.Categories.refresh(ctx, v, &g, g.buckets+listingWork, p.Categories.load)
}

func (l *latestPart) loadRound(ctx context.Context, v *visit) (bool, error) {
	l.latestPage.readAt = time.Time{} // the change may have been a deletion
	err := l.load(ctx, v)
	return !l.Reading, err
}

func (p *overviewPage) noteCounters(v *visit, g *glance) (err error) {
	p.HasCharts = g.sample != nil
	if !p.HasCharts {
		return nil
	}
	s := *g.sample
	p.ReadsOfUser = s.IsReadOfUser
	s.Read -= min(s.Read, v.allEvents) // the page's own reads would hide those of a quiet application
	p.counters, err = json.Marshal(s)
	return err
}

// judge fills in the verdict, and its details.
func (p *overviewPage) judge(ctx context.Context, v *visit, g *glance) {
	p.Verdict = verdictOf(g)
	var faults []fault
	for _, n := range field(g.state, "nodes").Elems {
		if what := health.NodeFaults(n); len(what) > 0 {
			faults = append(faults, nodeFault(n, what))
		}
	}
	if health.ArchiveFails(g.state) {
		backup := field(g.state, "backup")
		faults = append(faults, fault{Subject: "Archive", Tag: textOf(backup, "state"), Text: textOf(backup, "error")})
	}
	for _, list := range []string{"stalled", "waiting"} {
		for _, item := range field(g.state, list).Elems {
			faults = append(faults, clusterFault(list, item.Text()))
		}
	}
	if p.Verdict.Grade != health.Healthy {
		for _, advice := range adviceOf(ctx, v) {
			faults = append(faults, clusterFault("advice", advice))
		}
	}
	if len(faults) == 0 && p.Verdict.Grade != health.Healthy {
		faults = append(faults, clusterFault(p.Verdict.Grade, strings.Join(p.Verdict.Reasons, "; ")))
	}
	p.Faults = slices.Clip(faults[:min(len(faults), overviewRows)])
	p.MoreFaults = len(faults) - len(p.Faults)
}

func clusterFault(tag, text string) fault { return fault{Subject: "Cluster", Tag: tag, Text: text} }

func nodeFault(n client.Value, what []string) fault {
	f := fault{Subject: "N" + health.NodeName(n)[1:], Tag: stateWord(textOf(n, "state"))}
	if f.Tag == "up" {
		f.Text = "a node " + strings.Join(what, ", and ")
		f.Tag = "faulty"
		return f
	}
	f.Text = textOf(n, "reason")
	f.IsDown = true
	if f.Tag != "unheard" {
		f.Heard = time.Duration(field(n, "heard_ms").Int) * time.Millisecond
	}
	return f
}

// Troubled returns the first consumers that need attention.
func (p *overviewPage) Troubled() []consumer {
	return p.Consumers.All[:min(p.Consumers.Troubled, overviewRows)]
}

// MoreTroubled counts the others.
func (p *overviewPage) MoreTroubled() int { return p.Consumers.Troubled - len(p.Troubled()) }

// HaveMissed returns the groups whose only fault is that they have missed events at an unknown time.
func (p *overviewPage) HaveMissed() (groups []*group) {
	for _, c := range p.Consumers.All {
		if c.condition == consumerHasMissed {
			groups = append(groups, c.Group)
		}
	}
	return groups
}
