// Package crashenum visits, one by one, the disks that a crash can leave during a short
// life of a bucket or a store, and recovers from each of them with the code of
// production.
//
// A [Script] is such a life: it opens, appends, rolls, saves its term. Before, in and
// after every file operation the process may die. Then the next process finds either
// everything that was written, or what a power cut left: any subset of the pending
// operations, of the sectors of a torn write, and of the names, each with what it
// depends on. The recovery from each of these disks is crashed in the same way.
//
// What a recovery finds is compared with what the script could rely on when it crashed,
// see [guarantee]. A recovery that succeeds is a guarantee itself: another one finds
// the same log and changes nothing, and the bucket takes entries that the next crash
// leaves alone.
//
// Nothing here depends on time or chance, except for samples from a fixed seed where
// there are too many states.
package crashenum

import (
	"fmt"
	"strings"

	"sierradb/vfs"
)

// Depth says how many of the states are visited.
type Depth struct {
	// Parts is the number of pending parts, or of pending operations, up to which
	// all subsets are tried; see vfs.Part.
	Parts int
	// Samples is how many subsets are drawn where there are more.
	Samples int
	// Recoveries is how many recoveries in a row are crashed.
	Recoveries int
}

// Full is the depth of simrun --crash-states.
var Full = Depth{Parts: 12, Samples: 200, Recoveries: 2}

// Quick is a depth for tests that run often.
var Quick = Depth{Parts: 4, Samples: 4, Recoveries: 1}

// Result counts what an enumeration visited.
type Result struct {
	Script     string
	Points     int // at which the process died, with distinct disks or guarantees
	States     int // distinct disks from which the next process started
	Recoveries int // all that were run
	Recovered  int // distinct disks that a recovery left
	PartsMax   int // most pending parts at one point

	// At how many points all subsets of the pending parts were tried; all subsets of
	// the operations, with one torn write at a time; or only prefixes, single losses
	// and samples.
	Whole, ByOperation, Sampled int

	Violation *Violation // nil: every state recovered as it should
}

// Violation is a state from which recovery went wrong.
type Violation struct {
	Script   string
	Property string   // "D1 synced entries"
	Text     string   // what was found
	Path     []string // how the state came to be, in order
}

func (v *Violation) Error() string {
	return fmt.Sprintf("script %s: %s: %s\n  %s", v.Script, v.Property, v.Text, strings.Join(v.Path, "\n  "))
}

// Script is a short life of a bucket or a store.
type Script struct {
	Name    string
	Meaning string // in a few words
	// MoreRecoveries is how many more recoveries in a row are crashed than Depth says.
	MoreRecoveries int
	// RecoveriesMax bounds that for a script with too many pending names; 0: no bound.
	RecoveriesMax int

	voters  int // of the bucket's group; 0: one
	store   bool
	journal bool // the store has one in the lives of the script; those that recover make no new one
	run     func(*life)
	explore func(*explorer) // in place of run, for a script whose disk holds no running store
}

// Run visits the crash states of a script. It stops at the first violation.
func Run(s Script, d Depth) Result {
	d.Recoveries += s.MoreRecoveries
	if s.RecoveriesMax > 0 {
		d.Recoveries = min(d.Recoveries, s.RecoveriesMax)
	}
	x := &explorer{depth: d, result: Result{Script: s.Name}, system: oneBucket(s.voters)}
	if s.store {
		x.system, x.lives = wholeStore(s.voters, s.journal), s.voters > 1
	}
	x.catchViolation(func() {
		if s.explore != nil {
			s.explore(x)
			return
		}
		l := newLife(x)
		s.run(l)
		l.point(func() string { return "at the end of the script" })
	})
	return x.result
}

// violated is the panic that ends an enumeration.
type violated struct{}

// catchViolation runs f and catches the first violation.
func (x *explorer) catchViolation(f func()) {
	defer func() {
		switch p := recover().(type) {
		case nil, violated:
		default:
			panic(p)
		}
	}()
	f()
}

// violate ends the enumeration with a violation.
func (x *explorer) violate(property, format string, args ...any) {
	v := &Violation{Script: x.result.Script, Property: property, Text: fmt.Sprintf(format, args...)}
	for _, step := range x.path {
		v.Path = append(v.Path, step())
	}
	x.result.Violation = v
	panic(violated{})
}

// changes says whether an operation can change what is on the disk or pending.
func changes(k vfs.OpKind) bool {
	switch k {
	case vfs.OpList, vfs.OpFree, vfs.OpRead, vfs.OpSize, vfs.OpClose, vfs.OpUnlock:
		return false
	}
	return true
}
