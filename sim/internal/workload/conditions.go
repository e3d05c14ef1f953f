package workload

import (
	"encoding/base32"
	"slices"
	"strconv"
	"strings"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

var etappendWork = &world.Workload{
	Name: "ETAPPEND", Weight: 20, Tags: true,
	Gen: func(g *world.Gen) *world.Request {
		if r := beingErased(g); r != nil && g.Chance(1, 2) {
			f, _ := world.FilterWith((*model.Filter)(nil), []byte("EVENTS"), []byte(model.ErasedName))
			return g.AppendUnless(r.StreamKey(), "", &model.Condition{Filter: f, From: uint64(r.Sequence)})
		}
		if g.Chance(1, 8) {
			return strictClaim(g)
		}
		ap := drawTransaction(g)
		ap.Unless = drawCondition(g, ap)
		return g.Attempt(ap)
	},
	Bad: func(g *world.Gen) [][]byte {
		events := []string{explicitKey(g).String(), g.Stream(), "n"}
		if !g.Knobs.OldFormat && g.Chance(1, 4) {
			return world.Argv(slices.Concat([]string{"ETAPPEND"}, events, []string{"AFTER_TICK", "1"})...)
		}
		if g.Chance(1, 2) {
			return world.Argv(slices.Concat([]string{"ETAPPEND"}, events, world.Choose(g.Rand, badTags...))...)
		}
		return world.Argv(slices.Concat([]string{"ETAPPEND", "UNLESS"}, world.Choose(g.Rand, badConditions...), events)...)
	},
	Read: func(req *world.Request, _ *plan.Knobs) error {
		if err := needWords(req, 4); err != nil {
			return err
		}
		args := req.ReadPosition(req.ReadTick(1), 1)[1:]
		if world.IsOption(args[0], "UNLESS") {
			req.Unless, args = readCondition(args[1:])
		}
		if len(args) == 0 {
			return needWords(req, len(req.Args)+3)
		}
		return readAppend(req, &model.Append{Key: world.KeyIn(string(args[0])), Multi: true}, args[1:])
	},
	Check: checkTransactionReply,
}

var (
	badTags       = [][]string{{"TAG"}, {"TAG", ""}, {"TAG", "\xff"}, {"TAG", strings.Repeat("t", 256)}, {"UNLESS"}}
	badConditions = [][]string{
		{"OR"}, {"TAG", "a", "OR"}, {"TAG", ""}, {"EVENTS", "a,"}, {"PREFIX", "s*"}, {"FROM"}, {"FROM", "-1"},
		{"FROM", "1", "FROM", "1"}, {"STRICT", "STRICT"}, {"STRICT", "UNCHECKED"},
	}
)

// beingErased returns the event that the last deletion is about to erase, or nil. Its tombstone will match a condition
// that the event does not match.
func beingErased(g *world.Gen) *model.Record {
	m := g.World.Model
	if len(m.Deletions) == 0 {
		return nil
	}
	last := m.Deletions[len(m.Deletions)-1].(*world.Request)
	if last.Outcome != model.Pending || last.Deletion.ID == nil {
		return nil
	}
	for _, r := range m.ByID[*last.Deletion.ID] {
		if r.Append != nil && !r.IsDeleted() {
			return r
		}
	}
	return nil
}

// readCondition reads the words behind UNLESS, and returns those that follow the condition.
func readCondition(words [][]byte) (*model.Condition, [][]byte) {
	c := &model.Condition{IsPlain: true}
	for len(words) > 1 {
		more, isPart := world.FilterWith(c.Filter, words[0], words[1])
		switch {
		case world.IsOption(words[0], "OR"):
			c.Filter, words = more, words[1:]
		case world.IsOption(words[0], "STRICT"):
			c.Strict, c.IsPlain, words = true, false, words[1:]
		case world.IsOption(words[0], "UNCHECKED"):
			c.IsPlain, words = false, words[1:]
		case isPart:
			c.Filter, words = more, words[2:]
		case world.IsOption(words[0], "FROM"):
			c.From, _ = strconv.ParseUint(string(words[1]), 10, 64)
			words = words[2:]
		default:
			return c, words
		}
	}
	return c, words
}

// drawCondition draws one for an append. It mostly begins at the end of the partition or shortly before, where the
// events are that others have in flight.
func drawCondition(g *world.Gen, ap *model.Append) *model.Condition {
	c, length := &model.Condition{Filter: drawQuery(g)}, uint64(len(g.World.Model.Partitions[ap.Partition].Records))
	switch g.Intn(10) {
	case 0:
	case 1:
		c.From = g.Uint64n(length + 1)
	case 2:
		c.From = length + g.Uint64n(4)
	case 3, 4, 5:
		c.From = length - min(length, g.Uint64n(6))
	default:
		c.From = length
	}
	if g.Chance(1, 15) {
		c.Filter = nil
	}
	c.Strict = g.Chance(1, 20)
	return c
}

// drawTag draws one of the few tags that all clients use.
func drawTag(g *world.Gen) string { return "t" + strconv.Itoa(g.Intn(max(1, g.Knobs.Tags))) }

// drawTags draws those of an event: at most two.
func drawTags(g *world.Gen) event.Tags {
	if g.Knobs.Tags == 0 {
		return ""
	}
	var tags []string
	for range g.Intn(3) {
		tags = append(tags, drawTag(g))
	}
	if len(tags) > 0 && g.Chance(1, 4) {
		var secret [8]byte
		_, _ = g.Read(secret[:])
		tags[0] = base32.StdEncoding.EncodeToString(secret[:])[:model.SecretTagLength]
	}
	return world.TagsOf(tags...)
}

// drawQuery draws a filter that may have tags, several items and several prefixes. The order of its words matters.
func drawQuery(g *world.Gen) (f *model.Filter) {
	add := func(option, value string) { f, _ = world.FilterWith(f, []byte(option), []byte(value)) }
	for range world.Choose(g.Rand, 0, 0, 0, 1, 2) {
		id := g.Stream()
		add("PREFIX", strings.TrimRight(id[:min(len(id), world.Choose(g.Rand, 1, 2, 3, len(id)))], "*"))
	}
	if f != nil && g.Chance(1, 4) {
		return f
	}
	for i := range world.Choose(g.Rand, 1, 1, 1, 2, 3) {
		if i > 0 {
			add("OR", "")
		}
		tags := world.Choose(g.Rand, 0, 1, 1, 1, 2)
		if tags == 0 || g.Chance(1, 8) {
			add("EVENTS", recentNames(g))
		}
		for range tags {
			add("TAG", drawTag(g))
		}
	}
	return f
}

// recentNames draws the names of events that were sent a moment ago, or are about to be.
func recentNames(g *world.Gen) string {
	var names []string
	for range world.Choose(g.Rand, 1, 5, 12) {
		names = append(names, plan.EventName(max(0, len(g.World.Model.Appends)+4-g.Intn(24)), 0))
	}
	if g.Knobs.Deletes() && g.Chance(1, 3) {
		names = append(names, model.ErasedName)
	}
	return strings.Join(names, ",")
}

// strictClaim makes a checked append to a stream with a key in braces. Half of them have one of the usual mistakes.
func strictClaim(g *world.Gen) *world.Request {
	name := event.StreamKey{Key: model.HomeOf("s0"), ID: world.StreamID(1)}
	tag := drawTag(g)
	prefix, tags := "{s0}", world.TagsOf(tag)
	switch g.Intn(8) {
	case 0:
		name.Key = explicitKey(g)
	case 1:
		prefix = world.Choose(g.Rand, "", "{s0", "{s1}")
	case 2:
		prefix = "{s0}other"
	case 3:
		tags = world.TagsOf(strings.ToUpper(tag))
	}
	f, _ := world.FilterWith((*model.Filter)(nil), []byte("PREFIX"), []byte(prefix))
	f, _ = world.FilterWith(f, []byte("TAG"), []byte(tag))
	length := len(g.World.Model.Partitions[route.PartitionOf(name.Key, g.World.Model.PartitionCount)].Records)
	isPlain := g.Chance(1, 2)
	return g.AppendUnless(name, tags, &model.Condition{
		Filter: f, From: uint64(length - min(length, g.Intn(3))), Strict: !isPlain, IsPlain: isPlain,
	})
}
