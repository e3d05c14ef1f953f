package formation

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"pgregory.net/rapid"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/sim/mutants"
)

// memStore is a data directory in memory.
type memStore struct {
	founding *core.Founding
	formed   bool
	id       uint64 // of a node that joined
	joined   int    // node that has joined since; 0: none
	onFormed func()
}

func (s *memStore) Founding() *core.Founding { return s.founding }
func (s *memStore) Formed() bool             { return s.formed }
func (s *memStore) Joined(node int) bool     { return node > 0 && node == s.joined }

func (s *memStore) Found(f *core.Founding, id uint64) error {
	if s.founding != nil {
		return errors.New("there is a database already")
	}
	s.founding, s.id, s.formed = f, id, id != 0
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

func newTown(t *rapid.T, nodes int, indexes ...int) *town {
	w := &town{
		lostDisk: -1, rand: actor.NewRand(rapid.Uint64().Draw(t, "seed")),
		settings: Settings{Nodes: nodes, Buckets: 4, Partitions: 32}, voted: make(map[uint64]*memStore),
	}
	for _, i := range indexes {
		p := &process{node: i}
		w.processes = append(w.processes, p)
		w.newDisk(p)
		w.start(p)
	}
	return w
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
		w.checkFormed(s.founding.Cluster)
	}
	p.store = s
}

// checkFormed demands that a cluster that is formed has a founding on each of its nodes. One may
// have lost its disk, but then it can't get another under the same Raft id.
func (w *town) checkFormed(cluster uuid.UUID) {
	for i := range w.settings.Nodes {
		if !slices.ContainsFunc(w.processes, func(p *process) bool {
			return p.node == i && p.store.founding != nil && p.store.founding.Cluster == cluster
		}) && w.lostDisk != i {
			w.fail("cluster %s is formed, and node %d does not know", cluster, i)
		}
	}
}

func (w *town) start(p *process) {
	p.founder = New(p.node, w.settings, p.replaces, p.store)
	p.env = &actor.Env{Self: ID(), Rand: w.rand.Fork(w.rand.Uint64()), Hooks: actor.NoHooks{}}
	p.result = nil
	w.step(p, actor.Event{Kind: actor.Start})
}

func (w *town) step(p *process, ev actor.Event) {
	p.founder.Step(p.env, &ev)
	for _, s := range p.env.Out.Sends {
		w.letters = append(w.letters, letter{p, s.Node, s.Body})
	}
	for _, t := range p.env.Out.Tells {
		p.result = append(p.result, t.Ev.Err)
	}
	p.env.Out.Reset()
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

// formsOneCluster lets nodes start and stop, and messages get lost. In the end there is one
// cluster, whatever happened.
func formsOneCluster(t *rapid.T) string {
	n := rapid.SampledFrom([]int{3, 5}).Draw(t, "nodes")
	w := newTown(t, n, []int{0, 1, 2, 3, 4}[:n]...)
	w.live(t, false)
	w.calm()
	for _, p := range w.processes {
		if !p.store.formed || len(p.result) != 1 || p.result[0] != nil ||
			p.store.founding.Cluster != w.processes[0].store.founding.Cluster {
			w.fail("node %d: formed %t, results %v", p.node, p.store.formed, p.result)
		}
	}
	return w.wrong
}

// votesOnce lets one node lose its disk. It must not vote again under the same Raft id.
func votesOnce(t *rapid.T) string {
	w := newTown(t, 3, 0, 1, 2)
	w.live(t, true)
	w.calm()
	return w.wrong
}

// hearsTwice lets a node lose its disk after a while. All that was ever sent to it then arrives once more.
func hearsTwice(t *rapid.T) string {
	w := newTown(t, 3, 0, 1, 2)
	p := w.processes[rapid.IntRange(1, 2).Draw(t, "loses")]
	var sent []letter
	for range rapid.IntRange(1, 6).Draw(t, "rounds") {
		for _, p := range w.processes {
			w.step(p, actor.Event{Kind: actor.Tick})
		}
		letters := w.letters
		w.letters = nil
		for _, l := range letters {
			if w.deliver(l); int(l.to) == p.node {
				sent = append(sent, l)
			}
		}
	}
	w.lostDisk = p.node
	w.newDisk(p)
	w.start(p)
	for _, l := range sent {
		w.deliver(l)
	}
	w.calm()
	return w.wrong
}

// twoNodesZero has two processes that call themselves node 0. Each could find a majority of three,
// but at most one may form a cluster.
func twoNodesZero(t *rapid.T) string {
	w := newTown(t, 3, 0, 0, 1, 2)
	w.live(t, false)
	formed := map[uuid.UUID]bool{}
	for _, p := range w.processes {
		if p.store.formed {
			formed[p.store.founding.Cluster] = true
		}
	}
	if len(formed) > 1 {
		w.fail("%d clusters are formed by the same nodes", len(formed))
	}
	return w.wrong
}

func TestFounder(t *testing.T) {
	for name, play := range map[string]func(*rapid.T) string{
		"forms one cluster": formsOneCluster, "votes once": votesOnce, "hears twice": hearsTwice, "two nodes 0": twoNodesZero,
	} {
		t.Run(name, func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) {
				if wrong := play(t); wrong != "" {
					t.Fatal(wrong)
				}
			})
		})
	}
}

func TestFounder_FindsBugs(t *testing.T) {
	for bug, play := range map[string]func(*rapid.T) string{
		"formed-by-majority": twoNodesZero, "late-node-joins": votesOnce, "answer-of-earlier-life": hearsTwice,
	} {
		t.Run(bug, func(t *testing.T) {
			mutants.Plant(t, bug)
			plays := rapid.Custom(play)
			for seed := range 10_000 {
				if wrong := plays.Example(seed); wrong != "" {
					t.Logf("play %d: %s", seed, wrong)
					return
				}
			}
			t.Error("nothing shows it")
		})
	}
}

// TestFounder_Joins: a node whose data is lost comes back under a new Raft id, and so do the new
// nodes of a cluster that was founded by one.
func TestFounder_Joins(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newTown(t, 3, 0, 1, 2)
		if rapid.Bool().Draw(t, "grows") {
			w.processes[0].store.founding, w.processes[0].store.formed = core.NewFounding(w.rand, 1), true
		}
		w.calm()
		cluster := w.processes[0].store.founding.Cluster
		p := w.processes[rapid.IntRange(0, 2).Draw(t, "lost")]
		if w.newDisk(p); p.node == 0 || len(w.processes[0].store.founding.Members) > 1 {
			p.replaces = true
		}
		w.start(p)
		w.calm()
		for _, p := range w.processes {
			s := p.store
			if !s.formed || s.founding.Cluster != cluster || len(p.result) != 1 || p.result[0] != nil {
				t.Fatalf("node %d: formed %t, results %v", p.node, s.formed, p.result)
			}
			if s.id == 0 && (p.replaces || p.node >= len(s.founding.Members)) {
				t.Fatalf("node %d has no Raft id of its own", p.node)
			}
		}
	})
}

func TestFounder_Refuses(t *testing.T) {
	refusal := func(node int, change func(*town)) string {
		text := ""
		rapid.Check(t, func(t *rapid.T) {
			w := newTown(t, 3, 0, 1, 2)
			change(w)
			w.calm()
			if r := w.processes[node].result; len(r) == 1 && r[0] != nil {
				text = r[0].Error()
			}
		})
		return text
	}
	for _, c := range []struct {
		node   int
		change func(*town)
		want   string
	}{
		{1, func(w *town) {
			w.processes[1].founder.settings.Partitions = 64
		}, "node 0 refuses this node: it was started with partition.count = 64, the others with 32"},
		{1, func(w *town) {
			w.calm()
			w.newDisk(w.processes[1])
			w.start(w.processes[1])
		}, "the cluster exists, and a node of this index has been part of it"},
		{0, func(w *town) {
			w.calm()
			w.newDisk(w.processes[0])
			w.start(w.processes[0])
		}, "the cluster exists, and a node of this index has been part of it"},
		{1, func(w *town) { // a cluster that has grown to three
			w.processes[0].store.founding, w.processes[0].store.formed = core.NewFounding(w.rand, 1), true
			w.processes[0].store.joined = 1
		}, "the cluster exists, and a node of this index has been part of it"},
		{1, func(w *town) { // the same, and node 0 has not started again since then
			w.processes[0].store.founding, w.processes[0].store.formed = core.NewFounding(w.rand, 1), true
			w.calm()
			w.step(w.processes[0], actor.Event{Kind: Heard, Token: 1})
			w.newDisk(w.processes[1])
			w.start(w.processes[1])
		}, "the cluster exists, and a node of this index has been part of it"},
		{1, func(w *town) {
			w.calm()
			w.newDisk(w.processes[1])
			w.processes[1].store.founding = core.NewFounding(actor.NewRand(1), 3)
			w.start(w.processes[1])
		}, "its data directory belongs to cluster"},
	} {
		if got := refusal(c.node, c.change); !strings.Contains(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
