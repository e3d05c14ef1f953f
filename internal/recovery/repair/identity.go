package repair

import (
	"cmp"
	"errors"
	"fmt"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

const identityFile = "store.state"

// readIdentity reads store.state. If the file is lost, readIdentity takes the identity from the source.
func (p *Plan) readIdentity() error {
	var err error
	if p.o.From != nil {
		if p.source, _, err = core.ReadIdentity(p.o.From); err != nil {
			return fmt.Errorf("the copy: %w", err)
		}
	}
	id, warnings, err := core.ReadIdentity(p.fs)
	lost := errors.Is(err, event.ErrCorrupt) || errors.Is(err, vfs.ErrNotExist)
	a := Action{CorruptionError: event.CorruptionError{File: identityFile}}
	switch {
	case err == nil && p.o.From != nil && !id.Same(p.source):
		return ErrOtherStore
	case err == nil && len(warnings) == 0:
		p.identity = id
		return nil
	case err == nil:
		a.Reason, a.How = "one of two copies is corrupt", "from the other"
	case lost && p.o.From == nil:
		return fmt.Errorf("%w: without it no checksum can be computed; it can only be repaired from a backup", err)
	case !lost:
		return err
	default:
		id = p.source
		p.isIdentityCopied = true
		a.Reason, a.How = err.Error(), "from the copy"
		// The backup may be older than the store's first map. If the store counted as one without a map, its replicas
		// would get back their founding Raft ids, which must not be used again.
		placed, err := p.isPlaced(id)
		if err != nil {
			return err
		}
		id.Placed = id.Placed || placed
		if !placed {
			if known, err := p.provesIdentity(id); err != nil || !known {
				return cmp.Or(err, ErrOtherStore)
			}
		}
	}
	if lost && id.HasPeers() {
		a.Note = fmt.Sprintf("the directory is that of node %d now, as the copy: only use it if it was, "+
			"and was not restored from a backup since", id.Index())
	} else if lost {
		a.Note = "the directory has the cluster id of the copy now: only use it if it was not restored from a backup " +
			"since the copy was made"
	}
	p.identity = id
	p.Actions = append(p.Actions, a)
	p.view.replace(identityFile, piece{data: core.EncodeIdentity(id), size: core.IdentitySize}, true)
	return nil
}

// raiseFormat makes store.state name the format that the logs need. store.state may have come from an older backup, or
// the frames from a source with a newer format.
func (p *Plan) raiseFormat() {
	if p.Format <= p.identity.Format {
		return
	}
	p.identity.Format = p.Format
	if p.view.files[identityFile] == nil {
		p.Actions = append(p.Actions, Action{How: "from the log",
			CorruptionError: event.CorruptionError{File: identityFile, Reason: "its format is older than that of the log"}})
	}
	p.view.replace(identityFile, piece{data: core.EncodeIdentity(p.identity), size: core.IdentitySize}, true)
}

// isPlaced reports whether the store has a map or a member file whose checksum is valid under the identity id.
func (p *Plan) isPlaced(id core.Identity) (bool, error) {
	if m, err := core.ReadMap(p.fs, id); err != nil || m.Known() {
		return m.Known(), err
	}
	id.Placed = true
	for b := range id.Buckets {
		if c, err := core.ReadReplicaInfo(p.fs, id, event.BucketID(b)); c.ID != 0 {
			return true, nil
		} else if err != nil && !errors.Is(err, core.ErrNoReplica) {
			return false, err
		}
	}
	return false, nil
}

// provesIdentity reports whether a raft.state or a segment header of the store is valid under the identity id.
func (p *Plan) provesIdentity(id core.Identity) (bool, error) {
	for b := range id.Buckets {
		b := event.BucketID(b)
		st, err := inspect.ReadState(p.fs, id, b)
		if err != nil || st.Valid {
			return st.Valid, err
		}
		files, err := inspect.Segments(p.fs, b)
		if err != nil {
			return false, err
		}
		for _, n := range files {
			if ok, err := inspect.HasHeader(p.fs, id, b, n); err != nil || ok {
				return ok, err
			}
		}
	}
	return false, nil
}
