package reporter

import (
	"errors"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/node/wire"
)

// What the reporter tells those who ask about the other nodes.

// condition says how a node is that is not this one.
func (h *heard) condition(now actor.Instant) status.Condition {
	switch {
	case h.report.Number == 0:
		return status.Unheard
	case h.report.Stopping:
		return status.Stopped
	case h.lost || now-h.at > silentMax:
		return status.Lost
	}
	return status.Up
}

// isReplaced says whether a report is a late one of the node whose place another one has taken. If that one is gone,
// an operator may have put the old directory back.
func (h *heard) isReplaced(m *wire.Report, now actor.Instant) bool {
	return m.ID == h.former && m.ID != h.report.ID && h.condition(now) == status.Up
}

// plausible reports whether all nodes exist that a state names.
func (r *Reporter) plausible(b *status.BucketState) bool {
	return b.Leader < len(r.others) && !slices.ContainsFunc(b.Followers, func(f status.Follower) bool {
		return f.Node >= len(r.others)
	})
}

func (h *heard) reason(now actor.Instant) string {
	switch {
	case h.why != nil:
		return h.why.Error()
	case h.silent && h.condition(now) != status.Up: // its report may come before the news of the connection
		return "it takes connections, but says nothing: it may not be able to reach this node"
	}
	return ""
}

// cluster says how all nodes are. What it returns does not change any more.
func (r *Reporter) cluster(env *actor.Env) *status.Cluster {
	now, placed := env.Now, r.followMap(env)
	c := &status.Cluster{
		Map: placed, RepairAfter: r.o.RepairAfter,
		Node: r.o.Node, Nodes: make([]status.NodeState, len(r.others)), Connections: r.roster.connections,
		Clients: len(r.roster.sessions), Archive: r.archiveState(now), StalledMoves: r.moves.stalled,
	}
	for i := range r.others {
		h, n := &r.others[i], &c.Nodes[i]
		if len(env.Peers) > i {
			n.Speaks = int(env.Peers[i])
		}
		if i == c.Node {
			*n = status.NodeState{
				Condition: status.Up, ID: r.self.ID, Version: r.self.Version, Address: r.self.Address,
				Up: now - r.started, Speaks: wire.Version, Wall: env.Wall, Holes: r.o.CorruptPlaces(),
				Users: r.o.Policy.Get().Users.Digest(), Free: r.self.Free, Zone: r.self.Zone,
			}
			n.DiskSize, n.MapUnsaved = r.self.DiskSize, r.self.MapUnsaved
			n.UsersRejected, n.CertificateRejected = r.self.UsersRejected, r.self.CertificateRejected
			n.CopyAt = r.copyRuns.at(now)
			if host := r.otherStoreCalls.at(now); host != "" && !r.o.HasOthers() {
				n.OtherStoreAt = host
			}
			n.SyncWait, n.SlowSync = r.o.SyncTimes()
			if placed != nil {
				n.Placed = placed.Number
			}
			continue
		}
		if r.isGone(placed, i) {
			*n = status.NodeState{Gone: true}
			continue
		}
		n.Silent = now - h.seen
		n.Condition = h.condition(now)
		n.Refused = n.Condition != status.Up && errors.As(h.why, new(interface{ Refused() }))
		if n.Refused && n.Condition == status.Stopped {
			n.Condition = status.Lost // it has been started again
		}
		if n.Condition != status.Stopped {
			n.Reason = h.reason(now)
		}
		if n.Condition == status.Unheard {
			n.Heard = now - r.started
			continue
		}
		n.ID = h.report.ID
		n.Version = h.report.Version
		n.Address = h.report.Address
		n.Buckets = h.report.Buckets
		n.Up = h.report.Up
		n.Heard = now - h.at
		n.Users = h.report.Users
		n.Free, n.Placed = h.report.Free, h.report.Placed
		n.Zone = h.report.Zone
		n.DiskSize, n.MapUnsaved = h.report.DiskSize, h.report.MapUnsaved
		n.SlowSync = h.report.SlowSync
		if n.Condition == status.Up {
			n.Busiest = h.report.Busiest
			n.UsersRejected, n.CertificateRejected = h.report.UsersRejected, h.report.CertificateRejected
			n.CopyAt = h.report.CopyAt
		}
		if h.report.Wall > 0 && !h.clock.suspected {
			n.Wall = h.report.Wall + int64(n.Heard/actor.Millisecond)
		}
	}
	r.addSuccessors(c)
	return c
}

// archiveState returns how the archive is now, or nil if the node has none.
func (r *Reporter) archiveState(now actor.Instant) *status.ArchiveState {
	if !r.o.HasArchive {
		return nil
	}
	state := status.ArchiveState{Condition: status.ArchiveUnknown}
	if r.archive != nil {
		state = *r.archive
		state.Age += now - r.archiveAt
	}
	state.Interval, state.Undo = r.o.ArchiveInterval, r.o.ArchiveUndo
	if locate := r.o.LocateArchive; locate != nil {
		if state.Directory != "" {
			state.Location = locate(state.Directory)
		}
		for _, other := range state.Others {
			state.OtherLocations = append(state.OtherLocations, locate(other))
		}
	}
	return &state
}
