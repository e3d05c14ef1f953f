package wire

import (
	"sierradb/core/placement"
)

// The first byte of a message between planners is its kind.
const (
	PlanMap     byte = iota + 1 // a placement.Map
	PlanWish                    // a Wish
	PlanVerdict                 // a Verdict
)

// Wish asks the node that leads bucket 0 to change the map. It is encoded as nonce, base, kind, the count of nodes,
// the nodes, the 16 bytes of the id, and the factor.
type Wish struct {
	Nonce uint64
	Base  uint64 // number of the sender's map. A wish that is late must not undo what came after it
	placement.Change
}

// Verdict answers a wish. It is encoded as nonce, number, a byte for Later, and the refusal with its length before it.
type Verdict struct {
	Nonce   uint64
	Number  uint64 // of a map that shows the change, unless it is refused
	Later   bool   // the refusal may not last
	Refusal string
}

// Encode returns the message with its kind.
func (m *Wish) Encode() []byte {
	b := appendNodes(appendNumbers([]byte{PlanWish}, m.Nonce, m.Base, uint64(m.Kind)), m.Nodes)
	return appendNumbers(append(b, m.ID[:]...), uint64(m.Factor))
}

// Encode returns the message with its kind.
func (m *Verdict) Encode() []byte {
	return appendBytes(appendFlag(appendNumbers([]byte{PlanVerdict}, m.Nonce, m.Number), m.Later), m.Refusal)
}

// DecodeWish decodes a Wish.
func DecodeWish(b []byte) (Wish, error) {
	r := reader{b: b}
	m := Wish{Nonce: r.uint(), Base: r.uint(), Change: placement.Change{
		Kind: placement.ChangeKind(r.atMost(uint64(placement.Abandon))), Nodes: r.nodes(), ID: r.id(),
		Factor: int(r.atMost(255)),
	}}
	if m.Kind == 0 {
		r.fail()
	}
	return m, r.end()
}

// DecodeVerdict decodes a Verdict.
func DecodeVerdict(b []byte) (Verdict, error) {
	r := reader{b: b}
	m := Verdict{Nonce: r.uint(), Number: r.uint(), Later: r.byte() != 0, Refusal: r.text()}
	return m, r.end()
}
