package formation

import (
	"strings"
	"testing"

	"github.com/google/uuid"
	"pgregory.net/rapid"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/sim/mutants"
)

// formsOneCluster lets nodes start and stop, and messages get lost. In the end there is one
// cluster, whatever happened.
func formsOneCluster(t *rapid.T) string {
	w := newTown(t, rapid.IntRange(2, 7).Draw(t, "nodes"))
	w.factor = rapid.SampledFrom([]int{0, 1, 3, 5}).Draw(t, "factor")
	for i := range w.settings.Nodes {
		w.add(&process{node: i})
	}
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
			w.deliver(l)
			if int(l.to) == p.node {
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
		w.newDisk(p)
		if p.node == 0 || len(w.processes[0].store.founding.Members) > 1 {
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
