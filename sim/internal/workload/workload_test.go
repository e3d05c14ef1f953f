package workload

import (
	"slices"
	"testing"

	"sierradb/commands"
	"sierradb/core/route"
	"sierradb/sim/internal/world"
)

// TestWorkloads: a command that nobody simulates is not tested.
func TestWorkloads(t *testing.T) {
	var modules []string
	works := slices.Clone(world.WorkerCommands)
	for _, m := range commands.Builtin().All() {
		modules = append(modules, m.Spec.Name)
	}
	for _, wl := range Traffic().Workloads {
		works = append(works, wl.Name)
		if wl.Gen == nil || wl.Check == nil || wl.Weight < 1 {
			t.Errorf("the workload of %s is not complete", wl.Name)
		}
	}
	slices.Sort(modules)
	slices.Sort(works)
	if !slices.Equal(modules, works) {
		t.Errorf("commands:  %v\nworkloads: %v", modules, works)
	}
}

func TestKeyShapes(t *testing.T) {
	const partitions, keys = 16, 5
	for seed := range uint64(50) {
		first := route.HashOf(keyNumber(seed, "apart", 0))
		for _, shape := range []string{"apart", "together", "neighbours"} {
			seen := map[[16]byte]bool{}
			for n := range keys {
				key := keyNumber(seed, shape, n)
				if seen[key] {
					t.Fatalf("seed %d: two keys of shape %s are the same", seed, shape)
				}
				seen[key] = true
				hash := route.HashOf(key)
				if shape == "together" && hash != first {
					t.Fatalf("seed %d: key %d has hash %d, expected %d", seed, n, hash, first)
				}
				if shape == "neighbours" && hash-first != uint16(n*(n%2)) {
					t.Fatalf("seed %d: neighbour %d has hash %d, the first %d", seed, n, hash, first)
				}
			}
		}
	}
}

func newHandmade(t *testing.T) *world.Handmade { return world.NewHandmade(t, Traffic()) }
