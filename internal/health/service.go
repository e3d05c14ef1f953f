package health

import (
	"slices"

	"sierradb/commands/resp3"
)

// Service says which buckets serve, and how close the others are to stopping.
type Service struct {
	Stopped           int // buckets that serve neither reads nor appends
	Unwritable        int // further buckets that refuse appends
	HasWaitingClients bool
	AtRisk            int    // the most buckets that the failure of a single node would stop
	Needed            string // the nodes whose failure would stop a bucket

	buckets int
}

// IsFailing reports whether some requests fail.
func (s Service) IsFailing() bool { return s.Stopped+s.Unwritable > 0 }

// Outage completes "the cluster is" if some requests fail, and is otherwise empty.
func (s Service) Outage() string {
	switch {
	case s.Stopped > 0 && s.Stopped == s.buckets:
		return "down"
	case s.IsFailing():
		return "partly down"
	}
	return ""
}

// ServiceOf reads a reply to ECLUSTER STATE.
func ServiceOf(state resp3.Value) (s Service) {
	s.buckets = len(ListIn(state, "buckets"))
	var needed []int // a node for each bucket that needs it
	for _, b := range ListIn(state, "buckets") {
		voters := votersOf(b)
		switch {
		// The leader may not have resigned yet.
		case HasText(b, "state", "unavailable") || voters.reachable < voters.quorum:
			s.Stopped++
			continue
		case refusesAppends(TextIn(b, "state")) || len(voters.storing) < voters.quorum:
			s.Unwritable++
		}
		needed = append(needed, voters.needed()...)
	}
	stops := make(map[int]int)
	for _, node := range needed {
		stops[node]++
		s.AtRisk = max(s.AtRisk, stops[node])
	}
	s.Needed = NameNodes(state, needed)
	s.HasWaitingClients = slices.ContainsFunc(ListIn(state, "nodes"), func(n resp3.Value) bool {
		return HasText(n, "state", "up") && !ServesClients(n)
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

func votersOf(bucket resp3.Value) (v voters) {
	all := 0
	for _, r := range ListIn(bucket, "replicas") {
		state, node := TextIn(r, "state"), int(NumberIn(r, "node"))
		if state == "filling" || state == "standby" || state == "leaving" {
			continue
		}
		all++
		if state != "unavailable" {
			v.reachable++
		}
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
