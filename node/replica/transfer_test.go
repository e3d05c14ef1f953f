package replica

import (
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// The transferred log ends with entry 3 of term 2.
func TestConfirms(t *testing.T) {
	for name, c := range map[string]struct {
		index, term               uint64 // of the entry before those that the leader sends
		saving                    error
		taken, confirmed, refuted bool
	}{
		"the leader begins behind it":    {index: 9, term: 4, taken: true},
		"the leader has it":              {index: 3, term: 2, taken: true, confirmed: true},
		"that can't be stored":           {index: 3, term: 2, saving: vfs.ErrNoSpace},
		"the leader has another entry":   {index: 3, term: 4, refuted: true},
		"the leader goes back before it": {index: 2, term: 1, refuted: true},
	} {
		r := &Replica{log: &fakeLog{entries: []segment.Entry{{Term: 1}, {Term: 1}, {Term: 2}}}, term: 2}
		r.o.Confirm = func() error { return c.saving }
		m := &pb.Message{Type: pb.MsgApp.Enum(), Term: ptr(uint64(4)), Index: ptr(c.index), LogTerm: ptr(c.term)}
		taken := r.confirms(&actor.Env{Hooks: actor.NoHooks{}}, m)
		if confirmed := r.o.Confirm == nil; taken != c.taken || confirmed != c.confirmed || r.Refuted() != c.refuted {
			t.Errorf("%s: Raft gets the message: %t, confirmed: %t, refuted: %t", name, taken, confirmed, r.Refuted())
		}
		if c.refuted && r.confirm(&actor.Env{Hooks: actor.NoHooks{}}) {
			t.Errorf("%s: ECLUSTER RECOVER may continue with the log", name)
		}
	}
}
