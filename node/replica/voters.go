package replica

import (
	"slices"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// VoterSets returns the sets of nodes whose majority may have committed the last entries of a log, given the members
// of the founding and all changes of members in that log. There are several sets if the log ends in the middle of a
// change, or with changes above the commit index.
func VoterSets(members []event.Member, changes []segment.Entry, commit, restoredAt uint64) ([][]uint32, error) {
	g, err := newGroup(members, members[0].Node, 0)
	if err != nil {
		return nil, err
	}
	g.restoredAt = restoredAt
	var sets [][]uint32
	for _, e := range changes {
		if e.Index > commit {
			sets = g.appendVoterSets(sets)
		}
		if err := g.replay(e); err != nil {
			return nil, err
		}
	}
	return g.appendVoterSets(sets), nil
}

// appendVoterSets appends the nodes of the present voters, unless sets has them already.
func (g *group) appendVoterSets(sets [][]uint32) [][]uint32 {
	for _, voters := range [][]uint64{g.conf.Voters, g.conf.VotersOutgoing} {
		var nodes []uint32
		for _, id := range voters {
			node, _ := g.nodeOf(id) // the change that adds a member names its node
			nodes = append(nodes, node)
		}
		slices.Sort(nodes)
		if len(nodes) > 0 && !slices.ContainsFunc(sets, func(set []uint32) bool { return slices.Equal(set, nodes) }) {
			sets = append(sets, nodes)
		}
	}
	return sets
}
