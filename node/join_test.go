package node

import (
	"errors"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/placement"
	"sierradb/node/internal/runner"
	"sierradb/vfs"
)

// A node of a cluster recovers its store before it connects, and that time must not count as joining.
func TestJoin_TimesRecoveryFirst(t *testing.T) {
	files := vfs.NewMem(vfs.MemOptions{})
	db := &DB{runner: runner.New(files, actor.NewRand(1), actor.NoHooks{}, nil)}
	defer db.runner.Close()
	var phases []string
	startup := Startup{Rand: actor.NewRand(2), Hooks: actor.NoHooks{}, Maps: new(placement.Current)}
	startup.Phase = func(name, _ string) { phases = append(phases, name) }
	unreachable := errors.New("no network")
	o := Options{Joinable: true, SegmentSize: SegmentSizeMin}.withDefaults()
	o.Connect = func(Self, interface{ Post(actor.ID, actor.Event) }) (Network, error) { return nil, unreachable }
	if err := db.join(t.Context(), files, o, &startup); !errors.Is(err, unreachable) {
		t.Fatal(err)
	}
	if !slices.Equal(phases, []string{recoveryPhase}) {
		t.Errorf("the phases before the connection are %q", phases)
	}
}
