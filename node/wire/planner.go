package wire

import (
	"sierradb/core/placement"
	"sierradb/internal/base/codec"
)

// The first byte of a message between planners is its kind.
const (
	PlanMap           byte = iota + 1 // a placement.Map
	PlanChangeRequest                 // a ChangeRequest
	PlanVerdict                       // a Verdict
)

// ChangeRequest asks the node that leads bucket 0 to change the map.
type ChangeRequest struct {
	Nonce uint64
	Base  uint64 // number of the sender's map. A change request that is late must not undo what came after it
	placement.Change
}

func (m *ChangeRequest) layout(c *codec.Coder) {
	codec.Numbers(c.Kind(PlanChangeRequest), &m.Nonce, &m.Base)
	codec.UpTo(c, uint64(placement.Undemote), &m.Kind)
	c.Require(m.Kind != 0)
	nodeList(c, &m.Nodes)
	c.Array(m.ID[:])
	codec.UpTo(c, 255, &m.Factor)
}

// Verdict answers a change request.
type Verdict struct {
	Nonce   uint64
	Number  uint64 // of a map that shows the change, unless it is refused
	Later   bool   // the refusal may not last
	Refusal string
}

func (m *Verdict) layout(c *codec.Coder) {
	codec.Numbers(c.Kind(PlanVerdict), &m.Nonce, &m.Number)
	c.Flag(&m.Later)
	codec.Texts(c, &m.Refusal)
}
