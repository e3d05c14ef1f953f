package sim

import (
	"encoding/base32"
	"slices"
	"strconv"
	"strings"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/plan"
)

// condition is what UNLESS asks for.
type condition struct {
	filter *filter
	from   uint64
	strict bool
}

var etappendWork = &Workload{
	Name: "ETAPPEND", Weight: 20, Tags: true,
	Gen: func(g *Gen) *Request {
		if g.Chance(1, 8) {
			return g.strictClaim()
		}
		ap := g.transaction()
		ap.Unless = g.condition(ap)
		return g.attempt(ap)
	},
	Bad: func(g *Gen) [][]byte {
		events := []string{g.explicitKey().String(), g.stream(), "n"}
		if g.Chance(1, 2) {
			return argv(slices.Concat([]string{"ETAPPEND"}, events, choose(g.Rand, badTags...))...)
		}
		return argv(slices.Concat([]string{"ETAPPEND", "UNLESS"}, choose(g.Rand, badConditions...), events)...)
	},
	Read: func(req *Request, _ *plan.Knobs) error {
		if err := needWords(req, 4); err != nil {
			return err
		}
		args := req.readPosition(1)[1:]
		if isOption(args[0], "UNLESS") {
			req.Unless, args = readCondition(args[1:])
		}
		if len(args) == 0 {
			return needWords(req, len(req.Args)+3)
		}
		return readAppend(req, &Append{Key: keyIn(string(args[0])), Multi: true}, args[1:])
	},
	Check: checkTransactionReply,
}

var (
	badTags       = [][]string{{"TAG"}, {"TAG", ""}, {"TAG", "\xff"}, {"TAG", strings.Repeat("t", 256)}, {"UNLESS"}}
	badConditions = [][]string{
		{"OR"}, {"TAG", "a", "OR"}, {"TAG", ""}, {"EVENTS", "a,"}, {"PREFIX", "s*"}, {"FROM"}, {"FROM", "-1"},
		{"FROM", "1", "FROM", "1"}, {"STRICT", "STRICT"},
	}
)

// readCondition reads the words behind UNLESS, and returns those that follow the condition.
func readCondition(words [][]byte) (*condition, [][]byte) {
	c := new(condition)
	for len(words) > 1 {
		more, isPart := c.filter.with(words[0], words[1])
		switch {
		case isOption(words[0], "OR"):
			c.filter, words = more, words[1:]
		case isOption(words[0], "STRICT"):
			c.strict, words = true, words[1:]
		case isPart:
			c.filter, words = more, words[2:]
		case isOption(words[0], "FROM"):
			c.from, _ = strconv.ParseUint(string(words[1]), 10, 64)
			words = words[2:]
		default:
			return c, words
		}
	}
	return c, words
}

// words writes a condition, which may be nil.
func (c *condition) words(g *Gen) [][]byte {
	if c == nil {
		return nil
	}
	words := argv(g.mixCase("UNLESS"))
	if c.strict {
		words = append(words, []byte(g.mixCase("STRICT")))
	}
	words = append(words, c.filter.words()...)
	if c.from > 0 || g.Chance(1, 2) {
		words = append(words, argv(g.mixCase("FROM"), strconv.FormatUint(c.from, 10))...)
	}
	return words
}

// bytes is at least what a condition, which may be nil, counts in the queue of a replica.
func (c *condition) bytes() (n int64) {
	if c == nil {
		return 0
	}
	for _, o := range c.filter.options() {
		n += int64(48 + len(o[1]) + 16*strings.Count(o[1], ","))
	}
	return 128 + n
}

// condition draws one for an append. It mostly begins at the end of the partition or shortly before, where the events
// are that others have in flight.
func (g *Gen) condition(ap *Append) *condition {
	c, length := &condition{filter: g.query()}, uint64(len(g.w.model.partitions[ap.Partition].records))
	switch g.Intn(10) {
	case 0:
	case 1:
		c.from = g.Uint64n(length + 1)
	case 2:
		c.from = length + g.Uint64n(4)
	case 3, 4, 5:
		c.from = length - min(length, g.Uint64n(6))
	default:
		c.from = length
	}
	if g.Chance(1, 15) {
		c.filter = nil
	}
	c.strict = g.Chance(1, 20)
	return c
}

// tag draws one of the few tags that all clients use.
func (g *Gen) tag() string { return "t" + strconv.Itoa(g.Intn(max(1, g.knobs.Tags))) }

// secretTagLength is that of a tag which only one event has, and which a search of the disk can recognize.
const secretTagLength = 13

// tags draws those of an event: at most two.
func (g *Gen) tags() event.Tags {
	if g.knobs.Tags == 0 {
		return ""
	}
	var tags []string
	for range g.Intn(3) {
		tags = append(tags, g.tag())
	}
	if len(tags) > 0 && g.Chance(1, 4) {
		var secret [8]byte
		_, _ = g.Read(secret[:])
		tags[0] = base32.StdEncoding.EncodeToString(secret[:])[:secretTagLength]
	}
	return tagsOf(tags...)
}

func tagsOf(list ...string) event.Tags {
	tags, err := event.NewTags(list...)
	if err != nil {
		panic("sim: " + err.Error())
	}
	return tags
}

// withTags puts the tags of an event among its other options, in their order.
func (g *Gen) withTags(words [][]byte, tags event.Tags) [][]byte {
	at := 0
	for tag := range tags.All() {
		at += 2 * g.Intn((len(words)-at)/2+1)
		words, at = slices.Insert(words, at, argv(g.mixCase("TAG"), tag)...), at+2
	}
	return words
}

// query draws a filter that may have tags, several items and several prefixes. The order of its words matters.
func (g *Gen) query() (f *filter) {
	add := func(option, value string) { f, _ = f.with([]byte(option), []byte(value)) }
	for range choose(g.Rand, 0, 0, 0, 1, 2) {
		id := g.stream()
		add("PREFIX", strings.TrimRight(id[:min(len(id), choose(g.Rand, 1, 2, 3, len(id)))], "*"))
	}
	if f != nil && g.Chance(1, 4) {
		return f
	}
	for i := range choose(g.Rand, 1, 1, 1, 2, 3) {
		if i > 0 {
			add("OR", "")
		}
		tags := choose(g.Rand, 0, 1, 1, 1, 2)
		if tags == 0 || g.Chance(1, 8) {
			add("EVENTS", g.recentNames())
		}
		for range tags {
			add("TAG", g.tag())
		}
	}
	return f
}

// recentNames draws the names of events that were sent a moment ago, or are about to be.
func (g *Gen) recentNames() string {
	var names []string
	for range choose(g.Rand, 1, 5, 12) {
		names = append(names, plan.EventName(max(0, len(g.w.model.appends)+4-g.Intn(24)), 0))
	}
	if g.knobs.Deletes() && g.Chance(1, 3) {
		names = append(names, erasedName)
	}
	return strings.Join(names, ",")
}

// claim makes an append with a tag, on the condition that no event from a sequence on has that tag.
func (g *Gen) claim(name event.StreamKey, tag string, from uint64) *Request {
	f, _ := (*filter)(nil).with([]byte("TAG"), []byte(tag))
	return g.appendUnless(name, tagsOf(tag), &condition{filter: f, from: from})
}

// strictClaim makes a strict append to a stream with a hash tag. Half of them have one of the usual mistakes.
func (g *Gen) strictClaim() *Request {
	name := event.StreamKey{Key: homeOf("s0"), ID: streamID(1)}
	tag := g.tag()
	prefix, tags := "{s0}", tagsOf(tag)
	switch g.Intn(8) {
	case 0:
		name.Key = g.explicitKey()
	case 1:
		prefix = choose(g.Rand, "", "{s0", "{s1}")
	case 2:
		prefix = "{s0}other"
	case 3:
		tags = tagsOf(strings.ToUpper(tag))
	}
	f, _ := (*filter)(nil).with([]byte("PREFIX"), []byte(prefix))
	f, _ = f.with([]byte("TAG"), []byte(tag))
	length := len(g.w.model.partitions[route.PartitionOf(name.Key, g.w.model.partitionCount)].records)
	return g.appendUnless(name, tags, &condition{filter: f, from: uint64(length - min(length, g.Intn(3))), strict: true})
}

func (g *Gen) appendUnless(name event.StreamKey, tags event.Tags, c *condition) *Request {
	ev := event.NewEvent{Stream: name.ID, Tags: tags, Payload: g.blob(g.knobs.PayloadMax)}
	if g.Chance(3, 4) {
		ev.ID, ev.GivenID = g.freshID(name.Key), true
	}
	ap := g.w.model.register(&Append{Key: name.Key, Multi: true, Events: []event.NewEvent{ev}, Unless: c})
	ap.Events[0].Name = plan.EventName(ap.N, 0)
	return g.attempt(ap)
}

// claimShared claims twice what other rivals claim at about the same time. The second claim depends on an append that
// an isolated leader can't get stored.
func (g *Gen) claimShared(bucket int) []*Request {
	name, tag := g.sharedStream(bucket), "seat-"+strconv.Itoa(len(g.w.model.appends)/8)
	return []*Request{g.claim(name, tag, 0), g.claim(name, tag, 0)}
}
