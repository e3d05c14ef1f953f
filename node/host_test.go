package node_test

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/node"
	"sierradb/vfs"
)

// kindList is an actor that notes the kinds of its events.
type kindList []actor.Kind

func (k *kindList) Step(_ *actor.Env, ev *actor.Event) { *k = append(*k, ev.Kind) }
func (*kindList) Flush(*actor.Env)                     {}

func TestNewRunner_RunsAnActorUntilItIsRemoved(t *testing.T) {
	r := node.NewRunner(vfs.NewMem(vfs.MemOptions{}), actor.NewRand(1), actor.NoHooks{}, func(why string) { t.Error(why) })
	id := actor.ID{Role: actor.Planner}
	var got kindList
	r.Add(id, &got)
	r.Post(id, actor.Event{Kind: actor.Tick})
	r.Quiesce()
	r.Remove(id)
	r.Post(id, actor.Event{Kind: actor.Tick})
	r.Close()
	if want := (kindList{actor.Start, actor.Tick}); !slices.Equal(got, want) {
		t.Errorf("the actor has got the kinds %v, want %v", got, want)
	}
}
