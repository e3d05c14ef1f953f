package reporter

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/status"
)

const (
	// reconnectsMax is how many names a node remembers, and reconnectSourcesMax how many of their streams and partitions.
	reconnectsMax       = 100
	reconnectSourcesMax = 8192
	// A closed connection is listed for listedFor, which is how long a consumer that has recovered on another node still
	// seems stuck here. rememberedFor exceeds the five minutes that Kubernetes waits between the restarts of a program.
	listedFor     = 60 * actor.Second
	rememberedFor = 600 * actor.Second
)

// reconnects remembers, by user and name, the last connection that closed with unconfirmed events. Every reader that
// stops does so once. A reader that does so again from the same position is stuck.
type reconnects struct {
	closed []closedConsumer // the oldest first
}

type closedConsumer struct {
	client  status.Client // its only subscription is the one, or stands for the pages, that stalled
	at      actor.Instant
	isStuck bool
}

func (c *closedConsumer) progress() *status.Progress { return &c.client.Subscriptions[0] }

func (c *closedConsumer) isNamedLike(o *status.Client) bool {
	return c.client.Name == o.Name && c.client.User == o.User
}

// longestStalled returns the progress that has waited longest for the client's confirmation, or nil if none waits.
func longestStalled(c *status.Client) (longest *status.Progress) {
	if c.Pulled.Unacked > 0 {
		longest = &c.Pulled
	}
	for i := range c.Subscriptions {
		if p := &c.Subscriptions[i]; p.Unacked > 0 && (longest == nil || p.Since < longest.Since) {
			longest = p
		}
	}
	return longest
}

// noteClosed takes the last description of a connection.
func (r *reconnects) noteClosed(now actor.Instant, c *status.Client) {
	if !c.HasOwnName() || !c.IsConsumer() {
		return
	}
	earlier, isKnown := r.take(now, c)
	stalled := longestStalled(c)
	if stalled == nil {
		return
	}
	p := *stalled
	// Instances that have lost one page to another instance also close at one position, but were connected together.
	isStuck := isKnown && earlier.progress().Origin == p.Origin && (earlier.isStuck || c.Began >= earlier.client.LastInput)
	if isStuck {
		p.Since = earlier.progress().Since
	} else {
		p.Since = now // the description may be old
	}
	if !isStuck || r.sources()+len(p.Sources) > reconnectSourcesMax {
		p.Sources, p.Next = nil, nil
	}
	if len(r.closed) == reconnectsMax {
		i := max(slices.IndexFunc(r.closed, func(o closedConsumer) bool { return !o.isStuck }), 0)
		r.closed = slices.Delete(r.closed, i, i+1)
	}
	r.closed = append(r.closed, closedConsumer{at: now, isStuck: isStuck, client: status.Client{
		ID: c.ID, Address: c.Address, User: c.User, Name: c.Name, Began: c.Began, LastInput: c.LastInput,
		Subscriptions: []status.Progress{p}, Stalled: now - p.Since,
	}})
}

// take removes and returns what is remembered under the name of a client.
func (r *reconnects) take(now actor.Instant, c *status.Client) (closedConsumer, bool) {
	r.closed = slices.DeleteFunc(r.closed, func(o closedConsumer) bool { return now-o.at > rememberedFor })
	for i, o := range r.closed {
		if o.isNamedLike(c) {
			r.closed = slices.Delete(r.closed, i, i+1)
			return o, true
		}
	}
	return closedConsumer{}, false
}

func (r *reconnects) sources() (n int) {
	for i := range r.closed {
		n += len(r.closed[i].progress().Sources)
	}
	return n
}

// stuck returns the consumers that keep reconnecting, except those that have got further on an open connection.
func (r *reconnects) stuck(now actor.Instant, open []status.Client) (list []status.Client) {
	for i := range r.closed {
		if c := &r.closed[i]; c.isStuck && now-c.at <= listedFor && !c.hasRecoveredIn(open) {
			list = append(list, c.client)
		}
	}
	return list
}

func (c *closedConsumer) hasRecoveredIn(open []status.Client) bool {
	for i := range open {
		o := &open[i]
		if o.LastInput < c.client.Began || !o.IsConsumer() || !c.isNamedLike(o) {
			continue
		}
		if p := longestStalled(o); p == nil || p.Origin != c.progress().Origin {
			return true
		}
	}
	return false
}
