package formation

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/node/wire"
)

// formedTown has a cluster whose nodes are all there.
func formedTown(nodes, factor int) *town {
	w := emptyTown(1, nodes, factor)
	for i := range nodes {
		w.add(&process{node: i})
	}
	w.calm()
	return w
}

// settle gives all nodes a map with these states.
func (w *town) settle(states ...placement.State) {
	w.placed = placement.Everywhere(len(states), w.settings.Buckets, placement.DefaultFactor).Next()
	for i, s := range states {
		w.placed.Nodes[i].State = s
	}
	for _, p := range w.processes {
		p.store.placed = w.placed
	}
}

// lose ends a process, whose disk is lost.
func (w *town) lose(node int) { w.processes = append(w.processes[:node], w.processes[node+1:]...) }

// wait lets so much time pass that nodes ask all others.
func (w *town) wait() {
	for range patientTicks/20 + 1 {
		w.calm()
	}
}

// fate says what has become of a process.
func (p *process) fate() string {
	switch {
	case len(p.result) == 0:
		return "waits"
	case p.result[0] != nil:
		return p.result[0].Error()
	case p.store.id == 0:
		return "founder"
	case p.store.placed == nil:
		return "joins all buckets"
	}
	return "joins by the map"
}

func expect(t *testing.T, what string, p *process, fate string) {
	t.Helper()
	if !strings.Contains(p.fate(), fate) {
		t.Errorf("%s: node %d: %q, want %q", what, p.node, p.fate(), fate)
	}
}

func counting(nodes int, seeded bool) func(*Options) {
	return func(o *Options) { o.Settings.Nodes, o.Seeded = nodes, seeded }
}

// TestFounder_Founders: the first nodes found the cluster, as many as vote in a bucket. The others get an index.
func TestFounder_Founders(t *testing.T) {
	for _, c := range []struct{ nodes, factor, founders int }{
		{2, 0, 1}, {3, 0, 3}, {3, 1, 1}, {3, 5, 3}, {4, 0, 3}, {4, 5, 3}, {5, 0, 3}, {5, 5, 5}, {12, 0, 3}, {12, 5, 5},
	} {
		w, what := formedTown(c.nodes, c.factor), fmt.Sprintf("%d nodes with factor %d", c.nodes, c.factor)
		for _, p := range w.processes {
			if p.node < c.founders {
				expect(t, what, p, "founder")
			} else {
				expect(t, what, p, "joins by the map")
				if p.store.placed.State(p.node) != placement.Joining {
					t.Errorf("%s: node %d is not in its own map", what, p.node)
				}
			}
			if got := len(p.store.founding.Members); got != c.founders {
				t.Errorf("%s: node %d knows %d founders, want %d", what, p.node, got, c.founders)
			}
		}
		if (w.placed == nil) != (c.founders == c.nodes) || w.wrong != "" {
			t.Errorf("%s: map %+v; %s", what, w.placed, w.wrong)
		}
	}
}

// TestFounder_OnlyNodeZeroRefuses: while it is late, a node with a wrong setting does not end the right ones.
func TestFounder_OnlyNodeZeroRefuses(t *testing.T) {
	for text, wrong := range map[string]func(*Options){
		"bucket.count = 8, the others with 4": func(o *Options) { o.Settings.Buckets = 8 },
		"node-count = 5, the others with 3":   counting(5, false),
	} {
		w := emptyTown(1, 3, 0)
		right, other := w.add(&process{node: 1}), w.add(&process{node: 2, options: wrong})
		w.wait()
		expect(t, text, other, "waits")
		w.add(&process{node: 0})
		w.calm()
		expect(t, text, right, "waits")
		expect(t, text, other, "node 0 refuses this node: it was started with "+text)
	}
}

// TestFounder_ReplacementFoundsNothing: who says that node 0 has lost its data does not want a new cluster.
func TestFounder_ReplacementFoundsNothing(t *testing.T) {
	w := emptyTown(1, 2, 0)
	first := w.add(&process{node: 0, replaces: true})
	w.add(&process{node: 1})
	w.wait()
	expect(t, "without any data", first, "waits")
}

func TestFounder_Admits(t *testing.T) {
	const active, removed = placement.Active, placement.Removed
	f := func(what string, w *town, p process, fate string) {
		t.Helper()
		added := w.add(&p)
		w.wait()
		expect(t, what, added, fate)
	}
	three := func(lost int, states ...placement.State) *town {
		w := formedTown(3, 0)
		if len(states) > 0 {
			w.settle(states...)
		}
		if lost >= 0 {
			w.lose(lost)
		}
		return w
	}
	f("a fourth that names the cluster", three(-1), process{node: 3, options: counting(4, true)}, "joins by the map")
	f("one that has found it by chance", three(-1), process{node: 3, options: counting(4, false)},
		"node-count = 4, the others with 3; to make that cluster larger, name one of its nodes with --join")
	f("node 0 is gone", three(0, removed, active, active), process{node: 3, options: counting(4, true)},
		"joins by the map")
	f("an index that is taken", three(1, active, active, active), process{node: 1}, "a node of index 1 has been part")
	f("an index that was removed", three(1, active, removed, active), process{node: 1}, "no index is given twice")

	f("a new disk", three(1), process{node: 1, replaces: true}, "joins by the map")
	again := three(1)
	again.noQuorum = true
	f("while bucket 0 has no leader", again, process{node: 1, replaces: true}, "joins all buckets")
	again.lose(2)
	again.noQuorum = false
	f("a second try with a leader", again, process{node: 1, replaces: true}, "joins by the map")
	f("a new disk with too low a count", three(1), process{node: 1, replaces: true, options: counting(2, true)},
		"node-count = 2, the others with 3")
	f("a new disk of a node in the map", three(1, active, active, active),
		process{node: 1, replaces: true, options: counting(2, false)}, "joins by the map")
	f("a new disk of a node that was removed", three(1, active, removed, active), process{node: 1, replaces: true},
		"node 1 was removed")

	// grown is a node that was founded alone, and is started with a count.
	grown := func(nodes, factor int) *town {
		w := emptyTown(1, nodes, factor)
		first := w.add(&process{node: 0})
		first.store.founding, first.store.formed = core.NewFounding(w.rand, 1), true
		return w
	}
	f("one grows to five", grown(5, 0), process{node: 1}, "joins all buckets")
	f("to five with three copies", grown(5, 3), process{node: 1}, "joins by the map")
	f("to four", grown(4, 0), process{node: 1}, "joins by the map")
	f("a node alone that is named", grown(1, 0), process{node: 1, options: counting(2, true)}, "joins by the map")
	f("a node alone that is not meant", grown(1, 0), process{node: 1, options: func(o *Options) {
		o.Settings.Nodes, o.Settings.Buckets = 3, 8
	}}, "waits")
	joined := grown(1, 0)
	joined.settle(active, active)
	f("a new disk among nodes without a count", joined, process{node: 1, replaces: true, options: counting(2, false)},
		"joins by the map")
}

// TestFounder_SegmentSize: who names none takes that of the cluster.
func TestFounder_SegmentSize(t *testing.T) {
	f := func(size int64, fate string) *memStore {
		t.Helper()
		w := emptyTown(1, 3, 0)
		w.settings.SegmentSize = 8192
		w.add(&process{node: 0})
		w.add(&process{node: 1})
		p := w.add(&process{node: 2, options: func(o *Options) { o.Settings.SegmentSize = size }})
		w.calm()
		expect(t, fmt.Sprint("segments of ", size), p, fate)
		return p.store
	}
	if s := f(0, "founder"); s.segments != 8192 {
		t.Errorf("its segments have %d bytes", s.segments)
	}
	f(4096, "segment.size_bytes = 4096, the others with 8192")
}

func TestKnock(t *testing.T) {
	w := formedTown(3, 0)
	door, own := w.processes[1], Settings{Buckets: 4, Partitions: 32, SegmentSize: 8192}
	plan := func(c *placement.Change) (*placement.Map, error) { return w.plan(door, c) }
	ids := map[uint64]bool{0: true}
	for _, c := range []struct {
		id       uuid.UUID
		settings Settings
		index    int
	}{{uuid.UUID{1}, Settings{}, 3}, {uuid.UUID{2}, own, 4}, {uuid.UUID{1}, Settings{}, 3}} {
		got, index, err := Answered(Answer(Knock(c.id, c.settings), door.store.founding, own, plan), c.id, w.rand)
		want := Welcome{Founding: door.store.founding, Settings: own, Map: w.placed, RaftID: got.RaftID}
		if err != nil || index != c.index || !reflect.DeepEqual(got, want) || ids[got.RaftID] {
			t.Errorf("node %s gets index %d with %+v, %v", c.id, index, got, err)
		}
		ids[got.RaftID] = true
	}
}

// TestKnock_Refused: what can't succeed ends the node, and costs no index. After anything else it knocks again.
func TestKnock_Refused(t *testing.T) {
	r, id := actor.NewRand(1), uuid.UUID{1}
	founding, own := core.NewFounding(r, 3), Settings{Buckets: 4, Partitions: 32, SegmentSize: 8192}
	f := func(answer []byte, final bool, text string) {
		t.Helper()
		_, _, err := Answered(answer, id, r)
		if err == nil || errors.Is(err, event.ErrInvalid) != final || !strings.Contains(err.Error(), text) {
			t.Errorf("%v, want %q; final: %t", err, text, final)
		}
	}
	answer := func(knock []byte, planned error) []byte {
		return Answer(knock, founding, own, func(*placement.Change) (*placement.Map, error) {
			if planned == nil {
				t.Errorf("%s has reached the planner", knock)
			}
			return nil, planned
		})
	}
	f(answer(Knock(id, Settings{Buckets: 8}), nil), true, "bucket.count = 8, the others with 4; leave that setting out")
	f(answer(Knock(id, Settings{Partitions: -1}), nil), true, "partition.count = -1")
	f(answer(Knock(id, Settings{SegmentSize: 4096}), nil), true, "segment.size_bytes = 4096")
	for _, knock := range [][]byte{nil, []byte("{"), Knock(uuid.Nil, own), encode(message{Kind: "replace", Node: id})} {
		f(answer(knock, nil), true, "not understood")
	}
	f(answer(Knock(id, own), fmt.Errorf("%w: upgrade node 2", event.ErrInvalid)), true, "this node: upgrade node 2")
	f(answer(Knock(id, own), fmt.Errorf("%w: no leader", event.ErrTimeout)), false, "no leader")

	f(nil, false, "not understood")
	f(encode(welcome(founding, nil, own, 0)), false, "no index")
	f(encode(welcome(founding, placement.Everywhere(3, 4, 3).Next(), own, 0)), false, "no index")
	f(encode(message{Kind: "found", Founding: founding, Map: []byte{1}}), false, "no index")
}

// An older program would get a place in the map, and could then never connect.
func TestKnock_OlderProgram(t *testing.T) {
	r, id := actor.NewRand(1), uuid.UUID{1}
	founding := core.NewFounding(r, 3)
	answer := Answer(encode(message{Kind: "join", Node: id, Speaks: wire.Oldest - 1}), founding, Settings{},
		func(*placement.Change) (*placement.Map, error) {
			t.Error("the knock has reached the planner")
			return nil, event.ErrTimeout
		})
	_, _, err := Answered(answer, id, r)
	if !errors.Is(err, event.ErrInvalid) || !strings.Contains(err.Error(), "its release is too old") {
		t.Errorf("the answer is %v", err)
	}
}

// olderFormats are what the founding of a cluster of 0.11.0 may say before ECLUSTER UPGRADE.
var olderFormats = []segment.StoreFormat{0, segment.FormatUpgraded, segment.Format6}

const upgradeAdvice = "send it ECLUSTER UPGRADE"

func TestKnock_ClusterOfAnOlderFormat(t *testing.T) {
	for _, format := range olderFormats {
		w, id := formedTown(3, 0), uuid.UUID{1}
		door := w.processes[1]
		door.store.founding.Format = format
		plan := func(c *placement.Change) (*placement.Map, error) { return w.plan(door, c) }
		_, _, err := Answered(Answer(Knock(id, Settings{}), door.store.founding, w.settings, plan), id, w.rand)
		if !errors.Is(err, event.ErrInvalid) || !strings.Contains(err.Error(), upgradeAdvice) {
			t.Errorf("a cluster of format %d is answered %v", format, err)
		}
	}
}

func TestFounder_ClusterOfAnOlderFormat(t *testing.T) {
	for _, format := range olderFormats {
		for _, p := range []process{{node: 1, replaces: true}, {node: 3, options: counting(4, true)}} {
			w := formedTown(3, 0)
			w.lose(1)
			for _, member := range w.processes {
				member.store.founding.Format = format
			}
			added := w.add(&p)
			w.wait()
			expect(t, fmt.Sprint("format ", format), added, upgradeAdvice)
			if added.store.founding != nil {
				t.Errorf("node %d has stored a founding of format %d", added.node, format)
			}
		}
	}
}

func TestFounder_ChoosesAFormatThatAllNodesRead(t *testing.T) {
	for speaks, want := range map[uint8]segment.StoreFormat{wire.Oldest: segment.Format7, wire.Version: segment.Format8} {
		w := emptyTown(1, 5, 0)
		for i := range 5 {
			w.add(&process{node: i})
		}
		first := w.processes[0]
		first.env.Peers = actor.Versions{wire.Version, wire.Version, wire.Version, wire.Version, speaks}
		w.calm()
		if got := first.store.founding.Format; got != want {
			t.Errorf("beside a node of protocol %d, the cluster has format %d, want %d", speaks, got, want)
		}
	}
}
