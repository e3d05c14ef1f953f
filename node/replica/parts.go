package replica

// A part of the replica that has a package of its own declares, as an interface, what it needs of the replica. A small
// type for each part implements that interface, so that those methods do not become a part of Replica's own.

// host has the methods that several parts need.
type host struct{ r *Replica }

func (h host) Ticks() int { return h.r.ticks }

func (h host) NodeOf(member uint64) (uint32, bool) { return h.r.group.nodeOf(member) }
