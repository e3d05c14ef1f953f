package backup

import (
	"errors"
	"fmt"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// How a backup follows a node whose buckets come and go. It never deletes a bucket that has left the node, since it may
// be the only backup of it. It marks it instead, so that no restore takes it for the present state.

// ErrOtherNode is returned if the target holds the backup of another node, with buckets that this one lacks.
var ErrOtherNode = errors.New("each node needs a directory of its own for its backup")

// errMoved says that the node has deleted the replica that was being read, or made another one.
var errMoved = errors.New("a running node has changed its replica meanwhile")

// checkNode refuses to mark the buckets of another node's backup as outdated.
func (c *Copy) checkNode(old core.Identity) error {
	for b := 0; b < old.Buckets && old.Index() != c.Identity.Index(); b++ {
		here, err := inspect.LookAt(c.from, c.Identity, event.BucketID(b))
		if err != nil {
			return err
		}
		there, err := inspect.LookAt(c.to, old, event.BucketID(b))
		if err != nil {
			return err
		}
		if there.Holding == inspect.ReplicaWhole && here.Holding != inspect.ReplicaWhole {
			return fmt.Errorf("there is the backup of node %d, and this is node %d, which has other buckets: %w",
				old.Index(), c.Identity.Index(), ErrOtherNode)
		}
	}
	return nil
}

// checkMoved returns errMoved if the original no longer has what it had of the present bucket when that was begun.
func (c *Copy) checkMoved() error {
	if c.from == nil {
		return nil
	}
	id, b := c.Identity, c.Buckets[len(c.Buckets)-1].ID
	if c.plan != nil {
		id = c.plan.Choices[b].id
	}
	return checkLook(c.from, id, b, c.look)
}

func checkLook(fs vfs.FS, id core.Identity, b event.BucketID, before inspect.Look) error {
	now, err := inspect.LookAt(fs, id, b)
	if err == nil && now != before {
		err = fmt.Errorf("bucket %d: %w: try again, or use a backup of it", b, errMoved)
	}
	return err
}

// unlessMoved returns the error of a step. If the step has failed, or the bucket was refused, because the replica has
// moved, a backup begins the bucket again instead.
func (c *Copy) unlessMoved(err, refused error) error {
	if err == nil && refused == nil {
		return nil
	}
	moved := c.checkMoved()
	switch {
	case !errors.Is(moved, errMoved):
		return err
	case c.plan != nil:
		return moved
	}
	c.Buckets = c.Buckets[:len(c.Buckets)-1]
	c.reading = nil
	c.again = false
	return nil
}

// leaveOut notes in the backup that it lacks the present state of a bucket.
func (c *Copy) leaveOut(b *Bucket) error {
	if !c.Identity.Placed { // the node has stored its first map since the backup began
		c.Identity.Placed, c.stale = true, true
	}
	if b.Holding == inspect.ReplicaLost {
		b.Corruption = []Corruption{{Corruption: inspect.LostReplica(b.ID)}}
	}
	older, err := inspect.ReadState(c.to, c.Identity, b.ID)
	if err != nil {
		return err
	}
	files, err := inspect.Segments(c.to, b.ID) // an interrupted backup leaves them without a raft.state
	b.Outdated = older.Exists || len(files) > 0
	if err != nil {
		return err
	}
	return vfs.WriteFile(c.to, inspect.ElsewherePath(b.ID), nil)
}

// markUntilCopied marks a bucket that is new to the backup: if that is interrupted, a part of the log is no corruption.
func (c *Copy) markUntilCopied(b event.BucketID) error {
	if older, err := inspect.ReadState(c.to, c.Identity, b); err != nil || older.Exists {
		return err
	}
	return vfs.WriteFile(c.to, inspect.ElsewherePath(b), nil)
}

// unmark says that the backup has the present state of a bucket. If a server was started on the backup once, what it
// has noted of its replica does not hold for this log.
func (c *Copy) unmark(b event.BucketID) error {
	for _, name := range []string{core.ReplicaInfoPath(b), inspect.ElsewherePath(b)} {
		err := c.to.Remove(name)
		if err == nil {
			err = c.to.SyncDir(core.BucketDir(b))
		}
		if err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// copyMap copies the node's map, so that the backup can say which nodes have what it lacks.
func (c *Copy) copyMap() error {
	m, err := core.ReadMap(c.from, c.Identity)
	if err != nil || !m.Known() {
		return err
	}
	return core.WriteMap(c.to, c.Identity, m)
}
