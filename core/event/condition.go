package event

import (
	"errors"
	"fmt"
	"slices"
)

// AppendCondition makes an append depend on the other events of its partition: the append is stored only if no event
// from the sequence From on matches the filter (contract D14). Other partitions are not searched. It must not change
// until the append has been answered.
type AppendCondition struct {
	Filter Filter // the zero Filter matches every event
	From   Sequence
	// Unchecked lets the node accept a condition that looks like a mistake, such as one that no new event matches. Only
	// the node that takes the append from a program looks at it.
	Unchecked bool
}

// Check returns an error that wraps ErrInvalid if the condition, which may be nil, exceeds a limit, or has names
// with which it could miss an event.
func (c *AppendCondition) Check() error {
	switch {
	case c == nil:
		return nil
	case c.From > NoVersion:
		return fmt.Errorf("%w: the sequence of a condition must be 0 to %d, got %d", ErrInvalid, int64(NoVersion), c.From)
	case len(c.Filter.Names) > FilterTermsMax:
		return fmt.Errorf("%w: a condition may have %d event names and tags in all", ErrInvalid, FilterTermsMax)
	}
	for i := range c.Filter.ItemCount() {
		if names := c.Filter.ItemAt(i).Names; names != nil && len(names) == 0 || !slices.IsSorted(names) {
			return fmt.Errorf("%w: the names of a condition must be nil, or at least one in ascending order", ErrInvalid)
		}
	}
	return c.Filter.Check()
}

// Bytes estimates the memory that a condition takes, which is 0 for nil.
func (c *AppendCondition) Bytes() int {
	if c == nil {
		return 0
	}
	return 128 + c.Filter.Bytes()
}

// ErrMatched matches every *MatchedError. Not done.
var ErrMatched = errors.New("an event matches the condition")

// MatchedError reports that an event matches the condition of an append. Others may match, too.
type MatchedError struct {
	Sequence Sequence
}

func (e *MatchedError) Error() string {
	return fmt.Sprintf("the event with sequence %d matches the condition", e.Sequence)
}

// Is makes errors.Is(err, ErrMatched) true.
func (e *MatchedError) Is(target error) bool { return target == ErrMatched }
