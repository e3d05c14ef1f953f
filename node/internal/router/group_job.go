package router

import (
	"fmt"

	"sierradb/core/event"
	"sierradb/node/coordinator"
	"sierradb/node/internal/await"
	"sierradb/node/wire"
)

// refSink keeps the reference of the event that a query finds.
type refSink struct{ event.Ref }

func (s *refSink) Event(ev *event.Event) bool {
	s.Ref = event.Ref{Partition: ev.Partition, Sequence: ev.Sequence}
	return true
}

// describeJob says what a group has done with one event. An event that the client may not read counts as absent.
func (r *Router) describeJob(k *await.Task, c *groupCall) error {
	found := new(refSink)
	q := &event.Query{Selection: event.Selection{Kind: event.GetEvent, ID: c.ID, Limit: 1}, Sink: found}
	def, refusal := c.def, c.req.Refusal
	q.MayReach = func(stream string) bool { return streamRefusal(def, refusal, stream) == nil }
	if err := r.awaitQuery(k, q); err != nil {
		return err
	}
	absent := fmt.Errorf("%w with the id %s", event.ErrNoJob, c.ID)
	if !q.Found {
		return absent
	}
	ask := wire.GroupAsk{Op: wire.OpJob, Group: def.ID, Receipts: []event.Receipt{{Ref: found.Ref}}}
	e := &coordinator.Request{Owner: k, GroupAsk: ask, Bucket: int(r.Bucket(found.Partition))}
	sendAsk(k.Env, e)
	k.Next()
	switch a := &e.Answer; {
	case a.Gone:
		return noGroup(def.Name)
	case a.Err != nil:
		return a.Err
	case len(a.Dealt) == 0: // it was trimmed meanwhile
		return absent
	}
	c.req.Job = event.JobState(e.Answer.Count)
	c.req.Dealt = e.Answer.Dealt[0]
	return nil
}

// streamRefusal returns why a client may not see an event of a group, or nil. The client's rights were checked for the
// prefixes of def. But the group may have got other prefixes since then, or may still have events of earlier ones.
func streamRefusal(def *event.Group, refusal func(prefix string) error, stream string) error {
	if refusal == nil || def.Filter.HasPrefixOf(stream) {
		return nil
	}
	return refusal(stream)
}
