package world

import (
	"slices"
	"strconv"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// Attempt makes a request of an append: the first one or a retry.
func (g *Gen) Attempt(ap *model.Append) *Request {
	if ap.Multi {
		name := "EMAPPEND"
		if ap.Unless != nil || ap.HasTags() {
			name = "ETAPPEND"
		}
		req := &Request{Workload: g.WorkloadOf(name), Append: ap, Unless: ap.Unless, Args: g.transactionArgs(name, ap)}
		return g.nameTick(g.askPosition(req, 1), 1)
	}
	ev := &ap.Events[0]
	args := append(Argv(g.MixCase("EAPPEND"), ev.Stream, ev.Name), g.options(ev)...)
	if g.GivesKey(event.StreamKey{Key: ap.Key, ID: ev.Stream}, ap.Key != model.HomeOf(ev.Stream) || g.Chance(1, 20)) {
		args = append(args, []byte("PARTITION_KEY"), []byte(g.KeyText(ap.Key, ev.Stream)))
	}
	req := g.askPosition(&Request{Workload: g.WorkloadOf("EAPPEND"), Append: ap, Args: args}, len(args))
	return g.nameTick(req, len(req.Args))
}

// askPosition mostly puts WITHPOSITION among the words of an append.
func (g *Gen) askPosition(req *Request, at int) *Request {
	req.WithPosition = g.Chance(3, 4)
	if req.WithPosition {
		req.Args = slices.Insert(req.Args, at, []byte(g.MixCase("WITHPOSITION")))
	}
	return req
}

func (g *Gen) transactionArgs(name string, ap *model.Append) [][]byte {
	args := slices.Concat(Argv(g.MixCase(name)), conditionWords(ap.Unless, g), Argv(g.sharedKey(ap)))
	for i := range ap.Events {
		ev := &ap.Events[i]
		args = append(args, []byte(ev.Stream), []byte(ev.Name))
		args = append(args, g.options(ev)...)
	}
	return args
}

// sharedKey writes the key of a transaction, sometimes as the name from which its streams get their default partition
// key.
func (g *Gen) sharedKey(ap *model.Append) string {
	isDefault := !slices.ContainsFunc(ap.Events, func(e event.NewEvent) bool { return model.HomeOf(e.Stream) != ap.Key })
	if isDefault {
		return g.KeyText(ap.Key, ap.Events[0].Stream)
	}
	return g.KeyText(ap.Key, "")
}

// conditionWords writes a condition, which may be nil.
func conditionWords(c *model.Condition, g *Gen) [][]byte {
	if c == nil {
		return nil
	}
	words := Argv(g.MixCase("UNLESS"))
	if c.Strict {
		words = append(words, []byte(g.MixCase("STRICT")))
	} else if !c.IsPlain {
		words = append(words, []byte(g.MixCase("UNCHECKED")))
	}
	words = append(words, FilterWords(c.Filter)...)
	if c.From > 0 || g.Chance(1, 2) {
		words = append(words, Argv(g.MixCase("FROM"), strconv.FormatUint(c.From, 10))...)
	}
	return words
}

// TagsOf encodes tags that are known to be valid.
func TagsOf(list ...string) event.Tags {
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
		words, at = slices.Insert(words, at, Argv(g.MixCase("TAG"), tag)...), at+2
	}
	return words
}

// claim makes an append with a tag, on the condition that no event from a sequence on has that tag.
func (g *Gen) claim(name event.StreamKey, tag string, from uint64) *Request {
	f, _ := FilterWith((*model.Filter)(nil), []byte("TAG"), []byte(tag))
	return g.AppendUnless(name, TagsOf(tag), &model.Condition{Filter: f, From: from})
}

// AppendUnless makes a conditional append of one event.
func (g *Gen) AppendUnless(name event.StreamKey, tags event.Tags, c *model.Condition) *Request {
	ev := event.NewEvent{Stream: name.ID, Tags: tags, Payload: g.Blob(g.Knobs.PayloadMax)}
	if g.Chance(3, 4) {
		ev.ID, ev.GivenID = g.FreshID(name.Key), true
	}
	ap := g.World.Model.Register(&model.Append{Key: name.Key, Multi: true, Events: []event.NewEvent{ev}, Unless: c})
	ap.Events[0].Name = plan.EventName(ap.N, 0)
	return g.Attempt(ap)
}

// claimShared claims twice what other rivals claim at about the same time. The second claim depends on an append that
// an isolated leader can't get stored.
func (g *Gen) claimShared(bucket int) []*Request {
	name, tag := g.SharedStream(bucket), "seat-"+strconv.Itoa(len(g.World.Model.Appends)/8)
	return []*Request{g.claim(name, tag, 0), g.claim(name, tag, 0)}
}

// FilterWith returns the filter with an option, and false if that is none of a filter.
func FilterWith(f *model.Filter, option, value []byte) (*model.Filter, bool) {
	more := model.Filter{Items: make([]model.FilterItem, 1)}
	if f != nil {
		more = model.Filter{Prefixes: slices.Clip(f.Prefixes), Items: slices.Clone(f.Items), Opts: f.Opts}
	}
	switch last := more.LastItem(); {
	case IsOption(option, "PREFIX"):
		more.Prefixes = append(more.Prefixes, string(value))
	case IsOption(option, "EVENTS"):
		last.Names = strings.Split(string(value), ",")
	case IsOption(option, "TAG"):
		last.Tags = append(slices.Clip(last.Tags), string(value))
	case IsOption(option, "OR"):
		more.Items, value = append(more.Items, model.FilterItem{}), nil
	default:
		return f, false
	}
	more.Opts = append(slices.Clip(more.Opts), [2]string{string(option), string(value)})
	return &more, true
}

// FilterWords returns the arguments that ask for a filter.
func FilterWords(f *model.Filter) (words [][]byte) {
	for _, o := range f.Options() {
		words = append(words, []byte(o[0]))
		if !IsOption([]byte(o[0]), "OR") {
			words = append(words, []byte(o[1]))
		}
	}
	return words
}

// appendToEachBucket makes one append for each bucket, to streams whose names begin with prefix.
func (g *Gen) appendToEachBucket(prefix string) []*Request {
	var ops []*Request
	done := make([]bool, g.Knobs.Buckets)
	for n := 0; n < 10_000; n++ {
		stream := prefix + strconv.Itoa(n)
		key := model.HomeOf(stream)
		b := g.World.Model.BucketOf(route.PartitionOf(key, g.Knobs.Partitions))
		if done[b] {
			continue
		}
		done[b] = true
		ap := g.World.Model.Register(&model.Append{
			Key: key, Events: []event.NewEvent{{Stream: stream, Expected: event.Expected{Kind: event.Empty}}},
		})
		ap.Events[0].Name = plan.EventName(ap.N, 0)
		req := g.Attempt(ap)
		req.NoExcuse = true
		ops = append(ops, req)
		if len(ops) == g.Knobs.Buckets {
			break
		}
	}
	return ops
}

// AppendSecretTo makes an append with a unique payload, which a search of the disks can recognize.
func (g *Gen) AppendSecretTo(stream string) *Request {
	ap := g.AppendTo(stream, event.Expected{}).Append
	ev := &ap.Events[0]
	ev.ID = g.FreshID(ap.Key)
	ev.GivenID = true
	ev.Payload = []byte(strconv.FormatUint(g.Uint64()|1<<63, 36))
	return g.Attempt(ap)
}

// Insist sends a request until it succeeds. The shortest time-outs pass even without a fault. It returns false when
// the run is over, or if a REWIND has to wait for a node.
func (w *World) Insist(c *Client, req *Request) bool {
	asked := *req
	for range 10 {
		sent := asked
		c.Queue = []*Request{&sent}
		if !w.RunClient(c, "D8 liveness", string(req.Args[0])+" is not answered") {
			return false
		}
		*req = sent
		if req.Outcome == model.Done || req.Code() == "NOTFOUND" {
			return true // NOTFOUND: an earlier try has ended the retention policy
		}
		w.Pass(500 * actor.Millisecond)
	}
	w.Violate(model.Violated("D8 liveness", "%s is answered %s again and again, though all faults are over",
		req, &req.Reply))
	return false
}

// AppendThrough demands that a node takes an append to each bucket.
func (w *World) AppendThrough(c *Client, m *Machine, prefix string) bool {
	if w.Violation != nil {
		return false
	}
	c.Disconnect()
	c.At = m.Index
	c.Queue = c.Gen.appendToEachBucket(prefix)
	return w.RunClient(c, "D8 liveness",
		"a node does not take an append to each bucket when another was replaced, or is going to be")
}

// AppendInVain appends to a bucket through a node, whether that works or not.
func (w *World) AppendInVain(m *Machine, bucket int) {
	c := w.AddClient(m.Index)
	for range 3 {
		c.Queue = append(c.Queue, c.Gen.AppendTo(c.Gen.SharedStream(bucket).ID, event.Expected{}))
	}
	c.Wake(0)
	w.Pass(4 * actor.Second)
	c.Queue = nil
	c.Disconnect()
	c.Retries = nil
}

// AppendOnce lets a new client append to a bucket through a node, whether that works or not.
func (w *World) AppendOnce(m *Machine, bucket int) {
	if w.Plan.Script == nil {
		c := w.AddClient(m.Index)
		c.Queue = []*Request{c.Gen.AppendTo(c.Gen.SharedStream(bucket).ID, event.Expected{})}
		c.Wake(0)
	}
}
