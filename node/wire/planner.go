package wire

import (
	"sierradb/core/placement"
	"sierradb/core/varint"
)

// The first byte of a message between planners is its kind.
const (
	PlanMap           byte = iota + 1 // a placement.Map
	PlanChangeRequest                 // a ChangeRequest
	PlanVerdict                       // a Verdict
)

// ChangeRequest asks the node that leads bucket 0 to change the map. It is encoded as nonce, base, kind, the count of
// nodes, the nodes, the 16 bytes of the id, and the factor.
type ChangeRequest struct {
	Nonce uint64
	Base  uint64 // number of the sender's map. A change request that is late must not undo what came after it
	placement.Change
}

// Verdict answers a change request. It is encoded as nonce, number, a byte for Later, and the refusal with its length
// before it.
type Verdict struct {
	Nonce   uint64
	Number  uint64 // of a map that shows the change, unless it is refused
	Later   bool   // the refusal may not last
	Refusal string
}

// Encode returns the message with its kind.
func (m *ChangeRequest) Encode() []byte {
	b := appendNodes(varint.Append([]byte{PlanChangeRequest}, m.Nonce, m.Base, uint64(m.Kind)), m.Nodes)
	return varint.Append(append(b, m.ID[:]...), uint64(m.Factor))
}

// Encode returns the message with its kind.
func (m *Verdict) Encode() []byte {
	return varint.AppendBytes(appendFlag(varint.Append([]byte{PlanVerdict}, m.Nonce, m.Number), m.Later), m.Refusal)
}

// DecodeChangeRequest decodes a ChangeRequest.
func DecodeChangeRequest(b []byte) (ChangeRequest, error) {
	r := readerOf(b)
	m := ChangeRequest{Nonce: r.Uint(), Base: r.Uint(), Change: placement.Change{
		Kind: placement.ChangeKind(r.AtMost(uint64(placement.Undemote))), Nodes: r.nodes(), ID: r.id(),
		Factor: int(r.AtMost(255)),
	}}
	if m.Kind == 0 {
		r.Fail()
	}
	return m, r.end()
}

// DecodeVerdict decodes a Verdict.
func DecodeVerdict(b []byte) (Verdict, error) {
	r := readerOf(b)
	m := Verdict{Nonce: r.Uint(), Number: r.Uint(), Later: r.byte() != 0, Refusal: r.text()}
	return m, r.end()
}
