package archive

import (
	"cmp"
	"math"
	"strings"

	"sierradb/core/actor"
	"sierradb/internal/base/codec"
)

// The two objects of a [Fence]. They lie beside their directory, so a copy that claims it changes nothing in it. Their
// names begin with a dot, so a pattern of the shell matches only archives. docs/internals/format.md specifies both.

// LeaseName returns the name of the object that says who writes a directory.
func LeaseName(dir string) string { return ".lease-" + strings.TrimSuffix(dir, "/") }

// ClaimName returns the name of the object with which a server asks whether the holder of the lease still runs.
func ClaimName(dir string) string { return ".claim-" + strings.TrimSuffix(dir, "/") }

// A Holder identifies a running server or cluster. Its nodes keep it only in memory, so no copy of a disk has it.
type Holder struct {
	Since int64  // when it took its first lease, in milliseconds since 1970, but later than the previous holder did
	ID    uint64 // random; 0 stands for no holder
}

func (h Holder) isOlderThan(o Holder) bool {
	return h.ID != 0 && (o.ID == 0 || cmp.Or(cmp.Compare(h.Since, o.Since), cmp.Compare(h.ID, o.ID)) < 0)
}

// Older returns the older of two holders, either of which may be none.
func (h Holder) Older(o Holder) Holder {
	if o.isOlderThan(h) {
		return o
	}
	return h
}

func (h *Holder) layout(c *codec.Coder) {
	codec.UpTo(c, math.MaxInt64/2, &h.Since)
	codec.Numbers(c, &h.ID)
}

// A claim asks the holder of a lease for an answer.
type claim struct {
	id     uint64 // of the fence that asks
	serial uint64 // so that each claim needs an answer of its own
}

func (cl *claim) layout(c *codec.Coder) { codec.Numbers(c, &cl.id, &cl.serial) }

// A Lease says who writes a directory.
type Lease struct {
	IsReleased bool // its holder has stopped gracefully

	holder   Holder
	host     string
	serial   uint64        // so that each write changes the object
	answered claim         // the last one that the holder has read
	wait     actor.Instant // the holder answers a claim within this time
	timeout  actor.Instant // and so much later if its requests hang

	// isOld marks a lease without the last field. Its holder knows no numbered names and stores no claim, so it can't
	// answer under a retention lock, and takes its lease back unannounced.
	isOld bool
}

func (l *Lease) layout(c *codec.Coder) {
	l.holder.layout(c)
	codec.Texts(c, &l.host)
	codec.Numbers(c, &l.serial)
	l.answered.layout(c)
	codec.UpTo(c, uint64(3600*actor.Second), &l.wait)
	codec.UpTo(c, uint64(3600*actor.Second), &l.timeout)
	c.Bool(math.MaxUint64, &l.IsReleased)
	codec.Set(c, &l.isOld, !c.Tag(1, !l.isOld))
}

// Holder returns who has written the lease.
func (l *Lease) Holder() Holder { return l.holder }

func leaseRegister(dir string) register[Lease] {
	return register[Lease]{
		name: LeaseName(dir), magic: "SIERRALS", layout: (*Lease).layout, serial: func(l *Lease) *uint64 { return &l.serial },
	}
}

func claimRegister(dir string) register[claim] {
	return register[claim]{
		name: ClaimName(dir), magic: "SIERRACL", layout: (*claim).layout, serial: func(c *claim) *uint64 { return &c.serial },
	}
}

// FetchLease gets the lease of a directory.
func FetchLease(store Store, dir string) (Lease, error) {
	leases := leaseRegister(dir)
	return leases.read(store)
}

// The number of a history is 0 or odd. Any other number in the log says that the store is fenced, and from which
// history. So all nodes know that, also after a restart, and even a release without a fence leaves that history alone.

// NewHistory returns the number of a new history. It is random, so a server on a copy of the store gets another one.
func NewHistory(r *actor.Rand) uint64 { return r.Uint64() | 1 }

// IsFenced says whether a number from the log is that of a fenced store.
func IsFenced(history uint64) bool { return history != 0 && history%2 == 0 }

const fencedFromFirst = 2

func fencedFrom(history uint64) uint64 { return cmp.Or(history&^1, fencedFromFirst) }

// contested returns the history whose lease concerns a store with a number in its log.
func contested(history uint64) uint64 {
	if history == 0 || history == fencedFromFirst {
		return 0
	}
	return history | 1
}
