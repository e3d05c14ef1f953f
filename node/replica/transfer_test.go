package replica

import (
	"errors"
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

// endlessTransfer copies in one of its steps, and checks that in the next nine, as with a compacted segment.
type endlessTransfer struct{ countedWork }

func (*endlessTransfer) Bytes() int64 { return 0 }

func (e *endlessTransfer) Received() int64 {
	if e.steps%10 == 1 {
		return transferBytes
	}
	return 0
}

func TestTransfers_OnlyCopiedBytesCount(t *testing.T) {
	pacer, env := &Pacer{Rate: transferBytes, Most: 1}, &actor.Env{Hooks: actor.NoHooks{}}
	x, work, reports := new(Indexer), new(endlessTransfer), 0
	x.Step(env, &actor.Event{Kind: TransferRequest, Body: work})
	for env.Now < 5*actor.Second-creditMax {
		told := env.Out.Tells[0]
		env.Out.Tells = env.Out.Tells[1:]
		if told.To == TransferPacerID {
			pacer.Step(env, &told.Ev)
		} else if told.Ev.Kind == turnReply {
			env.Now += actor.Instant(told.Ev.Token)
			x.Step(env, &actor.Event{Kind: actor.Tick, Token: x.transferToken()})
		} else if told.Ev.Kind == TransferProgress {
			reports++
		}
	}
	if reports != 1 {
		t.Errorf("%d reports of progress wait for a home that takes none", reports)
	}
	if work.steps != 42 {
		t.Errorf("%d steps, expected five that copy, one a second, with their checks, and one more", work.steps)
	}
}

// A transfer that is canceled while it waits, and one that runs, both make room for the next.
func TestTransfers_TakeTurns(t *testing.T) {
	pacer, env := &Pacer{Rate: transferBytes, Most: 1}, &actor.Env{Hooks: actor.NoHooks{}}
	indexers, turns, canceled := make([]Indexer, 3), []uint32(nil), 0
	send := func(i uint32, body any) {
		indexers[i].Step(env, &actor.Event{Kind: TransferRequest, Body: body})
		for len(env.Out.Tells) > 0 {
			told := env.Out.Tells[0]
			env.Out.Tells, told.Ev.From = env.Out.Tells[1:], (actor.ID{Role: actor.Indexer, N: i})
			switch {
			case told.To == TransferPacerID:
				pacer.Step(env, &told.Ev)
			case told.Ev.Kind == turnReply:
				turns = append(turns, told.To.N)
			case errors.Is(told.Ev.Err, ErrCanceled):
				canceled++
			}
		}
	}
	for i := range uint32(3) {
		send(i, new(endlessTransfer))
	}
	for _, i := range []uint32{1, 0, 0} {
		send(i, nil)
	}
	if len(turns) != 2 || turns[0] != 0 || turns[1] != 2 || canceled != 2 {
		t.Errorf("the buckets %d get turns, and %d transfers are canceled", turns, canceled)
	}
}
