package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/google/uuid"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/formation"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// Network carries messages between the nodes of a cluster. *peer.Transport is one.
type Network interface {
	// Send sends messages of an actor. It never blocks, and keeps the bodies but not the slice.
	Send(from actor.ID, sends []actor.Send)
	// SetCluster says that this node belongs to a cluster now.
	SetCluster(id uuid.UUID)
	// Files returns the files of another node, to read them.
	Files(node uint32) RemoteFiles
	// Close ends all connections. Nothing arrives any more when it returns.
	Close() error
}

// peers is what a Network may have, too: it knows which version of the protocol each node speaks. Without that, all
// nodes count as old ones.
type peers interface{ Versions() actor.Versions }

// oldPeers are nodes of which nobody knows what they speak.
type oldPeers actor.Versions

// Versions implements peers.
func (p oldPeers) Versions() actor.Versions { return actor.Versions(p) }

// RemoteFiles are the files of another node. They can't be changed.
type RemoteFiles interface {
	vfs.FS
	io.Closer
}

// Self is what others have to know of a node.
type Self struct {
	Cluster uuid.UUID // uuid.Nil while it belongs to none
	ID      uuid.UUID
	Node    int // index in the cluster
	Nodes   int
	Life    uint64     // greater in each life of the node
	Actors  []actor.ID // whom others may send messages
	Files   vfs.FS     // what Network.Files shows to others
}

// Connect connects a node with the others. What arrives goes to inbox, whose Post may be called
// from any goroutine.
type Connect func(self Self, inbox interface {
	Post(to actor.ID, ev actor.Event)
}) (Network, error)

// join opens the store of a node of a cluster. If that is new, it waits until all nodes have
// agreed on it, or until ctx ends.
func (db *DB) join(ctx context.Context, files vfs.FS, o Options, startup *Startup) error {
	if o.Connect == nil {
		return fmt.Errorf("%w: a cluster of %d nodes needs a way to reach them", event.ErrInvalid, o.Nodes)
	}
	d := &directory{files: files, options: o.storeOptions(*startup)}
	d.options.ID = uuid.New()
	exists, err := core.Exists(files)
	if err == nil && exists {
		d.store, err = core.Open(files, d.options)
	}
	if err != nil {
		return err
	}
	if exists && o.Replaces {
		return errors.Join(fmt.Errorf("%w: there is a database in the directory; replace-node makes a new one from "+
			"the other nodes, so it needs an empty one", event.ErrInvalid), d.store.Close())
	}
	self := Self{
		ID: d.options.ID, Node: o.Node, Nodes: o.Nodes, Life: 1, Files: files,
		Actors: []actor.ID{formation.ID(), event.Reporter},
	}
	if d.store != nil {
		// A node that was alone becomes the first of several, and others join it.
		if n := len(d.store.Members()); n != o.Nodes && n != 1 {
			return errors.Join(&core.FixedSettingError{Setting: "node.count", Configured: o.Nodes, Existing: n}, d.store.Close())
		}
		if err := d.mayGrow(); err != nil {
			return errors.Join(err, d.store.Close())
		}
		self.Cluster, self.ID, self.Life = d.store.Cluster(), d.store.ID(), d.store.Life()
	}
	for b := range o.Buckets {
		self.Actors = append(self.Actors, replica.ID(event.BucketID(b)))
	}
	if db.runner.network, err = o.Connect(self, peerInbox{db.runner}); err != nil {
		return errors.Join(&openFailure{"connect with the other nodes: " + err.Error(), err}, d.close())
	}
	var known bool
	if db.runner.peers, known = db.runner.network.(peers); !known {
		db.runner.peers = oldPeers(slices.Repeat([]uint8{1}, o.Nodes))
	}
	formed := make(latch, 1)
	db.runner.Add(callerID, formed)
	defer db.runner.Remove(callerID)
	settings := formation.Settings{
		Nodes: o.Nodes, Buckets: o.Buckets, Partitions: o.Partitions, SegmentSize: o.SegmentSize,
	}
	db.runner.Add(formation.ID(), formation.New(o.Node, settings, o.Replaces, d))
	select {
	case err = <-formed:
	case <-ctx.Done():
		err = fmt.Errorf("the cluster is not complete yet: %w", ctx.Err())
	}
	if err != nil {
		db.runner.Remove(formation.ID())
		return errors.Join(err, db.runner.network.Close(), d.close())
	}
	db.runner.network.SetCluster(d.store.Cluster())
	startup.Store = d.store
	for i := range o.Nodes {
		if i != o.Node {
			files := db.runner.network.Files(uint32(i))
			startup.Others, db.others = append(startup.Others, files), append(db.others, files)
		}
	}
	return nil
}

// directory is the data directory of a node that founds a cluster or belongs to one.
type directory struct {
	files   vfs.FS
	options core.Options
	store   *core.Store // nil until there is one
	joined  []uint32    // nodes that have joined the cluster since it was founded, as its log says at the start
}

var _ formation.Store = (*directory)(nil)

// mayGrow notes which nodes have joined. It returns an error if the log of a node that was always alone lacks entries:
// no other node can get past them.
func (d *directory) mayGrow() error {
	for i := range d.store.Buckets() {
		b, err := d.store.Bucket(event.BucketID(i))
		if err != nil {
			continue // the others may have what is damaged
		}
		d.joined = append(d.joined, replica.JoinedBy(b.Changes(), d.store.RestoredAt())...)
		if (!b.IsWhole() || b.Frozen() != nil) && !b.HadOthers() && len(d.store.Members()) == 1 {
			return fmt.Errorf("%w: bucket %d has lost events, and other nodes can't go on behind them: "+
				"repair the database from a backup, or start it with node.count = 1", event.ErrInvalid, i)
		}
	}
	return nil
}

// Joined implements [formation.Store].
func (d *directory) Joined(node int) bool { return slices.Contains(d.joined, uint32(node)) }

// Founding implements [formation.Store].
func (d *directory) Founding() *core.Founding {
	if d.store == nil {
		return nil
	}
	return &core.Founding{
		Cluster: d.store.Cluster(), Salt: d.store.Salt(), Members: d.store.Members(), RestoredAt: d.store.RestoredAt(),
	}
}

// Formed implements [formation.Store].
func (d *directory) Formed() bool { return d.store != nil && d.store.Formed() }

// Found implements [formation.Store].
func (d *directory) Found(f *core.Founding, id uint64) (err error) {
	d.options.Founding, d.options.RaftID = f, id
	d.store, err = core.Open(d.files, d.options)
	return err
}

// SetFormed implements [formation.Store].
func (d *directory) SetFormed() error { return d.store.SetFormed() }

func (d *directory) close() error {
	if d.store == nil {
		return nil
	}
	return d.store.Close()
}

// latch is the actor that waits for the end of a formation.
type latch chan error

// Step implements [actor.Actor].
func (l latch) Step(_ *actor.Env, ev *actor.Event) {
	if ev.Kind == formation.Done {
		l <- ev.Err
	}
}

// Flush implements [actor.Actor].
func (latch) Flush(*actor.Env) {}
