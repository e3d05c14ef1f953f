package peer

import (
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/placement"
	"sierradb/node/wire"
	"sierradb/vfs"
)

// mapOf returns a map with nodes in these states.
func mapOf(states ...placement.State) *placement.Map {
	m := &placement.Map{Number: 1}
	for _, s := range states {
		m.Nodes = append(m.Nodes, placement.Node{State: s})
	}
	return m
}

func withMap(states ...placement.State) func(*Options) {
	return func(o *Options) {
		o.Maps = new(placement.Current)
		o.Maps.Set(mapOf(states...))
	}
}

func startFifth(t *testing.T) *testNode { return startNode(t, 4, func(o *Options) { o.Nodes = 5 }) }

// TestGrowing: a node that came after another one was started is served like any other, whoever dials.
func TestGrowing(t *testing.T) {
	for _, dials := range []bool{true, false} {
		a, b := startNode(t, 0, nil), startFifth(t)
		before := a.Versions()
		if dials {
			a.SetAddress(4, b.address)
			sendUntil(t, a, b, 4, "welcome")
		} else {
			b.SetAddress(0, a.address)
			sendUntil(t, b, a, 0, "here I am")
		}
		if got, want := a.Versions(), (actor.Versions{wire.Version, 0, 0, 0, wire.Version}); !slices.Equal(got, want) ||
			len(before) != 3 {
			t.Errorf("the nodes speak %v after %v, want %v", got, before, want)
		}
		b.Close()
		if lost, _ := a.inbox.await(t, "the loss", isKind(actor.PeerLost)); lost.Token != 4 {
			t.Errorf("the loss of node 4 was told as %+v", lost)
		}
	}
}

// TestGrowing_HasALimit: nothing is kept for an index that no node can have.
func TestGrowing_HasALimit(t *testing.T) {
	a, b := startNode(t, 0, nil), startNode(t, 1, nil)
	b.mu.Lock()
	b.self.Index = placement.NodesMax
	b.mu.Unlock()
	b.SetAddress(0, a.address)
	a.awaitLog(t, "there is a node with index 1024: indexes are 0 to 1023")
	b.awaitLog(t, "there is a node with index 1024: indexes are 0 to 1023")
	for _, node := range []uint32{0, placement.NodesMax, anyNode} {
		a.SetAddress(node, b.address)
		a.send(node, "to nobody", false)
		if _, err := a.Files(node).List("buckets/00000"); !errors.Is(err, vfs.ErrIO) {
			t.Errorf("the files of node %d: %v", node, err)
		}
	}
	if nodes := len(*a.remotes.Load()); nodes != 3 || len(a.Versions()) != 3 {
		t.Errorf("%d nodes are known, and the versions of %d", nodes, len(a.Versions()))
	}
}

// TestGrowing_AtOnce names new nodes from several goroutines, at last while the transport is closed. Each is made once.
func TestGrowing_AtOnce(t *testing.T) {
	a := startNode(t, 0, nil)
	var made [4][]*remote
	name := func(from, to uint32, meanwhile func()) {
		var all sync.WaitGroup
		for i := range made {
			all.Go(func() {
				for node := from; node < to; node++ {
					a.send(node, "anybody there?", false)
					made[i] = append(made[i], a.remote(node))
				}
			})
		}
		meanwhile()
		all.Wait()
	}
	name(1, 100, func() { a.SetCluster(testCluster) })
	for i := range made {
		if !slices.Equal(made[i], (*a.remotes.Load())[1:]) {
			t.Errorf("goroutine %d has other nodes than the transport", i)
		}
	}
	name(100, 200, func() { a.Close() })
	if a.remote(200) != nil {
		t.Error("a node is added after Close")
	}
}

// TestRemote_IsWanted: a node that is none of the cluster is not looked for for ever.
func TestRemote_IsWanted(t *testing.T) {
	const active, removed = placement.Active, placement.Removed
	f := func(what string, index uint32, m *placement.Map, met Node, first, later bool) {
		t.Helper()
		r := &remote{t: &Transport{o: Options{Nodes: 2, Maps: new(placement.Current)}}, index: index, node: met}
		r.t.o.Maps.Set(m)
		if r.isWanted(0) != first || r.isWanted(triesStranger) != later {
			t.Errorf("%s is wanted at first: %t, later: %t", what, r.isWanted(0), r.isWanted(triesStranger))
		}
	}
	f("a node that the settings promise", 1, nil, Node{}, true, true)
	f("a stranger", 2, nil, Node{ID: uuid.Max}, true, false)
	f("a stranger to the map", 2, mapOf(active, active), Node{}, true, false)
	f("a node that joins", 2, mapOf(active, active, placement.Joining), Node{}, true, true)
	f("a member that the map lacks", 2, mapOf(active, active), testIdentity(2), true, true)
	f("anybody, without the map", 2, new(placement.Map), Node{}, true, true)
	f("a node that was removed", 1, mapOf(active, removed), testIdentity(1), false, false)
}

// TestGrowing_MapWantsANode: it is looked for again though its address has not changed, and it does not dial.
func TestGrowing_MapWantsANode(t *testing.T) {
	a, b := startNode(t, 0, withMap(placement.Active, placement.Removed)), startNode(t, 1, nil)
	a.SetAddress(1, b.address)
	awaitTrue(t, "the sender to give up", func() bool {
		s := a.remote(1).senders[control]
		s.mu.Lock()
		defer s.mu.Unlock()
		return !s.open && len(s.retry) == 0
	})
	a.o.Maps.Set(mapOf(placement.Active, placement.Active))
	sendUntil(t, a, b, 1, "wanted")
}

// TestRemoved: a node that was removed is answered if it comes back, so that it hears of that. Nobody misses it.
func TestRemoved(t *testing.T) {
	a, b := startNode(t, 0, withMap(placement.Active, placement.Removed)), startNode(t, 1, nil)
	connect(a, b)
	awaitConnected(t, a, b)
	sendUntil(t, a, b, 1, "you were removed")
	b.Close()
	awaitTrue(t, "the end of its connections", func() bool { return a.remote(1).address(0) == "" })
	a.Close()
	if i := slices.IndexFunc(a.inbox.events, isKind(actor.PeerLost)); i >= 0 {
		t.Errorf("its end was told as %+v", a.inbox.events[i])
	}
}

// TestRemoved_OldCopy: if it were refused, it would never hear that it is removed, and might go on with another one.
func TestRemoved_OldCopy(t *testing.T) {
	a := startNode(t, 0, withMap(placement.Active, placement.Removed))
	for _, life := range []uint64{5, 4} {
		b := startOn(t, 1, life, nil)
		connect(a, b)
		sendUntil(t, a, b, 1, "you were removed")
		b.Close()
	}
}

// TestNotes_Addresses: the next life knows where nodes were dialed, but for those that were removed.
func TestNotes_Addresses(t *testing.T) {
	disk := vfs.NewMem(vfs.MemOptions{})
	a, b, c := startOn(t, 0, 1, disk), startNode(t, 1, nil), startFifth(t)
	connect(a, b)
	connect(a, c)
	awaitTrue(t, "two addresses", func() bool { return len(a.Addresses()) == 2 })
	b.Close()
	b = startOn(t, 1, 2, nil)
	connect(a, b)
	want := []string{b.address, c.address}
	awaitTrue(t, "the new address", func() bool { return slices.Equal(a.Addresses(), want) })
	a.Close()
	a = startOn(t, 0, 2, disk)
	if got := a.Addresses(); !slices.Equal(got, want) {
		t.Errorf("after a restart: %q, want %q", got, want)
	}
	a.o.Maps.Set(mapOf(placement.Active, placement.Removed))
	if got := a.Addresses(); !slices.Equal(got, want[1:]) {
		t.Errorf("without node 1: %q", got)
	}
}
