package index

import "math/bits"

// lists is the memory of many lists that grow. A list is stored in chunks of 2, 4, 8 numbers and so on, each of them
// followed by the start of the next one. So a list of n numbers takes at most about 2n words, any of them is found in
// log2 n steps, and the garbage collector has nothing to scan.
type lists struct{ words []uint32 }

// list is one of them. The zero value is empty.
type list struct {
	count uint32
	head  uint32 // start of the first chunk
	tail  uint32 // start of the last chunk
}

// push appends a number.
func (m *lists) push(l *list, n uint32) {
	k, i := chunkOf(uint64(l.count))
	if i == 0 {
		at := m.chunk(k)
		if k == 0 {
			l.head = at
		} else {
			m.words[l.tail+2<<(k-1)] = at
		}
		l.tail = at
	}
	m.words[l.tail+uint32(i)] = n
	l.count++
}

// chunk allocates the k-th chunk of a list and returns where it starts.
func (m *lists) chunk(k int) uint32 {
	at := len(m.words)
	m.words = append(m.words, make([]uint32, 2<<k+1)...)
	return uint32(at)
}

// chunkOf returns which chunk of a list holds its n-th number, and the position in that chunk.
func chunkOf(n uint64) (k int, i uint64) {
	k = bits.Len64(n/2+1) - 1
	return k, n - (2<<k - 2)
}

// take appends n numbers of a list to dst: those from the first-th on or, if reverse is set, from there down. The
// list must have them.
func (m *lists) take(dst []uint32, l *list, first, n uint64, reverse bool) []uint32 {
	lo, hi := first, first+n-1
	if reverse {
		lo, hi = first-(n-1), first
	}
	from := len(dst)
	k, i := chunkOf(lo)
	at := l.head
	for j := range k {
		at = m.words[at+2<<j]
	}
	for lo <= hi {
		part := min(uint64(2)<<k-i, hi-lo+1)
		dst = append(dst, m.words[uint64(at)+i:][:part]...)
		lo += part
		i += part
		if i == 2<<k && lo <= hi {
			at = m.words[at+2<<k]
			k, i = k+1, 0
		}
	}
	if reverse {
		for a, b := from, len(dst)-1; a < b; a, b = a+1, b-1 {
			dst[a], dst[b] = dst[b], dst[a]
		}
	}
	return dst
}

// last returns the last number of a list that is not empty.
func (m *lists) last(l *list) uint32 {
	_, i := chunkOf(uint64(l.count) - 1)
	return m.words[l.tail+uint32(i)]
}

// at returns the n-th number of a list.
func (m *lists) at(l *list, n uint64) uint32 {
	k, i := chunkOf(n)
	at := l.head
	for j := range k {
		at = m.words[at+2<<j]
	}
	return m.words[at+uint32(i)]
}
