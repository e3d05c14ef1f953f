// Package formation lets the nodes of a new cluster agree on its founding: the cluster's id, the
// salt of its checksums and the Raft ids of its members.
//
// Node 0 decides. Each other node asks it to join. Once all have asked, node 0 makes a founding,
// stores it and hands it out; each node stores it and says so. When all have, node 0 records that
// the cluster is formed and tells the others. Only then does any replica vote: if two processes
// call themselves node 0, at most one of them gets all others, and one that has a mere majority
// can do no harm.
//
// A node without data that asks a formed cluster is refused, if it was one of the founders: it may
// have voted before it lost its disk, and must not vote again under the same Raft id. When an
// operator says that its data is lost, it joins under a new one. So do nodes that were none of the
// founders, when a cluster grows.
//
// [Founder] is the actor of a node. It lives as long as the node, since others may ask it later.
// Messages may be lost, repeated and late: all that wait for an answer ask again with every tick,
// and an answer counts only if it repeats the number of a question of this life.
package formation

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"github.com/google/uuid"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
)

// Settings are what all nodes of a cluster have in common.
type Settings struct {
	Nodes       int
	Buckets     int
	Partitions  int
	SegmentSize int64 // 0: the default
}

// Store is the data directory of a node.
type Store interface {
	// Founding returns what is stored, nil if there is no database yet.
	Founding() *core.Founding
	// Formed reports whether all nodes are known to have stored the founding.
	Formed() bool
	// Found makes the database. When it returns, the founding is durable. id is the Raft id of a
	// node that joins a cluster that exists, else 0.
	Found(f *core.Founding, id uint64) error
	// Joined reports whether a node had joined the cluster after its founding when this process started.
	Joined(node int) bool
	// SetFormed records, durably, that all nodes have stored the founding.
	SetFormed() error
}

// ID is the id of a node's founder.
func ID() actor.ID { return actor.ID{Role: actor.Founder} }

// Done is the event that the founder sends to the Caller of its node when the cluster is formed,
// or, with an error, when it can't be.
const Done actor.Kind = 80

// Heard is the event that tells the founder that a node of the formed cluster runs. Token is its index.
const Heard actor.Kind = 81

const (
	tickEvery = 100 * actor.Millisecond
	tickToken = 1
	// freshTicks is how long node 0 remembers that a node wants to join.
	freshTicks = 20
)

// Founder is the actor.
type Founder struct {
	node     int
	settings Settings
	replaces bool // the data of this node is lost
	store    Store

	asking uint64         // number of this node's questions, random and not 0
	joined []int          // of node 0: by node, for how many ticks its wish to join still counts
	stored []uint64       // of node 0: by node, the number with which it said that it has stored the founding
	said   event.Forming  // what was reported last
	others map[int]string // why a node can't take part, by node
	heard  []bool         // by node: it has run in the cluster that is formed
	done   bool
}

var _ actor.Actor = (*Founder)(nil)

// New returns the founder of a node. replaces says that a node of this index was part of the
// cluster and has lost its data.
func New(node int, settings Settings, replaces bool, store Store) *Founder {
	return &Founder{node: node, settings: settings, replaces: replaces, store: store,
		joined: make([]int, settings.Nodes), stored: make([]uint64, settings.Nodes),
		heard: make([]bool, settings.Nodes), others: make(map[int]string)}
}

// message is all that founders send each other.
type message struct {
	Kind     string         `json:"kind"` // join, replace, exists, found, stored, formed, refused
	Asking   uint64         `json:"asking,omitempty"`
	Settings Settings       `json:"settings,omitzero"` // join
	Founding *core.Founding `json:"founding,omitempty"`
	Joins    bool           `json:"joins,omitempty"`  // found: the cluster is formed, and the node joins it
	Cluster  uuid.UUID      `json:"cluster,omitzero"` // stored, formed
	Reason   string         `json:"reason,omitempty"` // refused
}

// Step takes one event.
func (f *Founder) Step(env *actor.Env, ev *actor.Event) {
	switch ev.Kind {
	case actor.Start, actor.Tick:
		if f.done {
			return
		}
		if ev.Kind == actor.Start {
			f.ask(env)
		}
		env.After(tickEvery, tickToken)
		f.tick(env)
	case Heard:
		f.heard[ev.Token] = true
	case actor.Received:
		b, _ := ev.Body.([]byte)
		var m message
		if from := int(ev.Token); from != f.node && json.Unmarshal(b, &m) == nil {
			f.receive(env, from, &m)
		}
	}
}

// ask begins new questions. Answers to earlier ones don't count any more.
func (f *Founder) ask(env *actor.Env) { f.asking = 1 + env.Rand.Uint64n(math.MaxUint64) }

// Flush does nothing: every step is complete.
func (f *Founder) Flush(*actor.Env) {}

func (f *Founder) send(env *actor.Env, to int, m message) {
	b, err := json.Marshal(m)
	if err != nil {
		panic("formation: a message can't be encoded: " + err.Error())
	}
	env.Send(actor.Send{Node: uint32(to), To: env.Self, Body: b})
}

func (f *Founder) sendAll(env *actor.Env, m message) {
	for i := range f.settings.Nodes {
		if i != f.node {
			f.send(env, i, m)
		}
	}
}

// tick asks again for what is missing.
func (f *Founder) tick(env *actor.Env) {
	switch founding := f.store.Founding(); {
	case f.store.Formed():
		f.finish(env, nil)
	case f.node == 0 && !f.replaces:
		for i := range f.joined {
			f.joined[i] = max(0, f.joined[i]-1)
		}
		f.foundWhenComplete(env)
		if f.store.Founding() == nil {
			f.sendAll(env, message{Kind: "exists", Asking: f.asking}) // perhaps node 0 has lost its data
		}
		f.report(env)
	case founding == nil && f.replaces:
		f.sendAll(env, message{Kind: "replace", Asking: f.asking, Settings: f.settings})
		f.report(env)
	case founding == nil:
		f.send(env, 0, message{Kind: "join", Asking: f.asking, Settings: f.settings})
		f.report(env)
	default:
		f.sendAll(env, message{Kind: "stored", Asking: f.asking, Cluster: founding.Cluster})
		f.report(env)
	}
}

func (f *Founder) receive(env *actor.Env, from int, m *message) {
	founding := f.store.Founding()
	switch {
	case (m.Kind == "join" || m.Kind == "replace") && f.settings.difference(m.Settings) != "":
		f.refuse(env, from, m.Asking, f.settings.difference(m.Settings))
		return
	case from >= f.settings.Nodes:
		return
	case f.store.Formed():
		f.answerLate(env, from, m)
		return
	case f.done:
		return // it has failed
	}
	switch m.Kind {
	case "join":
		f.joins(env, from, m)
	case "stored":
		f.hasStored(env, from, m)
	case "found":
		if m.Asking == f.asking && founding == nil && m.Founding != nil {
			f.found(env, m.Founding, m.Joins)
		}
	case "formed":
		if m.Asking == f.asking && founding != nil && founding.Cluster == m.Cluster {
			f.formed(env)
		}
	case "refused":
		if m.Asking == f.asking {
			f.finish(env, fmt.Errorf("%w: node %d refuses this node: %s", event.ErrInvalid, from, m.Reason))
		}
	}
}

// joins answers a node without data.
func (f *Founder) joins(env *actor.Env, from int, m *message) {
	if f.node != 0 {
		return
	}
	delete(f.others, from)
	f.joined[from] = freshTicks
	f.foundWhenComplete(env)
	if founding := f.store.Founding(); founding != nil {
		f.send(env, from, message{Kind: "found", Asking: m.Asking, Founding: founding})
	}
}

// answerLate answers for a cluster that is formed.
func (f *Founder) answerLate(env *actor.Env, from int, m *message) {
	cluster := f.store.Founding().Cluster
	switch {
	case m.Kind == "stored" && m.Cluster == cluster:
		f.send(env, from, message{Kind: "formed", Asking: m.Asking, Cluster: cluster})
	case m.Kind == "stored":
		f.refuse(env, from, m.Asking, fmt.Sprintf("its data directory belongs to cluster %s, this is cluster %s; "+
			"start it with the directory that it had here", m.Cluster, cluster))
	case m.Kind == "exists", m.Kind == "join" &&
		(from < len(f.store.Founding().Members) || f.store.Joined(from) || f.heard[from]):
		f.refuse(env, from, m.Asking, "the cluster exists, and a node of this index has been part of it; "+
			"start it with the data directory that it had or, if that is lost, with sierradb replace-node")
	case m.Kind == "join", m.Kind == "replace":
		f.send(env, from, message{Kind: "found", Asking: m.Asking, Founding: f.store.Founding(), Joins: true})
	}
}

// difference says what keeps a node with other settings from joining, "" for nothing.
func (s Settings) difference(other Settings) string {
	for _, d := range []struct {
		name         string
		mine, theirs int64
	}{
		{"node-count", int64(s.Nodes), int64(other.Nodes)},
		{"bucket.count", int64(s.Buckets), int64(other.Buckets)},
		{"partition.count", int64(s.Partitions), int64(other.Partitions)},
		{"segment.size_bytes", s.SegmentSize, other.SegmentSize},
	} {
		if d.mine != d.theirs {
			return fmt.Sprintf("it was started with %s = %d, the others with %d", d.name, d.theirs, d.mine)
		}
	}
	return ""
}

func (f *Founder) refuse(env *actor.Env, to int, asking uint64, reason string) {
	f.others[to] = reason
	f.send(env, to, message{Kind: "refused", Asking: asking, Reason: reason})
}

// foundWhenComplete makes the founding once all other nodes want to join.
func (f *Founder) foundWhenComplete(env *actor.Env) {
	if f.node != 0 || f.store.Founding() != nil {
		return
	}
	if slices.Contains(f.joined[1:], 0) {
		return
	}
	f.found(env, core.NewFounding(env.Rand, f.settings.Nodes), false)
}

// found stores a founding. A node that joins a cluster needs a Raft id that nobody ever had.
func (f *Founder) found(env *actor.Env, founding *core.Founding, joins bool) {
	id := uint64(0)
	if joins {
		id = core.NewRaftID(env.Rand)
	}
	if err := f.store.Found(founding, id); err != nil {
		f.finish(env, fmt.Errorf("store the founding of the cluster: %w", err))
		return
	}
	env.Hooks.Sometimes("formation: founding stored")
	f.ask(env) // a late refusal of its wish to join must not end it
	if joins {
		f.finish(env, nil)
		return
	}
	if f.node != 0 {
		f.send(env, 0, message{Kind: "stored", Asking: f.asking, Cluster: founding.Cluster})
	}
}

// hasStored takes note that a node has stored a founding.
func (f *Founder) hasStored(env *actor.Env, from int, m *message) {
	founding := f.store.Founding()
	if f.node != 0 {
		return
	}
	if founding == nil || founding.Cluster != m.Cluster {
		f.refuse(env, from, m.Asking, fmt.Sprintf("its data directory belongs to cluster %s, which was never formed "+
			"or lost its node 0; start it with an empty directory, or node 0 with the one that it had", m.Cluster))
		return
	}
	delete(f.others, from)
	f.stored[from] = m.Asking
	if slices.Contains(f.stored[1:], 0) {
		return
	}
	f.formed(env)
	for i := 1; i < f.settings.Nodes && f.store.Formed(); i++ {
		f.send(env, i, message{Kind: "formed", Asking: f.stored[i], Cluster: m.Cluster})
	}
}

func (f *Founder) formed(env *actor.Env) {
	if err := f.store.SetFormed(); err != nil {
		f.finish(env, fmt.Errorf("store that the cluster is formed: %w", err))
		return
	}
	f.finish(env, nil)
}

func (f *Founder) finish(env *actor.Env, err error) {
	if f.done {
		return
	}
	f.done = true
	env.Tell(actor.ID{Role: actor.Caller}, actor.Event{Kind: Done, Err: err})
}

// report states for whom the node waits, when that changes.
func (f *Founder) report(env *actor.Env) {
	var now event.Forming
	for i := range f.settings.Nodes {
		waits := f.node == 0 && i > 0 && f.joined[i] == 0 && f.stored[i] == 0 || f.node != 0 && i == 0
		if waits {
			now.Missing = append(now.Missing, i)
		}
		if reason := f.others[i]; reason != "" {
			now.Refused = append(now.Refused, fmt.Sprintf("node %d: %s", i, reason))
		}
	}
	if !slices.Equal(now.Missing, f.said.Missing) || !slices.Equal(now.Refused, f.said.Refused) {
		f.said = now
		env.Hooks.Observe(&now)
	}
}
