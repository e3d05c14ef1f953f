package peer

import (
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/google/uuid"

	"sierradb/vfs"
)

// startOn starts a node in a life, with a directory.
func startOn(t *testing.T, index uint32, life uint64, disk vfs.FS) *testNode {
	return startNode(t, index, func(o *Options) { o.Self.Life, o.Files = life, disk })
}

// TestNotes_OldCopy: an old copy of a node's directory is started while the node that has met the newer one was away.
// It must be refused all the same, since it lacks what that had acknowledged: now, when it is started again, and while
// a blank one is connected in its place.
func TestNotes_OldCopy(t *testing.T) {
	disk := vfs.NewMem(vfs.MemOptions{})
	a, b := startOn(t, 0, 1, disk), startOn(t, 1, 5, nil)
	connect(a, b)
	awaitConnected(t, a, b)
	a.Close()
	b.Close()

	a = startOn(t, 0, 2, disk)
	blank := startNode(t, 1, func(o *Options) { o.Self.ID, o.Self.Cluster = uuid.New(), uuid.Nil })
	connect(a, blank)
	awaitConnected(t, a, blank)
	for _, old := range []struct {
		life uint64
		why  string
	}{{4, "node 1 has run since with a newer state"}, {5, "node 1 has run from another copy of this directory"}} {
		its := vfs.NewMem(vfs.MemOptions{})
		b = startOn(t, 1, old.life, its)
		b.SetAddress(0, a.address)
		b.awaitLog(t, old.why)
		awaitTrue(t, "a note of that", func() bool { _, err := its.ReadFile(notesName); return err == nil })
		b.Close()
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		again := testIdentity(1)
		again.Life = 7
		_, err = New(Options{
			Self: again, Nodes: 3, Listener: ln, Inbox: b.inbox, Files: its, Logger: slog.New(slog.DiscardHandler),
		})
		ln.Close()
		if err == nil || !strings.Contains(err.Error(), old.why) {
			t.Errorf("the same directory is started again: %v", err)
		}
	}
	blank.Close()
	b = startOn(t, 1, 6, nil)
	connect(a, b)
	awaitConnected(t, a, b)
	a.Close()

	if err := vfs.WriteFile(disk, notesName, []byte("{")); err != nil {
		t.Fatal(err)
	}
	a = startOn(t, 0, 3, disk)
	a.awaitLog(t, "who the other nodes were is not known")
	connect(a, b)
	awaitConnected(t, a, b)
}

// TestNotes_Joining: a node that joins has met the others before it belongs to their cluster.
func TestNotes_Joining(t *testing.T) {
	disk := vfs.NewMem(vfs.MemOptions{})
	a := startNode(t, 0, func(o *Options) { o.Self.Cluster, o.Files = uuid.Nil, disk })
	b := startOn(t, 1, 5, nil)
	connect(a, b)
	awaitConnected(t, a, b)
	if _, err := disk.ReadFile(notesName); err == nil {
		t.Error("a node without a cluster has a directory already")
	}
	a.SetCluster(testCluster)
	awaitTrue(t, "a note of the other node", func() bool {
		data, err := disk.ReadFile(notesName)
		return err == nil && strings.Contains(string(data), b.o.Self.ID.String())
	})
}

// TestNotes_GoThroughTheStore: only the store has a reserve for a full disk.
func TestNotes_GoThroughTheStore(t *testing.T) {
	store := vfs.NewMem(vfs.MemOptions{})
	a := startNode(t, 0, func(o *Options) {
		o.Files = vfs.NewMem(vfs.MemOptions{})
		o.WriteFile = func(name string, data []byte) error { return vfs.WriteFile(store, name, data) }
	})
	b := startOn(t, 1, 5, nil)
	connect(a, b)
	awaitTrue(t, "a note of the other node", func() bool { _, err := store.ReadFile(notesName); return err == nil })
}

// TestNotes_HandshakeWaitsForNoSync: a node whose disk hangs meets others, and refuses an old copy of one of them.
func TestNotes_HandshakeWaitsForNoSync(t *testing.T) {
	disk, proceed := vfs.NewMem(vfs.MemOptions{}), make(chan struct{})
	a := startNode(t, 0, func(o *Options) {
		o.Files = disk
		o.WriteFile = func(name string, data []byte) error {
			<-proceed
			return vfs.WriteFile(disk, name, data)
		}
	})
	endHang := sync.OnceFunc(func() { close(proceed) })
	defer endHang()
	for _, life := range []uint64{5, 6} {
		b := startOn(t, 1, life, nil)
		connect(a, b)
		awaitConnected(t, a, b)
		b.Close()
	}
	old := startOn(t, 1, 5, nil)
	connect(a, old)
	old.awaitLog(t, "node 1 has run since with a newer state")
	endHang()
	a.Close()
	if data, err := disk.ReadFile(notesName); err != nil || !strings.Contains(string(data), `"number":6`) {
		t.Errorf("after the hang the file has %s: %v", data, err)
	}
}
