package commands

import (
	"strings"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/status"
)

// The subcommands of CLIENT that concern the failures of read models: REPORT and REPORTED. Only a read model knows
// which event of a transaction fails, and why. Its node passes the report on to all others, because the model may go on
// at another node, and each wait would otherwise have to ask all nodes. Nothing is stored: a stuck model repeats its
// report with each try, and one that goes on says so after its first batch, and then once a minute.

var failureCodes = Keywords{
	string(status.NoFailure), string(status.Stuck), string(status.Incomplete), string(status.WrongPosition),
	string(status.Inconsistent),
}

func parseReport(a *Args) (f status.Failure) {
	f.Code = status.FailureCode(a.Choice("code", failureCodes))
	if f.Code == status.Stuck {
		f.Event = a.UUID("event id")
		f.Error = strings.Clone(status.PlainError(a.Str("error")))
	}
	return f
}

func (c *client) useFailures(call *Call) {
	c.failure.User = call.User().Name
	if c.sub == "REPORT" {
		c.failure.Name = call.Conn().Name
		if !status.IsOwnName(c.failure.Name) {
			call.Fail(Errorf(InvalidArg, "a report needs the name of its reader: first send CLIENT SETNAME, with a name that "+
				"does not begin with sierradb-"))
			return
		}
	}
	c.req.Kind = event.UseFailures
	c.req.Status = &status.FailuresRequest{Failure: c.failure}
	call.Query(&c.req)
}

func (c *client) replyFailures(call *Call) {
	switch found := status.FailuresOf(&c.req).Found; {
	case call.Failed(c.req.Err):
	case c.sub == "REPORT":
		call.OK()
	case len(found) == 0:
		call.Null()
	default:
		replyFailure(call, &found[0])
	}
}

// failureSize is the most bytes that replyFailure adds.
const failureSize = 384 + status.FailureErrorMax

func replyFailure(call *Call, f *status.Failure) {
	call.Map(4)
	call.Simple("code")
	call.Simple(string(f.Code))
	call.Simple("event_id")
	call.uuidOrNull(f.Event)
	call.Simple("error")
	call.textOrNull(f.Error)
	call.Simple("advice")
	call.BulkString(f.Code.Advice())
}

func (c *Call) uuidOrNull(id uuid.UUID) {
	if id == uuid.Nil {
		c.Null()
	} else {
		c.UUID(id)
	}
}
