package guard

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/route"
)

// CopyTransaction returns a copy whose events the store may fill in, and whose condition is in order.
//
// The log omits the key of a transaction with Home, and derives it from the stream. So Home supplies the key if that is
// missing, and is cleared if the key is another one.
func CopyTransaction(t event.Transaction) event.Transaction {
	t.Events = slices.Clone(t.Events)
	if t.Unless != nil {
		unless := *t.Unless
		unless.Filter = *CopyFilter(&unless.Filter)
		t.Unless = &unless
	}
	if t.Home && len(t.Events) > 0 {
		defaultKey := route.HomeOf(t.Events[0].Stream)
		t.Key = cmp.Or(t.Key, defaultKey)
		t.Home = t.Key == defaultKey && len(t.Events) == 1
	}
	return t
}

// CheckTransaction checks the events and the condition of a copy.
func CheckTransaction(t *event.Transaction) error {
	if n := len(t.Events); n == 0 || n > event.EventsMax {
		return Invalidf("a transaction has 1 to %d events, got %d", event.EventsMax, n)
	}
	for i := range t.Events {
		if err := checkEvent(&t.Events[i]); err != nil {
			return fmt.Errorf("%w, in event %d", err, i)
		}
	}
	if t.Unless == nil {
		return nil
	}
	return cmp.Or(CheckRuleFilter(&t.Unless.Filter), t.Unless.Check())
}

const lacksKind = "Expected has a Version but no Kind, so the version is not checked: use event.At"

func hasVersionWithoutKind(ev event.NewEvent) bool {
	return ev.Expected.Kind == event.Any && ev.Expected.Version != 0
}

// CheckExpected refuses a transaction that seems to expect a version, but would be stored at any. Before format 8,
// [LikelyMistakes] only warns of that, so that an upgrade of the servers stops no program.
func CheckExpected(t *event.Transaction, format event.StoreFormat) error {
	if i := slices.IndexFunc(t.Events, hasVersionWithoutKind); i >= 0 && format >= event.Format8 {
		return Invalidf("in event %d, %s", i, lacksKind)
	}
	return nil
}

// CheckDueFormat refuses a transaction with a due time before format 8, since the previous release can't read it.
func CheckDueFormat(t *event.Transaction, format event.StoreFormat) error {
	hasDue := func(ev event.NewEvent) bool { return ev.Due != 0 }
	if format < event.Format8 && slices.ContainsFunc(t.Events, hasDue) {
		return ErrDueNeedsUpgrade
	}
	return nil
}

// ErrDueNeedsUpgrade is the error for a due time, or a group that goes by due times, before format 8.
var ErrDueNeedsUpgrade = Invalidf("due times need store format 8: upgrade all nodes, and send ECLUSTER UPGRADE")

func checkEvent(ev *event.NewEvent) error {
	switch {
	case ev.GivenID && ev.ID == uuid.Nil:
		return Invalidf("event id must not be the nil UUID")
	case ev.GivenTime && (ev.Timestamp < 0 || ev.Timestamp > event.TimestampMax):
		return Invalidf("timestamp must be 0 to %d ms, got %d", int64(event.TimestampMax), ev.Timestamp)
	case ev.Expected.Kind > event.Exact:
		return Invalidf("an expected version has no valid kind")
	case ev.Due != 0 && event.CheckDue(ev.Due) != nil:
		return event.CheckDue(ev.Due)
	}
	return cmp.Or(event.CheckStream(ev.Stream), event.CheckName(ev.Name), ev.Tags.Check())
}

// Warning is the fact that a request probably has a mistake. It is not refused, since a correct program can make the
// same request.
type Warning struct {
	Caller string // the name of a command, or of a method
	Cause  string // one of a few constant texts, with the remedy
}

// StrandsStream is the Cause for events that begin a second stream with the id of another one.
const StrandsStream = "Transaction.Key is not the key of all its streams, so other commands don't find the events of " +
	"the rest: give all streams one key in braces, as in {bank}a and {bank}b"

// Stranger returns a stream of a transaction whose default partition key is not that of the first one.
func Stranger(t *event.Transaction) (stream string, found bool) {
	for i := range t.Events {
		if stream := t.Events[i].Stream; route.TagOf(stream) != route.TagOf(t.Events[0].Stream) {
			return stream, true
		}
	}
	return "", false
}

// hasKeyOfSome reports whether the key of a transaction is the default of some of its streams, but not of all.
func hasKeyOfSome(t *event.Transaction) bool {
	_, differ := Stranger(t)
	isHome := func(ev event.NewEvent) bool { return route.HomeOf(ev.Stream) == t.Key }
	return differ && slices.ContainsFunc(t.Events, isHome)
}

// LikelyMistakes returns the Cause of each [Warning] about a transaction.
func LikelyMistakes(t *event.Transaction) (causes []string) {
	// A transaction with an ID has been appended before, and still has the ids and timestamps that the node filled in.
	isNew := t.ID == uuid.Nil
	note := func(found bool, cause string) {
		if found && !slices.Contains(causes, cause) {
			causes = append(causes, cause)
		}
	}
	note(t.Key == uuid.Nil, "Transaction.Key is not set, so other commands don't find the events: set it, "+
		"for example with route.HomeOf")
	note(hasKeyOfSome(t), StrandsStream)
	for i := range t.Events {
		ev := &t.Events[i]
		note(hasVersionWithoutKind(*ev), lacksKind)
		note(isNew && ev.ID != uuid.Nil && !ev.GivenID,
			"an event has an ID without GivenID, so the node replaces the id and a retry appends again: set GivenID")
		note(isNew && ev.Timestamp != 0 && !ev.GivenTime,
			"an event has a Timestamp without GivenTime, so the node replaces the timestamp: set GivenTime")
	}
	return causes
}
