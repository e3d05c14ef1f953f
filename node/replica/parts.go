package replica

import "sierradb/core/actor"

// A part of the replica that has a package of its own declares, as an interface, what it needs of the replica. A small
// type for each part implements that interface, so that those methods do not become a part of Replica's own.

// host has the methods that several parts need.
type host struct{ r *Replica }

func (h host) Ticks() int { return h.r.ticks }

func (h host) NodeOf(member uint64) (uint32, bool) { return h.r.group.nodeOf(member) }

func (h host) IsHalted() bool { return h.r.halted != "" }

func (h host) IsSingle() bool { return h.r.group.single() }

func (h host) Unreadable(env *actor.Env, err error) { h.r.unreadable(env, err) }

// upkeepHost implements [upkeep.Replica].
type upkeepHost struct{ host }

func (h upkeepHost) IsRepairing() bool { return len(h.r.repairs.found) > 0 }

func (h upkeepHost) Unshipped() uint64 { return h.r.unshipped() }

// SaveApplied must not save Raft's commit index, whose entry may still wait to replace another one on the disk.
func (h upkeepHost) SaveApplied(env *actor.Env) { h.r.wantCommit(env, h.r.log.Applied()) }

func (h upkeepHost) UnpackingEnded(env *actor.Env, err error) { h.r.unpackingEnded(env, err) }
