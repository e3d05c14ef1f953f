package wire

import (
	"bytes"

	"sierradb/core/access"
	"sierradb/core/status"
	"sierradb/internal/base/codec"
)

// FailureVersion is the first version of the protocol that has a [Failure].
const FailureVersion = 13

// Failure passes the report of a read model on to another reporter. It lacks the field Lasted.
type Failure status.Failure

// failureBegin is the begin of [Readers], followed by a flag that those do not have.
var failureBegin = []byte{0, 0, 0x80}

// IsFailure reports whether a message for a reporter is a [Failure].
func IsFailure(body []byte) bool { return bytes.HasPrefix(body, failureBegin) }

func (m *Failure) layout(c *codec.Coder) {
	c.Kind(failureBegin[0]).Kind(failureBegin[1]).Kind(failureBegin[2])
	codec.Texts(c, &m.User) // which need not be ASCII
	c.Require(access.ValidName(m.User))
	line(c, &m.Name)
	line(c, (*string)(&m.Code))
	c.Require(m.Code == status.NoFailure || m.Code.Advice() != "")
	c.Array(m.Event[:])
	codec.Texts(c, &m.Error)
	c.Require(status.PlainError(m.Error) == m.Error)
}
