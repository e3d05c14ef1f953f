package status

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
