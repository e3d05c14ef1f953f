package sim

import (
	"fmt"
	"slices"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
)

// Outcome is what a client knows about a request.
type Outcome uint8

// The outcomes.
const (
	Pending Outcome = iota // no answer yet
	Done                   // answered without an error
	NotDone                // answered with an error that says that nothing changed
	Unknown                // it may have happened: the connection was lost, or an error says so
)

// Request is one request of a client and its answer.
type Request struct {
	N        int
	Client   int
	Conn     *conn
	Workload *Workload
	Args     [][]byte // nil if it is Raw
	Raw      []byte   // bytes that are no request
	Proto    resp3.Proto
	Bad      bool // malformed on purpose: an error is the only right answer

	Append       *Append         // of an append
	Unless       *condition      // of an append; nil: it has none
	WithPosition bool            // of an append: its reply has one
	lag          clockLag        // of an append: that of its node when it was sent
	Selection    event.Selection // of a read
	Deletion     *Deletion

	Call, Return     uint64 // steps
	CallAt, ReturnAt actor.Instant
	Reply            resp3.Value
	ReplySize        int // in bytes
	Outcome          Outcome
	Pipelined        bool                      // it goes out together with the one before it
	AfterHealing     bool                      // made when all faults are over
	InSecondBurst    bool                      // of the second burst: no fault excuses an error
	idleBefore       actor.Instant             // idle time of the connection when it was sent
	eventsBefore     int                       // events that replies on the connection had shown by then
	takenBefore      int                       // events that the session had taken by then
	piecesBefore     int                       // pieces of remote scans that it had taken by then
	NoExcuse         bool                      // of the last phase: no error is excused
	WantReply        func(r *resp3.Value) bool // says whether the reply is right, for commands about the connection

	ProtoAfter   resp3.Proto   // of replies after this one
	LeftAt       actor.Instant // time at which it left
	activeBefore actor.Instant // when the session was last active before that
	endsAt       int           // bytes that the client had written at its end
	blockedAhead actor.Instant // how long the requests before it may block by their own wish; below 0: for ever

	Sub        *subscription   // of ESUB and EPSUB
	SubNumber  int             // number of the subscription in a script, from 1 on
	AcksSub    *subscription   // subscription that an EACK or EUNSUB names; nil: none that the client has
	Cursor     uint64          // of EACK
	acksState  subState        // state of AcksSub when the reply left the session
	refusing   []*subscription // for which it may be refused: events of theirs look like its reply
	mustRefuse bool            // one of them surely goes on

	Pulled   *pulled       // of EPREAD with a position, * or a list, or a filter
	Blocks   bool          // of EREAD and EPREAD: it waits for events
	BlockFor actor.Instant // at most so long; 0: without a limit

	endsAtHole bool // its page has has_more only because later events might have been lost
}

// concerns says whether the request touches a bucket. A read by event id touches all.
func (req *Request) concerns(m *Model, bucket int) bool {
	switch {
	case req.Bad:
		return false
	case req.Append != nil:
		return m.bucketOf(req.Append.Partition) == bucket
	case req.Deletion != nil:
		return req.concernsDeletion(m, bucket)
	case req.Sub != nil:
		return req.Sub.concerns(m, bucket)
	case req.Selection.Kind == event.GetEvent || req.Selection.Kind == event.ListStreams ||
		req.Pulled != nil && !req.Pulled.numbered:
		return true
	case req.Selection.Kind != 0:
		return m.bucketOf(req.Selection.Partition) == bucket
	}
	return false
}

// Facts implements [Attempt].
func (req *Request) Facts() Facts {
	return Facts{CallAt: req.CallAt, Outcome: req.Outcome, Reply: &req.Reply, Unless: req.Unless, Deletion: req.Deletion}
}

// requestsOf returns the requests that the model knows as attempts.
func requestsOf(attempts []Attempt) []*Request {
	requests := make([]*Request, len(attempts))
	for i, a := range attempts {
		requests[i] = a.(*Request)
	}
	return requests
}

// anyRequest says whether the request of some attempt fits.
func anyRequest(attempts []Attempt, fits func(*Request) bool) bool {
	return slices.ContainsFunc(attempts, func(a Attempt) bool { return fits(a.(*Request)) })
}

// Name is the request in messages: "c1/17" is request 17 of client 1.
func (req *Request) Name() string { return fmt.Sprintf("c%d/%d", req.Client, req.N) }

// String shows the request in one line.
func (req *Request) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s", req.Name())
	if req.Args == nil {
		fmt.Fprintf(&b, " raw %q", req.Raw)
	}
	for _, a := range req.Args {
		if printable(a) {
			fmt.Fprintf(&b, " %s", a)
		} else {
			fmt.Fprintf(&b, " %.60q", a)
		}
	}
	return b.String()
}

func printable(a []byte) bool {
	for _, c := range a {
		if c <= ' ' || c > '~' {
			return false
		}
	}
	return len(a) > 0
}

// code is the first word of an error reply, "" for any other reply.
func (req *Request) code() string { return errorCode(req.Reply) }

// errorCode is the first word of an error reply, "" for any other reply.
func errorCode(reply resp3.Value) string {
	if !reply.IsError() {
		return ""
	}
	word, _, _ := strings.Cut(reply.Text(), " ")
	return word
}
