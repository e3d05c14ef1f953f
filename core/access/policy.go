package access

import "sync/atomic"

// Policy says whom a node serves. It never changes; another one takes its place.
type Policy struct {
	Users *Users // never nil

	// A node without users must not serve what other nodes guard by passwords. At most one of these is set.
	Undecided   bool  // the node has not heard of the others yet, and requests for events wait
	Unavailable error // it has waited in vain, and requests for events get this error
	Denied      error // the others have users, and all commands get this error
}

// Current holds the policy of a node, which its reporter writes and its sessions read before each step. A message
// would not do: it could wait behind commands in the mailbox of a busy session, while the node already tells the
// operator that a password is revoked.
type Current struct{ policy atomic.Pointer[Policy] }

var open = &Policy{Users: Everybody}

// Get returns the policy. Without a Current, everybody may do everything.
func (c *Current) Get() *Policy {
	if c == nil {
		return open
	}
	return c.policy.Load()
}

// Set replaces the policy. It must be called before Get.
func (c *Current) Set(p Policy) { c.policy.Store(&p) }
