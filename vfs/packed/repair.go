package packed

import (
	"encoding/binary"
	"math/bits"

	"sierradb/vfs"
)

// Repairing is [FS], but a block in which a single bit has flipped reads as it was written. In other corruption, one
// bit explains the checksum by chance in one of 30,000 cases or more, so the content needs checksums of its own.
func Repairing(fs vfs.FS) vfs.FS { return repairing{fs} }

type repairing struct{ vfs.FS }

// Open implements [vfs.FS].
func (r repairing) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := Open(r.FS, name, flag)
	if p, ok := f.(*File); ok {
		p.repairs = true
	}
	return f, err
}

// flipBack inverts the bit of a stored block that explains its checksum, and reports whether there is one.
func (p *File) flipBack(number int64, stored []byte) bool {
	end := len(stored) - crcSize
	if end <= 0 {
		return false
	}
	difference := p.summary.blockCRC(number, stored[:end]) ^ binary.LittleEndian.Uint32(stored[end:])
	if bits.OnesCount32(difference) == 1 {
		return true // it is in the checksum
	}
	// What a bit does to a CRC is a 1 that has passed through the register once for itself and each bit behind it.
	change := uint32(1)
	for bit := 8*end - 1; bit >= 0; bit-- {
		change = change>>1 ^ change&1*polynomial
		if change == difference {
			stored[bit/8] ^= 1 << (bit % 8)
			return true
		}
	}
	return false
}
