package event

// ClockDoubt says why the leader of a bucket does not know the time. Until it does, no event of the bucket expires, and
// the commit times of new events are left open.
type ClockDoubt uint8

// The doubts. Their numbers are part of the protocol between nodes.
const (
	ClockTrusted   ClockDoubt = iota
	ClocksDisagree            // the clocks of no majority of the voters are known to agree
	ClockJumped               // the clock of the only voter has jumped ahead by more than keep.clock_jump_ms
	ClockBehind               // the clock is more than that behind the commit times of the log
)

// String returns the word that ECLUSTER STATE and the metrics use.
func (d ClockDoubt) String() string { return [...]string{"ok", "disagree", "jumped", "behind"}[d] }

// Explain says what has happened, and what an operator can do.
func (d ClockDoubt) Explain() string {
	return [...]string{
		"the clock is trusted",
		"the clocks of no majority of the voters agree: set them by NTP, and start the nodes that are down",
		"the clock has jumped ahead, or the node was stopped for long: if the clock is wrong, correct it; " +
			"if it is right, send ECLUSTER ACCEPT-CLOCK",
		"the clock is behind the commit times of stored events: if the clock is wrong, correct it; " +
			"if it is right, send ECLUSTER REWIND",
	}[d]
}

// ClockDoubted reports that the leader of a bucket has ceased to trust the clock, or with [ClockTrusted] trusts it
// again. Times are in milliseconds since 1970.
type ClockDoubted struct {
	Bucket   BucketID
	Doubt    ClockDoubt
	Clock    int64 // of this node
	Expected int64 // a time that has surely been reached, unless the commit times are ahead
}

// CommitsAheadOfClock reports that the commit times of a bucket are more than [ClockOffMax] ahead of a trusted clock,
// as after the correction of that clock. Groups with AFTER and retention by age are late by up to Millis. With a Millis
// of 0, the fact reports the end of that state.
type CommitsAheadOfClock struct {
	Bucket BucketID
	Millis int64
}

// ExpiresBeforeDue reports that a retention policy deletes events of some groups before their AFTER has passed.
type ExpiresBeforeDue struct {
	Rule   Rule
	Groups []*Group
}

// Expired reports that the leader of a bucket lets the events of a retention policy expire that were stored before a
// time, in milliseconds since 1970.
type Expired struct {
	Bucket BucketID
	Rule   Rule
	Before int64

	Committed int64 // the commit time of the expiry
}
