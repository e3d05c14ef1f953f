package peer

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/internal/testkit/storetest"
	"sierradb/node/internal/reporter"
	"sierradb/vfs"
)

const tooOldAdvice = "node 1 runs a release that is too old to serve beside this one: first upgrade the cluster to " +
	"0.11.0, or stop all nodes and start them with the new program"

func TestHandshake_RefusesProtocol11(t *testing.T) {
	for _, isDialed := range []bool{true, false} {
		a, old := startNode(t, 0, nil), startNode(t, 1, func(o *Options) { o.Self.speaks = 11 })
		if isDialed {
			a.SetAddress(1, old.address)
		} else {
			old.SetAddress(0, a.address)
		}
		a.awaitLog(t, tooOldAdvice)
		old.awaitLog(t, tooOldAdvice)
		if a.Versions().HasMet(1) {
			t.Errorf("the refused node counts as met: %v", a.Versions())
		}
	}
}

func TestHandshake_RefusesANodeThatCannotReadTheFormat(t *testing.T) {
	a := startNode(t, 0, func(o *Options) { o.Format = func() segment.StoreFormat { return segment.Format8 } })
	old := startNode(t, 1, func(o *Options) { o.Self.speaks = 12 })
	old.SetAddress(0, a.address)
	old.awaitLog(t, "node 1 runs a release that can't read format 8")
	if a.Versions().HasMet(1) {
		t.Errorf("the refused node counts as met: %v", a.Versions())
	}
}

// A node is upgraded and taken back.
func TestHandshake_AcceptsProtocols12And13(t *testing.T) {
	a := startNode(t, 0, nil)
	for life, speaks := range []uint8{12, 13, 12} {
		b := startNode(t, 1, func(o *Options) { o.Self.Life, o.Self.speaks = uint64(life)+1, speaks })
		connect(a, b)
		awaitConnected(t, a, b)
		want := actor.Versions{a.self.speaks, speaks, 0}
		if !slices.Equal(a.Versions(), want) || !slices.Equal(b.Versions(), want) {
			t.Errorf("the nodes have noted the versions %v and %v, want %v", a.Versions(), b.Versions(), want)
		}
		sendUntil(t, a, b, 1, "hello")
		b.Close()
	}
}

// storeOf returns the directory of a node of a cluster with a map.
func storeOf(t *testing.T, n Node, format segment.StoreFormat) *vfs.Mem {
	files := vfs.NewMem(vfs.MemOptions{})
	id := core.Identity{
		Cluster: n.Cluster, Node: n.ID, Buckets: 1, Partitions: 1, SegmentSize: segment.SizeMin, Placed: true, Format: format,
	}
	if err := core.WriteIdentity(files, id); err != nil {
		t.Fatal(err)
	}
	return files
}

// startWithStore starts a node whose store has a format. change may be nil.
func startWithStore(t *testing.T, index uint32, format segment.StoreFormat, change func(*Options)) *testNode {
	return startNode(t, index, func(o *Options) {
		if change != nil {
			change(o)
		}
		o.Files = storeOf(t, o.Self, format)
		o.Actors = append(o.Actors, status.Reporter)
	})
}

func contentsOf(t *testing.T, files vfs.FS) map[string]string {
	contents, err := storetest.Files(files.(*vfs.Mem))
	if err != nil {
		t.Fatal(err)
	}
	return contents
}

// wantCheck runs CheckUpgrade, and wants a refusal with a text, or none for "". The directory must stay as it is.
func wantCheck(t *testing.T, o Options, refusal string) {
	t.Helper()
	before := contentsOf(t, o.Files)
	err := CheckUpgrade(t.Context(), o)
	if refusal == "" && err != nil {
		t.Errorf("the upgrade is refused: %v", err)
	}
	if refusal != "" && !(errors.Is(err, ErrRollingUpgrade) && strings.Contains(err.Error(), refusal)) {
		t.Errorf("the check returns %v, want %q", err, refusal)
	}
	if !maps.Equal(contentsOf(t, o.Files), before) {
		t.Error("the check has changed the directory")
	}
}

const oldFormatAdvice = "needs store format 7, which node 1 does not have: send ECLUSTER UPGRADE"

func TestCheckUpgrade(t *testing.T) {
	f := func(what string, own segment.StoreFormat, refusal string, running ...*testNode) {
		t.Run(what, func(t *testing.T) {
			o := Options{Files: storeOf(t, testIdentity(0), own)}
			for _, n := range running {
				o.Seeds = append(o.Seeds, n.address)
			}
			wantCheck(t, o, refusal)
		})
	}
	const old, current = segment.Format6, segment.Format7
	ofOldFormat, upgraded := startWithStore(t, 1, old, nil), startWithStore(t, 2, current, nil)
	ofOldProtocol := startWithStore(t, 1, current, func(o *Options) { o.Self.speaks = 11 })
	stranger := startWithStore(t, 1, old, func(o *Options) { o.Self.Cluster = uuid.New() })
	upgradedStranger := startWithStore(t, 2, current, func(o *Options) { o.Self.Cluster = uuid.New() })
	stopped := startWithStore(t, 2, old, nil)
	ownServer := startWithStore(t, 0, old, nil)
	withoutFiles := startNode(t, 1, nil)
	stopped.Close()

	f("an old format", old, oldFormatAdvice, ofOldFormat, stopped, ownServer)
	f("the oldest format", 0, oldFormatAdvice, ofOldFormat)
	f("a format that can't be read", old, oldFormatAdvice, withoutFiles)
	f("only another cluster is upgraded", old, oldFormatAdvice, ofOldFormat, upgradedStranger)
	f("an old protocol", old, tooOldAdvice, ofOldProtocol, upgraded)
	f("an old protocol beside format 7", current, tooOldAdvice, ofOldProtocol)

	f("no address", old, "")
	f("nobody answers", old, "", stopped)
	f("one node has format 7", old, "", ofOldFormat, upgraded)
	f("this node has format 7", current, "", ofOldFormat)
	f("its own server", old, "", ownServer)
	f("another cluster", old, "", stranger)
}

func TestCheckUpgrade_SingleServer(t *testing.T) {
	files := storeOf(t, testIdentity(0), segment.Format6)
	id, _, err := core.ReadIdentity(files)
	id.Placed = false
	if err := errors.Join(err, core.WriteIdentity(files, id)); err != nil {
		t.Fatal(err)
	}
	wantCheck(t, Options{Files: files, Seeds: []string{startWithStore(t, 1, segment.Format6, nil).address}}, "")
}

// config --check runs beside the node's own server. That server and its peers must not take the check for a copy.
func TestCheckUpgrade_DisturbsNoRunningNode(t *testing.T) {
	secret := []byte("a secret of 24 bytes ...")
	secure := func(o *Options) { o.Secret = secret }
	own, other := startWithStore(t, 0, segment.Format6, secure), startWithStore(t, 1, segment.Format6, secure)
	connect(own, other)
	awaitConnected(t, own, other)
	var before []map[string]string
	for _, n := range []*testNode{own, other} {
		awaitTrue(t, "the note of an address", func() bool {
			var saved notes
			data, _ := vfs.ReadFile(n.o.Files, notesName, notesMax)
			return json.Unmarshal(data, &saved) == nil && len(saved.Addresses) == 1
		})
		n.saveNotes() // waits for the end of that write
		before = append(before, contentsOf(t, n.o.Files))
	}

	// Only the notes have the address of the other node.
	wantCheck(t, Options{Files: own.o.Files, Secret: secret, Seeds: []string{own.address}}, oldFormatAdvice)

	for i, n := range []*testNode{own, other} {
		n.send(1-uint32(i), "still there", false)
	}
	for _, n := range []*testNode{own, other} {
		_, events := n.inbox.await(t, "a message", isMessage("still there"))
		if slices.ContainsFunc(events, isKind(actor.PeerLost)) || slices.ContainsFunc(events, isKind(reporter.Noticed)) {
			t.Errorf("node %d has had the events %+v", n.o.Self.Index, events)
		}
		if log := n.log.String(); strings.Contains(log, "level=WARN") || strings.Contains(log, "level=ERROR") {
			t.Errorf("node %d has logged %s", n.o.Self.Index, log)
		}
	}
	for i, n := range []*testNode{own, other} {
		n.Close()
		if after := contentsOf(t, n.o.Files); !maps.Equal(after, before[i]) {
			t.Errorf("node %d has changed %v", i, storetest.Differences(before[i], after))
		}
	}
}

// A cluster gives each question an index, and never gives that index again.
func TestKnock_AsksNoClusterThatItCannotServeIn(t *testing.T) {
	f := func(format segment.StoreFormat, speaks uint8, refusal string) {
		t.Helper()
		var isAsked atomic.Bool
		member := startWithStore(t, 1, format, func(o *Options) {
			o.Self.speaks = speaks
			o.Admit = func(context.Context, []byte) []byte {
				isAsked.Store(true)
				return []byte("welcome")
			}
		})
		_, err := Knock(t.Context(), Options{Self: Node{ID: uuid.New()}}, member.address, []byte("question"))
		if isAsked.Load() != (refusal == "") || (err == nil) != (refusal == "") ||
			err != nil && !strings.Contains(err.Error(), refusal) {
			t.Errorf("format %d, protocol %d: asked: %t, error %v, want %q", format, speaks, isAsked.Load(), err, refusal)
		}
	}
	f(segment.Format7, 12, "")
	f(segment.Format6, 12, "has a format before 7: send ECLUSTER UPGRADE")
	f(segment.Format7, 11, tooOldAdvice)
}
