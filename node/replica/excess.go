package replica

import (
	"math"

	"sierradb/core/event"
	"sierradb/node/replica/internal/retention"
)

// CountExcess is the kind of a Lookup for the dry run of a retention policy. It lists streams as ListStreams does, and
// Next has for each one how many events it would lose: those before the newest To, and those that were stored before
// Since. Zero is no limit. Since is a time, because each replica then needs no opinion on the clock. Found says
// that the log has no corrupt range, beside which the numbers may be too low.
const CountExcess event.QueryKind = math.MaxUint8 - 1

func (r *Replica) countExcess(l *Lookup) error {
	d := retention.DryRun{Prefix: l.Prefix, After: l.Stream, Limit: l.Limit, MaxLength: l.To, Before: l.Since}
	x, err := d.Count(r.log)
	l.Streams, l.Next, l.Found = x.Streams, x.Losses, x.IsWhole
	return err
}
