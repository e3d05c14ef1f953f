package sim

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/plan"
)

// readSubscription reads ESUB and EPSUB.
func readSubscription(req *Request, k *plan.Knobs) error {
	if req.Sub = subscriptionOf(req.Args, k.Partitions); req.Sub == nil || req.Sub.from != "" {
		return errors.New("it is no well-formed subscription, or its position is one of another run")
	}
	return nil
}

var esubWork = &Workload{
	Name: "ESUB", Weight: 4,
	Gen: func(g *Gen) *Request {
		if !g.maySubscribe() {
			return nil
		}
		g.speakRESP3()
		return g.subscribe(g.esubArgs())
	},
	Bad: func(g *Gen) [][]byte {
		s, key := g.stream(), g.explicitKey().String()
		return choose(g.Rand, argv("ESUB"), argv("ESUB", ""), argv("ESUB", s, ""), argv("ESUB", s, "FROM"),
			argv("ESUB", s, "FROM", "first"),
			argv("ESUB", s, "FROM", "-1"), argv("ESUB", s, "FROM", "9223372036854775808"),
			argv("ESUB", s, "FROM", "MAP"), argv("ESUB", s, "FROM", "MAP", "WINDOW", "5"),
			argv("ESUB", s, "FROM", "MAP", s), argv("ESUB", s, "FROM", "MAP", s+"="),
			argv("ESUB", s, "FROM", "MAP", s+"=x"), argv("ESUB", s, "FROM", "MAP", "=1"),
			argv("ESUB", s, "FROM", "1", "FROM", "1"), argv("ESUB", s, "FROM", "1", s),
			argv("ESUB", s, "FROM", "MAP", s+"=1", "DEFAULT", "1"),
			argv("ESUB", s, "WINDOW"), argv("ESUB", s, "WINDOW", "0"), argv("ESUB", s, "WINDOW", "-1"),
			argv("ESUB", s, "WINDOW", "all"),
			argv("ESUB", s, "WINDOW", "1", "WINDOW", "2"), argv("ESUB", s, "PARTITION_KEY"),
			argv("ESUB", s, "PARTITION_KEY", "42"),
			argv("ESUB", s, "PARTITION_KEY", key, "PARTITION_KEY", key), argv("ESUB", "\xff"), argvNull("ESUB", s, "FROM"))
	},
	Read:  readSubscription,
	Check: wantSubscription,
}

// maySubscribe says whether the client wants another subscription; now and then that is
// one more than the node allows.
func (g *Gen) maySubscribe() bool {
	n := 0
	for _, sub := range g.c.conn.subs {
		if sub.state == subAsked || sub.alive() {
			n++
		}
	}
	return n < subscriptionsKept(g.knobs) ||
		g.knobs.SubscriptionsMax > 0 && n <= g.knobs.SubscriptionsMax && g.Chance(1, 4)
}

// subscriptionsKept is how many subscriptions a client keeps on its connection.
func subscriptionsKept(k *plan.Knobs) int { return max(1, k.ClientSubscriptions) }

// subscribe makes a request for a subscription of its words.
func (g *Gen) subscribe(args [][]byte) *Request {
	name := "EPSUB"
	if isOption(args[0], "ESUB") {
		name = "ESUB"
	}
	sub := subscriptionOf(args, g.knobs.Partitions)
	if sub == nil {
		panic("sim: a subscription is malformed: " + (&Request{Args: args}).String())
	}
	if sub.from != "" {
		sub.beginAt(g.w.positions.best(sub.from), g.w.model)
	}
	return &Request{Workload: g.workloadOf(name), Args: args, Sub: sub}
}

// esubArgs draws an ESUB: mostly of one stream, or of several, also the same one twice
// or under several keys.
func (g *Gen) esubArgs() [][]byte {
	if text, at := g.exactPosition(); at != nil && g.Chance(1, 3) {
		if name, keyed := g.streamToRead(); at.covers(route.PartitionOf(name.Key, g.knobs.Partitions)) {
			args := argv(g.mixCase("ESUB"), name.ID)
			if g.givesKey(name, keyed) {
				args = append(args, argv("PARTITION_KEY", g.keyText(name.Key, name.ID))...)
			}
			return append(args, argv("FROM", text)...)
		}
	}
	args := argv(g.mixCase("ESUB"))
	n := 1
	if g.Chance(1, 3) {
		n = g.Range(2, 6)
	}
	var names []event.StreamKey
	for range n {
		name, keyed := g.streamToRead()
		if len(names) > 0 && g.Chance(1, 5) {
			name.ID = names[0].ID // once more, or under another key
			keyed = true
		}
		names = append(names, name)
		args = append(args, []byte(name.ID))
		if g.givesKey(name, keyed) {
			args = append(args, []byte(g.mixCase("PARTITION_KEY")), []byte(g.keyText(name.Key, name.ID)))
		}
	}
	most := 0
	for _, name := range names {
		most = max(most, g.streamLength(name))
	}
	return append(args, g.subscribeOptions(most, func(g *Gen) [][]byte { return g.streamPairs(names) })...)
}

// subscribeOptions draws FROM and WINDOW, in any order, for something with n events.
func (g *Gen) subscribeOptions(n int, pairs func(*Gen) [][]byte) [][]byte {
	var from, window [][]byte
	switch g.Intn(8) {
	case 0:
	case 7:
		from = argv(g.mixCase("FROM"), g.mixCase("TIME"), strconv.FormatInt(g.since(), 10))
	case 1, 2:
		from = argv(g.mixCase("FROM"), g.mixCase("LATEST"))
	case 3, 4:
		from = argv(g.mixCase("FROM"), g.startPosition(n))
	default:
		from = append(argv(g.mixCase("FROM"), g.mixCase("MAP")), pairs(g)...)
	}
	if g.Chance(2, 3) {
		window = argv(g.mixCase("WINDOW"), choose(g.Rand, "1", "1", "2", "3", "10", "100", "10000"))
	}
	if g.Chance(1, 2) {
		return append(window, from...)
	}
	return append(from, window...)
}

// startPosition draws where a subscription starts in something with n events: at the
// beginning, among them, at the end or beyond.
func (g *Gen) startPosition(n int) string {
	at := g.Uint64n(uint64(n) + 1)
	switch g.Intn(6) {
	case 0, 1:
		at = 0
	case 2:
		at = uint64(n) + g.Uint64n(4)
	case 3:
		if g.Chance(1, 8) {
			at = choose[uint64](g.Rand, 1<<40, event.NoVersion)
		}
	}
	return strconv.FormatUint(at, 10)
}

// streamPairs draws the pairs of FROM MAP: for some of the streams, and for some that
// were not selected. A stream id that was selected several times has one pair for all,
// or one for each.
func (g *Gen) streamPairs(names []event.StreamKey) (words [][]byte) {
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
			words = append(words, []byte(id+"="+g.startPosition(g.streamLength(name))))
		}
	}
	if len(words) == 0 || g.Chance(1, 4) {
		words = append(words, []byte(choose(g.Rand, "nosuch=5", "a=b=3", "FROM=0")))
	}
	return words
}

var epsubWork = &Workload{
	Name: "EPSUB", Weight: 4,
	Gen: func(g *Gen) *Request {
		if !g.maySubscribe() {
			return nil
		}
		g.speakRESP3()
		return g.subscribe(g.epsubArgs())
	},
	Bad: func(g *Gen) [][]byte {
		beyond := strconv.Itoa(g.knobs.Partitions)
		return choose(g.Rand, argv("EPSUB"), argv("EPSUB", ""), argv("EPSUB", ","), argv("EPSUB", "0,,0"),
			argv("EPSUB", "0,"), argv("EPSUB", "x"), argv("EPSUB", "-1"),
			argv("EPSUB", beyond), argv("EPSUB", "0,"+beyond), argv("EPSUB", "0-"+beyond), argv("EPSUB", "1-0"),
			argv("EPSUB", "*,0"), argv("EPSUB", "0-"),
			argv("EPSUB", "0", "0"), argv("EPSUB", "0", "FROM"), argv("EPSUB", "0", "FROM", "x"),
			argv("EPSUB", "0", "FROM", "MAP"), argv("EPSUB", "0", "FROM", "MAP", "0"),
			argv("EPSUB", "0", "FROM", "MAP", "x=1"), argv("EPSUB", "0", "FROM", "MAP", beyond+"=1"),
			argv("EPSUB", "0", "FROM", "MAP", "DEFAULT", "0"),
			argv("EPSUB", "0", "FROM", "MAP", "0=1", "DEFAULT"), argv("EPSUB", "*", "DEFAULT", "0"),
			argv("EPSUB", "*", "FROM", "TIME"), append(argv("EPSUB", "*"), argv(choose(g.Rand, badFilters...)...)...),
			argv("EPSUB", "*", "WINDOW", "0"), argv("EPSUB", "*", "PARTITION_KEY", g.explicitKey().String()))
	},
	Read:  readSubscription,
	Check: wantSubscription,
}

// epsubArgs draws an EPSUB: of one partition, by number or by key, of a range, of a
// list of these, or of all.
func (g *Gen) epsubArgs() [][]byte {
	if text, at := g.exactPosition(); at != nil && g.Chance(1, 3) {
		selector := "*"
		if at.partitions != nil {
			selector = listOf(at.partitions)
		}
		return append(argv(g.mixCase("EPSUB"), selector, g.mixCase("FROM"), text), g.filter().words()...)
	}
	selector := ""
	switch g.Intn(6) {
	case 0, 1:
		selector = "*"
	case 2, 3:
		_, selector = g.partition()
	case 4:
		selector = g.partitionRange()
	default:
		var items []string
		for range g.Range(1, 4) {
			item := g.partitionRange()
			if g.Chance(2, 3) {
				_, item = g.partition()
			}
			items = append(items, strings.Repeat(" ", g.Intn(2))+item+strings.Repeat(" ", g.Intn(2)))
		}
		selector = strings.Join(items, ",")
	}
	most := 0
	for _, p := range g.w.model.partitions {
		most = max(most, len(p.records))
	}
	return slices.Concat(argv(g.mixCase("EPSUB"), selector), g.subscribeOptions(most, (*Gen).partitionPairs),
		g.filter().words())
}

func (g *Gen) partitionRange() string {
	a := g.Intn(g.knobs.Partitions)
	return strconv.Itoa(a) + "-" + strconv.Itoa(g.Range(a, g.knobs.Partitions-1))
}

// partitionPairs draws the pairs of FROM MAP, and sometimes a DEFAULT.
func (g *Gen) partitionPairs() (words [][]byte) {
	for p := range g.knobs.Partitions {
		if g.Chance(1, 2) {
			words = append(words, []byte(strconv.Itoa(p)+"="+g.startPosition(len(g.w.model.partitions[p].records))))
		}
	}
	if len(words) == 0 {
		p := g.Intn(g.knobs.Partitions)
		words = append(words, []byte(strconv.Itoa(p)+"="+g.startPosition(len(g.w.model.partitions[p].records))))
	}
	if g.Chance(1, 2) {
		words = append(words, argv(g.mixCase("DEFAULT"), g.startPosition(g.Intn(10)))...)
	}
	return words
}

// subscribeToAll is what a projection asks for: all partitions, mostly from the
// beginning.
func (g *Gen) subscribeToAll() [][]byte {
	args := argv("EPSUB", "*", "FROM", choose(g.Rand, "0", "0", "LATEST"))
	if g.Chance(1, 2) {
		args = append(args, argv("WINDOW", choose(g.Rand, "1", "5", "100"))...)
	}
	return append(args, g.filter().words()...)
}

// firstSubscriptions draws the subscriptions that a client starts with.
func (g *Gen) firstSubscriptions() (requests [][][]byte) {
	if g.w.plan.Script != nil || g.knobs.ClientSubscriptions == 0 || g.c.n >= g.knobs.Clients {
		return nil
	}
	for len(requests) < g.knobs.ClientSubscriptions && g.Chance(1, 2) {
		draw := choose(g.Rand, (*Gen).subscribeToAll, (*Gen).subscribeToAll, (*Gen).epsubArgs, (*Gen).esubArgs)
		requests = append(requests, draw(g))
	}
	return requests
}

// partitionCalled parses the partition of a request: a number or a key.
func partitionCalled(s string, partitions int) event.PartitionID {
	if n, err := strconv.Atoi(s); err == nil {
		return event.PartitionID(n)
	}
	return route.PartitionOf(keyIn(s), partitions)
}
