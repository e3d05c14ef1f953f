package world

import (
	"fmt"
	"slices"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/internal/model"
)

// Request is one request of a client and its answer.
type Request struct {
	N        int
	Client   int
	Conn     *Conn
	Workload *Workload
	Args     [][]byte // nil if it is Raw
	Raw      []byte   // bytes that are no request
	Proto    resp3.Proto
	Bad      bool // malformed on purpose: an error is the only right answer

	Append       *model.Append    // of an append
	Unless       *model.Condition // of an append; nil: it has none
	WithPosition bool             // of an append: its reply has one
	packed       []packedEvent    // of an append that is sent packed
	lag          clockLag         // of an append or ETICK: that of its node when it was sent
	Selection    event.Selection  // of a read
	Deletion     *model.Deletion
	Listing      *Listing // of ESTREAMS with DELETED
	tickUse

	Call, Return     uint64 // steps
	CallAt, ReturnAt actor.Instant
	Reply            resp3.Value
	ReplySize        int // in bytes
	Outcome          model.Outcome
	Pipelined        bool                      // it goes out together with the one before it
	AfterHealing     bool                      // made when all faults are over
	InSecondBurst    bool                      // of the second burst: no fault excuses an error
	idleBefore       actor.Instant             // idle time of the connection when it was sent
	eventsBefore     int                       // events that replies on the connection had shown by then
	takenBefore      int                       // events that the session had taken by then
	piecesBefore     int                       // pieces of remote scans that it had taken by then
	lookupsBefore    int                       // lookups for requests with many of them that it had taken by then
	NoExcuse         bool                      // of the last phase: no error is excused
	WantReply        func(r *resp3.Value) bool // says whether the reply is right, for commands about the connection

	commitTimes  bool          // its connection had sent CLIENT COMMIT-TIMES ON
	ProtoAfter   resp3.Proto   // of replies after this one
	LeftAt       actor.Instant // time at which it left
	activeBefore actor.Instant // when the session was last active before that
	endsAt       int           // bytes that the client had written at its end
	blockedAhead actor.Instant // how long the requests before it may block because they ask to wait; below 0: for ever

	Sub        *Subscription   // of ESUB and EPSUB
	SubNumber  int             // number of the subscription in a script, from 1 on
	AcksSub    *Subscription   // subscription that an EACK or EUNSUB names; nil: none that the client has
	Cursor     uint64          // of EACK
	acksState  subState        // state of AcksSub when the reply left the session
	refusing   []*Subscription // for which it may be refused: events of theirs look like its reply
	mustRefuse bool            // one of them surely goes on

	Pulled   *Pulled       // of EPREAD with a position, * or a list, and of EPREAD or EPSCAN with a filter
	Trimmed  string        // of EPREAD with WITHTRIMMED: that field, which is taken out of Reply
	Blocks   bool          // of EREAD and EPREAD: it waits for events
	BlockFor actor.Instant // at most so long; 0: without a limit

	EndsAtCorruptRange bool // its page has has_more only because later events might have been lost

	isImport bool // its connection has the name of the tool import
}

// concerns says whether the request touches a bucket. A read by event id touches all.
func (req *Request) concerns(m *model.Model, bucket int) bool {
	switch {
	case req.Bad:
		return false
	case req.Append != nil:
		return m.BucketOf(req.Append.Partition) == bucket
	case req.Deletion != nil:
		return req.concernsDeletion(m, bucket)
	case req.Sub != nil:
		return req.Sub.concerns(m, bucket)
	case req.Selection.Kind == event.GetEvent || req.Selection.Kind == event.ListStreams ||
		req.Pulled != nil && !req.Pulled.Numbered:
		return true
	case req.Selection.Kind != 0:
		return m.BucketOf(req.Selection.Partition) == bucket
	}
	return false
}

// Facts implements [model.Attempt].
func (req *Request) Facts() model.Facts {
	return model.Facts{
		CallAt: req.CallAt, Outcome: req.Outcome, Reply: &req.Reply, Unless: req.Unless, Deletion: req.Deletion,
		IsImport: req.isImport,
	}
}

// requestsOf returns the requests that the model knows as attempts.
func requestsOf(attempts []model.Attempt) []*Request {
	requests := make([]*Request, len(attempts))
	for i, a := range attempts {
		requests[i] = a.(*Request)
	}
	return requests
}

// AnyRequest says whether the request of some attempt fits.
func AnyRequest(attempts []model.Attempt, fits func(*Request) bool) bool {
	return slices.ContainsFunc(attempts, func(a model.Attempt) bool { return fits(a.(*Request)) })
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

// Code is the first word of an error reply, "" for any other reply.
func (req *Request) Code() string { return ErrorCode(req.Reply) }

// ErrorCode is the first word of an error reply, "" for any other reply.
func ErrorCode(reply resp3.Value) string {
	if !reply.IsError() {
		return ""
	}
	word, _, _ := strings.Cut(reply.Text(), " ")
	return word
}

// Dialogue is a series of requests of one client in which each depends on the last
// reply. Every reply is checked on its own like any other; the dialogue checks them
// together, by what the client knows and not by the node's log.
type Dialogue interface {
	// Next makes the next request, or returns nil to end the dialogue.
	Next(g *Gen) *Request
	// Answered takes how the request went: its reply, or the outcome Unknown when the
	// connection was lost first.
	Answered(w *World, req *Request) *model.Violation
}

// Succeeded says whether the request got a reply that is no error.
func (req *Request) Succeeded() bool { return req.Outcome == model.Done }

// isStrictRefusal says whether STRICT has refused the request. The client packages know that by the same words.
func (req *Request) isStrictRefusal() bool {
	return req.Reply.IsError() && strings.HasPrefix(req.Reply.Text(), "INVALIDARG STRICT:")
}

// NotFoundIsRight says whether NOTFOUND is the only or a possible answer to an EACK or
// EUNSUB: the connection has no such subscription, or the node ended it.
func (req *Request) NotFoundIsRight() bool {
	notFound := req.Code() == "NOTFOUND"
	switch {
	case req.AcksSub == nil || req.acksState == subEnded:
		return req.Code() == "" || notFound
	case req.acksState == subClosed:
		return notFound
	}
	return false
}

// ReadPosition returns the words of an append without the WITHPOSITION that they may have at a place.
func (req *Request) ReadPosition(words [][]byte, at int) [][]byte {
	req.WithPosition = at < len(words) && IsOption(words[at], "WITHPOSITION")
	if req.WithPosition {
		return slices.Delete(slices.Clone(words), at, at+1)
	}
	return words
}

// FieldsWithOptional is how many fields the reply to an append has.
func (req *Request) FieldsWithOptional(n int) int {
	if req.WithPosition {
		n++
	}
	if req.getsTick {
		n++
	}
	return n
}

// concernsDeletion says whether a request with a Deletion touches a bucket.
func (req *Request) concernsDeletion(m *model.Model, bucket int) bool {
	name := req.Deletion.Stream
	return name.ID == "" || m.BucketOf(route.PartitionOf(name.Key, m.PartitionCount)) == bucket
}
