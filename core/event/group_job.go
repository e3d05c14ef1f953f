package event

// JobState says what a group has done with one event. The numbers are part of the protocol between nodes.
type JobState uint8

// The states.
const (
	JobUnselected    JobState = iota + 1 // the group's present filter leaves the event out
	JobAwaitsWorker                      // no worker has taken it yet
	JobAwaitsDueTime                     // it is not due yet
	JobAwaitsDelay                       // a worker has asked for a delay
	JobAwaitsStream                      // an earlier event of its stream is unfinished
	JobAwaitsParked                      // a parked event holds its stream
	JobAwaitsResume                      // the group is paused
	JobLeased                            // a worker has it
	JobParked                            // the group has given up on it
	JobDiscarded                         // an operator has discarded it
	JobDone                              // it was acknowledged
	JobUnknown                           // it was acknowledged, discarded or skipped, or it is erased
)

var jobStateWords = [...]struct{ state, why string }{
	JobUnselected: {"unselected", ""}, JobAwaitsWorker: {"waiting", "worker"}, JobAwaitsDueTime: {"waiting", "due"},
	JobAwaitsDelay: {"waiting", "delay"}, JobAwaitsStream: {"waiting", "stream"}, JobAwaitsParked: {"waiting", "parked"},
	JobAwaitsResume: {"waiting", "paused"}, JobLeased: {"leased", ""}, JobParked: {"parked", ""},
	JobDiscarded: {"discarded", ""}, JobDone: {"done", ""}, JobUnknown: {"unknown", ""},
}

// Words returns the state as replies have it. why is "" unless the event waits.
func (s JobState) Words() (state, why string) {
	words := jobStateWords[min(s, JobUnknown)]
	return words.state, words.why
}

// HasReceipt says whether EGROUP PENDING or EGROUP PARKED may list an event in this state.
func (s JobState) HasReceipt() bool { return s == JobLeased || s == JobParked || s == JobAwaitsDelay }

// IsFinished says whether the group has passed the event, and has nothing left to do for it.
func (s JobState) IsFinished() bool { return s >= JobDiscarded }
