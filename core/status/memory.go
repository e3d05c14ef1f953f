package status

// MemoryState is how much memory is lent, in bytes.
type MemoryState struct {
	Budget  int64 // the most that is lent, but for one loan beyond it; 0: there is no limit
	Lent    int64
	Waiting int // sessions that wait for memory

	Deletions    int64 // what trimmed streams and erased events take
	DeletionsMax int64 // from here on no further stream is trimmed; 0: there is no limit
}
