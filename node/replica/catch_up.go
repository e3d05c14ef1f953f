package replica

// Raft would fill the whole window of a member that lags in one turn of the leader, while appends wait. So each turn
// reads only a little for each member that has answered, and as much again for the broadcast of new entries. That is
// more than one message, so the entries in flight still grow up to the window.

const (
	// catchUpMessage is the most bytes that are read for one message, unless a single entry is larger.
	catchUpMessage = 256 << 10
	// catchUpMessages is for how many full messages a turn reads. It stops after the message that reaches that.
	catchUpMessages = 2
)

// catchUp counts the bytes that a leader has read from its files in this turn.
type catchUp struct {
	member uint64 // whose answer Raft is taking; 0: none
	read   map[uint64]int
	// A member has to get more than the leader writes, or it would never catch up.
	written, writtenBefore int // in this turn, and about as much in the last ones
}

// mayRead reports whether the member may get another message.
func (c *catchUp) mayRead(message int) bool {
	return c.read[c.member] < catchUpMessages*message+c.writtenBefore
}

func (c *catchUp) count(bytes int) {
	if c.read == nil {
		c.read = make(map[uint64]int)
	}
	c.read[c.member] += bytes
}

func (c *catchUp) endTurn() {
	clear(c.read)
	c.written, c.writtenBefore = 0, max(c.written, c.writtenBefore/2)
}
