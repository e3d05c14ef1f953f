package event

import (
	"cmp"
	"fmt"
)

// DueMin is the earliest due time, in 1973. A lower number is probably a time in seconds, or a delay.
const DueMin = 100_000_000_000

// CheckDue returns an error unless millis is a valid due time: DueMin to TimestampMax milliseconds since 1970.
func CheckDue(millis int64) error {
	switch {
	case millis < DueMin:
		return fmt.Errorf("%w: a due time must be milliseconds since 1970, got %d, which looks like seconds or a delay",
			ErrInvalid, millis)
	case millis > TimestampMax:
		return fmt.Errorf("%w: a due time must be milliseconds since 1970, at most %d, got %d", ErrInvalid,
			int64(TimestampMax), millis)
	}
	return nil
}

// DueKey orders the events that have a due time. It is the same on every node, and after a restore or a split.
type DueKey struct {
	Time int64
	Ref
}

// DueKey returns the key of an event. Its Time is 0 if the event has no due time.
func (ev *Event) DueKey() DueKey { return DueKey{ev.Due, Ref{ev.Partition, ev.Sequence}} }

// Compare orders keys by time, partition and sequence.
func (k DueKey) Compare(o DueKey) int {
	return cmp.Or(cmp.Compare(k.Time, o.Time), cmp.Compare(k.Partition, o.Partition), cmp.Compare(k.Sequence, o.Sequence))
}

// Next returns the lowest key above k.
func (k DueKey) Next() DueKey {
	k.Sequence++
	return k
}
