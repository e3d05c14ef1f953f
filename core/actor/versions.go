package actor

// Versions say, by index, which version of the protocol between nodes each node of the cluster speaks: the one that
// it spoke when it was last connected. A node that this one has not met since it started counts as one of version 1.
type Versions []uint8

// BodyFor returns what a node gets of a message that speaks a version.
func (s *Send) BodyFor(version uint8) []byte {
	if version < 2 && s.Basic > 0 {
		return s.Body[:s.Basic:s.Basic]
	}
	return s.Body
}

// Read reports whether all nodes read what a version has brought. Whoever sends a message of a new kind, or stores
// anything that other nodes get, asks this first. A node may still come back with an older program: it passes over
// messages of kinds that it does not know. A node alone reads everything.
func (v Versions) Read(version uint8) bool {
	for _, speaks := range v {
		if speaks < version {
			return false
		}
	}
	return true
}

// Of returns those of the first nodes.
func (v Versions) Of(nodes int) Versions { return v[:min(nodes, len(v))] }
