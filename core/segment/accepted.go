package segment

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
)

// The file "accepted" of a bucket names the entries that an operator has given up. They stay lost, but nothing
// waits for them any more.
//
//	0  magic   8   "SIERRALO"
//	8  {first u64, last u64} of each run of entries
//	   crc     u32 over all bytes before it, seeded like raft.state
const acceptedMagic = "SIERRALO"

// AcceptedMax is the largest size of the file in bytes.
const AcceptedMax = 1 << 20

// Run is a run of entries.
type Run struct{ First, Last uint64 }

// Accepted are runs of lost entries that are given up.
type Accepted []Run

// Has says whether all entries from first to last are given up together.
func (a Accepted) Has(first, last uint64) bool {
	return slices.ContainsFunc(a, func(r Run) bool { return r.First <= first && last <= r.Last })
}

// EncodeAccepted returns the content of the file.
func EncodeAccepted(seed uint32, a Accepted) []byte {
	le := binary.LittleEndian
	b := []byte(acceptedMagic)
	for _, r := range a {
		b = le.AppendUint64(le.AppendUint64(b, r.First), r.Last)
	}
	return le.AppendUint32(b, crc32.Update(seed, castagnoli, b))
}

// DecodeAccepted decodes the file. A corrupt one gives nothing up.
func DecodeAccepted(seed uint32, b []byte) (a Accepted) {
	le, n := binary.LittleEndian, len(b)-4
	if n < len(acceptedMagic) || n%16 != 8 || string(b[:8]) != acceptedMagic ||
		le.Uint32(b[n:]) != crc32.Update(seed, castagnoli, b[:n]) {
		return nil
	}
	for b := b[8:n]; len(b) > 0; b = b[16:] {
		a = append(a, Run{le.Uint64(b), le.Uint64(b[8:])})
	}
	return a
}
