package router

import (
	"strings"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
)

// A page may be asked to report the trimmed events that it passes over (decision 0370). Its buckets then skip none that
// may count, so the page decides as it moves its position over each of them.

// withTrimmed returns which trimmed events a subscription reports.
func (sub *subscription) withTrimmed() event.TrimmedScope {
	if sub.page == nil {
		return event.TrimmedScope{}
	}
	return sub.page.WithTrimmed
}

// reports says whether a page has to report the next event of a cursor, which is trimmed. h has read that event, and
// behind is the place after it.
func (sub *subscription) reports(c *bucketCursor, h *reader, behind event.Place) (bool, error) {
	if !deletion.IsReported(h.ev, sub.filter, sub.withTrimmed()) {
		return false, nil
	}
	wasPassed := sub.Behind != nil && behind.Compare(sub.Behind.Places[c.bucket]) <= 0 // see merge.deliver
	if wasPassed || sub.page.Trimmed != "" {
		return false, nil
	}
	f := &c.fetch.Events[c.delivered]
	if f.IsOnlyTrimmed {
		return true, nil
	}
	return h.IsOnlyTrimmed(f.Position, h.ev)
}

// reportTrimmed puts an event's stream into the answer. Such a page does not wait, like one that has an event.
func (p *page) reportTrimmed(env *actor.Env, ev *event.Event) {
	env.Hooks.Sometimes("page: trimmed event reported")
	p.Trimmed = strings.Clone(ev.Stream)
	p.canceled, p.waiting = true, false
}
