package sim

import (
	"slices"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/event"
)

// The replies to EKEEP (rule D11). What the policies then delete is judged by the model.

// checkKeep checks the reply to EKEEP.
func (w *World) checkKeep(req *Request) *Violation {
	w.checked("D11 acknowledged")
	want := req.Deletion.rule
	if want == nil && req.Deletion.tried == nil {
		return w.checkRules(req)
	}
	if v := w.checkStrictAcceptance(req); v != nil {
		return v
	}
	if want == nil {
		return w.checkDryRun(req)
	}
	for i, b := range w.model.buckets {
		if !b.hadRule(*want, req.Call) {
			return violated("D11 acknowledged", "%s is answered %s, and bucket %d has the rules %+v",
				req, &req.Reply, i, b.rulesNow())
		}
	}
	return wantOK(w, req)
}

// checkRules checks a list of rules: it has those that a bucket had all the time, and none that none had.
func (w *World) checkRules(req *Request) *Violation {
	if req.Reply.Kind != resp3.KindArray || req.Reply.IsNull() {
		return violated("replies", "%s is answered %s, expected an array", req, shorten(req.Reply.String()))
	}
	if w.holesFor(req) {
		return nil
	}
	fields := 4
	if req.Deletion.lists {
		fields = 6
	}
	var listed []event.Rule
	for i := range req.Reply.Elems {
		e := &req.Reply.Elems[i]
		if v := wantMap(req, e, fields); v != nil {
			return v
		}
		r := listedRule(e)
		had, kept := 0, 0
		for _, b := range w.model.buckets {
			if b.hadRule(r, req.Call) {
				had++
			}
			if b.keptRule(r, req.Call) {
				kept++
			}
		}
		all, complete := len(w.model.buckets), fieldBool(e, "complete")
		if !r.Limits() || had == 0 || complete && had < all || !complete && kept == all {
			return violated("D11 acknowledged", "%s lists %s, which %d of %d buckets had, and %d all the time",
				req, e, had, all, kept)
		}
		listed = append(listed, r)
	}
	for i, b := range w.model.buckets {
		for _, r := range b.rulesNow() {
			isShown := !r.Exact || req.Deletion.lists
			if isShown && b.keptRule(r, req.Call) && !slices.Contains(listed, r) {
				return violated("D11 acknowledged", "%s lacks the rule %+v of bucket %d: %s", req, r, i, &req.Reply)
			}
		}
	}
	return nil
}

// keptRule says whether a bucket has had a rule all the time since a step.
func (b *bucketLog) keptRule(want event.Rule, since uint64) bool {
	return b.ruleAt(want, since) == want && !slices.ContainsFunc(b.rules, func(r rule) bool {
		return sameScope(r.Rule, want) && r.Rule != want && r.by.Step > since
	})
}

func listedRule(e *resp3.Value) event.Rule {
	age, _ := e.Get("max_age")
	length, _ := e.Get("max_length")
	r := event.Rule{Prefix: fieldText(e, "prefix"), MaxAge: max(0, age.Int), MaxLength: uint64(max(0, length.Int))}
	if stream, listed := e.Get("stream"); listed && !stream.IsNull() {
		r.Prefix = stream.Text()
		r.Exact = true
	}
	return r
}

// policy returns the rule that an EKEEP sets, removes or tries, nil for any other request.
func (d *Deletion) policy() *event.Rule {
	if d.tried != nil {
		return d.tried
	}
	return d.rule
}

// conflicts says whether one of two rules deletes events that the other, narrower one would keep.
func conflicts(a, b event.Rule) bool {
	wide, narrow := a, b
	if len(b.Prefix) < len(a.Prefix) || len(b.Prefix) == len(a.Prefix) && a.Exact {
		wide, narrow = b, a
	}
	if wide.Exact || sameScope(a, b) || !strings.HasPrefix(narrow.Prefix, wide.Prefix) || !a.Limits() || !b.Limits() {
		return false
	}
	isTighter := func(wide, narrow uint64) bool { return wide > 0 && wide-1 < narrow-1 } // no limit wraps around
	return isTighter(uint64(wide.MaxAge), uint64(narrow.MaxAge)) || isTighter(wide.MaxLength, narrow.MaxLength)
}

// checkStrictRefusal checks that a policy was refused for another one that a bucket had, or for a stream that exists.
func (w *World) checkStrictRefusal(req *Request) *Violation {
	w.checked("D11 strict")
	want := req.Deletion.policy()
	if want == nil || !want.Limits() || !req.Deletion.strict {
		return violated("D11 strict", "%s is answered %s, though it sets no strict policy", req, &req.Reply)
	}
	if w.holesFor(req) || w.model.lostAny() {
		return nil // the node may not know that the other policy was removed
	}
	for _, b := range w.model.buckets {
		stoodAgainst := func(r rule) bool { return conflicts(*want, r.Rule) && b.hadRule(r.Rule, req.Call) }
		if slices.ContainsFunc(b.rules, stoodAgainst) {
			return nil
		}
		for r := range b.events {
			if !want.Exact && r.Append != nil && r.Stream == want.Prefix {
				return nil
			}
		}
	}
	return violated("D11 strict", "%s is answered %s, though nothing conflicts with it", req, &req.Reply)
}

// checkStrictAcceptance checks that nothing which existed all the time stood against a strict policy.
func (w *World) checkStrictAcceptance(req *Request) *Violation {
	want := *req.Deletion.policy()
	if !req.Deletion.strict || !want.Limits() || w.holesFor(req) {
		return nil
	}
	w.checked("D11 strict")
	for i, b := range w.model.buckets {
		for _, r := range b.rulesNow() {
			if conflicts(want, r) && b.keptRule(r, req.Call) {
				return violated("D11 strict", "%s is accepted, though bucket %d has the rule %+v", req, i, r)
			}
		}
		for r := range b.events {
			isThere := r.Append != nil && r.Step <= req.Call && !r.trimmed.happened()
			if isThere && !want.Exact && r.Stream == want.Prefix {
				return violated("D11 strict", "%s is accepted, though its prefix is the stream of %s", req, r)
			}
		}
	}
	return nil
}

// checkDryRun checks the counts of a dry run against the least and the most that the policy could delete meanwhile.
func (w *World) checkDryRun(req *Request) *Violation {
	if v := wantMap(req, &req.Reply, 6); v != nil {
		return v
	}
	if w.holesFor(req) || w.model.lostAny() {
		return nil
	}
	w.checked("D11 dry run")
	rule := *req.Deletion.tried
	for _, example := range fieldList(&req.Reply, "examples") {
		if !limitsStream(rule, example.Text()) {
			return violated("D11 dry run", "%s names the stream %s", req, &example)
		}
	}
	least, most := w.excessOf(req, rule)
	if !fieldBool(&req.Reply, "complete") {
		least = 0
	}
	streams, events := field64(&req.Reply, "streams"), field64(&req.Reply, "events")
	if events < least || events > most || streams > min(events, field64(&req.Reply, "matched")) {
		return violated("D11 dry run", "%s is answered %s, expected %d to %d events", req, &req.Reply, least, most)
	}
	return nil
}

// excessOf returns how many events a rule would surely have deleted during a request, and how many at most. Since the
// count by age follows one node's clock, only the length counts as sure.
func (w *World) excessOf(req *Request, rule event.Rule) (least, most uint64) {
	for _, b := range w.model.buckets {
		for r := range b.events {
			if r.Append == nil || !limitsStream(rule, r.Stream) || r.trimmed.holds() && r.trimmed.step <= req.Call {
				continue
			}
			records := w.model.stream(r.Key, r.Stream).records
			newer := records[r.Version+1:]
			isBeyond := rule.MaxLength > 0 && uint64(len(newer)) >= rule.MaxLength
			isOld := rule.MaxAge > 0 && len(b.own) > 0 && w.model.latestWall()-b.storedAt(r) >= rule.MaxAge
			if isBeyond || isOld {
				most++
			}
			if isBeyond && newer[rule.MaxLength-1].Step <= req.Call && !r.trimmed.happened() {
				least++
			}
		}
	}
	return least, most
}
