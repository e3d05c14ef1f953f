package console

import (
	"fmt"
	"time"

	"sierradb/internal/health"
)

// A verdict is that of "sierradb status", with what still works and what a further failure would do.
type verdict struct {
	health.Verdict
	health.Service
	Self         int
	SelfName     string // with its host
	Nodes, Up    int
	Buckets, Led int
	HasArchive   bool
	ArchiveState string
	ArchiveAge   time.Duration
	HasEvents    bool
	Events       uint64 // that were ever appended
	Troubled     int    // so many consumers need attention; only the overview counts them
}

func verdictOf(g *glance) verdict {
	backup, hasArchive := g.state.Get("backup")
	v := verdict{
		Verdict: health.Judge(g.state, nil), Service: health.ServiceOf(g.state), Self: int(field(g.state, "node").Int),
		Nodes: len(field(g.state, "nodes").Elems), Up: g.up, Buckets: g.buckets, Led: g.buckets - g.leaderless,
		HasArchive: hasArchive, ArchiveState: textOf(backup, "state"),
		ArchiveAge: time.Duration(field(backup, "age_ms").Int) * time.Millisecond,
	}
	v.SelfName = health.NameNodes(g.state, []int{v.Self})
	if g.sample != nil {
		v.HasEvents = true
		v.Events = g.sample.Events
	}
	return v
}

// Headline completes "The cluster is". The grade alone is the same for one node that is down as for all.
func (v verdict) Headline() string {
	switch {
	case v.IsFailing():
		return v.Outage()
	case v.Grade == health.Degraded:
		return "degraded, but serves"
	}
	return v.Grade
}

// HasOnlyTroubledConsumers reports whether the headline has to name the consumers, since it would say that all is well.
func (v verdict) HasOnlyTroubledConsumers() bool { return v.Grade == health.Healthy && v.Troubled > 0 }

// Works says which requests succeed.
func (v verdict) Works() string {
	some := func(n int) string { return fmt.Sprintf("%s of %s", number(n), count(v.Buckets, "bucket")) }
	switch {
	case v.Stopped > 0 && v.Stopped == v.Buckets:
		return "Reads and appends fail."
	case v.Stopped > 0 && v.Unwritable > 0:
		return fmt.Sprintf("Reads and appends fail in %s, and so do reads of all events. Appends also fail in %s more.",
			some(v.Stopped), number(v.Unwritable))
	case v.Stopped > 0:
		return fmt.Sprintf("Reads and appends fail in %s, and so do reads of all events. "+
			"The streams of the other buckets still work.", some(v.Stopped))
	case v.Unwritable > 0:
		return fmt.Sprintf("Appends fail in %s. Reads still work, except for corrupt events.", some(v.Unwritable))
	case v.HasWaitingClients:
		return "All buckets serve, but some clients wait or have just failed."
	}
	return "Reads and appends work."
}

// Margin says what the failure of a further node would do.
func (v verdict) Margin() string {
	failure := "The failure of one node"
	if v.Grade == health.Degraded {
		failure = "One more failure"
	}
	switch serving := v.Buckets - v.Stopped; {
	case v.Stopped > 0 && v.Up < v.Nodes:
		return "Start the nodes that are down. If they are running, this node is cut off: open the console on another."
	case serving == 0:
		return ""
	case v.Nodes == 1:
		return "The store has one node, and stops if that fails."
	case v.AtRisk == 0:
		return failure + " would stop no bucket."
	case v.AtRisk == serving:
		return fmt.Sprintf("%s can stop the store. It needs %s.", failure, v.Needed)
	}
	return fmt.Sprintf("%s can stop up to %s of %s. The store needs %s.", failure, number(v.AtRisk),
		count(v.Buckets, "bucket"), v.Needed)
}
