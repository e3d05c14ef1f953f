package segment

import (
	"encoding/binary"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/route"
)

// How bodies are written. body.go has their layout, and reads them.

// AppendBody appends the body of txn to dst. assigned holds the final id, version and
// timestamp of each event; index is the entry's index, and commit the leader's commit index,
// which is lower. The fields must have been validated with the request.
func AppendBody(
	dst []byte, txn *event.Transaction, first event.Sequence, assigned []event.Assigned, index, commit uint64,
) []byte {
	return CommitTime{}.AppendBody(dst, txn, first, assigned, index, commit)
}

// AppendBody is the function [AppendBody] for a transaction with the fields of a CommitTime.
func (s CommitTime) AppendBody(
	dst []byte, txn *event.Transaction, first event.Sequence, assigned []event.Assigned, index, commit uint64,
) []byte {
	return s.AppendBodyWith(dst, txn, first, assigned, index, commit, nil)
}

// AppendBodyWith is AppendBody with a cache of derived keys, which may be nil.
func (s CommitTime) AppendBodyWith(
	dst []byte, txn *event.Transaction, first event.Sequence, assigned []event.Assigned, index, commit uint64,
	keys *KeyCache,
) []byte {
	count := len(txn.Events)
	if count == 0 || count > event.EventsMax || count != len(assigned) || commit >= index {
		panic("segment: a transaction has 1 to 65535 events, all placed, and an index above the commit index")
	}
	var flags byte
	if count == 1 {
		flags |= bodySingle
		if txn.ID == uuid.Nil || txn.ID == assigned[0].ID {
			flags |= bodyEventID
		}
	}
	derived := len(route.TagOf(txn.Events[0].Stream)) == len(txn.Events[0].Stream)
	if !txn.Home {
		derived = isDerivedKey(txn.Events[0].Stream, txn.Key, keys)
	}
	if derived {
		flags |= bodyDerived
	}
	if s.Stored > 0 {
		flags |= bodyCommitTime
	}
	if s.Tick > 0 {
		flags |= bodyTicked
	}
	if s.Format >= FormatUpgraded {
		flags |= bodyUpgraded
	}
	if s.Format >= Format6 {
		flags |= bodyGated
	}
	if needsTagLists(txn) {
		flags |= bodyTagged
	}
	dst = append(dst, flags)
	dst = binary.LittleEndian.AppendUint16(dst, uint16(txn.Partition))
	dst = binary.AppendUvarint(dst, uint64(first))
	dst = binary.AppendUvarint(dst, index-commit)
	if s.Stored > 0 {
		dst = append(dst, 0, 0, 0, 0, 0, 0)
		put48(dst[len(dst)-6:], uint64(s.Stored))
	}
	if s.Stored > 0 || s.Tick > 0 {
		dst = binary.LittleEndian.AppendUint32(dst, s.Noise)
	}
	if s.Tick > 0 {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(s.Tick))
	}
	if flags&bodySingle == 0 {
		dst = binary.AppendUvarint(dst, uint64(count))
	}
	if flags&bodyDerived == 0 {
		dst = append(dst, txn.Key[:]...)
	}
	if flags&bodyEventID == 0 {
		dst = append(dst, txn.ID[:]...)
	}
	for i := range txn.Events {
		ev := &txn.Events[i]
		tags := ev.Tags
		if s.Format >= Format6 {
			tags = formatTag(s.Format)
		}
		dst = appendEvent(dst, ev, tags, assigned[i], flags)
	}
	return dst
}

func appendEvent(dst []byte, ev *event.NewEvent, tags event.Tags, at event.Assigned, flags byte) []byte {
	if n := len(ev.Stream); n == 0 || n > event.StreamMax || len(ev.Name) == 0 || len(ev.Name) > event.NameMax {
		panic("segment: stream id and event name are checked before they are written")
	}
	metadata, list := len(ev.Metadata), len(tags)
	if flags&bodyTagged != 0 {
		if ev.Due != 0 {
			list += dueSize
		}
		metadata += uvarintSize(uint64(list)) + list
	}
	if flags&bodySingle == 0 {
		n := 24 + uvarintSize(uint64(at.Version)) + uvarintSize(uint64(metadata)) +
			len(ev.Stream) + len(ev.Name) + metadata + len(ev.Payload)
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	dst = append(dst, at.ID[:]...)
	var ts [6]byte
	put48(ts[:], uint64(at.Timestamp))
	dst = append(dst, ts[:]...)
	dst = binary.AppendUvarint(dst, uint64(at.Version))
	dst = append(dst, byte(len(ev.Stream)), byte(len(ev.Name)))
	dst = binary.AppendUvarint(dst, uint64(metadata))
	dst = append(dst, ev.Stream...)
	dst = append(dst, ev.Name...)
	if flags&bodyTagged != 0 {
		dst = binary.AppendUvarint(dst, uint64(list))
		if ev.Due != 0 {
			dst = appendDue(dst, ev.Due)
		}
		dst = append(dst, tags...)
	}
	dst = append(dst, ev.Metadata...)
	return append(dst, ev.Payload...)
}

// BodyMax returns an upper bound of the size in bytes of a transaction's body. No number takes all the
// bytes that it counts, which leaves room for a commit time with a tick, the length of the tags, and a formatTag.
func BodyMax(txn *event.Transaction) int {
	const head = 1 + 2 + 3*binary.MaxVarintLen64 + 16 + 16
	const each = 16 + 6 + 2 + 3*binary.MaxVarintLen64
	n := head + each*len(txn.Events)
	for i := range txn.Events {
		ev := &txn.Events[i]
		n += len(ev.Stream) + len(ev.Name) + len(ev.Tags) + len(ev.Metadata) + len(ev.Payload)
		if ev.Due != 0 {
			n += dueSize
		}
	}
	return n
}
