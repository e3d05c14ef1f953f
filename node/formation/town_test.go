package formation

import (
	"errors"
	"fmt"
	"slices"

	"pgregory.net/rapid"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/status"
	"sierradb/node/planner"
)

// memStore is a data directory in memory.
type memStore struct {
	founding *core.Founding
	formed   bool
	id       uint64 // of a node that joined
	joined   int    // node that has joined since; 0: none
	placed   *placement.Map
	segments int64 // their size, as the node was told
	onFormed func()
}

func (s *memStore) Founding() *core.Founding { return s.founding }
func (s *memStore) Formed() bool             { return s.formed }
func (s *memStore) Map() *placement.Map      { return s.placed }
func (s *memStore) Joined(node int) bool     { return node > 0 && node == s.joined }

func (s *memStore) Found(w Welcome) error {
	if s.founding != nil {
		return errors.New("there is a database already")
	}
	s.founding, s.id, s.placed, s.segments = w.Founding, w.RaftID, w.Map, w.Settings.SegmentSize
	s.formed = w.RaftID != 0 || len(w.Founding.Members) == 1
	return nil
}

func (s *memStore) SetFormed() error {
	s.formed = true
	s.onFormed()
	return nil
}

// process is a running node.
type process struct {
	node     int
	founder  *Founder
	store    *memStore
	env      *actor.Env
	result   []error // of Done
	replaces bool
	options  func(*Options) // makes them differ from those of the town; may be nil
}

// letter is a message on its way.
type letter struct {
	from *process
	to   uint32
	body []byte
}

// town is a set of processes that form clusters. Several may claim the same index.
type town struct {
	rand      *actor.Rand
	settings  Settings
	factor    int
	placed    *placement.Map // the newest map
	noQuorum  bool           // no map can be made
	processes []*process
	letters   []letter
	voted     map[uint64]*memStore // by Raft id: the disk of the replica that may have voted
	lostDisk  int                  // node that has lost its disk, -1 for none
	wrong     string               // the first promise that was broken
}

func (w *town) fail(format string, args ...any) {
	if w.wrong == "" {
		w.wrong = fmt.Sprintf(format, args...)
	}
}

func emptyTown(seed uint64, nodes, factor int) *town {
	return &town{
		lostDisk: -1, rand: actor.NewRand(seed), factor: factor,
		settings: Settings{Nodes: nodes, Buckets: 4, Partitions: 32}, voted: make(map[uint64]*memStore),
	}
}

func newTown(t *rapid.T, nodes int, indexes ...int) *town {
	w := emptyTown(rapid.Uint64().Draw(t, "seed"), nodes, 0)
	for _, i := range indexes {
		w.add(&process{node: i})
	}
	return w
}

// add starts a process with an empty disk.
func (w *town) add(p *process) *process {
	w.processes = append(w.processes, p)
	w.newDisk(p)
	w.start(p)
	return p
}

// newDisk gives a process an empty disk.
func (w *town) newDisk(p *process) {
	s := &memStore{}
	s.onFormed = func() {
		id := s.founding.Members[p.node].ID
		if other := w.voted[id]; other != nil && other != s {
			w.fail("node %d may vote a second time under Raft id %d, from another disk", p.node, id)
		}
		w.voted[id] = s
		w.checkFormed(s.founding)
	}
	p.store = s
}

// checkFormed demands that a cluster that is formed has a founding on each of its founders. One may
// have lost its disk, but then it can't get another under the same Raft id.
func (w *town) checkFormed(founding *core.Founding) {
	cluster := founding.Cluster
	for i := range founding.Members {
		if !slices.ContainsFunc(w.processes, func(p *process) bool {
			return p.node == i && p.store.founding != nil && p.store.founding.Cluster == cluster
		}) && w.lostDisk != i {
			w.fail("cluster %s is formed, and node %d does not know", cluster, i)
		}
	}
}

func (w *town) start(p *process) {
	o := Options{Node: p.node, ID: core.NewNode(w.rand), Settings: w.settings, Factor: w.factor, Replaces: p.replaces}
	if p.options != nil {
		p.options(&o)
	}
	p.founder = New(o, p.store)
	p.env = &actor.Env{Self: ID(), Rand: w.rand.Fork(w.rand.Uint64()), Hooks: actor.NoHooks{}}
	p.result = nil
	w.step(p, actor.Event{Kind: actor.Start})
}

func (w *town) step(p *process, ev actor.Event) {
	p.founder.Step(p.env, &ev)
	for _, s := range p.env.Out.Sends {
		w.letters = append(w.letters, letter{p, s.Node, s.Body})
	}
	tells := slices.Clone(p.env.Out.Tells)
	p.env.Out.Reset()
	for _, t := range tells {
		if t.Ev.Kind == Done {
			p.result = append(p.result, t.Ev.Err)
			continue
		}
		q := t.Ev.Body.(*event.Query)
		status.ChangeOf(q).Map, q.Err = w.plan(p, status.ChangeOf(q).Change)
		w.step(p, actor.Event{Kind: planner.ChangeReply, Token: t.Ev.Token, Body: q})
	}
}

// plan stands in for the planners. Only the node that asks hears of the new map.
func (w *town) plan(p *process, c *placement.Change) (*placement.Map, error) {
	if w.noQuorum {
		return nil, event.ErrTimeout
	}
	if w.placed == nil {
		w.placed = placement.Everywhere(len(p.store.founding.Members), w.settings.Buckets, placement.DefaultFactor)
	}
	if !w.placed.Shows(c) {
		next, err := w.placed.With(c, new(placement.View))
		if err != nil {
			return nil, fmt.Errorf("%w: %v", event.ErrInvalid, err)
		}
		w.placed = next
	}
	p.store.placed = w.placed
	return w.placed, nil
}

// deliver hands a letter to one of the processes that claim its address.
func (w *town) deliver(l letter) {
	var there []*process
	for _, p := range w.processes {
		if p.node == int(l.to) && p != l.from {
			there = append(there, p)
		}
	}
	if len(there) > 0 {
		p := there[w.rand.Intn(len(there))]
		w.step(p, actor.Event{Kind: actor.Received, Token: uint64(l.from.node), Body: l.body})
	}
}

func (w *town) calm() {
	for range 20 {
		for _, p := range w.processes {
			w.step(p, actor.Event{Kind: actor.Tick})
		}
		for len(w.letters) > 0 {
			l := w.letters[0]
			w.letters = w.letters[1:]
			w.deliver(l)
		}
	}
}

// live lets random things happen.
func (w *town) live(t *rapid.T, losesDisks bool) {
	steps := rapid.IntRange(0, 60).Draw(t, "steps")
	for range steps {
		p := w.processes[rapid.IntRange(0, len(w.processes)-1).Draw(t, "process")]
		switch do := rapid.IntRange(0, 9).Draw(t, "do"); {
		case do < 5 && len(w.letters) > 0:
			at := rapid.IntRange(0, len(w.letters)-1).Draw(t, "letter")
			l := w.letters[at]
			if do > 0 { // else it will come again
				w.letters = slices.Delete(w.letters, at, at+1)
			}
			if do > 1 { // else it is lost
				w.deliver(l)
			}
		case do == 8:
			w.start(p)
		case do == 9 && losesDisks && w.lostDisk < 0:
			w.lostDisk = p.node
			w.newDisk(p)
			w.start(p)
		default:
			w.step(p, actor.Event{Kind: actor.Tick})
		}
	}
}
