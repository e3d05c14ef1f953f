package evaluation

import (
	"errors"
	"slices"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// claimOf returns an append of events with a tag, unless an event has that tag.
func claimOf(tag string, events int) *event.Append {
	tags, _ := event.NewTags(tag)
	t := event.Transaction{
		ID: uuid.New(), Partition: 1, Unless: &event.AppendCondition{Filter: event.Filter{Tags: []string{tag}}},
	}
	for range events {
		t.Events = append(t.Events, event.NewEvent{ID: uuid.New(), Stream: "s", Name: "Made", Tags: tags})
	}
	return &event.Append{Transaction: t}
}

func TestCondition_ManyUncommitted(t *testing.T) {
	e, _ := newEvaluator(false)
	const events = 5000
	e.uncommitted.events.add(claimOf("a", events), 1)
	check := func(f event.Filter) error {
		_, err := e.checkCondition(&actor.Env{Hooks: actor.NoHooks{}}, 1, &event.AppendCondition{Filter: f})
		return err
	}
	long := event.Filter{Prefix: "x", OtherPrefixes: slices.Repeat([]string{"y"}, event.FilterPrefixesMax-1)}
	if err := check(long); !errors.Is(err, event.ErrBusy) {
		t.Errorf("many prefixes: %v", err)
	}
	long.Tags = []string{"b"}
	if check(long) != nil {
		t.Errorf("many prefixes and a tag that no event has: %v", check(long))
	}
	many := event.Filter{Prefix: "x", Tags: slices.Repeat([]string{"a"}, event.FilterTermsMax)}
	if err := check(many); !errors.Is(err, event.ErrBusy) {
		t.Errorf("many tags: %v", err)
	}
	if err := check(event.Filter{Tags: []string{"a"}}); !errors.Is(err, event.ErrMatched) {
		t.Errorf("their tag: %v", err)
	}
}

func TestProposedEvents(t *testing.T) {
	var q proposedEvents
	has := func(tag string) bool { return q.candidates(&event.Filter{Tags: []string{tag}}) != nil }
	q.add(claimOf("a", 2), 7)
	if !has("a") || has("b") {
		t.Error("the events before the first condition are not counted")
	}
	q.add(claimOf("b", 1), 8)
	q.add(claimOf("c", 2), 9)
	q.dropUpTo(7)
	q.dropBehind(8)
	if has("a") || !has("b") || has("c") || q.lastIndex() != 8 {
		t.Errorf("only entry 8 should be left: %+v", q)
	}
	q.dropUpTo(8)
	if len(q.list)+len(q.names)+len(q.tags) > 0 {
		t.Errorf("nothing should be left: %+v", q)
	}
}
