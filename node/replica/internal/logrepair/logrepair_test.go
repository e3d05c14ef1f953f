package logrepair

import (
	"iter"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// bucket is the log and the replica of a repairer on node 0. Entry 7 is corrupt, and nodes 1 and 3 of four vote.
type bucket struct {
	Replica
	writeErr   error
	isRepaired bool
	halted     error
	places     int // that were repaired
}

func (b *bucket) Distrust(error)                                         {}
func (b *bucket) IsRepairRangePacked() bool                              { return false }
func (b *bucket) IsHalted() bool                                         { return b.halted != nil }
func (b *bucket) Halt(_ *actor.Env, why error)                           { b.halted = why }
func (b *bucket) IsSingle() bool                                         { return false }
func (b *bucket) OtherNodes() iter.Seq[uint32]                           { return slices.Values([]uint32{1, 2, 3}) }
func (b *bucket) HasVoteOn(node uint32) bool                             { return node != 2 }
func (b *bucket) QueueSearch(env *actor.Env, run func(*actor.Env))       { run(env) }
func (b *bucket) QueueWrite(env *actor.Env, run func(*actor.Env))        { run(env) }
func (b *bucket) Awaits(*actor.Env, error, func(*actor.Env, error)) bool { return false }
func (b *bucket) EntriesRepaired()                                       {}
func (b *bucket) PlaceRepaired()                                         { b.places++ }

func (b *bucket) FindRepairRange(error) (uint64, error) {
	if b.isRepaired {
		return 0, nil
	}
	return 7, nil
}

func (b *bucket) Repair(entries []segment.Entry) (int, int64, error) {
	b.isRepaired = b.writeErr == nil
	return len(entries), 0, b.writeErr
}

func begin(b *bucket) (*Repairer, *actor.Env) {
	r, env := New(b, b, 0, 0), &actor.Env{Hooks: actor.NoHooks{}}
	for range 2 { // two readers find the same place
		r.NoteCorruption(env, &event.CorruptionError{File: "1.seg"})
	}
	return r, env
}

func TestRepairer_AsksTheVotersInTurn(t *testing.T) {
	r, env := begin(new(bucket))
	for tick := range 2 * askEntryTicks {
		r.Tick(env, tick+1)
	}
	var asked []uint32
	for _, s := range env.Out.Sends {
		asked = append(asked, s.Node)
	}
	if want := []uint32{1, 3, 1}; !slices.Equal(asked, want) || len(r.found) != 1 {
		t.Errorf("the nodes %v are asked for %d places, want %v for one", asked, len(r.found), want)
	}
}

func TestRepairer_ResultOfTheWrite(t *testing.T) {
	f := func(entry uint64, writeErr error, places int, halts bool) {
		t.Helper()
		b := &bucket{writeErr: writeErr}
		r, env := begin(b)
		r.TakeEntries(env, []segment.Entry{{Index: entry}})
		if b.places != places || r.IsBusy() != (places == 0) || b.IsHalted() != halts {
			t.Errorf("%d places are repaired, the repair goes on: %t, halted: %v", b.places, r.IsBusy(), b.halted)
		}
	}
	f(7, nil, 1, false)
	f(6, nil, 0, false)
	f(7, vfs.ErrNoSpace, 0, false)
	f(7, event.ErrInvalid, 0, false)
	f(7, vfs.ErrIO, 0, true)
}
