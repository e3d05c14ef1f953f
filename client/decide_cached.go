package client

import (
	"context"
	"crypto/sha256"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// A Cache holds the state that the events of one query lead to, so that [DecideCached] reads only new events. It starts
// again from its initial state if its last event is no longer stored, as after a restore, or if it is used with another
// key or query. It does not notice that earlier events were deleted. Once it has passed over a trimmed event, it also
// starts again in each call that does not allow that.
//
// A Cache is safe for concurrent use: calls that use the same cache take turns. So a function that is passed to such a
// call must not use the cache.
type Cache[S any] struct {
	initial func() S
	evolve  func(S, Event) (S, error)
	turn    chan struct{} // has an element while a call uses the cache
	state   S             // valid only if there is a last event
	last    checkpoint
}

// A checkpoint names the last event in a state. Its zero value stands for no event.
type checkpoint struct {
	sequence uint64
	id       string
	scope    string // one of the cacheScopes
}

// cacheScopes are two digests of a key and a query: for a state that has all events, and for one that has passed over a
// trimmed event. clients/cases/README.md specifies them.
type cacheScopes struct{ whole, trimmed string }

func cacheScopesOf(key string, filter []string) cacheScopes {
	text := key + "\x00" + strings.Join(filter, "\x00")
	whole, trimmed := sha256.Sum256([]byte(text)), sha256.Sum256([]byte(text+"\x00TRIMMED"))
	return cacheScopes{fmt.Sprintf("%x", whole[:8]), fmt.Sprintf("%x", trimmed[:8])}
}

// checkpointText is the form that the clients of all languages share.
var checkpointText = regexp.MustCompile(`^(\d{1,15}):([-0-9a-f]{36}):([0-9a-f]{16})$`)

// NewCache returns an empty cache. initial returns a new state without events. evolve returns the state after one more
// event, and may change the state that it gets.
func NewCache[S any](initial func() S, evolve func(state S, e Event) (S, error)) *Cache[S] {
	return &Cache[S]{initial: initial, evolve: evolve, turn: make(chan struct{}, 1)}
}

// Save calls store with the state and its checkpoint, which together are a snapshot for [Cache.Restore]. The state may
// change once store has returned.
//
// If you store the state as JSON, it must come back unchanged, which the client does not check for a cache.
func (c *Cache[S]) Save(store func(state S, checkpoint string) error) error {
	c.turn <- struct{}{}
	defer c.endTurn()
	if c.last.id == "" {
		return store(c.initial(), "")
	}
	return store(c.state, fmt.Sprintf("%d:%s:%s", c.last.sequence, c.last.id, c.last.scope))
}

// Restore replaces the content of the cache by a snapshot. An empty checkpoint empties the cache.
//
// Discard the stored snapshots of a cache when you change how its state evolves, because the client does not notice
// that.
func (c *Cache[S]) Restore(state S, text string) error {
	var last checkpoint
	if m := checkpointText.FindStringSubmatch(text); m != nil {
		sequence, _ := strconv.ParseUint(m[1], 10, 64) // the pattern has checked it
		last = checkpoint{sequence, m[2], m[3]}
	} else if text != "" {
		return &Error{Code: "INVALIDARG", Text: fmt.Sprintf("%q is not the checkpoint of a cache", text)}
	}
	c.turn <- struct{}{}
	defer c.endTurn()
	c.state = state
	c.last = last
	return nil
}

func (c *Cache[S]) endTurn() { <-c.turn }

// DecideCached is [Client.Decide] with a state in place of the events. It adds the new matching events to the cache,
// and passes the state to decide, which must neither change nor keep it. Only trimmed events behind the last event of
// the cache count.
func DecideCached[S any](
	ctx context.Context, c *Client, key string, q Query, cache *Cache[S], decide func(state S) ([]NewEvent, error),
) (_ []Appended, position string, _ error) {
	partition, filter, err := c.searchOf(key, q)
	if err != nil {
		return nil, "", err
	}
	if cache == nil || cache.turn == nil {
		return nil, "", &Error{Code: "INVALIDARG", Text: "the cache must be one that NewCache has returned"}
	}
	select {
	case cache.turn <- struct{}{}:
		defer cache.endTurn()
	case <-ctx.Done():
		return nil, "", ctx.Err()
	}
	read := func(from uint64) (Page, uint64, error) {
		page, next, err := c.filteredPage(ctx, partition, filter, from, pageDefault, true)
		if err == nil && !c.allowsDeleted {
			err = page.checkComplete(allowInCall)
		}
		return page, next, err
	}
	search := func() (basis[S], error) { return cache.update(cacheScopesOf(key, filter), c.allowsDeleted, read) }
	return decideOn(ctx, c, key, q, search, decide)
}

// update adds the new events to the state. It begins to read at the last event that the state has, and so finds out
// whether that event is still stored: a restore gives its sequence to another event.
func (c *Cache[S]) update(
	scopes cacheScopes, allowsDeleted bool, read func(from uint64) (Page, uint64, error),
) (basis[S], error) {
	page, next := Page{More: true}, uint64(0)
	scope := c.last.scope
	isValid := scope == scopes.whole || scope == scopes.trimmed && allowsDeleted
	var err error
	if isValid {
		page, next, err = read(c.last.sequence)
		if err != nil {
			return basis[S]{}, err
		}
		isValid = len(page.Events) > 0 && checkpointOf(&page.Events[0], scope) == c.last
	}
	if isValid {
		page.Events = page.Events[1:]
	} else {
		c.last = checkpoint{}
		c.state = c.initial()
		scope = scopes.whole
		page, next = Page{More: true}, 0
	}
	for {
		if page.trimmed != "" {
			scope = scopes.trimmed
		}
		if err := c.fold(page.Events, scope); err != nil {
			return basis[S]{}, err
		}
		if !page.More {
			break
		}
		page, next, err = read(next)
		if err != nil {
			return basis[S]{}, err
		}
	}
	found := basis[S]{input: c.state, next: next}
	if c.last.id != "" {
		found.afterLast = c.last.sequence + 1
	}
	return found, nil
}

func (c *Cache[S]) fold(events []Event, scope string) (err error) {
	for i := range events {
		c.last = checkpoint{} // if evolve fails, it may have changed a part of the state
		c.state, err = c.evolve(c.state, events[i])
		if err != nil {
			return err
		}
		c.last = checkpointOf(&events[i], scope)
	}
	return nil
}

func checkpointOf(e *Event, scope string) checkpoint {
	return checkpoint{e.Sequence, e.ID.String(), scope}
}
