package sim

import (
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/sim/plan"
)

var eappendWork = &Workload{
	Name: "EAPPEND", Weight: 30,
	Gen: func(g *Gen) *Request {
		if req := g.conflict(); req != nil {
			return req
		}
		if req := g.variant(); req != nil {
			return req
		}
		stream := g.stream()
		key := homeOf(stream)
		if g.Chance(1, 3) {
			key = g.explicitKey()
		}
		ap := g.w.model.register(&Append{Key: key, Events: []event.NewEvent{g.event(key, stream)}})
		ap.Events[0].Name = plan.EventName(ap.N, 0)
		return g.attempt(ap)
	},
	Bad: func(g *Gen) [][]byte {
		s, id := g.stream(), g.freshID(g.explicitKey()).String()
		return choose(g.Rand,
			argv("EAPPEND"), argv("EAPPEND", s), argv("EAPPEND", s, ""), argv("EAPPEND", "", "n"), argv("EAPPEND", s, "a\x00b"),
			argv("EAPPEND", "\xff\xfe", "n"), argv("EAPPEND", s, "n", "stray"), argv("EAPPEND", s, "n", "EVENT_ID"),
			argv("EAPPEND", s, "n", "EVENT_ID", "no-uuid"), argv("EAPPEND", s, "n", "EVENT_ID", id, "event_id", id),
			argv("EAPPEND", s, "n", "EXPECTED_VERSION", "-1"), argv("EAPPEND", s, "n", "EXPECTED_VERSION", "soon"),
			argv("EAPPEND", s, "n", "TIMESTAMP", "281474976710656"), argv("EAPPEND", s, "n", "TIMESTAMP", "1e3"),
			argv("EAPPEND", s, "n", "PARTITION_KEY", "42"), argv("EAPPEND", s, "n", "PAYLOAD", "a", "PAYLOAD", "b"),
			argv("EAPPEND", s+string(make([]byte, 300)), "n"), argvNull("EAPPEND", s, "n", "PAYLOAD"),
			argv("EAPPEND", s, "n", "COUNT", "1"))
	},
	Read: func(req *Request, _ *plan.Knobs) error {
		if err := needWords(req, 3); err != nil {
			return err
		}
		args := req.readPosition((len(req.Args) - 1) | 1) // behind the pairs
		return readAppend(req, &Append{Key: homeOf(string(args[1]))}, args[1:])
	},
	Check: func(w *World, req *Request) *Violation {
		r := &req.Reply
		if v := w.checkLanded(req); v != nil {
			return v
		}
		rec := req.Append.Landed[0]
		want := []struct {
			key string
			val resp3.Value
		}{
			{"event_id", simple(rec.ID.String())}, {"partition_key", simple(rec.Key.String())},
			{"partition_id", number(uint64(rec.Partition))}, {"partition_sequence", number(uint64(rec.Sequence))},
			{"stream_version", number(uint64(rec.Version))}, {"timestamp", req.timestampTold(r, rec)},
		}
		if v := wantMap(req, r, req.fieldsWithPosition(len(want))); v != nil {
			return v
		}
		for _, f := range want {
			if v := wantField(req, r, f.key, f.val); v != nil {
				return v
			}
		}
		return nil
	},
}

// conflict uses the event id of another append for something else. In the same
// partition it must be refused; with a key of another partition it may land, and then
// both partitions have the id.
func (g *Gen) conflict() *Request {
	m := g.w.model
	if len(m.appends) == 0 || !g.Chance(1, 18) {
		return nil
	}
	other := m.appends[g.Intn(len(m.appends))]
	i := g.Intn(len(other.Events))
	if other.Multi && g.Chance(1, 2) || !other.Events[i].GivenID {
		return nil
	}
	key := other.Key
	switch g.Intn(4) {
	case 0:
		key = g.explicitKey()
	case 1:
		key = homeOf(g.stream())
	}
	ap := &Append{
		Key: key, Events: []event.NewEvent{{Stream: other.Events[i].Stream, ID: other.Events[i].ID, GivenID: true}},
	}
	for g.Chance(1, 4) { // in a transaction, at any place
		ap.Multi = true
		ap.Events = append(ap.Events, g.event(ap.Key, g.stream()))
		j := g.Intn(len(ap.Events))
		ap.Events[0], ap.Events[j] = ap.Events[j], ap.Events[0]
	}
	m.register(ap)
	for i := range ap.Events {
		ap.Events[i].Name = plan.EventName(ap.N, i)
	}
	return g.attempt(ap)
}

// attempt makes a request of an append: the first one or a retry.
func (g *Gen) attempt(ap *Append) *Request {
	if ap.Multi {
		name := "EMAPPEND"
		if ap.Unless != nil || ap.hasTags() {
			name = "ETAPPEND"
		}
		req := &Request{Workload: g.workloadOf(name), Append: ap, Unless: ap.Unless, Args: g.transactionArgs(name, ap)}
		return g.askPosition(req, 1)
	}
	ev := &ap.Events[0]
	args := append(argv(g.mixCase("EAPPEND"), ev.Stream, ev.Name), g.options(ev)...)
	if g.givesKey(event.StreamKey{Key: ap.Key, ID: ev.Stream}, ap.Key != homeOf(ev.Stream) || g.Chance(1, 20)) {
		args = append(args, []byte("PARTITION_KEY"), []byte(g.keyText(ap.Key, ev.Stream)))
	}
	return g.askPosition(&Request{Workload: g.workloadOf("EAPPEND"), Append: ap, Args: args}, len(args))
}

// askPosition mostly puts WITHPOSITION among the words of an append.
func (g *Gen) askPosition(req *Request, at int) *Request {
	if req.WithPosition = g.Chance(3, 4); req.WithPosition {
		req.Args = slices.Insert(req.Args, at, []byte(g.mixCase("WITHPOSITION")))
	}
	return req
}

// readPosition returns the words of an append without the WITHPOSITION that it may have at a place.
func (req *Request) readPosition(at int) [][]byte {
	if req.WithPosition = at < len(req.Args) && isOption(req.Args[at], "WITHPOSITION"); req.WithPosition {
		return slices.Delete(slices.Clone(req.Args), at, at+1)
	}
	return req.Args
}

// fieldsWithPosition is how many fields the reply to an append has.
func (req *Request) fieldsWithPosition(n int) int {
	if req.WithPosition {
		n++
	}
	return n
}

var emappendWork = &Workload{
	Name: "EMAPPEND", Weight: 12,
	Gen: func(g *Gen) *Request {
		if req := g.variant(); req != nil {
			return req
		}
		return g.attempt(g.transaction())
	},
	Bad: func(g *Gen) [][]byte {
		if g.knobs.ChunkMax == 0 && g.knobs.ArgsMax == 0 && g.Chance(1, 20) {
			return g.tooManyEvents()
		}
		s, key, id := g.stream(), g.explicitKey().String(), g.freshID(g.explicitKey()).String()
		return choose(g.Rand,
			argv("EMAPPEND"), argv("EMAPPEND", "no-uuid", s, "n"), argv("EMAPPEND", key), argv("EMAPPEND", key, s),
			argv("EMAPPEND", key, s, "n", s), argv("EMAPPEND", key, s, "n", s, ""), argv("EMAPPEND", key, "", "n"),
			argv("EMAPPEND", key, s, "n", "EXPECTED_VERSION", "bogus"),
			argv("EMAPPEND", key, s, "n", "EXPECTED_VERSION", "bogus", s, "n"),
			argv("EMAPPEND", key, s, "n", "EVENT_ID", id, s, "n", "EVENT_ID", id),
			argv("EMAPPEND", key, s, "n", "PARTITION_KEY", key),
			argv("EMAPPEND", key, s, "n", "PAYLOAD", "a", "payload", "b"), argv("EMAPPEND", key, s, "n", "TIMESTAMP", "-1"))
	},
	Read: func(req *Request, _ *plan.Knobs) error {
		if err := needWords(req, 4); err != nil {
			return err
		}
		args := req.readPosition(1)
		return readAppend(req, &Append{Key: keyIn(string(args[1])), Multi: true}, args[2:])
	},
	Check: checkTransactionReply,
}

// transaction draws and registers an append of one or more events.
func (g *Gen) transaction() *Append {
	ap := &Append{Key: g.explicitKey(), Multi: true}
	if g.Chance(1, 4) {
		ap.Key = homeOf(g.stream()) // streams without a key of their own get transactions, too
	}
	seen := make(map[string]int)
	most := choose(g.Rand, 1, 3, 3, 8)
	if g.Chance(1, 60) {
		most = plan.TransactionMax
	}
	for range 1 + g.Intn(most) {
		stream := g.stream()
		ev := g.event(ap.Key, stream)
		if most == plan.TransactionMax {
			ev.Payload, ev.Metadata, ev.Expected = nil, nil, event.Expected{}
		}
		if n := seen[stream]; n > 0 && ev.Expected.Kind == event.Exact && g.Chance(3, 4) {
			ev.Expected.Version += event.Version(n) // it comes after the transaction's own events
		}
		seen[stream]++
		ap.Events = append(ap.Events, ev)
	}
	g.w.model.register(ap)
	for i := range ap.Events {
		ap.Events[i].Name = plan.EventName(ap.N, i)
	}
	return ap
}

// checkTransactionReply is the Check of EMAPPEND and ETAPPEND.
func checkTransactionReply(w *World, req *Request) *Violation {
	r := &req.Reply
	if v := w.checkLanded(req); v != nil {
		return v
	}
	recs := req.Append.Landed
	first, last := recs[0], recs[len(recs)-1]
	want := []struct {
		key string
		val resp3.Value
	}{
		{"partition_key", simple(first.Key.String())}, {"partition_id", number(uint64(first.Partition))},
		{"first_partition_sequence", number(uint64(first.Sequence))},
		{"last_partition_sequence", number(uint64(last.Sequence))},
	}
	if v := wantMap(req, r, req.fieldsWithPosition(len(want)+1)); v != nil {
		return v
	}
	for _, f := range want {
		if v := wantField(req, r, f.key, f.val); v != nil {
			return v
		}
	}
	events, _ := r.Get("events")
	if events.Kind != resp3.KindArray || len(events.Elems) != len(recs) {
		return violated("replies", "%s is answered with %d events, expected %d", req, len(events.Elems), len(recs))
	}
	for i, rec := range recs {
		el := &events.Elems[i]
		for _, f := range []struct {
			key string
			val resp3.Value
		}{
			{"event_id", simple(rec.ID.String())}, {"stream_id", bulk(rec.Stream)},
			{"stream_version", number(uint64(rec.Version))}, {"timestamp", req.timestampTold(el, rec)},
		} {
			if v := wantField(req, el, f.key, f.val); v != nil {
				return v
			}
		}
	}
	return nil
}

func (g *Gen) transactionArgs(name string, ap *Append) [][]byte {
	args := slices.Concat(argv(g.mixCase(name)), ap.Unless.words(g), argv(g.sharedKey(ap)))
	for i := range ap.Events {
		ev := &ap.Events[i]
		args = append(args, []byte(ev.Stream), []byte(ev.Name))
		args = append(args, g.options(ev)...)
	}
	return args
}

// sharedKey writes the key of a transaction, sometimes by the name of its streams' home.
func (g *Gen) sharedKey(ap *Append) string {
	home := !slices.ContainsFunc(ap.Events, func(e event.NewEvent) bool { return homeOf(e.Stream) != ap.Key })
	if home {
		return g.keyText(ap.Key, ap.Events[0].Stream)
	}
	return g.keyText(ap.Key, "")
}

// tooManyEvents makes a transaction with one event more than the maximum.
func (g *Gen) tooManyEvents() [][]byte {
	args := argv("EMAPPEND", g.explicitKey().String())
	word := []byte("w")
	for range 2 * (event.EventsMax + 1) {
		args = append(args, word)
	}
	return args
}
