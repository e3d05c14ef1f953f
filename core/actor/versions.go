package actor

// Versions has, by node index, the version of the peer protocol that each node spoke when it was last connected. A node
// that has not been connected since this node started counts as version 1.
type Versions []uint8

// BodyFor returns the part of the message that is sent to a node with the given protocol version.
func (s *Send) BodyFor(version uint8) []byte {
	if version < 2 && s.Basic > 0 {
		return s.Body[:s.Basic:s.Basic]
	}
	return s.Body
}

// Read reports whether all nodes understand what a protocol version has introduced. An actor asks before it sends a new
// kind of message, or stores anything new that other nodes will get. A node may still come back with an older release,
// and then ignores the kinds of message that it does not know. For a single node, Read is always true.
func (v Versions) Read(version uint8) bool {
	for _, speaks := range v {
		if speaks < version {
			return false
		}
	}
	return true
}

// Of returns the versions of the nodes whose index is below nodes.
func (v Versions) Of(nodes int) Versions { return v[:min(nodes, len(v))] }
