package world

import (
	"slices"

	"sierradb/commands"
	"sierradb/core/event"
	"sierradb/sim/coverage"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
)

// ReplyChecker checks what all replies have in common, and hands each one on: an error to the checker of errors, and
// any other reply to the [Workload] of its command. Its properties are "replies", "D1 reads", "D4 refused",
// "D4 read order", "D5 RESP2" and "D7 malformed".
//
// Each request gets one reply, in order, in the encoding of the connection's protocol.
type ReplyChecker struct {
	*checker.Run
	w *World
}

// check judges a reply and settles what the client knows now.
func (ck *ReplyChecker) check(req *Request) *model.Violation {
	code := req.Code()
	switch {
	case code == "":
		req.Outcome = model.Done
	case OutcomeOf(code) == commands.Unknown:
		req.Outcome = model.Unknown
	default:
		req.Outcome = model.NotDone
	}
	if req.Bad {
		return ck.checkRefused(req)
	}
	if ap := req.Append; ap != nil && ap.Landed != nil && ap.AllRefused() {
		return model.Violated("D4 refused", "%s is answered %s, but it landed at entry %d, and no other attempt of it may "+
			"have done it", req, req.Reply, ap.Index)
	}
	if refused, v := ck.checkBesideEvents(req); refused || v != nil {
		return v
	}
	if code != "" {
		if req.Workload.Fails != nil && req.Workload.Fails(req) {
			return nil
		}
		if req.Deletion != nil {
			return ck.w.Checkers.Deletions.checkDeletionError(req)
		}
		return ck.w.Checkers.Errors.check(req)
	}
	if req.Workload.Fails != nil && req.Workload.Fails(req) {
		return model.Violated("D7 malformed", "%s is answered %s, expected an error", req, Shorten(req.Reply.String()))
	}
	ck.Counters.Add("ok "+req.Workload.Name, 1)
	return ck.checkInOrder(req)
}

// checkRefused checks the reply to a malformed request (rule D7): it must be an error which
// says that nothing was done.
func (ck *ReplyChecker) checkRefused(req *Request) *model.Violation {
	ck.Counters.Add("malformed requests", 1)
	ck.Checked("D7 malformed")
	code := req.Code()
	if req.calledBack(code) {
		return nil
	}
	switch code {
	case "INVALIDARG", "SYNTAX", "ERR", "NOPROTO", "WRONGPASS", "WRONGPOS":
		return nil
	case "TOOLARGE":
		if len(req.Args) > 2*event.EventsMax {
			return nil
		}
	}
	return model.Violated("D7 malformed", "%s is answered %s, expected an error that says what is wrong",
		req, Shorten(req.Reply.String()))
}

// StepRange says when a request may have looked at the log: after all steps up to from
// and all entries up to entry, and before step to.
type StepRange struct{ From, To, entry uint64 }

// StepRange returns when a read, or the decision about an append, may have looked at
// the log. A read sees the earlier appends of its connection that can affect it. An append is decided
// directly after those to its bucket in the order of the log, which may be long before they are visible.
func (req *Request) StepRange(m *model.Model) StepRange {
	iv := StepRange{From: req.Call, To: req.Return + 1}
	if req.Append != nil {
		iv.entry = req.Conn.AckedIndex[m.BucketOf(req.Append.Partition)]
		return iv
	}
	if req.Selection.Kind != event.ListStreams {
		iv.entry = req.entryShownBefore(req.Selection.Partition)
	}
	for b := range m.Buckets {
		if req.isOrderedIn(m, b) {
			iv.From = max(iv.From, req.SeesUpTo(b))
		}
	}
	for _, later := range req.Conn.Waiting {
		ap := later.Append
		if ap == nil || later.Bad || ap.Landed == nil || len(ap.Attempts) > 1 {
			continue
		}
		if req.isOrderedIn(m, m.BucketOf(ap.Partition)) && req.isOrderedWith(later) {
			iv.To = min(iv.To, ap.Step)
		}
	}
	return iv
}

// LengthsIn returns the lengths that a list of records had in a range of steps: at
// least one, ascending, each at the end of a transaction.
func LengthsIn(records []*model.Record, iv StepRange) []int {
	before := func(step uint64) int {
		n, _ := slices.BinarySearchFunc(records, step, func(r *model.Record, t uint64) int {
			if r.Step < t {
				return -1
			}
			return 1
		})
		return n
	}
	lo, hi := before(iv.From+1), before(iv.To)
	for lo < len(records) && records[lo].Index <= iv.entry {
		lo++
	}
	out := []int{lo}
	for n := lo + 1; n <= hi; n++ {
		if n == len(records) || records[n].Index != records[n-1].Index {
			out = append(out, n)
		}
	}
	return out
}

// MustSee says whether a record was visible when a read was sent, or to an earlier request of its connection.
func (req *Request) MustSee(m *model.Model, r *model.Record) bool {
	shown := req.entryShownBefore(r.Partition)
	return r.Step <= req.SeesUpTo(m.BucketOf(r.Partition)) || shown > 0 && r.Index <= shown
}

// CheckAbsent checks the answer that no event has an id. records are those that have it.
func (ck *ReplyChecker) CheckAbsent(req *Request, records []*model.Record) *model.Violation {
	ck.Checked("D1 reads")
	for _, r := range records {
		if !r.Trimmed.Happened() && req.MustSee(ck.Model, r) {
			return model.Violated("D1 reads", "%s finds nothing, but the event is in partition %d at sequence %d: %s",
				req, r.Partition, r.Sequence, r.Append)
		}
	}
	return nil
}

// builtin are the commands of a node. The set never changes.
var builtin = commands.Builtin()

// checkDeclared counts an error under its command and code, and demands that the Spec of the command lists that code.
func (ck *ReplyChecker) checkDeclared(req *Request, code string) *model.Violation {
	if len(req.Args) == 0 {
		return nil
	}
	m, known := builtin.Lookup(req.Args[0])
	if !known || code == "ERR" && (slices.Contains(ck.w.Traffic.AfterMulti, req.Workload) || len(req.refusing) > 0) {
		return nil // any command may get this after MULTI, or beside a subscription
	}
	if req.calledBack(code) {
		return nil
	}
	ck.Counters.Add(coverage.Answer(m.Spec.Name, code), 1)
	for _, declared := range m.Spec.Errors {
		if string(declared) == code {
			return nil
		}
	}
	return model.Violated("replies", "%s is answered %s, a code that %s does not declare",
		req, Shorten(req.Reply.String()), m.Spec.Name)
}

// checkBesideEvents says whether a request was refused because of a RESP2 subscription. It returns a violation if the
// node ran a request that it had to refuse.
func (ck *ReplyChecker) checkBesideEvents(req *Request) (refused bool, v *model.Violation) {
	if len(req.refusing) == 0 {
		return false, nil
	}
	ck.Checked("D5 RESP2")
	if req.Code() == "ERR" {
		ck.Counters.Add("requests refused beside events", 1)
		return true, nil
	}
	if req.mustRefuse && !req.calledBack(req.Code()) {
		return false, model.Violated("D5 RESP2", "%s is answered %s, but its client speaks RESP2 and could take an event "+
			"for the reply: expected an error", req, Shorten(req.Reply.String()))
	}
	return false, nil
}

// checkCode checks the code of a reply.
func (ck *ReplyChecker) checkCode(o *Order) *model.Violation {
	code := o.Code()
	spec, known := ck.w.Commands.Lookup([]byte(o.Words[0]))
	if !known {
		return model.Violated("replies", "%s is no command of the nodes", o)
	}
	if code != "" {
		ck.Counters.Add(coverage.Answer(o.Words[0], code), 1)
	}
	blamesClient := slices.Contains([]string{"SYNTAX", "INVALIDARG", "NOTFOUND", "WRONGPOS", "TOOLARGE"}, code)
	switch {
	case code == o.Expect || o.MeetsParkedLimit() || ck.Model.SkipsAfterLoss():
	case code != "" && !slices.ContainsFunc(spec.Spec.Errors, func(c commands.Code) bool { return string(c) == code }):
		if code != "BUSY" { // any command may find too little memory
			return model.Violated("replies", "%s is answered %s, a code that it does not declare", o, o.Reply.String())
		}
	case o.OfScenario, ck.w.Upgrader.explainsRefusal(o):
	case code == "" || blamesClient && !ck.w.GroupsDropped || ck.mustServeAll():
		return model.Violated("I15 errors", "%s is answered %s, expected %q", o, Shorten(o.Reply.String()), o.Expect)
	}
	return nil
}

// mustServeAll says whether nothing in the run can explain that a request fails.
func (ck *ReplyChecker) mustServeAll() bool {
	return ck.Plan.Mode == "calm" && !ck.w.IsSpread() && !ck.w.Healed
}
