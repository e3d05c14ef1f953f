package replica

import (
	"math"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/node/replica/internal/retention"
)

// The kinds of lookups that only the node's own actors ask for. They count down from the highest number, so that they
// never meet the kinds of clients' queries.
const (
	// ReadIndex asks for nothing. Its answer says that the replica has applied all that was committed when the lookup was
	// sent, and comes behind the answers to the fetches that those entries have woken.
	ReadIndex event.QueryKind = math.MaxUint8 - iota
	// CountExcess is the kind of a [DryRun].
	CountExcess
	// AtLeader is the kind of a [Visit].
	AtLeader
	// ScanDue is the kind of a [DueScan].
	ScanDue
)

type (
	// DryRun asks how many events some streams would lose by a retention policy.
	DryRun = retention.DryRun
	// Excess is the answer to a DryRun.
	Excess = retention.Excess
)

// Between nodes, a dry run and its answer travel in the fields that other kinds of lookups have. Only the following
// functions know in which. The deletions of its moment stay on their node.

// DryRunLookup returns the lookup for a dry run. Its answer is read with [Lookup.Excess].
func DryRunLookup(owner any, d DryRun) *Lookup {
	l := &Lookup{Owner: owner, Selection: event.Selection{
		Kind: CountExcess, Prefix: d.Prefix, Stream: d.After, Limit: d.Limit, To: d.MaxLength,
		Reverse: true, // a node of 0.11.0 ends its answer early only if this is set
	}}
	l.Since = d.Before
	l.From, l.deletions = uint64(d.At.End), d.At.Deletions
	return l
}

func (l *Lookup) dryRun() DryRun {
	return DryRun{
		Prefix: l.Prefix, After: l.Stream, Limit: l.Limit, MaxLength: l.To, Before: l.Since,
		At: deletion.Moment{End: deletion.Mark(l.From), Deletions: l.deletions},
	}
}

func (l *Lookup) setExcess(x Excess, err error) {
	l.Streams = x.Streams
	l.Next = x.Losses
	l.Found = x.IsWhole
	l.First, l.deletions = uint64(x.At.End), x.At.Deletions
	if x.HasEndedEarly {
		l.Last = 1
	}
	l.Err = err
}

// Excess returns the answer to a lookup of DryRunLookup.
func (l *Lookup) Excess() Excess {
	return Excess{
		Streams: l.Streams, Losses: l.Next, IsWhole: l.Found, HasEndedEarly: l.Last > 0 && len(l.Streams) > 0,
		At: deletion.Moment{End: deletion.Mark(l.First), Deletions: l.deletions},
	}
}

// Visit is called in a step of the bucket's leader, once that has applied all that was committed when the lookup was
// sent. Any other replica answers with event.ErrNotLeader. A visit never leaves its node.
type Visit func(*actor.Env, Leader)

// VisitLookup returns the lookup for a visit.
func VisitLookup(owner any, v Visit) Lookup {
	return Lookup{Owner: owner, Selection: event.Selection{Kind: AtLeader}, Visit: v}
}
