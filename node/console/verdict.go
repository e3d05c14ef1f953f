package console

import (
	"fmt"
	"slices"
	"time"

	"sierradb/client"
	"sierradb/internal/health"
)

// A verdict is that of "sierradb status", with what still works and what a further failure would do.
type verdict struct {
	health.Verdict
	service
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
		Verdict: health.Judge(g.state, nil), service: serviceOf(g.state), Self: int(field(g.state, "node").Int),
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
	case v.Stopped > 0 && v.Stopped == v.Buckets:
		return "down"
	case v.IsFailing():
		return "partly down"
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

// service says which buckets serve, and how close the others are to stopping.
type service struct {
	Stopped           int // buckets that serve neither reads nor appends
	Unwritable        int // further buckets that refuse appends
	HasWaitingClients bool
	AtRisk            int    // the most buckets that the failure of a single node would stop
	Needed            string // the nodes whose failure would stop a bucket
}

// IsFailing reports whether some requests fail.
func (s service) IsFailing() bool { return s.Stopped+s.Unwritable > 0 }

// serviceOf reads a reply to ECLUSTER STATE.
func serviceOf(state client.Value) (s service) {
	var needed []int // a node for each bucket that needs it
	for _, b := range field(state, "buckets").Elems {
		voters := votersOf(b)
		switch {
		// The leader may not have resigned yet.
		case health.HasText(b, "state", "unavailable") || voters.reachable < voters.quorum:
			s.Stopped++
			continue
		case refusesAppends(textOf(b, "state")) || len(voters.storing) < voters.quorum:
			s.Unwritable++
		}
		needed = append(needed, voters.needed()...)
	}
	stops := make(map[int]int)
	for _, node := range needed {
		stops[node]++
		s.AtRisk = max(s.AtRisk, stops[node])
	}
	s.Needed = health.NameNodes(state, needed)
	s.HasWaitingClients = slices.ContainsFunc(field(state, "nodes").Elems, func(n client.Value) bool {
		return health.HasText(n, "state", "up") && !health.ServesClients(n)
	})
	return s
}

// refusesAppends reports whether a replica in some state stores no further events. The state of a bucket is that of its
// leader, so a bucket may be "ok" although the disks of all its followers are full.
func refusesAppends(state string) bool {
	return slices.Contains([]string{"unavailable", "full", "read_only", "damaged"}, state)
}

// voters are the replicas of a bucket that a majority is made of.
type voters struct {
	quorum, reachable int
	storing           []int // the nodes of those that store further events
	faultless         []int // the nodes of those that have no fault at all
}

func votersOf(bucket client.Value) (v voters) {
	all := 0
	for _, r := range field(bucket, "replicas").Elems {
		state, node := textOf(r, "state"), int(field(r, "node").Int)
		if isSpare(client.ClusterReplica{State: state}) {
			continue
		}
		all++
		v.reachable += oneIf(state != "unavailable")
		if !refusesAppends(state) {
			v.storing = append(v.storing, node)
		}
		if state == "ok" {
			v.faultless = append(v.faultless, node)
		}
	}
	v.quorum = all/2 + 1
	return v
}

// needed returns the nodes whose failure can stop the bucket. A replica with a fault may be unable to stand in for one.
func (v voters) needed() []int {
	switch {
	case len(v.storing) <= v.quorum:
		return v.storing
	case len(v.faultless) <= v.quorum:
		return v.faultless
	}
	return nil
}
