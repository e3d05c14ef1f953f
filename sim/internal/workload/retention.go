package workload

import (
	"slices"
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

var ekeepWork = &world.Workload{
	Name: "EKEEP", Weight: 2, Optional: true, Deletes: true,
	Gen: func(g *world.Gen) *world.Request {
		if g.Chance(1, 4) {
			return g.Understood("EKEEP", world.Choose(g.Rand, nil, []string{g.MixCase("LIST")})...)
		}
		return g.Understood("EKEEP", policyWords(g)...)
	},
	Bad: func(g *world.Gen) [][]byte {
		return append(world.Argv("EKEEP"),
			world.Choose(g.Rand, world.Argv("s"), world.Argv("PREFIX"), world.Argv("MAXLEN", "1"), world.Argv("MAXAGE", "1000"),
				world.Argv("PREFIX", "s", "MAXLEN"), world.Argv("PREFIX", "s", "MAXLEN", "-1"), world.Argv("PREFIX", "s",
					"MAXLEN", "0"),
				world.Argv("PREFIX", "s", "MAXAGE", "999"), world.Argv("PREFIX", "s", "MAXAGE", "soon"), world.Argv("PREFIX", "s",
					"PREFIX", "a"),
				world.Argv("PREFIX", world.StreamID(5)+"longer", "MAXLEN", "1"), world.Argv("PREFIX", "s", "MINVERSION", "1"),
				world.Argv("STREAM", "", "MAXLEN", "1"), world.Argv("STREAM", "s*", "MAXLEN", "1"), world.Argv("PREFIX",
					"s", "DRYRUN"),
				world.Argv("STREAM", "s0", "PREFIX", "s", "MAXLEN", "1"), world.Argv("LIST", "PREFIX", "s"),
				world.Argv("STRICT"))...)
	},
	Read:  readKeep,
	Check: checkKeep,
}

// policyWords draws the words that set, try or remove a retention policy.
func policyWords(g *world.Gen) (words []string) {
	id := []rune(g.Stream())
	opts := [][2]string{{"PREFIX", string(id[:min(len(id), world.Choose(g.Rand, 0, 1, 2, len(id), len(id), len(id)))])}}
	if g.Chance(1, 3) {
		opts[0] = [2]string{"STREAM", string(id)}
	}
	tries := g.Chance(1, 3)
	if g.Chance(1, 3) {
		opts = append(opts, [2]string{"MAXAGE", world.Choose(g.Rand, "1000", "1001", "2500", "12000", "86400000")})
	}
	if g.Chance(1, 3) || tries && len(opts) == 1 {
		opts = append(opts, [2]string{"MAXLEN", world.Choose(g.Rand, "1", "2", "5", "20")})
	}
	for _, word := range g.Shuffled(opts) {
		words = append(words, string(word))
	}
	if g.Chance(1, 3) {
		words = slices.Insert(words, 2*g.Intn(len(opts)+1), g.MixCase("STRICT"))
	}
	if g.Chance(1, 2) {
		words = append(words, g.MixCase("FORCE"))
	}
	if tries {
		words = append(words, g.MixCase("DRYRUN"))
	}
	return words
}

func readKeep(req *world.Request, _ *plan.Knobs) (err error) {
	d := new(model.Deletion)
	req.Deletion = d
	if len(req.Args) == 1 || len(req.Args) == 2 && world.IsOption(req.Args[1], "LIST") {
		return nil
	}
	r, tries := new(event.Rule), false
	for words := req.Args[1:]; len(words) > 0 && err == nil; words = words[1:] {
		switch option := words[0]; {
		case world.IsOption(option, "STRICT"):
			d.Strict = true
		case world.IsOption(option, "FORCE"):
			d.Force = true
		case world.IsOption(option, "DRYRUN"):
			tries = true
		case len(words) > 1:
			words = words[1:]
			err = readPolicyOption(r, option, string(words[0]))
		}
	}
	d.Strict = d.Strict || r.Exact
	if tries {
		d.Tried = r
	} else {
		d.Rule = r
		d.Writes = true
	}
	return err
}

func readPolicyOption(r *event.Rule, option []byte, value string) (err error) {
	switch {
	case world.IsOption(option, "PREFIX"), world.IsOption(option, "STREAM"):
		r.Prefix = value
		r.Exact = world.IsOption(option, "STREAM")
	case world.IsOption(option, "MAXAGE"):
		r.MaxAge, err = strconv.ParseInt(value, 10, 64)
	default:
		r.MaxLength, err = strconv.ParseUint(value, 10, 64)
	}
	return err
}

// The replies to EKEEP (rule D11). What the policies then delete is judged by the model.

// checkKeep checks the reply to EKEEP.
func checkKeep(w *world.World, req *world.Request) *model.Violation {
	w.Checked("D11 acknowledged")
	want := req.Deletion.Rule
	if want == nil && req.Deletion.Tried == nil {
		return checkRules(w, req)
	}
	if v := checkStrictAcceptance(w, req); v != nil {
		return v
	}
	if want == nil {
		return checkDryRun(w, req)
	}
	for i, b := range w.Model.Buckets {
		if !b.HadRule(*want, req.Call) {
			return model.Violated("D11 acknowledged", "%s is answered %s, and bucket %d has the rules %+v",
				req, &req.Reply, i, b.RulesNow())
		}
	}
	return wantOK(w, req)
}

// checkRules checks a list of policies: it has those that a bucket had all the time, and none that none had.
func checkRules(w *world.World, req *world.Request) *model.Violation {
	if req.Reply.Kind != resp3.KindArray || req.Reply.IsNull() {
		return model.Violated("replies", "%s is answered %s, expected an array", req, world.Shorten(req.Reply.String()))
	}
	return unlessHidden(w, req, compareRules(w, req))
}

// unlessHidden returns a violation, unless a corrupt range excuses it.
func unlessHidden(w *world.World, req *world.Request, v *model.Violation) *model.Violation {
	if v != nil && w.Checkers.Deletions.ExcusesHidden(req) {
		return nil
	}
	return v
}

func compareRules(w *world.World, req *world.Request) *model.Violation {
	var listed []event.Rule
	for i := range req.Reply.Elems {
		e := &req.Reply.Elems[i]
		if v := world.WantMap(req, e, 6); v != nil {
			return v
		}
		r := listedRule(e)
		had, kept := 0, 0
		for _, b := range w.Model.Buckets {
			if b.HadRule(r, req.Call) {
				had++
			}
			if b.KeptRule(r, req.Call) {
				kept++
			}
		}
		all, complete := len(w.Model.Buckets), world.FieldBool(e, "complete")
		if !r.Limits() || had == 0 || complete && had < all || !complete && kept == all {
			return model.Violated("D11 acknowledged", "%s lists %s, which %d of %d buckets had, and %d all the time",
				req, e, had, all, kept)
		}
		listed = append(listed, r)
	}
	for i, b := range w.Model.Buckets {
		for _, r := range b.RulesNow() {
			if b.KeptRule(r, req.Call) && !slices.Contains(listed, r) {
				return model.Violated("D11 acknowledged", "%s lacks the rule %+v of bucket %d: %s", req, r, i, &req.Reply)
			}
		}
	}
	return nil
}

func listedRule(e *resp3.Value) event.Rule {
	age, _ := e.Get("max_age")
	length, _ := e.Get("max_length")
	r := event.Rule{Prefix: world.FieldText(e, "prefix"), MaxAge: max(0, age.Int), MaxLength: uint64(max(0, length.Int))}
	if stream, listed := e.Get("stream"); listed && !stream.IsNull() {
		r.Prefix = stream.Text()
		r.Exact = true
	}
	return r
}

// checkStrictAcceptance checks that nothing which existed all the time stood against a new policy without FORCE.
func checkStrictAcceptance(w *world.World, req *world.Request) *model.Violation {
	want := *req.Deletion.Policy()
	d, isGuarded := req.Deletion, req.Deletion.Rule != nil && w.Upgrader.MustRefuse(req.Call)
	if d.Force || !d.Strict && !isGuarded || !want.Limits() || mayRepeat(w, req, want) {
		return nil
	}
	w.Checked("D11 strict")
	if old, drops := droppedLimit(w, req, want); isGuarded && drops && !w.Checkers.Deletions.ExcusesHidden(req) {
		return model.Violated("D11 strict", "%s is accepted, though it drops a limit of %+v", req, old)
	}
	for i, b := range w.Model.Buckets {
		for _, r := range b.RulesNow() {
			if world.RulesConflict(want, r) && b.KeptRule(r, req.Call) && !w.Checkers.Deletions.ExcusesHidden(req) {
				return model.Violated("D11 strict", "%s is accepted, though bucket %d has the rule %+v", req, i, r)
			}
		}
		for r := range b.Events {
			isThere := r.Append != nil && r.Step <= req.Call && !r.Trimmed.Happened()
			if isThere && !want.Exact && r.Stream == want.Prefix && !w.Checkers.Deletions.ExcusesHidden(req) {
				return model.Violated("D11 strict", "%s is accepted, though its prefix is the stream of %s", req, r)
			}
		}
	}
	return nil
}

// mayRepeat says whether a policy may have been stored before the request has set it.
func mayRepeat(w *world.World, req *world.Request, want event.Rule) bool {
	isOther := func(o *world.Request) bool {
		return o != req && o.Deletion.Rule != nil && *o.Deletion.Rule == want && o.Outcome != model.NotDone
	}
	return world.AnyRequest(w.Model.Deletions, isOther)
}

// droppedLimit returns a policy that no other request can have replaced meanwhile, and of which another lacks a limit.
func droppedLimit(w *world.World, req *world.Request, want event.Rule) (_ event.Rule, drops bool) {
	for _, b := range w.Model.Buckets {
		since := slices.DeleteFunc(slices.Clone(b.Rules), func(r model.Rule) bool { return !model.SameScope(r.Rule, want) })
		n := len(since)
		if n > 1 && since[n-1].Rule == want && since[n-2].By.Step <= req.Call && world.DropsLimit(want, since[n-2].Rule) {
			return since[n-2].Rule, true
		}
	}
	return event.Rule{}, false
}

// checkDryRun checks the counts of a dry run against the least and the most that the policy could delete meanwhile.
func checkDryRun(w *world.World, req *world.Request) *model.Violation {
	if v := world.WantMap(req, &req.Reply, 8); v != nil {
		return v
	}
	if w.Model.SkipsAfterLoss() {
		return nil
	}
	return unlessHidden(w, req, compareDryRun(w, req))
}

func compareDryRun(w *world.World, req *world.Request) *model.Violation {
	w.Checked("D11 dry run")
	rule := *req.Deletion.Tried
	for _, example := range world.FieldList(&req.Reply, "examples") {
		if !model.LimitsStream(rule, example.Text()) {
			return model.Violated("D11 dry run", "%s names the stream %s", req, &example)
		}
	}
	least, most := excessOf(w, req, rule)
	if !world.FieldBool(&req.Reply, "complete") {
		least = 0
	}
	streams, events := world.Field64(&req.Reply, "streams"), world.Field64(&req.Reply, "events")
	if events < least || events > most || streams > min(events, world.Field64(&req.Reply, "matched")) {
		return model.Violated("D11 dry run", "%s is answered %s, expected %d to %d events", req, &req.Reply, least, most)
	}
	if rule.MaxAge == 0 && rule.MaxLength > 0 && world.FieldBool(&req.Reply, "complete") {
		if v := checkCountedMoment(w, req, rule, counts{world.Field64(&req.Reply, "matched"), events}); v != nil {
			return v
		}
	}
	return checkOverruledBy(w, req)
}

// overrulingMax is how many wider policies a reply names.
const overrulingMax = 10

// checkOverruledBy checks the wider policies that a dry run names: it has those that a bucket had all the time, and
// none that no bucket had.
func checkOverruledBy(w *world.World, req *world.Request) *model.Violation {
	tried := *req.Deletion.Tried
	var named, possible []string
	for _, prefix := range world.FieldList(&req.Reply, "overruled_by") {
		named = append(named, prefix.Text())
	}
	for i, b := range w.Model.Buckets {
		for _, r := range b.Rules {
			isWider := !r.Exact && model.LimitsStream(r.Rule, tried.Prefix)
			if !isWider || !world.RulesConflict(tried, r.Rule) || !b.HadRule(r.Rule, req.Call) {
				continue
			}
			possible = append(possible, r.Prefix)
			if b.KeptRule(r.Rule, req.Call) && len(named) < overrulingMax && !slices.Contains(named, r.Prefix) {
				return model.Violated("D11 dry run", "%s is answered %s, though the policy %s of bucket %d overrules it",
					req, &req.Reply, r.Words(), i)
			}
		}
	}
	for _, prefix := range named {
		if !slices.Contains(possible, prefix) {
			return model.Violated("D11 dry run", "%s is answered %s, though no policy for %q overruled it",
				req, &req.Reply, prefix)
		}
	}
	return nil
}

// excessOf returns how many events a policy would surely have deleted during a request, and how many at most. Since the
// count by age follows one node's clock, only the length counts as sure.
func excessOf(w *world.World, req *world.Request, rule event.Rule) (least, most uint64) {
	for _, b := range w.Model.Buckets {
		for r := range b.Events {
			if r.Append == nil || !model.LimitsStream(rule, r.Stream) || r.Trimmed.Holds() && r.Trimmed.Step <= req.Call {
				continue
			}
			records := w.Model.StreamLogOf(r.Key, r.Stream).Records
			newer := records[r.Version+1:]
			isBeyond := rule.MaxLength > 0 && uint64(len(newer)) >= rule.MaxLength
			isOld := rule.MaxAge > 0 && b.HasTime(r) && w.Model.LatestWall()-b.StoredAt(r) >= rule.MaxAge
			if isBeyond || isOld {
				most++
			}
			if isBeyond && newer[rule.MaxLength-1].Step <= req.Call && !r.Trimmed.Happened() {
				least++
			}
		}
	}
	return least, most
}
