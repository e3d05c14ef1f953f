package wire

// The first byte of a message between the replicas of a bucket is its kind, which says what follows.
const (
	KindRaft    byte = iota + 1 // a raftpb.Message, which only node/replica reads
	KindForward                 // a Forward
	KindAnswer                  // an Answer
	KindStopped                 // a Stopped
	// nothing, or OnlySlow: the sender does not take the leadership, or wants to be rid of it
	KindDeclined
	KindJoin           // a Join
	KindAskEnd         // an AskEnd
	KindRemoved        // a Removed
	KindEnd            // an End
	KindAskEntries     // an AskEntries
	KindEntries        // an Entries
	KindAskVotes       // an AskVotes
	KindAskLeader      // nothing
	KindLeader         // a Leader
	KindAskFates       // a Forward: appends that an earlier leader was given
	KindAnswers        // answers to a relay, see AppendAnswers
	KindFates          // the same, to a KindAskFates
	KindLeave          // a Leave
	KindForce          // a Force
	KindReplies        // a Packet with replies, from a read server
	KindAskFingerprint // an AskFingerprint
	KindFingerprint    // a Fingerprint
)

// OnlySlow follows KindDeclined if the sender's disk is slow and nothing else keeps it from leading.
const OnlySlow = 1
