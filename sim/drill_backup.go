package sim

import "sierradb/sim/internal/world"

// backUpBesideChain takes a backup of a single server while one client sends each request after the reply to the one
// before. The backup must end at a cut (contract D15). It returns false when the run is over.
func (w *runner) backUpBesideChain(c *world.Client) bool {
	m := w.Machines[0]
	if !m.Checkers.Backups.HasCuts() || w.BeyondRepair {
		return true
	}
	buckets := w.Knobs.Buckets
	// A trim stands for the progress of a group: it is an entry of a system partition that follows an append elsewhere.
	var streams []string
	withTrims := w.Knobs.Deletes() && w.Rand.Chance(2, 3)
	for withTrims && len(streams) < 2*buckets {
		req := appendSecret(&c.Gen, buckets-1)
		if !w.Insist(c, req) {
			return false
		}
		streams = append(streams, req.Append.Events[0].Stream)
	}
	if withTrims {
		buckets--
	}
	calls := 0
	m.Backups.BackUpBetween(func() {
		calls++
		switch {
		case calls > 8*w.Knobs.Buckets || w.Over() || w.Rand.Chance(1, 4):
		case len(streams) > 0 && calls%2 == 0:
			w.Insist(c, c.Gen.Understood("ETRIM", streams[0], "MAXLEN", "0"))
			streams = streams[1:]
		default:
			w.Insist(c, appendSecret(&c.Gen, w.Rand.Intn(buckets)))
		}
	})
	return !w.Over()
}
