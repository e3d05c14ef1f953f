package node

import (
	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/placement"
	"sierradb/core/status"
	"sierradb/internal/base/load"
	"sierradb/node/internal/reporter"
)

// The node sets its first access policy. The reporter makes all later changes.

// firstPolicy is the access policy (whom the node serves) of a node that starts. A node that is about to grow serves
// before the others exist.
func (n *Node) firstPolicy() access.Policy {
	if n.o.Users != nil {
		return access.Policy{Users: n.o.Users}
	}
	return access.Policy{Users: access.Everybody, Undecided: n.hasOthers() && n.alone < n.o.Buckets}
}

func (n *Node) hasOthers() bool {
	if m := n.maps.Get(); m.Known() {
		return m.Count(placement.Active)+m.Count(placement.Draining)+m.Count(placement.Joining) > 1
	}
	return n.nodes() > 1
}

// SetUsers replaces the users of the node. Sessions end whose password or rights are gone.
func (n *Node) SetUsers(users *access.Users) {
	n.ledger.DropRemoved(users)
	n.host.Post(status.Reporter, actor.Event{Kind: reporter.UsersChanged, Body: users})
}

// SetUsersRejected says whether the source of the users is unusable now, so that the node keeps earlier ones. ECLUSTER
// shows that on all nodes.
func (db *DB) SetUsersRejected(isRejected bool) {
	db.runner.Post(status.Reporter, actor.Event{Kind: reporter.UsersChanged, Body: reporter.UsersRejected(isRejected)})
}

// SetCertificateRejected says whether the source of the certificate for clients is unusable now. ECLUSTER shows that on
// all nodes.
func (db *DB) SetCertificateRejected(isRejected bool) {
	db.runner.Post(status.Reporter,
		actor.Event{Kind: reporter.UsersChanged, Body: reporter.CertificateRejected(isRejected)})
}

// Policy says whom the node serves now. It may be called from any goroutine.
func (n *Node) Policy() *access.Policy { return n.policy.Get() }

// UserUsage is what a user has caused on a node since its start.
type UserUsage = load.Usage

// Usage returns that of each user who has logged in and was not removed since, by name. It may be called from any
// goroutine.
func (n *Node) Usage() []UserUsage {
	n.ledger.DropRemoved(n.Policy().Users) // their connections were still open during SetUsers
	return n.ledger.Users()
}
