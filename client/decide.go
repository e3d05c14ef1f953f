package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/route"
)

// Found is the result of [Client.Find].
type Found struct {
	Events []Event
	// NextSequence is where the search ended. Give it to [Client.AppendUnless], or to a further Find.
	NextSequence uint64
}

// Find returns the events that match a query in the partition of key, from a sequence on. The key is in braces, such as
// "{school}", or a UUID. Other keys share the partition: a prefix in the query excludes their streams. A prefix
// that ends with * is refused, since that is no wildcard. So is a prefix that has another key in braces, or
// lacks its braces. Find passes over deleted events.
func (c *Client) Find(ctx context.Context, key string, q Query, from uint64) (Found, error) {
	return c.find(ctx, key, q, from, false)
}

func (c *Client) find(ctx context.Context, key string, q Query, from uint64, mustBeComplete bool) (Found, error) {
	partition, filter, err := c.searchOf(key, q)
	if err != nil {
		return Found{}, err
	}
	found := Found{NextSequence: from}
	for more := true; more; {
		var p Page
		p, found.NextSequence, err = c.filteredPage(ctx, partition, filter, found.NextSequence, pageDefault, mustBeComplete)
		if err := cmp.Or(err, p.checkComplete(allowInCall)); err != nil {
			return Found{}, err
		}
		found.Events, more = append(found.Events, p.Events...), p.More
	}
	return found, nil
}

// searchOf returns the partition and the filter of a search.
func (c *Client) searchOf(key string, q Query) (Partition, []string, error) {
	id, filter, err := parseScope(key, q)
	if err == nil {
		c.warn(cmp.Or(missingValueIn(key), q.missingValue()))
		err = c.suspect(cmp.Or(mistakeInScope(key, q.Prefixes), q.mistake()))
	}
	if len(filter) == 0 { // only a filtered page has next_sequence, which lies behind trimmed events, too
		filter = []string{"PREFIX", ""}
	}
	return PartitionKey(id), filter, err
}

// AppendUnless is [Client.Commit] with a condition: it appends the events unless the partition of key has an event that
// matches the query, at the sequence from or later. If it has one, the error is a [*MatchedError].
//
// The condition sees no other partition. With a key such as "{school}", each stream id must contain that key. With a
// UUID, the events are appended with that partition key.
//
// The node checks that the condition can see its own rule: the key is in braces, the query has prefixes with that
// key, and at least one of the events matches the query. Otherwise the error is [ErrInvalidArg]. For a rule that is
// about other events, such as "ship unless cancelled", turn the check off with [Client.WithStrict].
func (c *Client) AppendUnless(
	ctx context.Context, key string, q Query, from uint64, events ...NewEvent,
) (_ []Appended, position string, _ error) {
	id, filter, err := parseScope(key, q)
	if err != nil {
		return nil, "", err
	}
	c.warn(q.missingValue())
	if err := c.suspect(q.mistake()); err != nil { // the node compares the key with the prefixes
		return nil, "", err
	}
	cmd := newCommand("ETAPPEND", "WITHPOSITION", "UNLESS")
	if c.isLenient {
		cmd.newWord(uncheckedWord)
	} else {
		cmd.word("STRICT") // a store in format 7 checks nothing by default
	}
	cmd.words(filter).word("FROM").number(from)
	cmd.takesTags, cmd.conditional = true, true
	return c.appendAll(ctx, id, key, cmd, events)
}

// Decide reads the events that match a query in the partition of key, passes them to decide, and appends the events
// that it returns, unless another matching event was stored meanwhile. In that case Decide reads all matching events
// again and calls decide with them, so decide should have no side effects. If the query has prefixes, the stream of at
// least one new event must begin with one of them: a mistyped prefix would otherwise switch the condition off. Each
// new event must match the query, or be of a stream for which the decision expects a version.
//
// If a stream with the key and the prefixes has trimmed events, the error is [ErrIncompleteHistory], because they may
// have matched: see [Client.AllowDeleted]. Erased events don't count.
//
// If decide returns no events or an error, nothing is appended, and Decide returns that error. If other writers win for
// as long as [Retry] allows, the error is a [*MatchedError]. A lost reply never makes a decision count twice: its
// events are sent again with the same ids, and the other errors are those of [Client.Append].
//
// Decide also fails if an operator has accepted a loss of events in the partition. Then call [Client.Find] from the
// sequence that the error [ErrRead] names, and [Client.AppendUnless].
func (c *Client) Decide(
	ctx context.Context, key string, q Query, decide func(matching []Event) ([]NewEvent, error),
) (_ []Appended, position string, _ error) {
	// Each round reads from the beginning, because events of an earlier round may have been deleted.
	search := func() (basis[[]Event], error) { return basisOf(c.find(ctx, key, q, 0, !c.allowsDeleted)) }
	return decideOn(ctx, c, key, q, search, decide)
}

// A decider is the program's function, which turns events or a state into the events to append.
type decider[T any] = func(T) ([]NewEvent, error)

// A basis is what a search has found for a decision.
type basis[T any] struct {
	input     T      // for the program's function
	afterLast uint64 // the sequence after the last matching event; 0: there is none
	next      uint64 // where the search has ended
}

func basisOf(found Found, err error) (basis[[]Event], error) {
	b := basis[[]Event]{input: found.Events, next: found.NextSequence}
	if n := len(found.Events); n > 0 {
		b.afterLast = found.Events[n-1].Sequence + 1
	}
	return b, err
}

// decideOn is the loop of [Client.Decide], with any kind of search.
func decideOn[T any](
	ctx context.Context, c *Client, key string, q Query, search func() (basis[T], error), decide decider[T],
) (_ []Appended, position string, err error) {
	ctx, span := c.startCall(ctx, "decide", key)
	defer span.end(&err)
	var (
		from     uint64 // where the last search has ended
		decision []NewEvent
		attempts int // to append this decision
		pauses   backoff
	)
	for round := 0; ; round++ {
		found, err := search()
		if err != nil {
			return nil, "", err
		}
		if round == 0 || found.afterLast > from {
			if decision, err = decide(found.input); err != nil || len(decision) == 0 {
				return nil, "", err
			}
			if err := c.checkDecision(q, decision); err != nil {
				return nil, "", err
			}
			attempts = 0
		}
		from = found.next
		placed, position, err := c.AppendUnless(ctx, key, q, from, decision...)
		attempts++
		if attempts == decisionAttempts || !errors.Is(err, ErrMatched) && !errors.Is(err, ErrTooLarge) {
			return placed, position, err
		}
		if err := c.awaitNextRound(ctx, &pauses, nil, err); err != nil {
			return nil, "", err
		}
	}
}

// awaitNextRound pauses after a refused decision, except after the first. It returns the refusal if the time is up.
// A value from wake, which may be nil, ends the pause.
func (c *Client) awaitNextRound(ctx context.Context, pauses *backoff, wake <-chan struct{}, refusal error) error {
	if pauses.until.IsZero() {
		*pauses = c.o.Retry.begin()
		return nil
	}
	pause, ok := pauses.next()
	if !ok {
		return refusal
	}
	return c.waitUnlessWoken(ctx, pause, wake)
}

// checkDecision refuses a decision that the prefixes of its own query would hide from the next one, or that has
// an event which the query does not guard.
func (c *Client) checkDecision(q Query, decision []NewEvent) error {
	if !slices.ContainsFunc(decision, func(e NewEvent) bool { return q.hasPrefixOf(e.Stream) }) {
		return invalidArg("the stream %q begins with no prefix of the query, so the condition can't see it: correct the "+
			"prefix, which includes the braces, or add one", decision[0].Stream)
	}
	return c.suspect(unguardedIn(decision, q.matches))
}

// decisionAttempts is how often a decision is sent although no new event matches. A condition that had too many events
// to check succeeds from a later sequence, but a transaction that is too large gets the same error every time.
const decisionAttempts = 3

// parseScope returns the partition key that key stands for, and the filter of a query.
func parseScope(key string, q Query) (id uuid.UUID, filter []string, err error) {
	if name, ok := strings.CutPrefix(key, "{"); ok && len(name) > 1 && strings.HasSuffix(name, "}") {
		id = route.HomeOf(strings.TrimSuffix(name, "}"))
	} else if id, err = uuid.Parse(key); err != nil || id == uuid.Nil {
		return id, nil, &Error{
			Code: "INVALIDARG", Text: fmt.Sprintf("partition key %q: expected a name in braces, as {school}, or a UUID", key),
		}
	}
	for _, prefix := range q.Prefixes {
		if strings.HasSuffix(prefix, "*") { // a node refuses it in a condition, but accepts it in a read, and finds nothing
			return id, nil, &Error{
				Code: "INVALIDARG", Text: fmt.Sprintf("a * is no wildcard in the prefix %q: leave it out", prefix),
			}
		}
	}
	filter, err = q.words()
	return id, filter, err
}
