package discovery

import (
	"errors"
	"strings"
	"sync"
	"time"
)

const (
	// unreachedMax is how long a configured address may lead to no node before that is worth a word: nodes that start
	// together wait for each other for a moment.
	unreachedMax    = 3 * time.Second
	unreachedRepeat = time.Minute // the same word again
)

// unreached are the configured addresses that lead to no node. The zero value has none.
type unreached struct {
	mu   sync.Mutex
	next map[string]time.Time // when to tell the operator
}

// note takes the outcome of a try, and reports whether to tell the operator now.
func (u *unreached) note(address string, failed bool, now time.Time) (tell bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	next, known := u.next[address]
	switch {
	case !failed:
		delete(u.next, address)
		return false
	case !known:
		next = now.Add(unreachedMax)
	case now.Before(next):
		return false
	default:
		next, tell = now.Add(unreachedRepeat), true
	}
	if u.next == nil {
		u.next = make(map[string]time.Time)
	}
	u.next[address] = next
	return tell
}

// noteSeed warns of a configured address that leads nowhere, as long as there is a node that was never found. Of the
// others, the transport says itself when they don't answer.
func (d *Directory) noteSeed(address string, err error) {
	failed := err != nil && d.ctx.Err() == nil && !strings.Contains(err.Error(), "leads back to the node itself") &&
		d.strangers()
	if d.seeds.note(address, failed, time.Now()) {
		d.o.Logger.Warn("node not reached", "address", address, "reason", reasonOf(err))
	}
}

// strangers reports whether this node knows nothing yet of some node of the cluster.
func (d *Directory) strangers() bool {
	met := map[uint32]bool{d.o.Self.Index: true}
	for _, n := range d.Nodes() {
		met[n.Index] = true
	}
	return len(met) < d.o.Nodes
}

// reasonOf returns the first error of those that memberlist has collected, without "failed to join 10.0.0.1:7100: ".
func reasonOf(err error) string {
	if first := errors.Unwrap(err); first != nil {
		err = first
	}
	if _, reason, found := strings.Cut(err.Error(), ": "); found {
		return reason
	}
	return err.Error()
}
