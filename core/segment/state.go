package segment

import (
	"encoding/binary"
	"hash/crc32"
)

// raft.state has two slots of 4 KiB, of which the first 64 bytes are used:
//
//	 0  magic   8   "SIERRAST"
//	 8  format  u32 Format
//	12  amnesia u32 term - State.Amnesia + 1, with the highest bit for State.Lost; 0: State.Amnesia is 0
//	16  seq     u64 number of the write, from 1; the valid slot with the higher one counts
//	24  term    u64
//	32  vote    u64
//	40  commit  u64
//	48  first   u64 Batch.First
//	56  count   u32 Batch.Count
//	60  crc     u32 over the 60 bytes before it, seeded
//
// With several voters, 16 more bytes follow. Their crc is seeded with the one above, so a write
// of the slot without them leaves them invalid, and then they count as zeros:
//
//	64  mark    u64 State.Mark
//	72  flags   u32 1: State.Precaution
//	76  crc     u32 over the 12 bytes before it
const (
	// SlotSize is the distance in bytes between the starts of the slots.
	SlotSize = 4 << 10
	// SlotUsed is the number of bytes that each slot uses.
	SlotUsed = 64
	// StateSize is the size of raft.state.
	StateSize = 2 * SlotSize

	stateMagic  = "SIERRAST"
	amnesiaLost = 1 << 31

	extensionSize  = 16
	precautionFlag = 1
)

// AppendSlot appends the used bytes of a slot to dst.
func AppendSlot(dst []byte, seed uint32, seq uint64, st State) []byte {
	dst = append(dst, make([]byte, SlotUsed)...)
	b := dst[len(dst)-SlotUsed:]
	copy(b, stateMagic)
	le := binary.LittleEndian
	le.PutUint32(b[8:], Format)
	if st.Amnesia > 0 {
		d := st.Term - st.Amnesia + 1
		if d >= amnesiaLost {
			d = 1 // a later term is safe, too
		}
		if st.Lost {
			d |= amnesiaLost
		}
		le.PutUint32(b[12:], uint32(d))
	}
	le.PutUint64(b[16:], seq)
	le.PutUint64(b[24:], st.Term)
	le.PutUint64(b[32:], st.Vote)
	le.PutUint64(b[40:], st.Commit)
	le.PutUint64(b[48:], st.Batch.First)
	le.PutUint32(b[56:], st.Batch.Count)
	le.PutUint32(b[60:], crc32.Update(seed, castagnoli, b[:60]))
	if st.Mark == 0 && !st.Precaution {
		return dst
	}
	flags := uint32(0)
	if st.Precaution {
		flags = precautionFlag
	}
	dst = le.AppendUint32(le.AppendUint64(dst, st.Mark), flags)
	return le.AppendUint32(dst, crc32.Update(le.Uint32(b[60:]), castagnoli, dst[len(dst)-12:]))
}

// EncodeState returns the content of a new raft.state, with st in both slots.
func EncodeState(seed uint32, st State) []byte {
	b := make([]byte, StateSize)
	for i := range 2 {
		copy(b[i*SlotSize:], AppendSlot(nil, seed, uint64(i)+1, st))
	}
	return b
}

// DecodeSlot decodes a slot. ok is false if the slot was never written, or only in part.
func DecodeSlot(seed uint32, b []byte) (seq uint64, st State, ok bool) {
	if len(b) < SlotUsed || string(b[:8]) != stateMagic {
		return 0, State{}, false
	}
	le := binary.LittleEndian
	if le.Uint32(b[60:]) != crc32.Update(seed, castagnoli, b[:60]) || le.Uint32(b[8:]) != Format {
		return 0, State{}, false
	}
	st = State{
		Term: le.Uint64(b[24:]), Vote: le.Uint64(b[32:]), Commit: le.Uint64(b[40:]),
		Batch: Batch{First: le.Uint64(b[48:]), Count: le.Uint32(b[56:])},
	}
	if d := uint64(le.Uint32(b[12:])); d > 0 {
		st.Lost, st.Amnesia = d&amnesiaLost > 0, st.Term+1-d&^amnesiaLost
	}
	if x := b[SlotUsed:]; len(x) >= extensionSize &&
		le.Uint32(x[12:]) == crc32.Update(le.Uint32(b[60:]), castagnoli, x[:12]) {
		st.Mark, st.Precaution = le.Uint64(x), le.Uint32(x[8:])&precautionFlag != 0
	}
	return le.Uint64(b[16:]), st, true
}

// Slot is a decoded slot of raft.state.
type Slot struct {
	Seq   uint64 // number of the write; 0: the slot is not valid, and State is zero
	State State
	Torn  bool // the slot was written, but is not valid
}

// Slots are the two slots of raft.state.
type Slots [2]Slot

// DecodeSlots decodes the content of raft.state, which may be cut off.
func DecodeSlots(seed uint32, file []byte) (slots Slots) {
	for i := range slots {
		b := file[min(i*SlotSize, len(file)):]
		seq, st, ok := DecodeSlot(seed, b)
		slots[i] = Slot{Seq: seq, State: st, Torn: !ok && !Blank(b)}
	}
	return slots
}

// Newest returns the index of the slot that counts, which is the valid one with the higher number, or -1 if neither
// slot is valid.
func (s *Slots) Newest() int {
	switch {
	case s[1].Seq > s[0].Seq:
		return 1
	case s[0].Seq > 0:
		return 0
	}
	return -1
}

// Batch names the entries that were written last. It was written before them, and says two
// things: entries before First were synced; and a crash may have torn any of the batch while
// others of it are whole. Once they are synced, First moves behind them and Count is 0.
type Batch struct {
	First uint64 // index of its first entry; 0: there is none
	Count uint32
}

// Durable returns up to which entry a log is known to have been durable on this node: the entries are committed, or
// they were synced before the batch. A log that stops before that entry is corrupt, and not torn.
func (b Batch) Durable(commit uint64) uint64 { return max(commit, max(b.First, 1)-1) }

// Proof returns up to which entry a frame proves that entries were durable, if the log stops
// before it. commit is the commit index that the frame of entry index names. If the frame is of
// the batch, other replicas may have had the entries that it names, and this one not yet.
func (b Batch) Proof(index, commit uint64) uint64 {
	if b.First > 0 && index-b.First < uint64(b.Count) {
		return min(commit, b.First-1)
	}
	return commit
}

// Blank reports whether a slot was never written.
func Blank(b []byte) bool { return zeros(b[:min(len(b), SlotUsed)]) }
