package fact

import (
	"sierradb/core/event"
	"sierradb/core/status"
)

// ClockDoubted reports that the leader of a bucket has ceased to trust the clock, or with [status.ClockTrusted] trusts
// it again. Times are in milliseconds since 1970.
type ClockDoubted struct {
	Bucket   event.BucketID
	Doubt    status.ClockDoubt
	Clock    int64 // of this node
	Expected int64 // a time that has surely been reached, unless the commit times are ahead
}

// CommitsAheadOfClock reports that the commit times of a bucket are more than [status.ClockOffMax] ahead of a trusted
// clock, as after the correction of that clock. Groups with AFTER and retention by age are late by up to Millis. With a
// Millis of 0, the fact reports the end of that state.
type CommitsAheadOfClock struct {
	Bucket event.BucketID
	Millis int64
}

// Expired reports that the leader of a bucket lets the events of a retention policy expire that were stored before a
// time, in milliseconds since 1970.
type Expired struct {
	Bucket event.BucketID
	Rule   event.Rule
	Before int64

	Committed int64 // the commit time of the expiry
}
