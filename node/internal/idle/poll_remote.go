package idle

import (
	"encoding/binary"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/node/wire"
)

// A node also polls the buckets for which it has no row. The map only says whom to ask. The term and the voters come
// from the row of the leader, so an outdated map can only make a poll fail (decision 0263).

// remotePoll is the state of such a poll.
type remotePoll struct {
	awaited []uint32   // the nodes that were asked, and have not answered
	rows    []wire.Row // the answers
}

// AddRemote is [Poll.Add] for a bucket that the node reads from other nodes.
func (p *Poll) AddRemote(env *actor.Env, id event.BucketID, m *placement.Map) bool {
	if !m.Known() || !env.Peers.HasMet(p.node) {
		return false
	}
	p.begin(env)
	homes := m.Buckets[id].Homes
	asked := make([]uint32, 0, len(homes))
	for _, node := range homes {
		switch {
		case uint32(node) == p.node || !env.Peers.HasMet(uint32(node)) || m.State(node) == placement.Removed:
		case p.peers[node].isLate:
			p.peers[node].isWanted = true
		default:
			asked = append(asked, uint32(node))
		}
	}
	if len(homes) < 2 || len(asked) <= len(homes)/2 { // a bucket's only voter has no row
		return false
	}
	for _, node := range asked {
		p.peers[node].buckets = append(p.peers[node].buckets, id)
	}
	remote := &remotePoll{awaited: asked, rows: make([]wire.Row, 0, len(asked))}
	p.buckets[id] = polledBucket{question: p.number, deadline: env.Now + AnswerMax, remote: remote}
	p.open++
	return true
}

// takeRemoteRow counts the row of a node, and ends the poll once a leader has a majority, or all nodes have answered.
func (p *Poll) takeRemoteRow(env *actor.Env, node uint32, row *wire.Row) {
	b := p.buckets[row.Bucket].remote
	i := slices.Index(b.awaited, node)
	if i < 0 {
		return
	}
	b.awaited = slices.Delete(b.awaited, i, i+1)
	b.rows = append(b.rows, *row)
	if at := slices.IndexFunc(b.rows, b.hasMajority); at >= 0 {
		env.Hooks.Sometimes("poll: read index without a replica")
		leader := &b.rows[at]
		p.end(Result{Bucket: row.Bucket, Term: leader.Term, Leader: leader.Replica, Index: leader.Commit})
	} else if len(b.awaited) == 0 {
		p.end(Result{Bucket: row.Bucket})
	}
}

// hasMajority reports whether a row is that of a leader, and a majority of that leader's voters have named its term.
func (b *remotePoll) hasMajority(leader wire.Row) bool {
	voters, agreed := 0, 0
	for rest := leader.Voters; len(rest) > 0; voters++ {
		id, size := binary.Uvarint(rest)
		if size <= 0 {
			return false
		}
		rest = rest[size:]
		agrees := func(row wire.Row) bool { return row.Replica == id && row.Term == leader.Term }
		if slices.ContainsFunc(b.rows, agrees) {
			agreed++
		}
	}
	return agreed > voters/2
}
