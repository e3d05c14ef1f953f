package plan

import "sierradb/core/actor"

// drawTags gives events tags in half of the runs: so few that conditions collide. In the others, ETAPPEND is only sent
// malformed, and a store of an older format keeps that.
func (k *Knobs) drawTags(r *actor.Rand, shares []Share) {
	k.Tags = choose(r, 0, 0, 0, 2, 5, 20)
	for i, share := range shares {
		if share.Tags && k.Tags == 0 {
			k.Weights[i] = 0
		}
	}
}
