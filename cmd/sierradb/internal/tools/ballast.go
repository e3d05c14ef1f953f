package tools

// newBallast is for a tool that keeps little and makes garbage with each event. The garbage collector runs when there
// is as much garbage as memory in use, so it would take a third of the tool's processor time. While the tool keeps the
// ballast alive, it counts as memory in use, but is never touched, and costs only addresses.
func newBallast() []byte { return make([]byte, 16<<20) }
