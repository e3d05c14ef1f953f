package status

import (
	"strings"
	"unicode"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// A FailureCode is the code of the error with which a read model fails, as its client has it.
type FailureCode string

// A read model retries after Stuck. The other failures stop it.
const (
	NoFailure     FailureCode = "OK"
	Stuck         FailureCode = "STUCK"
	Incomplete    FailureCode = "INCOMPLETE"
	WrongPosition FailureCode = "WRONGPOS"
	Inconsistent  FailureCode = "INCONSISTENT"
)

// Advice says what the failure means, and what cures it. It is "" for NoFailure, and for an unknown code.
func (c FailureCode) Advice() string {
	switch c {
	case Stuck:
		return "Correct the read model, and deploy it. If that can't wait, skip the transaction: the " +
			"application's log has a ready SQL statement for that."
	case Incomplete:
		return "Events were trimmed before the read model got them. If its tables may lack them, let it allow deleted " +
			"events, and start it again."
	case WrongPosition:
		return "The read model's checkpoint is of another store, or this store has lost events. Correct its address, or " +
			"rebuild it."
	case Inconsistent:
		return "A handler has ended its transaction. Correct the handler, and rebuild the read model."
	}
	return ""
}

// Failure is what a read model has reported about itself, on a connection with a user and a name.
type Failure struct {
	User, Name string
	Code       FailureCode
	Event      uuid.UUID     // of Stuck: an event of the transaction that fails
	Error      string        // of Stuck: the type, place and code of the error, as [PlainError] returns them
	Lasted     actor.Instant // since the first report of this code and event. The reporter fills it in
}

// FailureErrorMax is how many bytes of the error of a [Failure] are kept.
const FailureErrorMax = 512

// PlainError returns the start of a text as one line that is safe to print on a terminal.
func PlainError(text string) string {
	return strings.Map(func(c rune) rune {
		if !unicode.IsPrint(c) {
			return ' '
		}
		return c
	}, strings.ToValidUTF8(text[:min(len(text), FailureErrorMax)], ""))
}

// FailuresRequest is the request of the kind UseFailures, and its result.
type FailuresRequest struct {
	// Failure is reported, unless it has no Code. Then its User and Name select the result, or all if they are empty.
	Failure Failure

	Found []Failure // by user and name
}

// Fits implements [event.StatusRequest].
func (*FailuresRequest) Fits(kind event.QueryKind) bool { return kind == event.UseFailures }

// FailuresOf returns the request of a query of the kind UseFailures.
func FailuresOf(q *event.Query) *FailuresRequest { return q.Status.(*FailuresRequest) }
