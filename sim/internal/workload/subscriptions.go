package workload

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

// readSubscription reads ESUB and EPSUB.
func readSubscription(req *world.Request, k *plan.Knobs) error {
	req.Sub = world.SubscriptionOf(req.Args, k.Partitions)
	if req.Sub == nil || req.Sub.From != "" {
		return errors.New("it is no well-formed subscription, or its position is one of another run")
	}
	return nil
}

var esubWork = &world.Workload{
	Name: "ESUB", Weight: 4,
	Gen: func(g *world.Gen) *world.Request {
		if !maySubscribe(g) {
			return nil
		}
		g.SpeakRESP3()
		return g.Subscribe(esubArgs(g))
	},
	Bad: func(g *world.Gen) [][]byte {
		s, key := g.Stream(), explicitKey(g).String()
		return world.Choose(g.Rand, world.Argv("ESUB"), world.Argv("ESUB", ""), world.Argv("ESUB", s, ""),
			world.Argv("ESUB", s, "FROM"),
			world.Argv("ESUB", s, "FROM", "first"),
			world.Argv("ESUB", s, "FROM", "-1"), world.Argv("ESUB", s, "FROM", "9223372036854775808"),
			world.Argv("ESUB", s, "FROM", "MAP"), world.Argv("ESUB", s, "FROM", "MAP", "WINDOW", "5"),
			world.Argv("ESUB", s, "FROM", "MAP", s), world.Argv("ESUB", s, "FROM", "MAP", s+"="),
			world.Argv("ESUB", s, "FROM", "MAP", s+"=x"), world.Argv("ESUB", s, "FROM", "MAP", "=1"),
			world.Argv("ESUB", s, "FROM", "1", "FROM", "1"), world.Argv("ESUB", s, "FROM", "1", s),
			world.Argv("ESUB", s, "FROM", "MAP", s+"=1", "DEFAULT", "1"),
			world.Argv("ESUB", s, "WINDOW"), world.Argv("ESUB", s, "WINDOW", "0"), world.Argv("ESUB", s, "WINDOW", "-1"),
			world.Argv("ESUB", s, "WINDOW", "all"),
			world.Argv("ESUB", s, "WINDOW", "1", "WINDOW", "2"), world.Argv("ESUB", s, "PARTITION_KEY"),
			world.Argv("ESUB", s, "PARTITION_KEY", "42"),
			world.Argv("ESUB", s, "PARTITION_KEY", key, "PARTITION_KEY", key), world.Argv("ESUB", "\xff"),
			argvNull("ESUB", s, "FROM"))
	},
	Read:  readSubscription,
	Check: wantSubscription,
}

// maySubscribe says whether the client wants another subscription; now and then that is
// one more than the node allows.
func maySubscribe(g *world.Gen) bool {
	n := 0
	for _, sub := range g.Client.Conn.Subs {
		if sub.State == world.SubAsked || sub.Alive() {
			n++
		}
	}
	return n < world.SubscriptionsKept(g.Knobs) ||
		g.Knobs.SubscriptionsMax > 0 && n <= g.Knobs.SubscriptionsMax && g.Chance(1, 4)
}

// esubArgs draws an ESUB: mostly of one stream, or of several, also the same one twice
// or under several keys.
func esubArgs(g *world.Gen) [][]byte {
	if text, at := ExactPosition(g); at != nil && g.Chance(1, 3) {
		if name, keyed := streamToRead(g); at.Covers(route.PartitionOf(name.Key, g.Knobs.Partitions)) {
			args := world.Argv(g.MixCase("ESUB"), name.ID)
			if g.GivesKey(name, keyed) {
				args = append(args, world.Argv("PARTITION_KEY", g.KeyText(name.Key, name.ID))...)
			}
			return append(args, world.Argv("FROM", text)...)
		}
	}
	args := world.Argv(g.MixCase("ESUB"))
	n := 1
	if g.Chance(1, 3) {
		n = g.Range(2, 6)
	}
	var names []event.StreamKey
	for range n {
		name, keyed := streamToRead(g)
		if len(names) > 0 && g.Chance(1, 5) {
			name.ID = names[0].ID // once more, or under another key
			keyed = true
		}
		names = append(names, name)
		args = append(args, []byte(name.ID))
		if g.GivesKey(name, keyed) {
			args = append(args, []byte(g.MixCase("PARTITION_KEY")), []byte(g.KeyText(name.Key, name.ID)))
		}
	}
	most := 0
	for _, name := range names {
		most = max(most, g.StreamLength(name))
	}
	return append(args, subscribeOptions(g, most, func(g *world.Gen) [][]byte { return streamPairs(g, names) })...)
}

// subscribeOptions draws FROM and WINDOW, in any order, for something with n events.
func subscribeOptions(g *world.Gen, n int, pairs func(*world.Gen) [][]byte) [][]byte {
	var from, window [][]byte
	switch g.Intn(8) {
	case 0:
	case 7:
		from = world.Argv(g.MixCase("FROM"), g.MixCase("TIME"), strconv.FormatInt(drawSince(g), 10))
	case 1, 2:
		from = world.Argv(g.MixCase("FROM"), g.MixCase("LATEST"))
	case 3, 4:
		from = world.Argv(g.MixCase("FROM"), startPosition(g, n))
	default:
		from = append(world.Argv(g.MixCase("FROM"), g.MixCase("MAP")), pairs(g)...)
	}
	if g.Chance(2, 3) {
		window = world.Argv(g.MixCase("WINDOW"), world.Choose(g.Rand, "1", "1", "2", "3", "10", "100", "10000"))
	}
	if g.Chance(1, 2) {
		return append(window, from...)
	}
	return append(from, window...)
}

// startPosition draws where a subscription starts in something with n events: at the
// beginning, among them, at the end or beyond.
func startPosition(g *world.Gen, n int) string {
	at := g.Uint64n(uint64(n) + 1)
	switch g.Intn(6) {
	case 0, 1:
		at = 0
	case 2:
		at = uint64(n) + g.Uint64n(4)
	case 3:
		if g.Chance(1, 8) {
			at = world.Choose[uint64](g.Rand, 1<<40, event.NoVersion)
		}
	}
	return strconv.FormatUint(at, 10)
}

// streamPairs draws the pairs of FROM MAP: for some of the streams, and for some that
// were not selected. A stream id that was selected several times has one pair for all,
// or one for each.
func streamPairs(g *world.Gen, names []event.StreamKey) (words [][]byte) {
	var ids []string
	keys := make(map[string][]event.StreamKey)
	for _, name := range names {
		list := keys[name.ID]
		if len(list) == 0 {
			ids = append(ids, name.ID)
		}
		known := false
		for _, o := range list {
			known = known || o == name
		}
		if !known {
			keys[name.ID] = append(list, name)
		}
	}
	for _, id := range ids {
		if len(ids) > 1 && g.Chance(1, 3) {
			continue
		}
		list := keys[id]
		if g.Chance(1, 2) {
			list = list[:1]
		}
		for _, name := range list {
			words = append(words, []byte(id+"="+startPosition(g, g.StreamLength(name))))
		}
	}
	if len(words) == 0 || g.Chance(1, 4) {
		words = append(words, []byte(world.Choose(g.Rand, "nosuch=5", "a=b=3", "FROM=0")))
	}
	return words
}

var epsubWork = &world.Workload{
	Name: "EPSUB", Weight: 4,
	Gen: func(g *world.Gen) *world.Request {
		if !maySubscribe(g) {
			return nil
		}
		g.SpeakRESP3()
		return g.Subscribe(epsubArgs(g))
	},
	Bad: func(g *world.Gen) [][]byte {
		beyond := strconv.Itoa(g.Knobs.Partitions)
		return world.Choose(g.Rand, world.Argv("EPSUB"), world.Argv("EPSUB", ""), world.Argv("EPSUB", ","),
			world.Argv("EPSUB", "0,,0"),
			world.Argv("EPSUB", "0,"), world.Argv("EPSUB", "x"), world.Argv("EPSUB", "-1"),
			world.Argv("EPSUB", beyond), world.Argv("EPSUB", "0,"+beyond), world.Argv("EPSUB", "0-"+beyond),
			world.Argv("EPSUB", "1-0"),
			world.Argv("EPSUB", "*,0"), world.Argv("EPSUB", "0-"),
			world.Argv("EPSUB", "0", "0"), world.Argv("EPSUB", "0", "FROM"), world.Argv("EPSUB", "0", "FROM", "x"),
			world.Argv("EPSUB", "0", "FROM", "MAP"), world.Argv("EPSUB", "0", "FROM", "MAP", "0"),
			world.Argv("EPSUB", "0", "FROM", "MAP", "x=1"), world.Argv("EPSUB", "0", "FROM", "MAP", beyond+"=1"),
			world.Argv("EPSUB", "0", "FROM", "MAP", "DEFAULT", "0"),
			world.Argv("EPSUB", "0", "FROM", "MAP", "0=1", "DEFAULT"), world.Argv("EPSUB", "*", "DEFAULT", "0"),
			world.Argv("EPSUB", "*", "FROM", "TIME"), append(world.Argv("EPSUB", "*"),
				world.Argv(world.Choose(g.Rand, badFilters...)...)...),
			world.Argv("EPSUB", "*", "WINDOW", "0"), world.Argv("EPSUB", "*", "PARTITION_KEY", explicitKey(g).String()))
	},
	Read:  readSubscription,
	Check: wantSubscription,
}

// epsubArgs draws an EPSUB: of one partition, by number or by key, of a range, of a
// list of these, or of all.
func epsubArgs(g *world.Gen) [][]byte {
	if text, at := ExactPosition(g); at != nil && g.Chance(1, 3) {
		selector := "*"
		if at.Partitions != nil {
			selector = listOf(at.Partitions)
		}
		return append(world.Argv(g.MixCase("EPSUB"), selector, g.MixCase("FROM"), text), world.FilterWords(drawFilter(g))...)
	}
	selector := ""
	switch g.Intn(6) {
	case 0, 1:
		selector = "*"
	case 2, 3:
		_, selector = drawPartition(g)
	case 4:
		selector = partitionRange(g)
	default:
		var items []string
		for range g.Range(1, 4) {
			item := partitionRange(g)
			if g.Chance(2, 3) {
				_, item = drawPartition(g)
			}
			items = append(items, strings.Repeat(" ", g.Intn(2))+item+strings.Repeat(" ", g.Intn(2)))
		}
		selector = strings.Join(items, ",")
	}
	most := 0
	for _, p := range g.World.Model.Partitions {
		most = max(most, len(p.Records))
	}
	return slices.Concat(world.Argv(g.MixCase("EPSUB"), selector), subscribeOptions(g, most, partitionPairs),
		world.FilterWords(drawFilter(g)))
}

func partitionRange(g *world.Gen) string {
	a := g.Intn(g.Knobs.Partitions)
	return strconv.Itoa(a) + "-" + strconv.Itoa(g.Range(a, g.Knobs.Partitions-1))
}

// partitionPairs draws the pairs of FROM MAP, and sometimes a DEFAULT.
func partitionPairs(g *world.Gen) (words [][]byte) {
	for p := range g.Knobs.Partitions {
		if g.Chance(1, 2) {
			words = append(words, []byte(strconv.Itoa(p)+"="+startPosition(g, len(g.World.Model.Partitions[p].Records))))
		}
	}
	if len(words) == 0 {
		p := g.Intn(g.Knobs.Partitions)
		words = append(words, []byte(strconv.Itoa(p)+"="+startPosition(g, len(g.World.Model.Partitions[p].Records))))
	}
	if g.Chance(1, 2) {
		words = append(words, world.Argv(g.MixCase("DEFAULT"), startPosition(g, g.Intn(10)))...)
	}
	return words
}

// subscribeToAll is what a projection asks for: all partitions, mostly from the
// beginning.
func subscribeToAll(g *world.Gen) [][]byte {
	args := world.Argv("EPSUB", "*", "FROM", world.Choose(g.Rand, "0", "0", "LATEST"))
	if g.Chance(1, 2) {
		args = append(args, world.Argv("WINDOW", world.Choose(g.Rand, "1", "5", "100"))...)
	}
	return append(args, world.FilterWords(drawFilter(g))...)
}

// firstSubscriptions draws the subscriptions that a client starts with.
func firstSubscriptions(g *world.Gen) (requests [][][]byte) {
	if g.World.Plan.Script != nil || g.Knobs.ClientSubscriptions == 0 || g.Client.N >= g.Knobs.Clients {
		return nil
	}
	for len(requests) < g.Knobs.ClientSubscriptions && g.Chance(1, 2) {
		draw := world.Choose(g.Rand, subscribeToAll, subscribeToAll, epsubArgs, esubArgs)
		requests = append(requests, draw(g))
	}
	return requests
}

// partitionCalled parses the partition of a request: a number or a key.
func partitionCalled(s string, partitions int) event.PartitionID {
	if n, err := strconv.Atoi(s); err == nil {
		return event.PartitionID(n)
	}
	return route.PartitionOf(world.KeyIn(s), partitions)
}

var eackWork = &world.Workload{
	Name: "EACK", Weight: 1,
	Gen: func(g *world.Gen) *world.Request {
		sub := someSubscription(g)
		if g.Chance(1, 8) {
			sub = subscriptionOfOthers(g)
		}
		if sub == nil {
			return &world.Request{
				Workload: g.WorkloadOf("EACK"), Args: world.Argv("EACK", g.UUIDText(g.FreshID(explicitKey(g))), "0"),
			}
		}
		return g.Eack(sub, g.RandomCursor(sub))
	},
	Bad: func(g *world.Gen) [][]byte {
		id := g.FreshID(explicitKey(g)).String()
		return world.Choose(g.Rand, world.Argv("EACK"), world.Argv("EACK", id), world.Argv("EACK", "seven", "1"),
			world.Argv("EACK", id, "-1"),
			world.Argv("EACK", id, "x"),
			world.Argv("EACK", id, "18446744073709551616"), world.Argv("EACK", id, "1", "more"), world.Argv("EACK", "", "1"))
	},
	Read: func(req *world.Request, _ *plan.Knobs) error {
		if err := needWords(req, 3); err != nil {
			return err
		}
		req.Cursor, _ = strconv.ParseUint(string(req.Args[2]), 10, 64)
		return nil
	},
	Check: wantOK,
	Fails: (*world.Request).NotFoundIsRight,
}

// someSubscription draws a subscription that the client has or has had; nil: make up an
// id.
func someSubscription(g *world.Gen) *world.Subscription {
	known := g.Client.Subs
	if live := g.Client.Conn.Subs; len(live) > 0 && g.Chance(9, 10) {
		known = live
	}
	if len(known) == 0 || g.Chance(1, 10) {
		return nil
	}
	if sub := known[g.Intn(len(known))]; sub.Known {
		return sub
	}
	return nil
}

// subscriptionOfOthers draws a subscription of another client, as programs do that take any connection of
// a pool to acknowledge; nil: there is none.
func subscriptionOfOthers(g *world.Gen) *world.Subscription {
	known := g.World.Clients[g.Intn(len(g.World.Clients))].Subs
	if len(known) == 0 {
		return nil
	}
	if sub := known[g.Intn(len(known))]; sub.Known && sub.Conn != g.Client.Conn {
		return sub
	}
	return nil
}

var eunsubWork = &world.Workload{
	Name: "EUNSUB", Weight: 2,
	Gen: func(g *world.Gen) *world.Request {
		sub := someSubscription(g)
		if sub == nil {
			return &world.Request{
				Workload: g.WorkloadOf("EUNSUB"), Args: world.Argv("EUNSUB", g.UUIDText(g.FreshID(explicitKey(g)))),
			}
		}
		req := &world.Request{Workload: g.WorkloadOf("EUNSUB"), Args: world.Argv(g.MixCase("EUNSUB"), g.UUIDOf(sub.ID))}
		if sub.Conn == g.Client.Conn {
			req.AcksSub = sub
		}
		return req
	},
	Bad: func(g *world.Gen) [][]byte {
		return world.Choose(g.Rand, world.Argv("EUNSUB"), world.Argv("EUNSUB", "all"), world.Argv("EUNSUB", ""),
			world.Argv("EUNSUB", g.FreshID(explicitKey(g)).String(), "more"))
	},
	Read:  func(req *world.Request, _ *plan.Knobs) error { return needWords(req, 2) },
	Check: wantOK,
	Fails: (*world.Request).NotFoundIsRight,
}
