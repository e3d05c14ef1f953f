package replica

import (
	"testing"

	"sierradb/core/segment"
	"sierradb/vfs"
)

// TestStorage_Unreadable fails a read of entries that another member needs: the replica is fit to lead again once they
// could be read, and not when others were.
func TestStorage_Unreadable(t *testing.T) {
	log := &fakeLog{entries: make([]segment.Entry, 9)}
	s := newStorage(log, 9, nil)
	s.unapplied = nil
	for _, c := range []struct {
		err             error
		lo, hi, missing uint64
	}{
		{nil, 1, 5, 0}, {vfs.ErrIO, 2, 5, 2}, {nil, 3, 10, 2}, {nil, 1, 2, 2}, {nil, 1, 3, 0},
	} {
		log.entriesErr = c.err
		if _, err := s.Entries(c.lo, c.hi, 1<<20); (err != nil) != (c.err != nil) || s.unreadable != c.missing {
			t.Errorf("entries %d to %d: %v, %d is unreadable, want %d", c.lo, c.hi-1, err, s.unreadable, c.missing)
		}
	}
}

// Raft asks for messages until the member's window is full. A member that lags does not use up what another one gets.
func TestStorage_ReadsLittleInOneTurn(t *testing.T) {
	log := &fakeLog{entries: make([]segment.Entry, 100)}
	for i := range log.entries {
		log.entries[i].Data = make([]byte, catchUpMessage)
	}
	s := newStorage(log, 100, nil)
	s.unapplied = nil
	for _, member := range []uint64{7, 8, 0, 7} {
		s.catchUp.member = member
		read := 0
		for entries, err := s.Entries(1, 100, 1<<20); err == nil && read < 100; entries, err = s.Entries(1, 100, 1<<20) {
			read += len(entries)
		}
		if read != catchUpMessages || s.unreadable != 0 {
			t.Errorf("member %d gets %d entries in one turn, and entry %d is unreadable", member, read, s.unreadable)
		}
		if member == 0 {
			s.catchUp.endTurn()
		}
	}
}
