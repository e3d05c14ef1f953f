package plan

import (
	"slices"

	"sierradb/core/actor"
)

// Plans in which the nodes have an archive.

// Archives says whether the nodes ship their logs to an object store.
func (k *Knobs) Archives() bool { return k.ArchiveInterval > 0 }

// storeClass has the faults of the object store. They excuse nothing that a client sees, so calm plans have them, too.
var storeClass = FaultClass{"object-store", "the archive's store fails, hangs, refuses, lists late or loses objects",
	func(d faultGen) (out []Fault) {
		when := func() actor.Instant { return choose(d.Rand, d.duration(500), d.duration(4000), d.when()) }
		for _, kind := range []FaultKind{StoreErrors, StoreHang, StoreFull, StoreListsLate} {
			out = append(out, d.upTo(choose(d.Rand, 0, 1, 3), func() Fault {
				return Fault{
					Kind: kind, At: when(), For: d.duration(choose(d.Rand, 300, 3000, 15_000)),
					Arg: choose[int64](d.Rand, 1, 2, 8), Node: d.Intn(d.k.NodeCount()), Drop: kind != StoreFull && d.Chance(1, 3),
				}
			})...)
		}
		out = append(out, d.upTo(choose(d.Rand, 0, 0, 3), func() Fault {
			return Fault{Kind: choose(d.Rand, LoseObject, FlipObject), At: when(), Arg: d.place()}
		})...)
		out = append(out, d.upTo(2, func() Fault { return Fault{Kind: RestoreArchive, At: when()} })...)
		out = append(out, d.upTo(choose(d.Rand, 0, 2), func() Fault {
			kind := choose(d.Rand, StoreLocked, StoreLocked, StoreUnreadable, StoreCold, StoreSlow, StoreSlow)
			return Fault{Kind: kind, At: when(), For: d.duration(choose(d.Rand, 3000, 15_000)), Arg: 1}
		})...)
		return append(out, d.upTo(choose(d.Rand, 0, 2), func() Fault {
			return Fault{Kind: StartCopy, At: when(), For: d.duration(2000), Node: d.Intn(d.k.NodeCount()), Drop: d.Chance(1, 3)}
		})...)
	}}

// AddArchive gives the nodes an archive in a quarter of the seeds, more often where clients delete, or else always.
func (p *Plan) AddArchive(always bool) {
	r, k := actor.NewRand(actor.Mix(p.Seed)+0xa5c), &p.Knobs
	share := 5
	if k.Deletes() {
		share = 12
	}
	if isDrawn := r.Chance(share, 30); !isDrawn && !always {
		return
	}
	k.ArchiveInterval = choose(r, 100*actor.Millisecond, 300*actor.Millisecond, 300*actor.Millisecond, actor.Second)
	if actor.Mix(p.Seed+0xa5c)%8 == 0 {
		k.ArchiveInterval = 4 * actor.Second // longer than an orderly stop takes
	}
	k.ErasuresOnly = actor.Mix(p.Seed+0xe7a5e)%3 == 0
	k.ArchiveUndo = choose(r, 300*actor.Millisecond, 2*actor.Second, 2*actor.Second, 3600*actor.Second)
	k.ArchivePutLimit = choose(r, actor.Second, actor.Second, 3*actor.Second, 10*actor.Second)
	k.ArchiveListEvery = choose(r, 0, 0, 2*actor.Second)
	k.ArchivePiece = choose[int64](r, 700, 3000, 8<<20)
	k.ArchiveMemory = choose[int64](r, 200, 10_000, 128<<20)
	k.StoreDelayMax = choose(r, 100*actor.Microsecond, 3*actor.Millisecond, 15*actor.Millisecond)
	for _, f := range storeClass.draw(faultGen{r, k}) {
		f.Class = storeClass.Name
		p.Faults = append(p.Faults, f)
	}
}

// removeArchive takes the archive and its faults out of a plan.
func (p *Plan) removeArchive() {
	p.Knobs.ArchiveInterval = 0
	p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return f.IsOfStore() })
}
